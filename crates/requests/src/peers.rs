//! How a member sends requests to the others.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use ferrod_node::MemberId;
use ferrod_proto::Code;
use ferrod_proto::peer::{PeerResponse, PromoteRequest, peer_request};

use crate::error::RequestError;

/// Timeouts for each URL of a member.
#[derive(Debug, Clone, Copy)]
pub struct RequestTimeouts {
    /// Timeout for connecting.
    pub connect: Duration,
    /// Timeout for the response, including the time to connect.
    pub response: Duration,
}

/// The response of another member, or its error, or that of the connection.
pub type PendingResponse<'a> =
    Pin<Box<dyn Future<Output = Result<PeerResponse, RequestError>> + Send + 'a>>;

/// Whether each member is a learner, by its id.
pub type PendingRoles<'a> =
    Pin<Box<dyn Future<Output = Result<BTreeMap<u64, bool>, RequestError>> + Send + 'a>>;

/// The program that a member runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerKind {
    /// It speaks ferrod's protocol.
    Ferrod,
    /// It speaks etcd's protocol.
    Etcd,
}

/// The other members of the cluster. Each peer protocol implements this.
pub trait Peers: Send + Sync {
    /// The time since which this member is connected to another one; `None` if it is not.
    fn active_since(&self, member: MemberId) -> Option<Duration>;

    /// The program that a member ran when it was last seen; `None` if it has never been seen.
    fn kind(&self, _member: MemberId) -> Option<PeerKind> {
        Some(PeerKind::Ferrod)
    }

    /// The random numbers of the recent starts of this member, the present one first, and of the
    /// members that it has met. No cluster knows those of its copies.
    fn known_starts(&self) -> Vec<u64> {
        Vec::new()
    }

    /// The version of a member that runs etcd.
    fn etcd_version(&self, _member: MemberId) -> Option<String> {
        None
    }

    /// Asks a member that runs etcd for the members, once it has applied all that is committed now.
    fn roles_at_etcd(&self, _member: MemberId) -> PendingRoles<'_> {
        Box::pin(async {
            Err(RequestError::peer(
                Code::Unimplemented,
                "no member runs etcd",
            ))
        })
    }

    /// Sends a request over a connection that is kept until a request goes to another member. This
    /// suits requests to the leader.
    fn call(&self, to: MemberId, content: peer_request::Content) -> PendingResponse<'_>;

    /// Asks the leader to promote a learner, as by [`Peers::call`]. An etcd also wants the token of
    /// the client, as the client has sent it.
    fn promote<'p>(
        &'p self,
        leader: MemberId,
        learner: MemberId,
        _token: Option<&'p str>,
    ) -> PendingResponse<'p> {
        let request = PromoteRequest { member: learner.0 };
        self.call(leader, peer_request::Content::Promote(request))
    }

    /// Sends a single request, to one of these URLs after the other.
    fn call_member<'a>(
        &'a self,
        to: MemberId,
        urls: &'a [String],
        content: peer_request::Content,
        timeouts: RequestTimeouts,
    ) -> PendingResponse<'a>;

    /// Drops the kept connection, if it leads to this member.
    fn disconnect(&self, member: MemberId);

    /// The same members, with another kept connection and another timeout for [`Peers::call`].
    fn with_own_connection(&self, timeout: Duration) -> Arc<dyn Peers>;
}
