//! Errors of requests from clients and from other members.

use ferrod_node::DropReason;
use ferrod_proto::peer::RequestRefused;
use ferrod_proto::{ApiError, Code};
use tonic::Status;

/// etcd's text for [`RequestError::NotPrimary`].
const NOT_PRIMARY: &str = "not a primary lessor";

/// Why a request of a client or of another member failed. It is sent as a gRPC status.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum RequestError {
    /// An error of etcd's API.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// Raft has refused the proposal, and would refuse it again.
    #[error("raft proposal dropped")]
    Dropped,
    /// There was no leader until the timeout.
    #[error("context deadline exceeded")]
    Deadline,
    /// This member could not confirm that it leads, so it cannot answer for leases.
    #[error("{NOT_PRIMARY}")]
    NotPrimary,
    /// A leadership transfer took too long.
    #[error("etcdserver: request timed out, leader transfer took too long")]
    TransferTimeout,
    /// The database could not be read.
    #[error("{0}")]
    Backend(Box<str>),
    /// Another member refused the request, or could not be reached.
    #[error("{}", .0.message)]
    Peer(Box<RequestRefused>),
}

impl RequestError {
    /// An error of a request between members that etcd's API does not have.
    pub fn peer(code: Code, message: impl Into<String>) -> RequestError {
        RequestError::Peer(Box::new(RequestRefused {
            code: i32::from(code as u8),
            message: message.into(),
        }))
    }

    /// An error of the database, with its causes.
    pub fn backend(error: &(dyn std::error::Error + 'static)) -> RequestError {
        RequestError::Backend(ferrod_logging::error_chain(error).into())
    }
}

impl From<DropReason> for RequestError {
    fn from(reason: DropReason) -> RequestError {
        match reason {
            DropReason::NoLeader => ApiError::NoLeader.into(),
            DropReason::TermEnded => ApiError::LeaderChanged.into(),
            DropReason::Overloaded => ApiError::TooManyRequests.into(),
            DropReason::NoSpace => ApiError::NoSpace.into(),
            DropReason::Stopped => ApiError::Stopped.into(),
            DropReason::WrongTerm
            | DropReason::ConfChangePending
            | DropReason::NotMember
            | DropReason::Malformed => RequestError::Dropped,
        }
    }
}

impl From<RequestError> for Status {
    fn from(error: RequestError) -> Status {
        let code = match &error {
            RequestError::Api(error) => i32::from(error.wire_code() as u8).into(),
            RequestError::Dropped | RequestError::NotPrimary | RequestError::TransferTimeout => {
                tonic::Code::Unknown
            }
            RequestError::Deadline => tonic::Code::DeadlineExceeded,
            RequestError::Backend(_) => tonic::Code::Internal,
            RequestError::Peer(refused) => tonic::Code::from_i32(refused.code),
        };
        Status::new(code, error.to_string())
    }
}

impl From<Status> for RequestError {
    /// Converts the error of another member. Errors of etcd's API are recognised by their text, as
    /// in clients.
    fn from(status: Status) -> RequestError {
        match status.message() {
            NOT_PRIMARY => RequestError::NotPrimary,
            text => match ApiError::from_text(text) {
                Some(error) => RequestError::Api(error),
                None => RequestError::Peer(Box::new(refused(&status))),
            },
        }
    }
}

/// Converts a status for a connection in the other direction.
pub fn refused(status: &Status) -> RequestRefused {
    RequestRefused {
        code: status.code().into(),
        message: status.message().to_owned(),
    }
}
