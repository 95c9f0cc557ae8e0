//! Converts errors to a gRPC status, and a status to headers.

use std::borrow::Cow;

use ferrod_mvcc::backend::Lmdb;
use ferrod_proto::ApiError;
use ferrod_recovery::RecoveryState;
use ferrod_requests::RequestError;
use ferrod_store::authorize::api_error;
use http::{HeaderMap, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use tonic::Status;

/// The member stops before the call has ended.
pub(super) fn stopped() -> Status {
    of(ApiError::Stopped)
}

/// The status for an error of etcd's API.
pub fn of(error: ApiError) -> Status {
    RequestError::from(error).into()
}

/// The status for an error of users and passwords. etcd's API does not define all of them.
pub fn of_auth(error: ferrod_auth::Error) -> Status {
    use ferrod_auth::Error;
    match error {
        Error::NoPasswordUser | Error::VerifyOnlyKey => Status::unknown(format!("auth: {error}")),
        Error::PasswordTooLong => Status::unknown(format!("bcrypt: {error}")),
        error => of(api_error(error)),
    }
}

/// The status when the timeout of the client is over.
pub fn deadline_exceeded() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

/// The status for a failed read of the key space. If the data are damaged, this member must
/// recover.
pub(crate) fn of_read(recovery: &RecoveryState, error: ferrod_mvcc::Error) -> Status {
    recovery.check_error(&error);
    read_failed(error)
}

/// The status for a failed read of the state machine. If the data are damaged, this member must
/// recover.
pub(crate) fn of_store(recovery: &RecoveryState, error: ferrod_store::Error) -> Status {
    recovery.check_error(&error);
    match error {
        ferrod_store::Error::Refused(error) => of(error),
        ferrod_store::Error::TooLong(len) => response_too_long(len),
        ferrod_store::Error::Storage(error) => read_failed(error),
        ferrod_store::Error::Malformed { .. } => damaged(&error),
    }
}

/// The status for a transaction whose response was given up after this many bytes.
pub(crate) fn response_too_long(bytes: usize) -> Status {
    if bytes > ferrod_framing::MESSAGE_BYTES_MAX {
        return ferrod_framing::too_long(bytes, ferrod_framing::MESSAGE_BYTES_MAX);
    }
    Status::resource_exhausted(format!(
        "etcdserver: txn response is too large: beyond its first {} MiB it may contain each key-value only once",
        ferrod_store::REPEATED_BYTES_MAX >> 20
    ))
}

/// The status for a transaction whose trial has exceeded its limit of work.
pub(crate) fn txn_reads_too_much() -> Status {
    Status::resource_exhausted(
        "etcdserver: txn compares and reads too much for one that writes: split it, or read in a txn without writes",
    )
}

/// The status for a transaction whose puts would write too many stored values anew.
pub(crate) fn txn_keeps_too_much() -> Status {
    Status::resource_exhausted(format!(
        "etcdserver: txn keeps more than {} MiB of values with ignore_value: split it",
        ferrod_store::trial::KEPT_BYTES_MAX >> 20
    ))
}

/// The status for a write that has taken effect, but whose response was given up.
pub(crate) fn applied_without_response() -> Status {
    Status::resource_exhausted(
        "etcdserver: request was applied, but its response is too large or too costly, or the client has too many unread ones",
    )
}

fn read_failed(error: ferrod_mvcc::Error) -> Status {
    match error {
        ferrod_mvcc::Error::Compacted => of(ApiError::Compacted),
        ferrod_mvcc::Error::Future => of(ApiError::FutureRevision),
        // This only happens to reads of cancelled calls, so no client gets it.
        ferrod_mvcc::Error::Interrupted => Status::cancelled("context canceled"),
        ferrod_mvcc::Error::Backend { .. } if !Lmdb::is_damage(&error) => refused(&error),
        ferrod_mvcc::Error::Backend { .. }
        | ferrod_mvcc::Error::Corrupt { .. }
        | ferrod_mvcc::Error::Poisoned => damaged(&error),
    }
}

/// The status for damaged data. Another member may be able to answer.
fn damaged(error: &(dyn std::error::Error + 'static)) -> Status {
    let text = ferrod_logging::error_chain(error);
    tracing::error!(error = %text, "failed to read the backend");
    Status::data_loss(text)
}

/// The status if the system refuses an operation, for example because the disk is full. The data
/// are not damaged.
fn refused(error: &(dyn std::error::Error + 'static)) -> Status {
    let text = ferrod_logging::error_chain(error);
    tracing::error!(error = %text, "the backend has refused an operation");
    Status::internal(text)
}

/// The status of a recovering member. Another member may be able to answer.
pub(crate) fn recovering(reason: &str) -> Status {
    Status::unavailable(format!(
        "etcdserver: this member is recovering from its peers: {reason}"
    ))
}

/// The message of a status, as clients, traces and the audit log get it. It may quote a request, so
/// it is cut off.
pub(crate) fn message(status: &Status) -> Cow<'_, str> {
    const BYTES_MAX: usize = 1 << 10;
    ferrod_logging::shortened(status.message(), BYTES_MAX)
}

/// The trailers for a status.
pub(crate) fn to_headers(status: &Status) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(2);
    headers.insert("grpc-status", HeaderValue::from(status.code() as i32));
    if !status.message().is_empty() {
        let text = utf8_percent_encode(&message(status), UNPRINTABLE).to_string();
        let value = HeaderValue::from_str(&text).expect("percent encoding leaves visible ASCII");
        headers.insert("grpc-message", value);
    }
    if !status.metadata().is_empty() {
        headers.extend(status.metadata().clone().into_headers());
    }
    headers
}

/// What must be encoded in `grpc-message`, besides everything that is not ASCII.
///
/// Source: gRPC over HTTP/2, `Percent-Encoded`.
const UNPRINTABLE: &AsciiSet = &CONTROLS.add(b'%');

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_percent_encoded() {
        let headers = to_headers(&Status::unknown("50% of café\n"));
        assert_eq!(headers["grpc-message"], "50%25 of caf%C3%A9%0A");
        let headers = to_headers(&of(ApiError::EmptyKey));
        assert_eq!(headers["grpc-status"], "3");
        assert_eq!(headers["grpc-message"], "etcdserver: key is not provided");
    }
}
