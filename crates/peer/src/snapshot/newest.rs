//! Copies the newest state of a member to one whose own state is wrong, although its log is right.
//!
//! Raft takes no part in this. So it needs neither a leader nor a majority, which the members with
//! the wrong state may be.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_logging::error_chain;
use ferrod_mvcc::EntryId;
use ferrod_mvcc::backend::Backend;
use ferrod_node::MemberId;
use ferrod_proto::peer::peer_client::PeerClient;
use ferrod_proto::peer::{
    SnapshotChunk, SnapshotReply, SnapshotRequest, snapshot_chunk, snapshot_reply,
};
use ferrod_snapshot::{Receiver, Sender};
use ferrod_wal::Identity;
use futures_util::FutureExt as _;
use tokio::sync::mpsc;
use tonic::{Status, Streaming};

use super::scheduler::prepare;
use super::send::{PIECE_BYTES, data};
use crate::context::PeerContext;
use crate::encryption::PeerDialer;
use crate::reverse_calls::SnapshotChunks;
use crate::snapshot_storage::chunk_bytes_max;
use ferrod_requests::RequestError;

/// Limit of waiting for the other member, at each step. The sender begins with a flush.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Handles a call that asks for the newest state.
///
/// # Errors
/// If the caller is no member, this member is recovering itself, or it is sending its state already.
pub(super) async fn give(context: &PeerContext, to: MemberId) -> Result<SnapshotChunks, Status> {
    if !context.cluster.load().members.present.contains_key(&to.0) {
        return Err(Status::permission_denied("the caller is no member"));
    }
    if context.recovery.is_recovering() {
        return Err(Status::unavailable("the member is recovering itself"));
    }
    let permit = context.snapshots.newest_permit.clone().try_acquire_owned();
    let permit =
        permit.map_err(|_| Status::unavailable("the state is being sent to another member"))?;
    let (export, state) = prepare(context).await.map_err(Status::unavailable)?;
    tracing::warn!(
        "remote-peer-id" = %to,
        "snapshot-index" = state.index.0,
        "sending the state of this member to one that replaces its own"
    );
    let (pieces, outgoing) = mpsc::channel(2);
    let sending = async move {
        let sender = Box::new(Sender::new(*export, Bytes::new()));
        if let Err(error) = send(sender, &pieces).await {
            tracing::warn!("remote-peer-id" = %to, error, "failed to send the state of this member");
        }
        drop(permit);
    };
    tokio::spawn(sending.boxed());
    Ok(Box::pin(futures_util::stream::unfold(
        outgoing,
        |mut outgoing| async move { Some((Ok(outgoing.recv().await?), outgoing)) },
    )))
}

/// Queues all pieces. After an error the stream ends early, which its receiver notices.
async fn send(mut sender: Box<Sender>, pieces: &mpsc::Sender<SnapshotChunk>) -> Result<(), String> {
    loop {
        let reading = tokio::task::spawn_blocking(move || (sender.next(), sender));
        let (chunk, rest) = reading.await.map_err(|error| error.to_string())?;
        let Some(chunk) = chunk else { return Ok(()) };
        let mut chunk = chunk.map_err(|error| error_chain(&error))?;
        sender = rest;
        while !chunk.is_empty() {
            let piece = data(chunk.split_to(chunk.len().min(PIECE_BYTES)));
            let queued = pieces.send_timeout(piece, SILENCE_MAX).await;
            queued.map_err(|error| error.to_string())?;
        }
    }
}

/// The newest state of another member, which has begun to send it.
pub struct NewestState {
    chunks: Streaming<SnapshotChunk>,
}

impl PeerDialer {
    /// Asks a member for its newest state, at one of its URLs.
    ///
    /// # Errors
    /// The error of the member, or of the connection.
    pub async fn newest_state(
        &self,
        local: Identity,
        of: MemberId,
        url: &str,
    ) -> Result<NewestState, RequestError> {
        let request = SnapshotReply {
            content: Some(snapshot_reply::Content::Request(SnapshotRequest {
                cluster: local.cluster,
                from: local.member,
                to: of.0,
                newest: true,
            })),
        };
        let calling = async {
            let mut client = PeerClient::new(self.connect_for_requests(url, SILENCE_MAX).await?);
            client
                .fetch_snapshot(futures_util::stream::iter([request]))
                .await
        };
        let chunks = tokio::time::timeout(SILENCE_MAX, calling.boxed()).await;
        let chunks =
            chunks.map_err(|_| Status::unavailable(format!("{url} does not answer")))??;
        Ok(NewestState {
            chunks: chunks.into_inner(),
        })
    }
}

impl NewestState {
    /// Receives and verifies the state, which is then among [`Backend::received`]. Returns the last
    /// entry that it has applied. `request_bytes_max` is the limit of the size of a request.
    ///
    /// Blocks its runtime while it writes, so call it before the member runs.
    ///
    /// # Errors
    /// The reason, for the log. Nothing of the state remains then.
    pub async fn receive(
        mut self,
        backend: Arc<dyn Backend>,
        request_bytes_max: usize,
    ) -> Result<EntryId, String> {
        let mut receiver = Receiver::new(backend, chunk_bytes_max(request_bytes_max));
        while let Some(piece) = self.next_piece().await? {
            receiver.feed(&piece).map_err(|error| error_chain(&error))?;
        }
        let header = receiver.finish().map_err(|error| error_chain(&error))?;
        Ok(EntryId {
            index: header.applied_index,
            term: header.applied_term,
        })
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, String> {
        let chunk = tokio::time::timeout(SILENCE_MAX, self.chunks.message()).await;
        let chunk = chunk.map_err(|_| format!("nothing arrived for {SILENCE_MAX:?}"))?;
        match chunk
            .map_err(|status| status.message().to_owned())?
            .map(|chunk| chunk.content)
        {
            None => Ok(None),
            Some(Some(snapshot_chunk::Content::Data(piece))) => Ok(Some(piece)),
            Some(_) => Err("a piece without data".to_owned()),
        }
    }
}
