//! Hands the leadership to an etcd that cannot call this member.
//!
//! Raft works over the connections that this member opens. But an etcd must call its leader to renew a
//! lease. It takes over itself, because it may be unable to call any other member either.
//!
//! For the same reason it could not lead another etcd. So this member keeps leading while any etcd is
//! connected to it: a member that works is not given up for one that does not.

use std::convert::Infallible;
use std::time::Duration;

use ferrod_node::{LogIndex, Role};
use tokio::sync::oneshot;

use crate::context::PeerContext;
use crate::directory::{Peer, PeerDirectory};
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
        uncalled = match peer.active_since().is_some() && !is_called_by_etcd(&context.directory) {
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

/// Whether any etcd reads its stream. One that runs requests it ten times a second.
fn is_called_by_etcd(directory: &PeerDirectory) -> bool {
    let peers = directory.all();
    peers
        .iter()
        .any(|peer| peer.etcd_stream(Lane::Urgent).is_some())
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

#[cfg(test)]
mod tests {
    use ferrod_node::MemberId;
    use tokio::sync::mpsc;

    use super::*;

    #[test]
    fn one_connected_etcd_is_enough_to_keep_leading() {
        let directory = PeerDirectory::default();
        let urls = ["http://127.0.0.1:2380".to_owned()];
        let peers = [2, 3].map(|id| directory.add(MemberId(id), &urls).unwrap());
        for peer in peers {
            let (stream, reader) = mpsc::channel(1);
            peer.set_etcd_stream(Lane::Urgent, stream);
            assert!(is_called_by_etcd(&directory));
            drop(reader);
            assert!(!is_called_by_etcd(&directory));
        }
    }
}
