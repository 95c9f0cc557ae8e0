//! Sends a snapshot to a peer, over several connections if necessary.

use std::ops::RangeInclusive;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_gotext::GoDuration;
use ferrod_logging::error_chain;
use ferrod_mvcc::{Export, Views};
use ferrod_node::{LogIndex, MemberId, PeerMessage, SnapshotMeta};
use ferrod_proto::peer::peer_client::PeerClient;
use ferrod_proto::peer::{
    SnapshotChunk, SnapshotHeader, SnapshotReply, snapshot_chunk, snapshot_reply,
};
use ferrod_snapshot::{Position, Sender};
use futures_util::{Stream, StreamExt as _};
use tokio::sync::{mpsc, oneshot};
use tonic::Status;

use super::rate_limiter::{RateLimiter, WorkCounters};
use super::to_etcd;
use crate::context::PeerContext;
use crate::dial::{PeerChannel, dial};
use crate::directory::Peer;
use crate::link_error::LinkError;
use crate::reverse_calls::PendingSnapshot;
use ferrod_env::background;

/// Limit of the rate for each processor while clients write, unless the log grows faster. Each MiB
/// needs about 9 ms of processor time, of which 3.5 ms are for sending. If both members run on one
/// machine, that is 5% of its time.
const BYTES_PER_SECOND_AND_CORE: u64 = 5 << 20;
/// Lower and upper limit of the total rate. The lower one sends 8 GiB in 14 minutes. The upper one
/// uses a third of a network with 1 Gbit/s.
const BYTES_PER_SECOND: RangeInclusive<u64> = 10 << 20..=40 << 20;
/// Size of a message. It is small, so that a slow connection does not hold much memory.
pub(super) const PIECE_BYTES: usize = 256 << 10;
/// Number of pieces that are read in advance.
const PIECES_AHEAD: usize = 2;
/// The transfer is cancelled after this number of connections without progress. The leader then
/// prepares a new snapshot.
const ATTEMPTS_MAX: u32 = 5;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);
/// Timeout for the receipt. The receiver verifies and syncs the whole snapshot first.
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(600);
const PROGRESS_PERIOD: Duration = Duration::from_secs(10);

fn bytes_per_second() -> u64 {
    // If the number of processors is unknown, assume one.
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    let (least, most) = (*BYTES_PER_SECOND.start(), *BYTES_PER_SECOND.end());
    (BYTES_PER_SECOND_AND_CORE * cores).clamp(least, most)
}

