//! Hands the leadership to an etcd that cannot call this member.
//!
//! Raft works over the connections that this member opens. But an etcd must call its leader to renew a
//! lease. It takes over itself, because it may be unable to call any other member either.

use std::convert::Infallible;
use std::time::Duration;

use ferrod_node::{LogIndex, Role};
use tokio::sync::oneshot;

use crate::context::PeerContext;
use crate::directory::Peer;
use crate::lane::Lane;

const INTERVAL: Duration = Duration::from_secs(1);
/// Pause after an attempt, because no proposal is accepted during a transfer.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

pub(super) async fn if_never_called(context: &PeerContext, peer: &Peer) -> Infallible {
    // Counted in intervals, so that the time for which this process stood still does not count.
    let mut uncalled = Duration::ZERO;
    loop {
        let committed = context.node.status().committed;
        tokio::time::sleep(INTERVAL).await;
        // An etcd that runs requests its stream ten times a second.
        uncalled = match peer.active_since().is_some() && peer.etcd_stream(Lane::Urgent).is_none() {
            true => uncalled + INTERVAL,
            false => Duration::ZERO,
        };
        if uncalled >= context.timeouts.read_timeout
            && can_take_over(context, peer, committed).await
        {
            tracing::warn!(
                "remote-peer-id" = %peer.id,
                "an etcd member cannot connect to this leader, and gets the leadership; check peer URLs, firewall and certificates"
            );
            context.node.transfer_leader(peer.id);
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

/// Whether this member leads, and the peer is a voter with the log up to this index.
async fn can_take_over(context: &PeerContext, peer: &Peer, index: LogIndex) -> bool {
    let votes = context
        .cluster
        .load()
        .members
        .present
        .get(&peer.id.0)
        .is_some_and(|member| !member.is_learner);
    if !votes || context.node.status().soft.role != Role::Leader {
        return false;
    }
    let (sender, receiver) = oneshot::channel();
    context
        .node
        .progress(Box::new(move |progress| drop(sender.send(progress))));
    let all = receiver.await.ok().flatten().unwrap_or_default();
    all.iter()
        .any(|progress| progress.member == peer.id && progress.matched >= index)
}
