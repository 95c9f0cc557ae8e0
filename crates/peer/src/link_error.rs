//! Why a connection to a peer failed.

use std::time::Duration;

use ferrod_proto::peer::Refusal;
use tonic::Status;
use tonic::codegen::StdError;

use super::recognize::UnacceptedPeer;

/// The reason why a connection failed or ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    #[error("no URL is known")]
    NoUrl,
    #[error("connect to {0}")]
    Connect(String, #[source] StdError),
    #[error("{0}")]
    Uri(String),
    #[error("{}: {}", .0.code(), .0.message())]
    Status(Box<Status>),
    #[error("no response within {0:?}")]
    Silent(Duration),
    #[error("the other end closed the connection")]
    Closed,
    #[error("{}", .0.text)]
    Refused(Box<Refusal>),
    #[error("{0}")]
    Version(String),
    #[error("{0}")]
    UnacceptedPeer(UnacceptedPeer),
    #[error("invalid response")]
    InvalidResponse,
    #[error("{0}")]
    InvalidMessage(String),
}
