//! Receives snapshots, one at a time. The node is told when the whole snapshot is verified and on
//! disk.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_gotext::GoDuration;
use ferrod_logging::error_chain;
use ferrod_node::{ConfState, LogIndex, MemberId, PeerBody, PeerMessage, SnapshotMeta, Term};
use ferrod_proto::peer::{
    Hello, Lane, SnapshotAlive, SnapshotChunk, SnapshotHeader, SnapshotReceipt, SnapshotReply,
    SnapshotResume, snapshot_chunk, snapshot_reply,
};
use ferrod_snapshot::{Error, Receiver};
use futures_util::FutureExt as _;
use futures_util::Stream;
use tokio::sync::mpsc;
use tonic::{Status, Streaming};

use crate::context::PeerContext;
use crate::directory::Peer;
use crate::protocol::HELLO_TIMEOUT;
use crate::received::ReceivedBytes;
use crate::snapshot_storage::{Announced, SnapshotId};
use ferrod_env::background;

/// Limit of pieces that wait for the disk.
const PIECES_WAITING: usize = 8;
/// Interval of signs of life for the sender.
const ALIVE_PERIOD: Duration = Duration::from_secs(1);
/// Time for which the received part is kept after the connection has failed.
const PARKED_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) type SnapshotReplies = Pin<Box<dyn Stream<Item = Result<SnapshotReply, Status>> + Send>>;

/// Handles a call that sends a snapshot.
///
/// # Errors
/// If the snapshot is for another member, or another one is being received.
pub(crate) async fn receive(
    context: &Arc<PeerContext>,
    mut incoming: Streaming<SnapshotChunk>,
    received: ReceivedBytes,
) -> Result<SnapshotReplies, Status> {
    let first = tokio::time::timeout(HELLO_TIMEOUT, incoming.message()).await;
    let first = first.map_err(|_| Status::deadline_exceeded("no header"))??;
    let Some(snapshot_chunk::Content::Header(header)) = first.and_then(|chunk| chunk.content)
    else {
        return Err(Status::invalid_argument(
            "a snapshot begins with its header",
        ));
    };
    admit(
        context,
        &Hello {
            cluster: header.cluster,
            from: header.from,
            to: header.to,
            lane: Lane::Bulk as i32,
            ..Hello::default()
        },
    )?;
    let id = SnapshotId {
        from: header.from,
        index: header.index,
        index_term: header.index_term,
    };
    let (replies, outgoing) = mpsc::channel(2);
    // The channel has space for both replies.
    let reply = |content| drop(replies.try_send(Ok(answer(content))));
    context.allow_packed_beside_etcd();
    let snapshots = &context.snapshots;
    let new = || Receiver::new(snapshots.backend.clone(), snapshots.chunk_bytes_max);
    match snapshots.incoming.begin(id, new)? {
        Announced::Complete(bytes) => {
            reply(snapshot_reply::Content::Receipt(SnapshotReceipt { bytes }))
        }
        Announced::Receive(mut receiver) => {
            let position = receiver.restart();
            let position = position
                .map(|position| position.encode())
                .unwrap_or_default();
            reply(snapshot_reply::Content::Resume(SnapshotResume {
                position,
                alive: header.alive,
            }));
            let reception = IncomingSnapshot {
                context: context.clone(),
                header,
                id,
                replies: replies.clone(),
                received,
            };
            tokio::spawn(reception.run(incoming, receiver).boxed());
        }
    }
    let outgoing = futures_util::stream::unfold(outgoing, |mut outgoing| async move {
        let reply = outgoing.recv().await?;
        Some((reply, outgoing))
    });
    Ok(Box::pin(outgoing))
}

fn answer(content: snapshot_reply::Content) -> SnapshotReply {
    SnapshotReply {
        content: Some(content),
    }
}

/// Checks the other member of a transfer.
///
/// # Errors
/// The reason of the refusal.
pub(super) fn admit(context: &PeerContext, hello: &Hello) -> Result<Arc<Peer>, Status> {
    match context.admit(hello) {
        Ok((peer, _)) => Ok(peer),
        Err(refusal) => Err(Status::permission_denied(refusal.text)),
    }
}

