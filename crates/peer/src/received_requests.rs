//! The queue of requests from other members, which the server answers.

use ferrod_node::MemberId;
use ferrod_proto::peer::{PeerResponse, peer_request};
use http::HeaderValue;
use tokio::sync::{mpsc, oneshot};

use ferrod_requests::RequestError;

/// Limit of received requests that wait for a response.
pub const RECEIVED_REQUESTS_MAX: usize = 1024;

/// A request that was received, with the channel for its response.
pub enum ReceivedRequest {
    /// A request of another member, usually for the leader.
    Peer {
        /// The request.
        content: peer_request::Content,
        /// Receives the response.
        reply: oneshot::Sender<Result<PeerResponse, RequestError>>,
    },
    /// Promote a learner to a voter. A follower forwards this to the leader.
    Promote {
        /// The learner.
        member: MemberId,
        /// The token of the requesting user.
        token: Option<HeaderValue>,
        /// Receives the result.
        reply: oneshot::Sender<Result<(), RequestError>>,
    },
    /// Wait until a read on this member is linearizable.
    Barrier {
        /// Receives the result.
        reply: oneshot::Sender<Result<(), RequestError>>,
    },
}

/// The queue of received requests.
pub type ReceivedRequests = mpsc::Sender<ReceivedRequest>;
