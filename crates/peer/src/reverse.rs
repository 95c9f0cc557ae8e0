//! Sends messages, requests and snapshots to a peer over a connection that the peer has opened. A
//! firewall or an outdated name may let only one of two members connect to the other.
//!
//! Messages use this connection while there is no other one (`route.rs`). Requests and snapshots,
//! which are separate calls otherwise, are announced on it.

use std::sync::Arc;

use ferrod_proto::peer::{Messages, NumberedResponse, reply::Content};
use futures_util::FutureExt as _;
use prost::Message as _;
use tokio::task::JoinSet;

use super::context::{ENVELOPE_BYTES, PeerContext};
use super::directory::Peer;
use super::lane::Lane;
use super::replies::Replier;
use super::reverse_calls::ReverseCalls;
use super::wire;

/// Sends over a connection that a peer has opened, until this is dropped.
pub(crate) struct Reverse {
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
    lane: Lane,
    /// The number of the connection.
    arrival: u64,
    calls: Arc<ReverseCalls>,
    /// The task that sends messages; it ends when this is dropped.
    _sending: JoinSet<()>,
}

impl Reverse {
    /// Starts to send, after the peer has accepted this member.
    pub(crate) fn start(
        context: &Arc<PeerContext>,
        peer: &Arc<Peer>,
        lane: Lane,
        arrival: u64,
        replies: &Replier,
    ) -> Reverse {
        if peer.route(lane).theirs_opened(arrival) {
            context.node.unreachable(peer.id);
        }
        // An answer may have been lost with the peer's old connection, whichever this member uses.
        if lane == Lane::Urgent || peer.route(lane).is_theirs() {
            context.report_connection(peer, lane);
        }
        let calls = Arc::new(ReverseCalls::new(replies.clone()));
        if lane == Lane::Urgent {
            peer.set_reverse_calls(&calls);
        }
        let mut sending = JoinSet::new();
        let task = send(
            context.clone(),
            peer.clone(),
            lane,
            arrival,
            replies.clone(),
        );
        sending.spawn(task.boxed());
        Reverse {
            context: context.clone(),
            peer: peer.clone(),
            lane,
            arrival,
            calls,
            _sending: sending,
        }
    }

    /// Passes on the response of the peer to a request.
    pub(crate) fn complete(&self, response: NumberedResponse) {
        self.calls.complete(response);
    }
}

impl Drop for Reverse {
    fn drop(&mut self) {
        self.calls.end();
        self.peer.forget_reverse_calls(&self.calls);
        if self.peer.route(self.lane).theirs_closed(self.arrival) {
            self.context.node.unreachable(self.peer.id);
        }
    }
}

/// Sends messages while this connection is in use.
async fn send(
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
    lane: Lane,
    arrival: u64,
    replies: Replier,
) {
    let sent = &context.metrics.network.peer_sent_bytes_total;
    let sent = sent.get(&peer.id.to_string());
    while let Some(slot) = replies.reserve().await {
        let messages = peer.route(lane).take_for(arrival, ENVELOPE_BYTES).await;
        let messages = messages.into_iter().filter_map(wire::encode).collect();
        let messages = Messages { messages }.encode_to_vec();
        sent.inc_by(messages.len() as u64);
        slot.send(Content::Messages(messages.into()));
    }
}