/// A snapshot that arrives on a connection.
struct IncomingSnapshot {
    context: Arc<PeerContext>,
    header: SnapshotHeader,
    id: SnapshotId,
    replies: mpsc::Sender<Result<SnapshotReply, Status>>,
    received: ReceivedBytes,
}

impl IncomingSnapshot {
    async fn run(self, incoming: Streaming<SnapshotChunk>, receiver: Box<Receiver>) {
        let network = &self.context.metrics.network;
        let label = MemberId(self.id.from).to_string();
        let inflights = network.snapshot_receive_inflights_total.get(&label);
        inflights.inc();
        let began = self.context.clock.now();
        tracing::info!(
            "local-member-id" = %self.context.local,
            "remote-snapshot-sender-id" = label,
            "incoming-snapshot-index" = self.id.index,
            "bytes-received-before" = receiver.come().bytes,
            "receiving database snapshot"
        );
        let received = tokio::select! {
            received = self.receive(incoming, receiver) => received,
            never = self.send_signs_of_life() => match never {},
        };
        inflights.dec();
        let took = self.context.clock.now().saturating_sub(began);
        match received {
            Ok(bytes) => {
                network.snapshot_receive_success.get(&label).inc();
                let times = &network.snapshot_receive_total_duration_seconds;
                times.get(&label).observe(took.as_secs_f64());
                let saving = &self.context.metrics.snapshot.db_save_total_duration_seconds;
                saving.observe(took.as_secs_f64());
                tracing::info!(
                    "remote-snapshot-sender-id" = label,
                    "incoming-snapshot-index" = self.id.index,
                    bytes,
                    took = %GoDuration::from(took),
                    "received and saved database snapshot"
                );
                let receipt = snapshot_reply::Content::Receipt(SnapshotReceipt { bytes });
                self.reply(Ok(answer(receipt))).await;
            }
            Err(reason) => {
                network.snapshot_receive_failures.get(&label).inc();
                tracing::warn!(
                    "remote-snapshot-sender-id" = label,
                    "incoming-snapshot-index" = self.id.index,
                    error = reason,
                    "failed to receive database snapshot"
                );
                self.reply(Err(Status::aborted(reason))).await;
            }
        }
    }

    /// Periodically tells the sender that the snapshot is still being received or verified.
    async fn send_signs_of_life(&self) -> Infallible {
        loop {
            tokio::time::sleep(ALIVE_PERIOD).await;
            if self.header.alive {
                let alive = answer(snapshot_reply::Content::Alive(SnapshotAlive {}));
                // If the queue is full, the sender has not read the earlier ones yet.
                let _full = self.replies.try_send(Ok(alive));
            }
        }
    }

    async fn reply(&self, reply: Result<SnapshotReply, Status>) {
        // If the connection has ended, the sender connects again.
        let _gone = self.replies.send(reply).await;
    }

    async fn receive(
        &self,
        incoming: Streaming<SnapshotChunk>,
        receiver: Box<Receiver>,
    ) -> Result<u64, String> {
        let (pieces, to_disk) = mpsc::channel(PIECES_WAITING);
        let writing = background::run("snapshot-write", move || write(receiver, to_disk));
        let broken = self.forward_pieces(incoming, pieces).await;
        let Some((receiver, written)) = writing.await else {
            self.context.snapshots.incoming.end(None);
            return Err("a thread has ended".to_owned());
        };
        if let Err(error) = written {
            self.discard(receiver).await;
            return Err(error_chain(&error));
        }
        if receiver.is_complete() {
            return self.finish(receiver).await;
        }
        self.park(receiver);
        Err(broken.unwrap_or_else(|| "the snapshot ended too early".to_owned()))
    }

