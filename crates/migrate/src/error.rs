//! The error type of the crate.

use std::io;
use std::path::{Path, PathBuf};

/// Why a restore or a migration has failed. Its source is unchanged then. Where etcdutl has the same
/// error, the text is the same.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file or a directory cannot be read, written or locked.
    #[error(transparent)]
    Directory(#[from] ferrod_datadir::Error),
    /// A running etcd has opened this database.
    #[error("{} is in use: stop the etcd that has opened it, or save a snapshot from it", .0.display())]
    DatabaseInUse(PathBuf),
    /// This data directory is ferrod's already.
    #[error("{} is a data directory of ferrod already", .0.display())]
    AlreadyMigrated(PathBuf),
    /// The backup has no checksum. It may be an incomplete copy of a running database.
    #[error("snapshot missing hash but --skip-hash-check=false")]
    NoChecksum,
    /// The source is damaged or incomplete, or its files do not belong together.
    #[error("{0}")]
    Damaged(String),
    /// etcd must run once more before its data can be taken over. The text says what to do there.
    #[error("{0}")]
    NeedsEtcd(String),
    /// The source is sound, but cannot be converted as requested.
    #[error("{0}")]
    Unsupported(String),
    /// A version is not of the form `X.Y`, or too old.
    #[error("{0}")]
    InvalidVersion(String),
    /// A log or a database has reported an error.
    #[error(transparent)]
    Storage(Box<dyn std::error::Error + Send + Sync>),
}

impl Error {
    pub(crate) fn file(operation: &'static str, path: &Path, cause: io::Error) -> Error {
        ferrod_datadir::Error::file(operation, path, cause).into()
    }

    pub(crate) fn storage(error: impl std::error::Error + Send + Sync + 'static) -> Error {
        Error::Storage(Box::new(error))
    }

    /// The error for a file that is no readable database.
    #[must_use]
    pub fn unreadable(path: &Path, error: ferrod_bolt::Error) -> Error {
        match error {
            ferrod_bolt::Error::Io { source, .. } => Error::file("open", path, source),
            ferrod_bolt::Error::InUse => Error::DatabaseInUse(path.to_owned()),
            error => Error::Damaged(format!("{}: {error}", path.display())),
        }
    }
}

/// Refuses a path at which there is nothing, as etcdutl does.
pub(crate) fn require(path: &Path) -> Result<(), Error> {
    let found = std::fs::metadata(path).map(drop);
    found.map_err(|error| Error::file("stat", path, error))
}

/// Refuses a copy of ferrod's `member/snap/db`, which somebody takes for a backup.
///
/// # Errors
/// With the ways to a real one.
pub fn refuse_placeholder(path: &Path) -> Result<(), Error> {
    if ferrod_mvcc::backend::Lmdb::is_data_file(path) {
        let text = "is a copy of ferrod's database, not one of etcd: use it with `ferroctl snapshot restore`";
        return Err(Error::Damaged(format!("{} {text}", path.display())));
    }
    if !ferrod_datadir::internal::is_placeholder(path) {
        return Ok(());
    }
    Err(Error::Damaged(format!(
        "{} is no backup: it is ferrod's placeholder for member/snap/db, and has no data. Restore from the whole data directory, \
         and make backups with `ferroctl snapshot save`",
        path.display()
    )))
}
