//! `Maintenance.Snapshot`: a backup of this member as a stream.
//!
//! A thread of its own reads the backup, a few frames ahead of the client. A client that
//! reads slowly delays only this thread. One that stops reading loses its stream after a while,
//! because the deletes of compactions wait for it.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ferrod_env::background;
use ferrod_gotext::{GoDuration, format_size};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{SnapshotRequest, SnapshotResponse};
use ferrod_requests::flush_applied;
use ferrod_snapshot::{Backup, Error};
use futures_util::Stream;
use http::Response;
use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tonic::Status;

use super::dispatch::Call;
use super::pieces::Pieces;
use super::reply::{self, ReplyBody};
use super::status::{of, of_read};
use ferrod_engine::Engine;
use ferrod_engine::internal::Availability;

/// Number of messages, of 32 KiB each, that are sent together. Each frame may wake the reading
/// thread and the connection's thread, which is expensive in a virtual machine.
const FRAME_MESSAGES: usize = 32;
/// Number of frames that are read in advance.
const FRAMES_AHEAD: usize = 3;
/// The stream ends if the client reads nothing for this time.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a backup waits for the leader's latest writes. ferroctl expects a response within 5 s.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// Answers with the messages of a backup, the last of which is its checksum.
pub(super) async fn snapshot(
    call: Call,
    _request: SnapshotRequest,
) -> Result<Response<ReplyBody>, Status> {
    let engine = call.worker.engine.clone();
    let services = &call.worker.services;
    services.held_calls.check_backup(&engine.node.status())?;
    let can_write = match engine.availability() {
        Availability::LeftBehind | Availability::Stalled => false,
        Availability::Starting => !engine.is_disk_full(),
        _ => true,
    };
    // A backup is needed most when the cluster is unwell, so an older one is better than none.
    if !can_write || !catch_up(&engine).await {
        tracing::warn!(
            "could not catch up with a leader; the database snapshot may lack the latest writes"
        );
    }
    let permit = services.backup_permits.clone().acquire_owned().await;
    let permit = permit.map_err(|_| of(ApiError::Stopped))?;
    // A backup contains what is in the database.
    if can_write && !flush_applied(&engine.views, engine.limits.request_timeout).await {
        return Err(of(ApiError::Timeout));
    }
    let sends_backup = call.limits.sends_backup.clone();
    sends_backup.store(true, Ordering::Relaxed);
    let (frames, incoming) = unbounded_channel();
    let (taken, credits) = channel();
    let sender = FrameSender {
        frames,
        credits,
        free: FRAMES_AHEAD,
    };
    // The thread ends by itself when the stream is dropped.
    let _reading = background::run("backup", move || {
        send(&engine, sender);
        drop(permit);
    });
    let frames = SnapshotFrames {
        incoming,
        taken,
        ended: false,
        sends_backup,
    };
    Ok(reply::stream(frames, call.end_of_stream()))
}

/// Waits until all acknowledged writes are applied here. Returns whether they are.
async fn catch_up(engine: &Engine) -> bool {
    if engine.node.status().soft.leader.known().is_none() {
        return false;
    }
    let barrier = engine.barrier_across_leaders(None);
    tokio::time::timeout(CATCH_UP_TIMEOUT, barrier).await == Ok(Ok(()))
}

/// The next frame of a stream, or `None` at its end.
type SnapshotFrame = Result<Option<Pieces>, Status>;

/// The end of the stream at the reading thread.
struct FrameSender {
    frames: UnboundedSender<SnapshotFrame>,
    /// Receives one value for each frame that the connection has taken.
    credits: Receiver<()>,
    /// Number of frames that may be sent without a credit.
    free: usize,
}

/// Why a backup was not sent to its end.
enum StreamEnd {
    /// The client has cancelled the call or gone away.
    Gone,
    /// The client reads nothing.
    Stalled,
    Failed(Status),
}

impl FrameSender {
    fn send(&mut self, frame: SnapshotFrame) -> Result<(), StreamEnd> {
        if self.free > 0 {
            self.free -= 1;
        } else {
            self.credits
                .recv_timeout(STALL_TIMEOUT)
                .map_err(|error| match error {
                    RecvTimeoutError::Timeout => StreamEnd::Stalled,
                    RecvTimeoutError::Disconnected => StreamEnd::Gone,
                })?;
        }
        self.frames.send(frame).map_err(|_| StreamEnd::Gone)
    }
}

/// The end of the stream at the connection.
struct SnapshotFrames {
    incoming: UnboundedReceiver<SnapshotFrame>,
    taken: Sender<()>,
    ended: bool,
    /// The flag of the connection.
    sends_backup: Arc<AtomicBool>,
}

impl Drop for SnapshotFrames {
    fn drop(&mut self) {
        self.sends_backup.store(false, Ordering::Relaxed);
    }
}