/// The reason why a transfer failed.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("connect")]
    PeerLink(#[from] LinkError),
    #[error("{}: {}", .0.code(), .0.message())]
    Status(Box<Status>),
    #[error("no response within {0:?}")]
    Silent(Duration),
    #[error("the other end closed the connection")]
    Closed,
    #[error("read the snapshot")]
    Export(#[from] ferrod_snapshot::Error),
    #[error("a thread has ended")]
    Thread,
    #[error("{0}")]
    Etcd(String),
}

impl SendError {
    /// Whether to try again with another connection.
    fn is_temporary(&self) -> bool {
        !matches!(self, SendError::Export(_) | SendError::Thread)
    }
}

/// A snapshot that is sent to a peer. The node is always told how it ended.
pub(super) struct OutgoingSnapshot {
    context: Arc<PeerContext>,
    peer: Arc<Peer>,
    message: PeerMessage,
    state: SnapshotMeta,
    header: SnapshotHeader,
    /// Number of bytes that the receiver has confirmed.
    reached: u64,
    outcome: SendOutcome,
}

/// Reports the result to the node when it is dropped.
struct SendOutcome {
    context: Arc<PeerContext>,
    to: MemberId,
    index: LogIndex,
    arrived: bool,
}

impl Drop for SendOutcome {
    fn drop(&mut self) {
        let network = &self.context.metrics.network;
        let label = self.to.to_string();
        network.snapshot_send_inflights_total.get(&label).dec();
        let ended = if self.arrived {
            &network.snapshot_send_success
        } else {
            &network.snapshot_send_failures
        };
        ended.get(&label).inc();
        self.context
            .node
            .snapshot_sent(self.to, self.index, self.arrived);
    }
}

impl OutgoingSnapshot {
    pub(super) fn new(
        context: Arc<PeerContext>,
        peer: Arc<Peer>,
        message: &PeerMessage,
        state: &SnapshotMeta,
    ) -> OutgoingSnapshot {
        let ids = |members: &[MemberId]| members.iter().map(|m| m.0).collect();
        let header = SnapshotHeader {
            cluster: context.cluster_id.0,
            from: context.local.0,
            to: message.to.0,
            term: message.term.0,
            index: state.index.0,
            index_term: state.term.0,
            voters: ids(&state.conf.voters),
            learners: ids(&state.conf.learners),
            alive: true,
        };
        let inflights = &context.metrics.network.snapshot_send_inflights_total;
        inflights.get(&message.to.to_string()).inc();
        let outcome = SendOutcome {
            context: context.clone(),
            to: message.to,
            index: state.index,
            arrived: false,
        };
        OutgoingSnapshot {
            context,
            peer,
            message: message.clone(),
            state: state.clone(),
            header,
            reached: 0,
            outcome,
        }
    }

    /// Sends the snapshot until it has arrived, or the transfer fails.
    pub(super) async fn run(mut self, export: Export) {
        let peer = self.peer.clone();
        let began = self.context.clock.now();
        tracing::info!(
            "snapshot-index" = self.header.index,
            "remote-peer-id" = %peer.id,
            "sending database snapshot"
        );
        let sent = tokio::select! {
            () = peer.gone() => Err(SendError::Closed),
            sent = self.send(export) => sent,
        };
        let took = self.context.clock.now().saturating_sub(began);
        match sent {
            Ok(bytes) => {
                self.outcome.arrived = true;
                let times = &self
                    .context
                    .metrics
                    .network
                    .snapshot_send_total_duration_seconds;
                times.get(&peer.id.to_string()).observe(took.as_secs_f64());
                let disk = &self.context.metrics.disk;
                disk.backend_snapshot_duration_seconds
                    .observe(took.as_secs_f64());
                tracing::info!(
                    "snapshot-index" = self.header.index,
                    "remote-peer-id" = %peer.id,
                    bytes,
                    took = %GoDuration::from(took),
                    "sent database snapshot"
                );
            }
            Err(error) => tracing::warn!(
                "snapshot-index" = self.header.index,
                "remote-peer-id" = %peer.id,
                error = error_chain(&error),
                "failed to send database snapshot"
            ),
        }
    }

    async fn send(&mut self, export: Export) -> Result<u64, SendError> {
        if self.context.directory.kinds().is_etcd(self.peer.id) {
            let announced = (&self.message, &self.state);
            let sent = to_etcd::send(&self.context, &self.peer, announced, export).await;
            return sent.map_err(SendError::Etcd);
        }
        self.send_with_retries(Box::new(Sender::new(export, Bytes::new())))
            .await
    }

    async fn send_with_retries(&mut self, mut sender: Box<Sender>) -> Result<u64, SendError> {
        let mut attempts = 0;
        loop {
            let before = self.reached;
            let (back, result) = self.attempt(sender).await;
            let error = match result {
                Ok(bytes) => return Ok(bytes),
                Err(error) => error,
            };
            sender = match back {
                Some(sender) if error.is_temporary() => sender,
                _ => return Err(error),
            };
            attempts = if self.reached > before {
                0
            } else {
                attempts + 1
            };
            if attempts >= ATTEMPTS_MAX {
                return Err(error);
            }
            tracing::info!(
                "snapshot-index" = self.header.index,
                "remote-peer-id" = %self.peer.id,
                error = error_chain(&error),
                "connection of a database snapshot broke; going on with it"
            );
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    }

    /// Sends over one connection. Returns the sender, unless its thread has failed.
    async fn attempt(
        &mut self,
        mut sender: Box<Sender>,
    ) -> (Option<Box<Sender>>, Result<u64, SendError>) {
        let (pieces, outgoing) = mpsc::channel(PIECES_AHEAD);
        let mut replies = match self.connect(&pieces, outgoing).await {
            Ok(replies) => replies,
            Err(error) => return (Some(sender), Err(error)),
        };
        let read_timeout = self.context.timeouts.read_timeout;
        let (position, silence) = match next(&mut replies, read_timeout).await {
            Ok(snapshot_reply::Content::Resume(go)) if go.alive => (go.position, read_timeout),
            // A receiver with an older version sends nothing until it has the whole snapshot.
            Ok(snapshot_reply::Content::Resume(go)) => (go.position, Duration::MAX),
            // The receiver already has the snapshot; only the receipt was lost.
            Ok(snapshot_reply::Content::Receipt(receipt)) => {
                return (Some(sender), Ok(receipt.bytes));
            }
            Ok(_) => return (Some(sender), Err(SendError::Closed)),
            Err(error) => return (Some(sender), Err(error)),
        };
        let position = match position.is_empty() {
            true => None,
            false => match Position::decode(&position) {
                Ok(position) => Some(position),
                Err(error) => return (Some(sender), Err(error.into())),
            },
        };
        sender.restart(position);
        self.reached = sender.sent().bytes;
        let mut reading = pin!(background::run("snapshot-read", move || read_pieces(
            sender, &pieces
        )));
        let receipt = tokio::select! {
            // An answer before the end is a refusal, or an error of the connection.
            receipt = receipt(&mut replies, silence) => receipt,
            read = &mut reading => {
                return self.wait_for_receipt(read, &mut replies, silence.min(RECEIPT_TIMEOUT)).await;
            }
        };
        // Dropping the call closes the channel of the pieces, which ends the thread.
        drop(replies);
        let ended = tokio::time::timeout(read_timeout, reading).await;
        let sender = ended.ok().flatten().map(|(sender, _)| sender);
        (sender, receipt)
    }

    /// Waits for the receipt after the whole snapshot was read.
    async fn wait_for_receipt(
        &self,
        read: Option<(Box<Sender>, Result<(), SendError>)>,
        replies: &mut tonic::Streaming<SnapshotReply>,
        silence: Duration,
    ) -> (Option<Box<Sender>>, Result<u64, SendError>) {
        let Some((sender, read)) = read else {
            return (None, Err(SendError::Thread));
        };
        if let Err(error @ SendError::Export(_)) = read {
            return (Some(sender), Err(error));
        }
        let receipt = receipt(replies, silence).await;
        (Some(sender), receipt)
    }

    async fn connect(
        &self,
        pieces: &mpsc::Sender<SnapshotChunk>,
        outgoing: mpsc::Receiver<SnapshotChunk>,
    ) -> Result<tonic::Streaming<SnapshotReply>, SendError> {
        let silence = self.context.timeouts.read_timeout;
        let header = snapshot_chunk::Content::Header(self.header.clone());
        let header = SnapshotChunk {
            content: Some(header),
        };
        // The channel is empty and open, so this always succeeds.
        let _fits = pieces.try_send(header);
        if let Some(calls) = self.peer.reverse_calls() {
            let (replies, come) = oneshot::channel();
            let chunks = Box::pin(self.limited(outgoing).map(Ok));
            calls.offer_snapshot(PendingSnapshot { chunks, replies });
            let come = tokio::time::timeout(silence, come).await;
            let come = come.map_err(|_| SendError::Silent(silence))?;
            return come.map_err(|_| SendError::Closed);
        }
        let PeerChannel { channel, .. } = dial(&self.context, &self.peer).await?;
        let mut client = PeerClient::new(channel);
        let call = client.send_snapshot(self.limited(outgoing));
        let answer = tokio::time::timeout(silence, call).await;
        let answer = answer.map_err(|_| SendError::Silent(silence))?;
        let answer = answer.map_err(|status| SendError::Status(Box::new(status)))?;
        Ok(answer.into_inner())
    }

    /// The stream of pieces with a limited rate, which also logs the progress.
    fn limited(
        &self,
        pieces: mpsc::Receiver<SnapshotChunk>,
    ) -> impl Stream<Item = SnapshotChunk> + Send + use<> {
        let bytes_sent = &self.context.metrics.network.peer_sent_bytes_total;
        let writer = PacedChunks {
            clock: self.context.clock.clone(),
            views: self.context.snapshots.views.clone(),
            pieces,
            rate_limiter: RateLimiter::new(bytes_per_second()),
            bytes_sent: bytes_sent.get(&self.peer.id.to_string()),
            logged: self.context.metrics.disk.wal_write_bytes_total.clone(),
            sent: 0,
            said: self.context.clock.now(),
            to: self.peer.id,
        };
        futures_util::stream::unfold(writer, |mut writer| async move {
            let piece = writer.next().await?;
            Some((piece, writer))
        })
    }
}

struct PacedChunks {
    clock: Arc<dyn ferrod_env::Clock>,
    views: Views,
    pieces: mpsc::Receiver<SnapshotChunk>,
    rate_limiter: RateLimiter,
    bytes_sent: ferrod_metrics::IntCounter,
    /// Number of bytes that this member has written to its log.
    logged: ferrod_metrics::IntGauge,
    sent: usize,
    /// The last time when the progress was logged.
    said: Duration,
    to: MemberId,
}

impl PacedChunks {
    async fn next(&mut self) -> Option<SnapshotChunk> {
        let piece = self.pieces.recv().await?;
        let bytes = prost::Message::encoded_len(&piece);
        let now = self.clock.now();
        let work = WorkCounters {
            applied: self.views.load().applied().index,
            logged: self.logged.get().try_into().unwrap_or(0),
        };
        let wait = self.rate_limiter.wait(bytes, work, now);
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        self.bytes_sent.inc_by(bytes as u64);
        self.sent += bytes;
        if now >= self.said + PROGRESS_PERIOD {
            self.said = now;
            tracing::info!("remote-peer-id" = %self.to, bytes = self.sent, "sending database snapshot");
        }
        Some(piece)
    }
}

/// Reads the snapshot and queues its pieces. Waits for the disk and for the queue, so it needs its
/// own thread.
fn read_pieces(
    mut sender: Box<Sender>,
    pieces: &mpsc::Sender<SnapshotChunk>,
) -> (Box<Sender>, Result<(), SendError>) {
    while let Some(chunk) = sender.next() {
        let mut chunk = match chunk {
            Ok(chunk) => chunk,
            Err(error) => return (sender, Err(error.into())),
        };
        while !chunk.is_empty() {
            let piece = chunk.split_to(chunk.len().min(PIECE_BYTES));
            if pieces.blocking_send(data(piece)).is_err() {
                return (sender, Err(SendError::Closed));
            }
        }
    }
    (sender, Ok(()))
}

pub(super) fn data(piece: Bytes) -> SnapshotChunk {
    SnapshotChunk {
        content: Some(snapshot_chunk::Content::Data(piece)),
    }
}

async fn next(
    replies: &mut tonic::Streaming<SnapshotReply>,
    patience: Duration,
) -> Result<snapshot_reply::Content, SendError> {
    let reply = tokio::time::timeout(patience, replies.message()).await;
    let reply = reply.map_err(|_| SendError::Silent(patience))?;
    let reply = reply.map_err(|status| SendError::Status(Box::new(status)))?;
    reply
        .and_then(|reply| reply.content)
        .ok_or(SendError::Closed)
}

/// Waits for the receipt while the receiver sends signs of life.
async fn receipt(
    replies: &mut tonic::Streaming<SnapshotReply>,
    silence: Duration,
) -> Result<u64, SendError> {
    loop {
        match next(replies, silence).await? {
            snapshot_reply::Content::Alive(_) => {}
            snapshot_reply::Content::Receipt(receipt) => return Ok(receipt.bytes),
            snapshot_reply::Content::Resume(_) | snapshot_reply::Content::Request(_) => {
                return Err(SendError::Closed);
            }
        }
    }
}
