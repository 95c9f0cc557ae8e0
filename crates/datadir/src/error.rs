//! The error type of the crate.

use std::io;
use std::path::{Path, PathBuf};

/// Why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Another process uses the directory. The text says what to do.
    #[error("{0}")]
    InUse(String),
    /// The directory has other files than expected: those of etcd or of another member, or too few.
    #[error("{0}")]
    Unfit(String),
    /// An operation on a file has failed. The text has the form of Go's, as in etcd's tools.
    #[error("{operation} {}: {}", path.display(), reason(cause))]
    File {
        /// Such as `open` or `mkdir`.
        operation: &'static str,
        /// The file.
        path: PathBuf,
        /// The error of the system.
        cause: io::Error,
    },
    /// The system, the log or the database has reported an error.
    #[error("{doing}")]
    System {
        /// The failed operation.
        doing: String,
        /// The error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The files are those of a newer version, or their version cannot be read.
    #[error(transparent)]
    Version(io::Error),
    /// The database cannot be opened.
    #[error(transparent)]
    Backend(#[from] ferrod_mvcc::Error),
}

impl Error {
    /// An [`Error::File`].
    #[must_use]
    pub fn file(operation: &'static str, path: &Path, cause: io::Error) -> Error {
        Error::File {
            operation,
            path: path.to_owned(),
            cause,
        }
    }

    pub(crate) fn system(
        doing: impl Into<String>,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Error {
        Error::System {
            doing: doing.into(),
            source: source.into(),
        }
    }
}

fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "no such file or directory".to_owned(),
        io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        io::ErrorKind::StorageFull => "no space left on device".to_owned(),
        _ => error.to_string(),
    }
}
