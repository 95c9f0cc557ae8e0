//! Errors of calls.

use ferrod_proto::ApiError;
use tonic::{Code, Status};

/// Errors of calls.
///
/// Texts are those of the official client, because scripts compare them.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server returned an error of the API. It is recognised by its text; the code is ignored.
    #[error("{0}")]
    Api(ApiError),
    /// Any other error of the server or of the connection.
    #[error("rpc error: code = {} desc = {text}", code_name(*.code))]
    Status {
        /// The gRPC status code.
        code: Code,
        /// The message of the status.
        text: String,
    },
    /// A watch was refused at its creation, with a reason that is not an error of the API.
    #[error("{0}")]
    WatchRefused(String),
    /// The deadline of the call passed. The request may still take effect.
    #[error("context deadline exceeded")]
    DeadlineExceeded {
        /// The error of the last attempt, for instance a refused connection.
        #[source]
        last: Option<Box<Status>>,
    },
    /// The configuration names no endpoint.
    #[error("etcdclient: no available endpoints")]
    NoEndpoint,
    /// An endpoint cannot be used.
    #[error("endpoint {endpoint:?} {reason}")]
    Endpoint {
        /// The endpoint as it was given.
        endpoint: String,
        /// The reason.
        reason: &'static str,
    },
    /// The client may send larger messages than it may receive.
    #[error(
        "gRPC message recv limit ({recv} bytes) must be greater than send limit ({send} bytes)"
    )]
    MessageLimits {
        /// Receive limit in bytes.
        recv: usize,
        /// Send limit in bytes.
        send: usize,
    },
    /// The lease of a [`LeaseSession`](crate::LeaseSession) was lost, and with it all that depends
    /// on it.
    #[error("session is expired")]
    SessionExpired,
    /// The files or settings for TLS cannot be used.
    #[error(transparent)]
    Tls(#[from] ferrod_tls::Error),
    /// A user name, password or token contains bytes that cannot be sent.
    #[error("token cannot be sent as metadata")]
    BadToken,
}

impl Error {
    /// The API error, if this is one.
    pub fn api(&self) -> Option<ApiError> {
        match self {
            Error::Api(error) => Some(*error),
            _ => None,
        }
    }

    /// Why the last attempt of a call failed before its deadline, such as a refused connection or
    /// certificate, as one sentence. The text of the error itself does not say this.
    pub fn last_failure(&self) -> Option<String> {
        match self {
            Error::DeadlineExceeded { last } => last.as_deref().map(status_causes),
            _ => None,
        }
    }

    /// The text of the error, followed by [`Error::last_failure`] if there is one.
    pub fn with_cause(&self) -> String {
        match self.last_failure() {
            Some(cause) => format!("{self}: {cause}"),
            None => self.to_string(),
        }
    }

    /// The gRPC code, if the server or the connection caused the error.
    pub(crate) fn code(&self) -> Option<Code> {
        match self {
            Error::Api(error) => Some(Code::from_i32(error.code() as i32)),
            Error::Status { code, .. } => Some(*code),
            _ => None,
        }
    }

    pub(crate) fn from_reason(reason: &str) -> Error {
        match ApiError::from_text(reason) {
            Some(error) => Error::Api(error),
            None => Error::WatchRefused(reason.to_owned()),
        }
    }
}

impl From<Status> for Error {
    fn from(status: Status) -> Error {
        match ApiError::from_text(status.message()) {
            Some(error) => Error::Api(error),
            None => Error::Status {
                code: code_of(&status),
                text: status.message().to_owned(),
            },
        }
    }
}

/// The code of a status. If a connection breaks during a response, tonic reports `Unknown`, while
/// other clients report `Unavailable`. Such a status has a source, while one from the server has
/// none.
pub(crate) fn code_of(status: &Status) -> Code {
    let made_here = std::error::Error::source(status).is_some();
    match status.code() {
        Code::Unknown if made_here => Code::Unavailable,
        code => code,
    }
}

/// The message of a status with its causes. A status itself is displayed with debug output.
pub(crate) fn status_causes(status: &Status) -> String {
    let source = std::error::Error::source(status);
    join(status.message().to_owned(), source)
}

/// The text of an error with its causes.
pub(crate) fn causes(error: &dyn std::error::Error) -> String {
    join(error.to_string(), error.source())
}

/// Appends the causes that say something new: most wrappers repeat what they wrap.
fn join(mut text: String, mut source: Option<&(dyn std::error::Error + 'static)>) -> String {
    while let Some(cause) = source {
        let words = cause.to_string();
        if !text.contains(&words) {
            text = format!("{text}: {words}");
        }
        source = cause.source();
    }
    text
}

/// Names as Go's gRPC library prints them.
fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "Canceled",
        Code::Unknown => "Unknown",
        Code::InvalidArgument => "InvalidArgument",
        Code::DeadlineExceeded => "DeadlineExceeded",
        Code::NotFound => "NotFound",
        Code::AlreadyExists => "AlreadyExists",
        Code::PermissionDenied => "PermissionDenied",
        Code::ResourceExhausted => "ResourceExhausted",
        Code::FailedPrecondition => "FailedPrecondition",
        Code::Aborted => "Aborted",
        Code::OutOfRange => "OutOfRange",
        Code::Unimplemented => "Unimplemented",
        Code::Internal => "Internal",
        Code::Unavailable => "Unavailable",
        Code::DataLoss => "DataLoss",
        Code::Unauthenticated => "Unauthenticated",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_texts_lose_the_wrapping_whatever_the_code() {
        let error = Error::from(Status::unknown("etcdserver: too many requests"));
        assert_eq!(error.to_string(), "etcdserver: too many requests");
        assert_eq!(error.api(), Some(ApiError::TooManyRequests));
    }

    #[test]
    fn the_cause_of_a_timeout_is_said_once() {
        let refused = std::io::Error::other("remote error: tls: bad certificate");
        let status = Status::from_error(Box::new(tonic::ConnectError(refused.into())));
        let last = Some(Box::new(status));
        assert_eq!(
            Error::DeadlineExceeded { last }.with_cause(),
            "context deadline exceeded: remote error: tls: bad certificate"
        );
    }

    #[test]
    fn unknown_texts_keep_it() {
        let error = Error::from(Status::cancelled("gone"));
        assert_eq!(error.to_string(), "rpc error: code = Canceled desc = gone");
    }
}
