//! The file `begin` of a turn: who writes the folder, and what comes before it.
//!
//! It is text in an envelope without encryption, so that the descent outlives every key. Each line is
//! a word and its values, in the order of the fields of [`TurnOrigin`]. Unknown words are ignored.
//!
//! ```text
//! writer ID TIME_MS
//! began HOW INDEX-REVISION-TIME
//! parent|follows|absorbs|rival CLUSTER/NUMBER-NONCE/INDEX-REVISION-TIME
//! keeps INTERVAL_S AGE_S
//! ```

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;

use crate::names::{Generation, Moment};

/// What a member records before it writes its first file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TurnOrigin {
    /// The random number of the member's start. No copy of its directory has the same.
    pub writer: u64,
    /// When the turn began.
    pub time: Timestamp,
    /// How its generation began. Each turn repeats it, because the first one expires.
    pub beginning: Beginning,
    /// The end of the log that it continues, unless it is the first turn of its generation.
    pub follows: Option<Position>,
    /// The ends of further turns that are known to be of the same history.
    pub absorbs: Vec<Position>,
    /// The ends of the lines that are known to be of other clusters.
    pub rivals: Vec<Position>,
    /// The writer's time between full backups.
    pub interval: Duration,
    /// How far its retention reaches back.
    pub age: Duration,
}

/// How a generation began, and from what.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Beginning {
    /// The cause.
    pub how: Began,
    /// The state of the cluster then.
    pub start: Moment,
    /// The last moment of another generation that led to this state.
    pub parent: Option<Position>,
}

/// Why a generation began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Began {
    /// The cluster has no earlier backup here.
    Nothing,
    /// Entries were dropped before they were shipped.
    Gap,
    /// The parent was damaged, or had another key.
    Repair,
    /// The cluster was restored. A snapshot file gives no parent.
    Restore,
    /// `--force-new-cluster`.
    Forced,
    /// The cluster runs on an older copy of its directories.
    Copy,
    /// Format 1 does not tell.
    Unknown,
}

impl Began {
    /// The word in files and lists.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Began::Nothing => "nothing",
            Began::Gap => "gap",
            Began::Repair => "repair",
            Began::Restore => "restore",
            Began::Forced => "forced",
            Began::Copy => "copy",
            Began::Unknown => "unknown",
        }
    }

    fn parse(name: &str) -> Began {
        use Began::{Copy, Forced, Gap, Nothing, Repair, Restore, Unknown};
        let mut all = [Nothing, Gap, Repair, Restore, Forced, Copy].into_iter();
        all.find(|how| how.name() == name).unwrap_or(Unknown)
    }

    /// Whether the cluster that wrote the parent has simply gone on.
    pub(crate) fn is_same_cluster(self) -> bool {
        matches!(self, Began::Gap | Began::Repair)
    }
}

/// The rest of a sentence about a generation.
impl fmt::Display for Beginning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match (self.how, self.parent) {
            (Began::Nothing, _) => "began without a parent",
            (Began::Gap, _) => "began after a gap",
            (Began::Repair, _) => "began as a repair",
            (Began::Restore, None) => "began with a restored snapshot",
            (Began::Restore, Some(_)) => "began with a restore",
            (Began::Forced, _) => "began with --force-new-cluster",
            (Began::Copy, _) => "began with an older copy of a member",
            (Began::Unknown, _) => "has no record of its beginning",
        })?;
        self.parent.map_or(Ok(()), |Position { folder, moment }| {
            let (revision, number) = (moment.revision, folder.number);
            write!(f, " from revision {revision} of generation {number}")
        })
    }
}

/// A moment in the line that ends with a turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// The turn.
    pub folder: Generation,
    /// The moment.
    pub moment: Moment,
}

impl Position {
    /// Reads what `Display` writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Position> {
        let (folder, moment) = Generation::split(text)?;
        let moment = Moment::parse(moment)?;
        Some(Position { folder, moment })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.folder, self.moment.name())
    }
}

impl TurnOrigin {
    pub(crate) fn encode(&self) -> String {
        let Beginning { how, start, parent } = self.beginning;
        let mut lines = vec![
            format!("writer {:x} {}", self.writer, self.time.as_millisecond()),
            format!("began {} {}", how.name(), start.name()),
        ];
        for (word, positions) in [
            ("parent", parent.as_slice()),
            ("follows", self.follows.as_slice()),
            ("absorbs", &self.absorbs),
            ("rival", &self.rivals),
        ] {
            lines.extend(positions.iter().map(|it| format!("{word} {it}")));
        }
        let (interval, age) = (self.interval.as_secs(), self.age.as_secs());
        lines.push(format!("keeps {interval} {age}\n"));
        lines.join("\n")
    }

    pub(crate) fn decode(text: &str) -> Option<TurnOrigin> {
        let values = |word: &'static str| {
            (text.lines()).filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
        };
        let pair = |word| values(word).next()?.split_once(' ');
        let positions = |word| {
            values(word)
                .map(Position::parse)
                .collect::<Option<Vec<_>>>()
        };
        let ((writer, time), (how, start)) = (pair("writer")?, pair("began")?);
        let (interval, age) = pair("keeps")?;
        Some(TurnOrigin {
            writer: u64::from_str_radix(writer, 16).ok()?,
            time: Timestamp::from_millisecond(time.parse().ok()?).ok()?,
            beginning: Beginning {
                how: Began::parse(how),
                start: Moment::parse(start)?,
                parent: positions("parent")?.pop(),
            },
            follows: positions("follows")?.pop(),
            absorbs: positions("absorbs")?,
            rivals: positions("rival")?,
            interval: Duration::from_secs(interval.parse().ok()?),
            age: Duration::from_secs(age.parse().ok()?),
        })
    }
}
