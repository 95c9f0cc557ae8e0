//! Sends snapshots to members that can only be reached over their own connections. The sender
//! announces the snapshot, and the receiver calls to fetch it. Everything else is as in `send.rs`
//! and `receive.rs`.

use std::sync::Arc;

use ferrod_logging::error_chain;
use ferrod_proto::peer::peer_client::PeerClient;
use ferrod_proto::peer::{Hello, Lane, SnapshotReply, SnapshotRequest, snapshot_reply};
use futures_util::StreamExt as _;
use tokio::sync::mpsc;
use tonic::{Status, Streaming};

use super::newest;
use super::receive::{self, admit};
use crate::context::PeerContext;
use crate::dial::{PeerChannel, dial};
use crate::directory::Peer;
use crate::link_error::LinkError;
use crate::protocol::HELLO_TIMEOUT;
use crate::reverse_calls::SnapshotChunks;

/// Handles a call that fetches a snapshot.
///
/// # Errors
/// If the caller is unknown, or no snapshot waits for it.
pub(crate) async fn give(
    context: &PeerContext,
    mut incoming: Streaming<SnapshotReply>,
) -> Result<SnapshotChunks, Status> {
    let first = tokio::time::timeout(HELLO_TIMEOUT, incoming.message()).await;
    let first = first.map_err(|_| Status::deadline_exceeded("no request"))??;
    let Some(snapshot_reply::Content::Request(wanted)) = first.and_then(|reply| reply.content)
    else {
        return Err(Status::invalid_argument("a snapshot must be requested"));
    };
    let peer = admit(
        context,
        &Hello {
            cluster: wanted.cluster,
            from: wanted.from,
            to: wanted.to,
            lane: Lane::Bulk as i32,
            ..Hello::default()
        },
    )?;
    if wanted.newest {
        return newest::give(context, peer.id()).await;
    }
    let snapshot = peer.take_pending_snapshot();
    let snapshot = snapshot.ok_or_else(|| Status::not_found("no snapshot waits for the caller"))?;
    let given_up = |_| Status::not_found("the snapshot was cancelled");
    snapshot.replies.send(incoming).map_err(given_up)?;
    Ok(snapshot.chunks)
}

/// Fetches the snapshot that waits at a peer.
pub(crate) async fn fetch(context: Arc<PeerContext>, peer: Arc<Peer>) {
    if let Err(error) = try_fetch(&context, &peer).await {
        tracing::warn!(
            "remote-snapshot-sender-id" = %peer.id(),
            error = error_chain(&error),
            "failed to fetch database snapshot"
        );
    }
}

async fn try_fetch(context: &Arc<PeerContext>, peer: &Peer) -> Result<(), LinkError> {
    let refused = |status| LinkError::Status(Box::new(status));
    let PeerChannel { channel, received } = dial(context, peer).await?;
    let (replies, outgoing) = mpsc::channel(2);
    let wanted = snapshot_reply::Content::Request(SnapshotRequest {
        cluster: context.cluster_id.0,
        from: context.local.0,
        to: peer.id().0,
        newest: false,
    });
    let _fits = replies.try_send(SnapshotReply {
        content: Some(wanted),
    });
    let outgoing = futures_util::stream::unfold(outgoing, |mut outgoing| async move {
        let reply = outgoing.recv().await?;
        Some((reply, outgoing))
    });
    let mut client = PeerClient::new(channel);
    let calling = tokio::time::timeout(
        context.timeouts.read_timeout,
        client.fetch_snapshot(outgoing),
    );
    let chunks = calling
        .await
        .map_err(|_| LinkError::Silent(context.timeouts.read_timeout))?
        .map_err(refused)?
        .into_inner();
    let mut own = receive::receive(context, chunks, received)
        .await
        .map_err(refused)?;
    while let Some(reply) = own.next().await {
        if replies.send(reply.map_err(refused)?).await.is_err() {
            return Err(LinkError::Closed);
        }
    }
    Ok(())
}
