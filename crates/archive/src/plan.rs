//! Chooses the files that restore a moment.

use std::fmt::{self, Write as _};

use jiff::{SignedDuration, Timestamp};

use crate::catalog::{BackupWindow, Catalog};
use crate::error::Error;
use crate::names::{File, Generation, Moment};

/// The clocks of members may differ by this much before a time counts as ambiguous.
const SKEW_MAX: SignedDuration = SignedDuration::from_secs(2);
/// Limit of the windows that an error lists.
const WINDOWS_SHOWN: usize = 5;

/// The moment to restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// After the last entry.
    Newest,
    /// Right after the entry that made this revision.
    Revision(i64),
    /// Before the first entry that was applied after this time.
    Time(Timestamp),
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Newest => f.write_str("the newest moment"),
            Target::Revision(revision) => write!(f, "revision {revision}"),
            Target::Time(time) => write!(f, "the time {time:.3}"),
        }
    }
}

/// The files that restore a moment.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RestorePlan {
    /// The moment.
    pub target: Target,
    /// The full backups to begin with, the best first. There is at least one.
    pub bases: Vec<File>,
    /// The log from the oldest of them to the moment.
    pub logs: Vec<File>,
    /// The end of the window before, which needs none of these files.
    pub earlier: Option<(Generation, Moment)>,
    /// The highest end of all windows before.
    pub highest_earlier: Option<(Generation, Moment)>,
    /// The newest other generation that has the revision too, if the target is one.
    pub rival: Option<Generation>,
}

impl Catalog {
    /// Plans with the newest window that has the moment.
    ///
    /// # Errors
    /// [`Error::Moment`], which says what can be restored instead.
    pub fn plan(&self, target: Target) -> Result<RestorePlan, Error> {
        let windows = self.windows();
        let has_revision = |window: &BackupWindow| {
            let revisions = window.first().revision..=window.last().revision;
            matches!(target, Target::Revision(revision) if revisions.contains(&revision))
        };
        let found = match target {
            Target::Newest => Some(self.newest()?),
            Target::Revision(_) => windows.iter().rposition(has_revision),
            Target::Time(time) => {
                windows
                    .iter()
                    .try_for_each(|window| refuse_ambiguous(window, time))?;
                windows
                    .iter()
                    .rposition(|window| (window.first().time..=window.last().time).contains(&time))
            }
        };
        let position = found.ok_or_else(|| self.outside(target))?;
        let window = &windows[position];
        // A full backup of the same revision may have later entries, such as a compaction.
        let is_before = |file: &File| match target {
            Target::Newest => true,
            Target::Revision(revision) => file.end.revision < revision,
            Target::Time(time) => file.end.time <= time,
        };
        let bases = window
            .full
            .iter()
            .take_while(|file| is_before(file))
            .count()
            .max(1);
        let logs = window
            .logs
            .iter()
            .take_while(|file| is_before(file))
            .count()
            + 1;
        let ends = windows[..position]
            .iter()
            .map(|window| (window.generation(), window.last()));
        let rivals = windows.iter().filter(|other| has_revision(other));
        let mut rivals = rivals.map(BackupWindow::generation);
        Ok(RestorePlan {
            rival: rivals.rfind(|other| other.number != window.generation().number),
            target,
            bases: window.full[..bases].iter().rev().copied().collect(),
            logs: window.logs.iter().take(logs).copied().collect(),
            earlier: ends.clone().next_back(),
            highest_earlier: ends.max_by_key(|(_, end)| end.revision),
        })
    }

    /// The position of the window with the newest entry.
    fn newest(&self) -> Result<usize, Error> {
        let (Some(window), Some(last)) = (self.windows().last(), self.last_file()) else {
            return Err(self.outside(Target::Newest));
        };
        let (good, number) = (window.last(), window.generation().number);
        let advice = format!(
            "the last good moment is {good}: restore it with --generation {number} --to-revision {}",
            good.revision
        );
        if last.generation != window.generation() {
            let newer = last.generation.number;
            return Err(Error::Moment(format!(
                "generation {newer} reaches {}, but its full backup is missing or not complete yet; {advice}",
                last.end
            )));
        }
        let later = self
            .files
            .iter()
            .filter(|file| file.generation == last.generation && file.end.index > good.index);
        if let Some(resumed) = later.map(File::follows).min() {
            let missing = good.index + 1;
            return Err(Error::Moment(format!(
                "the backup reaches {}, but the file with the entries {missing} to {resumed} is missing in {}/log; {advice}",
                last.end, last.generation
            )));
        }
        let went_on = |other: &&BackupWindow| {
            other.generation() != last.generation && is_well_after(other.last().time, good.time)
        };
        match self.windows().iter().find(went_on) {
            None => Ok(self.windows().len() - 1),
            Some(other) => Err(Error::Moment(format!(
                "generation {number} ends with {good}, but the older generation {} ends later, with {}: \
                 two clusters have written, or a clock was wrong. Choose one with --generation",
                other.generation().number,
                other.last()
            ))),
        }
    }

    fn outside(&self, target: Target) -> Error {
        if self.windows().is_empty() {
            return Error::Moment("nothing can be restored: there is no full backup".to_owned());
        }
        let mut text = format!("{target} is outside of what can be restored:");
        for window in self.windows().iter().rev().take(WINDOWS_SHOWN) {
            let (number, first, last) = (window.generation().number, window.first(), window.last());
            let _infallible = write!(text, "\n  generation {number}: from {first} to {last}");
        }
        if let (Target::Time(time), Some(newest)) = (target, self.windows().last())
            && self
                .windows()
                .iter()
                .all(|window| window.last().time < time)
        {
            let _infallible = write!(
                text,
                "\nif that time has passed, the cluster was idle or could not write its backup: for its last write, use --to-revision {}",
                newest.last().revision
            );
        }
        Error::Moment(text)
    }
}

/// Refuses a time that the log passes more than once.
fn refuse_ambiguous(window: &BackupWindow, time: Timestamp) -> Result<(), Error> {
    let logs = window.logs.iter().map(|file| file.end);
    let mut later = logs.skip_while(|end| end.time <= time);
    let Some(first) = later.next() else {
        return Ok(());
    };
    match later.find(|end| is_well_after(time, end.time)) {
        None => Ok(()),
        Some(second) => Err(Error::Moment(format!(
            "the clock of a member was wrong, so the time {time:.3} is ambiguous: {second} follows {first}. Use --to-revision"
        ))),
    }
}

fn is_well_after(one: Timestamp, other: Timestamp) -> bool {
    one.duration_since(other) > SKEW_MAX
}
