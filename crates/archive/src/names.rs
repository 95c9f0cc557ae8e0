//! The names of the files, which tell all that a list or a plan needs.
//!
//! ```text
//! CLUSTER/NUMBER-NONCE/begin                      origin.rs
//! CLUSTER/NUMBER-NONCE/end/INDEX                  the turn is retired, unless its log goes on
//! CLUSTER/NUMBER-NONCE/end/INDEX-confirmed        and an operator has said so (format 3)
//! CLUSTER/NUMBER-NONCE/full/INDEX-REVISION-TIME
//! CLUSTER/NUMBER-NONCE/index/INDEX-REVISION-TIME  writer.rs
//! CLUSTER/NUMBER-NONCE/log/INDEX-FIRST-REVISION-TIME
//! ```
//!
//! `INDEX` is that of the last entry whose effect the file has, with 20 digits, so that names sort
//! by it. `FIRST` is the index of the first entry. Format 1 has only `full` and `log`, and one
//! folder for all turns of a generation.

use std::fmt;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use object_store::ObjectMeta;

pub(crate) const RETIRED: &str = "end";
const CONFIRMED: &str = "-confirmed";
pub(crate) const INDEX: &str = "index";
const TIME_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";

/// A folder of a generation, which is an unbroken log of one cluster with its full backups. Each
/// member that continues the log writes a folder with the same number and a new nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation {
    /// The id of the cluster.
    pub cluster: u64,
    /// One more than the highest number when it began.
    pub number: u32,
    /// Random, so that no two writers share a folder.
    pub nonce: u32,
}

impl Generation {
    /// The folder that a path begins with, and the rest.
    pub(crate) fn split(path: &str) -> Option<(Generation, &str)> {
        let (cluster, rest) = path.split_once('/')?;
        let (folder, rest) = rest.split_once('/')?;
        Some((Generation::parse(parse_cluster(cluster)?, folder)?, rest))
    }

    pub(crate) fn parse(cluster: u64, folder: &str) -> Option<Generation> {
        let (number, nonce) = folder.split_once('-')?;
        Some(Generation {
            cluster,
            number: number.parse().ok()?,
            nonce: u32::from_str_radix(nonce, 16).ok()?,
        })
    }
}

/// The folder of the generation.
impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cluster = cluster_folder(self.cluster);
        write!(f, "{cluster}/{:06}-{:08x}", self.number, self.nonce)
    }
}

pub(crate) fn cluster_folder(cluster: u64) -> String {
    format!("{cluster:016x}")
}

pub(crate) fn parse_cluster(folder: &str) -> Option<u64> {
    let cluster = u64::from_str_radix(folder, 16).ok()?;
    (cluster_folder(cluster) == folder).then_some(cluster)
}

/// A place in the history of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// The last applied entry.
    pub index: u64,
    /// The revision after it.
    pub revision: i64,
    /// By the clock of the member that has written the file, in whole milliseconds.
    pub time: Timestamp,
}

impl Moment {
    pub(crate) const FIRST: Moment = Moment {
        index: 0,
        revision: 0,
        time: Timestamp::UNIX_EPOCH,
    };
    pub(crate) const LAST: Moment = Moment {
        index: u64::MAX,
        revision: i64::MAX,
        time: Timestamp::MAX,
    };

    pub(crate) fn name(self) -> String {
        let time = self.time.strftime(TIME_FORMAT);
        format!("{:020}-{}-{time}", self.index, self.revision)
    }

    pub(crate) fn parse(name: &str) -> Option<Moment> {
        let (index, rest) = name.split_once('-')?;
        let (revision, time) = rest.split_once('-')?;
        Some(Moment {
            index: index.parse().ok().filter(|index| *index < u64::MAX)?,
            revision: revision.parse().ok()?,
            time: parse_time(time)?,
        })
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "revision {} at {:.3}", self.revision, self.time)
    }
}

