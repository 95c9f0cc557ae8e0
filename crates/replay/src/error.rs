//! The error type of the crate.

use ferrod_archive::internal::last_good_advice;
use ferrod_archive::{Generation, Moment};

/// Why a moment could not be rebuilt.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The bucket cannot be read, or does not have the moment.
    #[error(transparent)]
    Archive(#[from] ferrod_archive::Error),
    /// A file cannot be used. Nothing of it was applied.
    #[error("{cause}{}", advice(*last_good))]
    Unusable {
        /// What is wrong with it.
        cause: ferrod_archive::Error,
        /// The newest moment that does not need it.
        last_good: Option<(Generation, Moment)>,
    },
    /// An entry cannot be applied, or leads to another state than in the cluster. The database is
    /// useless then.
    #[error("{text}{}", advice(*last_good))]
    Diverged {
        /// The entry and the difference.
        text: String,
        /// The newest moment that was right.
        last_good: Option<(Generation, Moment)>,
    },
    /// The local database has failed.
    #[error("{0}")]
    Storage(String),
}

impl Error {
    pub(crate) fn storage(error: impl std::error::Error + 'static) -> Error {
        Error::Storage(ferrod_logging::error_chain(&error))
    }

    /// Tells the errors of a file from those of the bucket.
    pub(crate) fn of_file(
        cause: ferrod_archive::Error,
        last_good: Option<(Generation, Moment)>,
    ) -> Error {
        match cause {
            ferrod_archive::Error::File { .. } | ferrod_archive::Error::Key { .. } => {
                Error::Unusable { cause, last_good }
            }
            _ => Error::Archive(cause),
        }
    }
}

fn advice(last_good: Option<(Generation, Moment)>) -> String {
    match last_good {
        None => "; no earlier moment can be restored".to_owned(),
        Some((generation, moment)) => format!("; {}", last_good_advice(generation, moment)),
    }
}