impl Stream for SnapshotFrames {
    type Item = Result<Pieces, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.ended {
            return Poll::Ready(None);
        }
        let frame = std::task::ready!(self.incoming.poll_recv(cx));
        // The thread has ended if it wants no credit any more.
        let _ended = self.taken.send(());
        // If there was no thread to be had, or it panicked, the client must not take this for the
        // end.
        let frame = frame.unwrap_or_else(|| Err(of(ApiError::Stopped)));
        self.ended = !matches!(frame, Ok(Some(_)));
        Poll::Ready(frame.transpose())
    }
}

/// Reads a backup and sends it.
fn send(engine: &Engine, mut sender: FrameSender) {
    let began = engine.clock.now();
    let sent = send_backup(engine, &mut sender);
    let took = engine.clock.now().saturating_sub(began);
    let durations = &engine.metrics.disk.backend_snapshot_duration_seconds;
    durations.observe(took.as_secs_f64());
    let status = match sent {
        Ok(backup) => {
            tracing::info!(
                "total-bytes" = backup.file_bytes(),
                size = format_size(backup.file_bytes()),
                took = %GoDuration::from(took),
                "storage-version" = backup.storage_version(),
                "successfully sent database snapshot to client"
            );
            return;
        }
        Err(StreamEnd::Gone) => {
            return tracing::info!("the client of a database snapshot has disconnected");
        }
        Err(StreamEnd::Stalled) => {
            tracing::warn!(
                timeout = %GoDuration::from(STALL_TIMEOUT),
                "ended a database snapshot whose client reads nothing"
            );
            of(ApiError::Timeout)
        }
        Err(StreamEnd::Failed(status)) => status,
    };
    // The client may be gone meanwhile.
    let _gone = sender.frames.send(Err(status));
}

fn send_backup(engine: &Engine, sender: &mut FrameSender) -> Result<Backup, StreamEnd> {
    let failed = |error| StreamEnd::Failed(to_status(engine, error));
    let mut backup = ferrod_backup::begin(&engine.views).map_err(failed)?;
    tracing::info!(
        "total-bytes" = backup.file_bytes(),
        size = format_size(backup.file_bytes()),
        "storage-version" = backup.storage_version(),
        "sending database snapshot to client"
    );
    let mut frame = Pieces::default();
    while let Some(piece) = backup.next() {
        // Clients know these messages without a header.
        let message = SnapshotResponse {
            header: None,
            remaining_bytes: backup.remaining_bytes(),
            blob: piece.map_err(failed)?,
            version: backup.storage_version().to_owned(),
        };
        push(&mut frame, message).map_err(StreamEnd::Failed)?;
        if frame.messages == FRAME_MESSAGES {
            sender.send(Ok(Some(std::mem::take(&mut frame))))?;
        }
    }
    if frame.messages > 0 {
        sender.send(Ok(Some(frame)))?;
    }
    sender.send(Ok(None))?;
    Ok(backup)
}

/// Adds a message to a frame. To copy the blob would take a fifth of this thread's time.
fn push(frame: &mut Pieces, message: SnapshotResponse) -> Result<(), Status> {
    const BLOB: u32 = 3;
    let SnapshotResponse { blob, version, .. } = message;
    let before = SnapshotResponse {
        blob: Bytes::new(),
        version: String::new(),
        ..message
    };
    let after = SnapshotResponse {
        version,
        ..SnapshotResponse::default()
    };
    let (mut before, after) = (before.encode_to_vec(), after.encode_to_vec());
    encode_key(BLOB, WireType::LengthDelimited, &mut before);
    encode_varint(blob.len() as u64, &mut before);
    let len = before.len() + blob.len() + after.len();
    let prefix = ferrod_framing::prefix(len, ferrod_framing::MESSAGE_BYTES_MAX)?;
    frame.push([&prefix[..], &before].concat().into());
    frame.push(blob);
    frame.push(after.into());
    frame.messages += 1;
    Ok(())
}

fn to_status(engine: &Engine, error: Error) -> Status {
    match error {
        Error::Storage(error) => of_read(&engine.recovery, error),
        error => {
            let error = ferrod_logging::error_chain(&error);
            tracing::error!(error, "failed to make a database snapshot");
            Status::internal(error)
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Buf as _;

    use super::*;

    #[test]
    fn a_message_is_encoded_as_by_prost() {
        let message = SnapshotResponse {
            header: None,
            remaining_bytes: 70_000,
            blob: Bytes::from(vec![7; 300]),
            version: "3.7.0".to_owned(),
        };
        let mut frame = Pieces::default();
        push(&mut frame, message.clone()).unwrap();
        let len = frame.remaining();
        let expected = ferrod_framing::encode_frame(&message).unwrap();
        assert_eq!(frame.copy_to_bytes(len), expected);
    }
}
