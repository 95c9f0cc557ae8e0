//! The error type of the crate. No text contains a secret or a control character.

use std::io;

/// Why a backup could not be written or read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The URL, the credentials or a file with keys or certificates cannot be used.
    #[error("{0}")]
    Settings(String),
    /// A request has failed.
    #[error("{text}")]
    Bucket {
        /// The kind of failure.
        cause: Cause,
        /// What was requested, and the answer.
        text: String,
    },
    /// A file is missing, damaged, or not the one that its name says.
    #[error("the file {name} {problem}")]
    File {
        /// Its path below the URL.
        name: String,
        /// The rest of the sentence.
        problem: String,
    },
    /// No given key opens a file, or it is not encrypted although keys are given.
    #[error("the file {name} {problem}")]
    Key {
        /// Its path below the URL.
        name: String,
        /// The rest of the sentence.
        problem: &'static str,
    },
    /// The backup does not have the requested moment.
    #[error("{0}")]
    Moment(String),
    /// Several lines may be meant. The text lists them.
    #[error("{0}")]
    Uncertain(String),
    /// [`Archive::cancel`](crate::Archive::cancel) was called.
    #[error("interrupted")]
    Canceled,
}

/// The kind of a failure, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The bucket does not answer in time.
    Unreachable,
    /// The credentials are wrong, or lack a right.
    Denied,
    /// The bucket answers with another error, for example because it is full.
    Refused,
    /// A file cannot be read.
    Damaged,
    /// The fault is on this machine.
    Local,
}

impl Cause {
    /// The name in metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Cause::Unreachable => "unreachable",
            Cause::Denied => "denied",
            Cause::Refused => "refused",
            Cause::Damaged => "damaged",
            Cause::Local => "local",
        }
    }
}

impl Error {
    /// The kind of this failure.
    #[must_use]
    pub fn cause(&self) -> Cause {
        match self {
            Error::Bucket { cause, .. } => *cause,
            Error::File { .. } | Error::Key { .. } => Cause::Damaged,
            Error::Settings(_) | Error::Moment(_) | Error::Uncertain(_) | Error::Canceled => {
                Cause::Local
            }
        }
    }

    pub(crate) fn file(name: &str, problem: impl Into<String>) -> Error {
        Error::File {
            name: name.to_owned(),
            problem: problem.into(),
        }
    }

    /// The error of a request that has come through layers of readers, or else damage of the file.
    pub(crate) fn of_reading(name: &str, error: io::Error) -> Error {
        match error.downcast() {
            Ok(error) => error,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Error::file(name, "is cut off")
            }
            Err(error) => Error::file(name, format!("is damaged: {error}")),
        }
    }

    /// The error of a request that has come through layers of writers.
    pub(crate) fn of_writing(error: io::Error) -> Error {
        error.downcast().unwrap_or_else(|error| Error::Bucket {
            cause: Cause::Local,
            text: format!("encode a file: {error}"),
        })
    }
}
