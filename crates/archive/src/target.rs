//! The moment that a command asks for.

use std::fmt;

use jiff::Timestamp;

use crate::names::Moment;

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

impl Target {
    /// Whether a log that ends with this moment has the target, if it begins early enough.
    pub(crate) fn is_reached_at(self, moment: Moment) -> bool {
        match self {
            Target::Newest => false,
            Target::Revision(revision) => revision <= moment.revision,
            Target::Time(time) => time <= moment.time,
        }
    }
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