/// What a file contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileKind {
    /// The whole state.
    Full,
    /// Entries of the log.
    Log {
        /// The index of the first one, at least 1.
        first: u64,
    },
}

/// A file of a backup. Files sort by generation, and then by their ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct File {
    /// The generation that it belongs to.
    pub generation: Generation,
    /// The moment up to which it restores.
    pub end: Moment,
    /// What it contains.
    pub kind: FileKind,
    /// Its length.
    pub bytes: u64,
}

impl File {
    /// Whether this is a full backup.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.kind == FileKind::Full
    }

    /// The index of the entry that must have been applied before this file.
    #[must_use]
    pub fn follows(&self) -> u64 {
        match self.kind {
            FileKind::Full => 0,
            FileKind::Log { first } => first.saturating_sub(1),
        }
    }

    /// The path below the URL.
    #[must_use]
    pub fn name(&self) -> String {
        let (
            generation,
            Moment {
                index,
                revision,
                time,
            },
        ) = (self.generation, self.end);
        let time = time.strftime(TIME_FORMAT);
        match self.kind {
            FileKind::Full => format!("{generation}/full/{index:020}-{revision}-{time}"),
            FileKind::Log { first } => {
                format!("{generation}/log/{index:020}-{first}-{revision}-{time}")
            }
        }
    }

    pub(crate) fn of(listed: &ObjectMeta) -> Option<File> {
        File::parse(listed.location.as_ref(), listed.size)
    }

    /// Returns `None` for a name that is not exactly one of ours.
    pub(crate) fn parse(name: &str, bytes: u64) -> Option<File> {
        let [cluster, generation, folder, fields] = name.split('/').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (kind, index, revision, time) =
            match (folder, &fields.split('-').collect::<Vec<_>>()[..]) {
                ("full", [index, revision, time]) => (FileKind::Full, *index, *revision, *time),
                ("log", [index, first, revision, time]) => {
                    let first = first.parse().ok().filter(|first| *first > 0)?;
                    (FileKind::Log { first }, *index, *revision, *time)
                }
                _ => return None,
            };
        let file = File {
            generation: Generation::parse(parse_cluster(cluster)?, generation)?,
            end: Moment {
                index: index.parse().ok().filter(|index| *index < u64::MAX)?,
                revision: revision.parse().ok()?,
                time: parse_time(time)?,
            },
            kind,
            bytes,
        };
        (file.follows() < file.end.index && file.name() == name).then_some(file)
    }
}

/// Anything of ours in the folder of a turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Object {
    Begin,
    Retired(u64),
    Confirmed(u64),
    Index(Moment),
    File(File),
}

impl Object {
    pub(crate) fn name(self, folder: Generation) -> String {
        match self {
            Object::Begin => format!("{folder}/begin"),
            Object::Retired(index) => format!("{folder}/{RETIRED}/{index:020}"),
            Object::Confirmed(index) => Object::Retired(index).name(folder) + CONFIRMED,
            Object::Index(end) => format!("{folder}/{INDEX}/{}", end.name()),
            Object::File(file) => file.name(),
        }
    }

    pub(crate) fn of(listed: &ObjectMeta) -> Option<Object> {
        let name = listed.location.as_ref();
        let (folder, rest) = Generation::split(name)?;
        let object = match rest.split_once('/') {
            None => Object::Begin,
            Some((RETIRED, index)) => match index.strip_suffix(CONFIRMED) {
                Some(index) => Object::Confirmed(index.parse().ok()?),
                None => Object::Retired(index.parse().ok()?),
            },
            Some((INDEX, end)) => Object::Index(Moment::parse(end)?),
            Some(_) => return File::of(listed).map(Object::File),
        };
        (object.name(folder) == name).then_some(object)
    }
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let time = DateTime::strptime(TIME_FORMAT, text).ok()?;
    Offset::UTC.to_timestamp(time).ok()
}
