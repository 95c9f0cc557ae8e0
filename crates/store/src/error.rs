//! Errors of requests.

use ferrod_proto::ApiError;

use crate::authorize::api_error;

/// Why a request was not carried out.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request is refused, by every member alike.
    #[error(transparent)]
    Refused(#[from] ApiError),
    /// The response to a transaction has at least this many bytes, and is too long to be sent or
    /// repeats rows beyond [`REPEATED_BYTES_MAX`](crate::REPEATED_BYTES_MAX).
    #[error("the response has {0} bytes or more")]
    TooLong(usize),
    /// The member's storage failed or is damaged, so the member must stop.
    #[error("key space")]
    Storage(#[source] ferrod_mvcc::Error),
    /// An entry of the log, or a row of the database, is not in a form that this version writes.
    #[error("{what} cannot be read: {reason}")]
    Malformed {
        /// The entry or row.
        what: String,
        /// The reason.
        reason: String,
    },
}

/// The reason of an [`Error::Malformed`] that is no damage.
const NEWER_VERSION: &str = "a newer version of ferrod wrote this";

impl Error {
    pub(crate) fn from_newer_version(what: String) -> Error {
        let reason = NEWER_VERSION.to_owned();
        Error::Malformed { what, reason }
    }

    /// Whether the data are whole, and only a newer version can read them. The member must stop, and
    /// leave them as they are.
    #[must_use]
    pub fn is_from_newer_version(&self) -> bool {
        matches!(self, Error::Malformed { reason, .. } if reason == NEWER_VERSION)
    }
}

impl From<ferrod_auth::Error> for Error {
    fn from(error: ferrod_auth::Error) -> Error {
        api_error(error).into()
    }
}
