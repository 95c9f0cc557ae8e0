//! Errors of opening, reading and extending a log.

use crate::{LogIndex, Term};

// The reasons of an `Error::Record` that is no damage.
pub(crate) const UNKNOWN_KIND: &str = "unknown kind; a newer version of ferrod wrote this";
pub(crate) const UNKNOWN_ENTRY: &str = "unknown entry; a newer version of ferrod wrote this";

/// Why a log could not be opened, read or extended.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A member cannot start with the membership in the state machine.
    #[error("invalid membership: {0}")]
    Membership(&'static str),
    /// The log could not be opened, extended or made durable.
    #[error("log")]
    Wal(#[from] ferrod_wal::Error),
    /// A record has the right checksum, but invalid content.
    #[error("record of kind {kind} in the log: {reason}")]
    Record {
        /// Kind of the record.
        kind: u8,
        /// What is wrong with the record.
        reason: &'static str,
    },
    /// An entry does not follow the one before it.
    #[error("gap in the log: entry {found} follows entry {before}")]
    Gap {
        /// Last index before the gap.
        before: LogIndex,
        /// The index of the entry after it.
        found: LogIndex,
    },
    /// An entry replaces one that was committed.
    #[error("entry {index} replaces an entry at or below the committed index {commit}")]
    CommittedReplaced {
        /// The entry's index.
        index: LogIndex,
        /// The commit index at that point of the log.
        commit: LogIndex,
    },
    /// The term of an entry is lower than that of an earlier entry, or higher than that of the hard
    /// state.
    #[error("entry {index} has term {term}, expected between {low} and {high}")]
    TermOrder {
        /// The entry's index.
        index: LogIndex,
        /// Its term.
        term: Term,
        /// Term of the entry before it.
        low: Term,
        /// Term of the hard state.
        high: Term,
    },
    /// The log ends before its commit index, so durable records are missing.
    #[error("log ends at index {last}, but {commit} was committed")]
    CommitBeyondLog {
        /// The commit index.
        commit: LogIndex,
        /// The log's last index.
        last: LogIndex,
    },
    /// The state machine has applied an entry that the log does not contain. Either the two do not
    /// belong together, or the log has lost its end.
    #[error("state machine has applied index {applied}, but the log holds {first} to {last}")]
    AppliedOutsideLog {
        /// The state machine's applied index.
        applied: LogIndex,
        /// The log's first index.
        first: LogIndex,
        /// The log's last index.
        last: LogIndex,
    },
    /// The state machine has applied another entry at this index than the one in the log.
    #[error(
        "state machine applied index {index} of term {applied}, but the log has term {logged} there"
    )]
    AppliedTerm {
        /// The state machine's applied index.
        index: LogIndex,
        /// The term of the entry that it has applied.
        applied: Term,
        /// The log's term at that index.
        logged: Term,
    },
}

impl Error {
    /// Returns whether the log is whole, and only a newer version can read it.
    #[must_use]
    pub fn is_from_newer_version(&self) -> bool {
        match self {
            Error::Record { reason, .. } => [UNKNOWN_KIND, UNKNOWN_ENTRY].contains(reason),
            Error::Wal(ferrod_wal::Error::Version {
                found, supported, ..
            }) => found > supported,
            _ => false,
        }
    }

    /// Returns whether the disk is full. Then nothing was written, and the same call may be tried
    /// again.
    #[must_use]
    pub fn is_no_space(&self) -> bool {
        matches!(self, Error::Wal(ferrod_wal::Error::NoSpace { .. }))
    }
}
