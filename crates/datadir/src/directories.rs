//! The directories that an operator has chosen for a member.

use std::path::PathBuf;

use crate::layout;

/// The values of `--data-dir` and `--wal-dir`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directories {
    /// The data directory.
    pub data_dir: PathBuf,
    /// The directory of the log, if it is not at its usual place.
    pub wal_dir: Option<PathBuf>,
}

impl Directories {
    /// The folder with all data of the member.
    #[must_use]
    pub fn member_dir(&self) -> PathBuf {
        layout::member_dir(&self.data_dir)
    }

    /// The directory of the log.
    #[must_use]
    pub fn wal_dir(&self) -> PathBuf {
        layout::wal_dir(&self.member_dir(), self.wal_dir.as_deref())
    }

    /// The directory of the database.
    #[must_use]
    pub fn backend_dir(&self) -> PathBuf {
        layout::backend_dir(&self.member_dir())
    }
}
