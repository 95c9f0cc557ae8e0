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

impl From<ferrod_auth::Error> for Error {
    fn from(error: ferrod_auth::Error) -> Error {
        api_error(error).into()
    }
}