    /// Passes the pieces to the thread that writes them. Returns an error if the stream ends before
    /// the snapshot.
    async fn forward_pieces(
        &self,
        mut incoming: Streaming<SnapshotChunk>,
        pieces: mpsc::Sender<Bytes>,
    ) -> Option<String> {
        let label = MemberId(self.id.from).to_string();
        let network = &self.context.metrics.network;
        let bytes_total = network.peer_received_bytes_total.get(&label);
        let silence = self.context.timeouts.read_timeout.max(HELLO_TIMEOUT);
        let ping = self.context.timeouts.ping();
        loop {
            let message = incoming.message();
            let message = self.received.wait_for(message, ping, silence, || {});
            let piece = match message.await {
                Some(Ok(Some(SnapshotChunk {
                    content: Some(snapshot_chunk::Content::Data(piece)),
                }))) => piece,
                Some(Ok(Some(_))) => return Some("a piece without data".to_owned()),
                Some(Ok(None)) => return None,
                Some(Err(status)) => return Some(status.message().to_owned()),
                None => return Some(format!("nothing arrived for {silence:?}")),
            };
            bytes_total.inc_by(piece.len() as u64);
            // The thread has failed, and reports its own error.
            if pieces.send(piece).await.is_err() {
                return None;
            }
        }
    }

    /// Verifies the snapshot, syncs it to disk, and passes the message to the node.
    async fn finish(&self, receiver: Box<Receiver>) -> Result<u64, String> {
        let bytes = receiver.come().bytes;
        let (index, term) = (self.id.index, self.id.index_term);
        let syncing = &self.context.metrics.snapshot.db_fsync_duration_seconds;
        let syncing = syncing.clone();
        let finished = background::run("snapshot-finish", move || {
            let header = receiver.header();
            let announced =
                |h: &ferrod_snapshot::Header| (h.applied_index, h.applied_term) == (index, term);
            if !header.is_some_and(announced) {
                return Err("the snapshot is not the announced one".to_owned());
            }
            fail::fail_point!("snapshotBeforeFinish");
            let _timer = syncing.start_timer();
            receiver
                .finish()
                .map(drop)
                .map_err(|error| error_chain(&error))
        });
        let finished = finished
            .await
            .unwrap_or_else(|| Err("a thread has ended".to_owned()));
        let complete = finished.is_ok().then_some((self.id, bytes));
        self.context.snapshots.incoming.end(complete);
        finished?;
        fail::fail_point!("snapshotAfterFinish");
        self.context.node.receive(self.message());
        Ok(bytes)
    }

    fn message(&self) -> PeerMessage {
        let ids = |members: &[u64]| members.iter().copied().map(MemberId).collect();
        PeerMessage {
            from: MemberId(self.header.from),
            to: MemberId(self.header.to),
            term: Term(self.header.term),
            body: PeerBody::Snapshot(SnapshotMeta {
                index: LogIndex(self.header.index),
                term: Term(self.header.index_term),
                conf: ConfState::new(ids(&self.header.voters), ids(&self.header.learners)),
            }),
        }
    }

    async fn discard(&self, receiver: Box<Receiver>) {
        // Deleting the received part may take long.
        let _gone = background::run("snapshot-drop", move || drop(receiver)).await;
        self.context.snapshots.incoming.end(None);
    }

    fn park(&self, receiver: Box<Receiver>) {
        let context = self.context.clone();
        let number = context.snapshots.incoming.park(self.id, receiver);
        let task = async move {
            tokio::time::sleep(PARKED_TIMEOUT).await;
            let forgotten = context.snapshots.incoming.unpark(number);
            let _gone = background::run("snapshot-drop", move || drop(forgotten)).await;
        };
        tokio::spawn(task.boxed());
    }
}

/// Writes all pieces. Waits for the disk, so it needs its own thread.
fn write(
    mut receiver: Box<Receiver>,
    mut pieces: mpsc::Receiver<Bytes>,
) -> (Box<Receiver>, Result<(), Error>) {
    while let Some(piece) = pieces.blocking_recv() {
        if let Err(error) = receiver.feed(&piece) {
            return (receiver, Err(error));
        }
    }
    (receiver, Ok(()))
}
