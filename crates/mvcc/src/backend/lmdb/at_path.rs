//! Errors that name their file.

use std::path::{Path, PathBuf};

use crate::Error;

/// The path of a failed operation, with the error of the operating system.
#[derive(Debug, thiserror::Error)]
#[error("{}", path.display())]
struct AtPath {
    path: PathBuf,
    source: Box<dyn std::error::Error + Send + Sync>,
}

/// Returns a function that turns an error of `operation` on `path` into an [`Error`].
pub(super) fn at<E>(operation: &'static str, path: &Path) -> impl FnOnce(E) -> Error
where
    E: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    move |source| {
        Error::backend(
            operation,
            AtPath {
                path: path.to_owned(),
                source: source.into(),
            },
        )
    }
}
