//! Repeats calls through a change of leader or a broken connection.

use std::time::Duration;

use ferrod_client::proto::ApiError;
use ferrod_client::{Code, Error};

/// The pauses double, and add up to several elections.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSES: u32 = 6;

/// Makes a call until it has an answer, or the cluster seems to be away for longer.
///
/// An attempt without an answer may have taken effect, or may still do so. So the call must be a
/// read, or a transaction whose effect makes its own conditions false.
pub(crate) async fn until_answered<T, F>(call: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    for doublings in 0..PAUSES {
        match call().await {
            Err(error) if may_pass(&error) => {
                tokio::time::sleep(FIRST_PAUSE * (1 << doublings)).await;
            }
            answer => return answer,
        }
    }
    call().await
}

fn may_pass(error: &Error) -> bool {
    match error {
        Error::DeadlineExceeded { .. } => true,
        Error::Api(ApiError::TooManyRequests | ApiError::DeadlineExceeded | ApiError::Canceled) => {
            true
        }
        Error::Api(error) => error.code() == ferrod_proto::Code::Unavailable,
        // The last two are how a stream ends whose connection is closed.
        Error::Status { code, .. } => {
            matches!(code, Code::Unavailable | Code::Cancelled | Code::Internal)
        }
        _ => false,
    }
}

/// Whether a request or its response exceeds a limit of the client or of the server.
pub(crate) fn is_too_large(error: &Error) -> bool {
    match error {
        Error::Api(error) => *error == ApiError::RequestTooLarge,
        Error::Status { code, text } => {
            matches!(code, Code::ResourceExhausted | Code::OutOfRange) && text.contains("large")
        }
        _ => false,
    }
}
