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

    /// The way out that each refusal of damaged data names. It changes nothing in the directories.
    #[doc(hidden)]
    #[must_use]
    pub fn last_resort(&self) -> String {
        let wal_dir = self
            .wal_dir
            .as_ref()
            .map(|dir| format!(" --wal-dir {}", dir.display()));
        format!(
            "if no other member and no recent backup is left, keep the directory, save what can be read with \
             `ferroctl snapshot save salvaged.db --salvage --data-dir {}{}`, and restore that file",
            self.data_dir.display(),
            wal_dir.unwrap_or_default()
        )
    }
}
