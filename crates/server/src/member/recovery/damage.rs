//! Distinguishes damaged data from other errors, such as a missing permission.

use ferrod_env::files::is_unreadable;
use ferrod_mvcc::backend::Lmdb;

use crate::error::Error;

/// Data on disk differ from what was written.
#[derive(Debug)]
pub(in super::super) struct Damage {
    /// The failed operation.
    pub(in super::super) doing: &'static str,
    pub(in super::super) source: Box<dyn std::error::Error + Send + Sync>,
    /// Whether the list of members can still be read from the database.
    pub(in super::super) backend_is_readable: bool,
}

/// Why a member could not be opened.
#[derive(Debug)]
pub(in super::super) enum OpenError {
    Damage(Damage),
    Other(Error),
}

impl From<Error> for OpenError {
    fn from(error: Error) -> OpenError {
        OpenError::Other(error)
    }
}

impl From<Damage> for Error {
    fn from(damage: Damage) -> Error {
        Error::System {
            doing: damage.doing.to_owned(),
            source: damage.source,
        }
    }
}

/// Classifies an error of the log.
pub(in super::super) fn of_node(
    doing: &'static str,
    error: impl Into<ferrod_node::Error>,
) -> OpenError {
    let error = error.into();
    open_error(doing, log_is_damaged(&error), true, error)
}

/// Classifies an error of the state machine.
pub(in super::super) fn of_store(doing: &'static str, error: ferrod_store::Error) -> OpenError {
    let damaged = match &error {
        ferrod_store::Error::Storage(error) => Lmdb::is_damage(error),
        ferrod_store::Error::Malformed { .. } => !error.is_from_newer_version(),
        ferrod_store::Error::Refused(_) | ferrod_store::Error::TooLong(_) => false,
    };
    open_error(doing, damaged, false, error)
}

/// Classifies an error of the database.
pub(in super::super) fn of_backend(doing: &'static str, error: ferrod_mvcc::Error) -> OpenError {
    open_error(doing, Lmdb::is_damage(&error), false, error)
}

/// The damage if the database is missing or empty, and the log alone may not bring all of it back.
pub(in super::super) fn of_lost_backend() -> OpenError {
    unusable_backend(
        "it is missing or empty, and the log cannot rebuild it, because it may have begun with a restored backup",
    )
}

/// The damage if the database of a restore was put beside a log that began with no data.
pub(in super::super) fn of_foreign_backend() -> OpenError {
    unusable_backend(
        "it is a restored backup, and the log began with no data: a restore needs a whole new data directory",
    )
}

fn unusable_backend(reason: &'static str) -> OpenError {
    OpenError::Damage(Damage {
        doing: "open the backend",
        source: reason.into(),
        backend_is_readable: false,
    })
}

fn open_error(
    doing: &'static str,
    is_damaged: bool,
    backend_is_readable: bool,
    error: impl std::error::Error + Send + Sync + 'static,
) -> OpenError {
    if is_damaged {
        OpenError::Damage(Damage {
            doing,
            source: Box::new(error),
            backend_is_readable,
        })
    } else {
        OpenError::Other(Error::system(doing, error))
    }
}

/// Whether the log is damaged, or does not belong to the state machine.
fn log_is_damaged(error: &ferrod_node::Error) -> bool {
    use ferrod_node::{Error as E, LogError as L};
    match error {
        E::Log(error) if error.is_from_newer_version() => false,
        E::Log(L::Wal(error)) => wal_is_damaged(error),
        E::Log(
            L::Membership(_)
            | L::Record { .. }
            | L::Gap { .. }
            | L::CommittedReplaced { .. }
            | L::TermOrder { .. }
            | L::CommitBeyondLog { .. }
            | L::AppliedOutsideLog { .. }
            | L::AppliedTerm { .. },
        ) => true,
        // Only a running member reports the first two. After a contradiction the log is not
        // damaged, and the member must not recover, as `docs/internals/recovery.md` explains. A member that
        // has forgotten entries has written its marker before.
        E::Contradiction(_)
        | E::LostEntries(_)
        | E::Config(_)
        | E::StateMachine(_)
        | E::Random(_)
        | E::Thread { .. }
        | E::Stopped => false,
    }
}

fn wal_is_damaged(error: &ferrod_wal::Error) -> bool {
    use ferrod_wal::Error as E;
    match error {
        E::Corrupt { .. }
        | E::Foreign { .. }
        | E::Missing { .. }
        | E::Misplaced { .. }
        | E::BrokenChain { .. } => true,
        // An unreadable sector.
        E::Io { source, .. } => is_unreadable(source),
        E::NoSpace { .. }
        | E::Version { .. }
        | E::NotFound { .. }
        | E::Exists { .. }
        | E::TooLarge { .. }
        | E::Poisoned => false,
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Error, ErrorKind};
    use std::path::PathBuf;

    use ferrod_node::{LogIndex, Term};

    use super::*;

    /// covers: D-02, P-M-05
    #[test]
    fn only_damage_requires_recovery() {
        use ferrod_node::LogError;
        use ferrod_wal::SegmentSeq;
        let wal_damage = |error: ferrod_wal::Error| log_is_damaged(&LogError::from(error).into());
        let corrupt = ferrod_wal::Error::Corrupt {
            segment: SegmentSeq::FIRST,
            offset: 7,
        };
        assert!(wal_damage(corrupt));
        let lost_end = LogError::CommitBeyondLog {
            commit: LogIndex(2),
            last: LogIndex(1),
        };
        assert!(log_is_damaged(&lost_end.into()));
        let contradiction = ferrod_node::Contradiction {
            leader: ferrod_node::MemberId(2),
            leader_term: Term(3),
            index: LogIndex(4),
            ours: Term(1),
            theirs: Term(2),
        };
        assert!(!log_is_damaged(&contradiction.into()));
        let io = |source| ferrod_wal::Error::Io {
            operation: "read",
            path: PathBuf::new(),
            source,
        };
        // `ERROR_IO_DEVICE` or `EIO`.
        let broken_disk = if cfg!(windows) { 1117 } else { 5 };
        assert!(wal_damage(io(Error::from_raw_os_error(broken_disk))));
        assert!(!wal_damage(io(ErrorKind::PermissionDenied.into())));
        let newer = ferrod_wal::Error::Version {
            segment: SegmentSeq::FIRST,
            found: 9,
            supported: 1,
        };
        assert!(!wal_damage(newer));
    }
}
