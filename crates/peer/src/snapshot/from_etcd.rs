//! Receives a snapshot from a peer that runs etcd: the raft message with its length, and then etcd's
//! database. That is stored in a file, and copied from there into a new generation of the backend.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;

use bytes::{Buf as _, Bytes, BytesMut};
use ferrod_env::background;
use ferrod_env::files::OwnerOnly as _;
use ferrod_gotext::GoDuration;
use ferrod_http::reply::{self, Reply};
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{Bucket, EntryId, LEVEL_KEY};
use ferrod_node::{MemberId, PeerMessage, SnapshotMeta};
use ferrod_snapshot::{EtcdDatabase, ExactImportError};
use ferrod_store::{Cluster, ClusterLevel, StoredConfState};
use futures_util::FutureExt as _;
use http::{Method, Request, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::sync::mpsc;

use crate::context::PeerContext;
use crate::etcd;
use crate::snapshot_storage::{EtcdSnapshotFile, SnapshotId};

/// Limit of the raft message, as in etcd.
const MESSAGE_BYTES_MAX: u64 = 64 << 20;

/// Limit of pieces that wait for the disk.
const PIECES_WAITING: usize = 8;

const THREAD_ENDED: &str = "a thread has ended";

/// Answers a request to `/raft/snapshot`, once the snapshot is verified and on disk. etcd keeps the
/// entries after it until then.
///
/// # Errors
/// The response that refuses it.
pub(crate) async fn receive(
    context: &Arc<PeerContext>,
    request: Request<Incoming>,
) -> Result<Reply, Reply> {
    if request.method() != Method::POST {
        return Err(reply::only("POST"));
    }
    let from = context.admit_etcd(request.headers()).await?.id;
    let snapshot = IncomingSnapshot {
        context: context.clone(),
        from,
        body: request.into_body(),
        buffer: BytesMut::new(),
    };
    // This future is dropped with its connection, and the task must free what it has taken.
    let received = tokio::spawn(snapshot.run().boxed()).await;
    match received.unwrap_or_else(|error| Err(error.to_string())) {
        Ok(()) => Ok(reply::empty(StatusCode::NO_CONTENT)),
        Err(reason) => Err(reply::text(
            StatusCode::INTERNAL_SERVER_ERROR,
            reason + "\n",
        )),
    }
}

struct IncomingSnapshot {
    context: Arc<PeerContext>,
    from: MemberId,
    body: Incoming,
    /// Bytes that have arrived, and are not handled yet.
    buffer: BytesMut,
}

impl IncomingSnapshot {
    async fn run(mut self) -> Result<(), String> {
        let (context, label) = (self.context.clone(), self.from.to_string());
        let network = &context.metrics.network;
        let inflights = network.snapshot_receive_inflights_total.get(&label);
        let began = context.clock.now();
        inflights.inc();
        let received = self.receive_alone().await;
        inflights.dec();
        let took = context.clock.now().saturating_sub(began);
        let (id, bytes) = received.inspect_err(|reason| {
            network.snapshot_receive_failures.get(&label).inc();
            tracing::warn!(
                "remote-snapshot-sender-id" = label,
                error = reason,
                "failed to receive database snapshot"
            );
        })?;
        network.snapshot_receive_success.get(&label).inc();
        let times = &network.snapshot_receive_total_duration_seconds;
        times.get(&label).observe(took.as_secs_f64());
        tracing::info!(
            "remote-snapshot-sender-id" = label,
            "incoming-snapshot-index" = id.index,
            bytes,
            took = %GoDuration::from(took),
            "received and saved database snapshot"
        );
        Ok(())
    }

    /// Receives the snapshot unless another one is being received, and passes its message to the node.
    async fn receive_alone(&mut self) -> Result<(SnapshotId, u64), String> {
        let context = self.context.clone();
        let incoming = &context.snapshots.incoming;
        let before = incoming
            .begin_whole()
            .map_err(|status| status.message().to_owned())?;
        let received = self.receive(before).await;
        incoming.end(received.as_ref().ok().map(|(complete, _)| *complete));
        let (complete, message) = received?;
        if let Some(message) = message {
            context.node.receive(message);
        }
        Ok(complete)
    }

    /// Returns no message if this is the snapshot that was completed `before`.
    async fn receive(
        &mut self,
        before: Option<SnapshotId>,
    ) -> Result<((SnapshotId, u64), Option<PeerMessage>), String> {
        let (message, state) = self.message().await?;
        let id = SnapshotId {
            from: self.from.0,
            index: state.index.0,
            index_term: state.term.0,
        };
        tracing::info!(
            "local-member-id" = %self.context.local,
            "remote-snapshot-sender-id" = %self.from,
            "incoming-snapshot-index" = id.index,
            "receiving database snapshot"
        );
        let file = self.context.snapshots.etcd_file.clone();
        let file = file.ok_or("this member has no place for the snapshots of etcd")?;
        let stored = self.store(&file).await;
        let (context, is_new) = (self.context.clone(), before != Some(id));
        let importing = background::run("snapshot-finish", move || {
            let imported = stored.and_then(|bytes| {
                if is_new {
                    import(&file.path, &state, &context)?;
                }
                Ok(bytes)
            });
            // The next snapshot, or the next start, removes a file that is left.
            let _left = fs::remove_file(&file.path);
            imported
        });
        let bytes = importing.await.ok_or(THREAD_ENDED)??;
        Ok(((id, bytes), is_new.then_some(message)))
    }

    async fn message(&mut self) -> Result<(PeerMessage, SnapshotMeta), String> {
        let length = self.take(8).await?.get_u64();
        if length > MESSAGE_BYTES_MAX {
            return Err(format!("the message of the snapshot has {length} bytes"));
        }
        let bytes = self.take(length as usize).await?;
        let (message, state) =
            etcd::decode_snapshot(bytes, self.from).map_err(|error| error.to_string())?;
        match message.to == self.context.local {
            true => Ok((message, state)),
            false => Err("the snapshot is for another member".to_owned()),
        }
    }

    async fn take(&mut self, length: usize) -> Result<Bytes, String> {
        while self.buffer.len() < length {
            let piece = self.next_piece().await?;
            self.buffer
                .extend_from_slice(&piece.ok_or("the snapshot ended too early")?);
        }
        Ok(self.buffer.split_to(length).freeze())
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, String> {
        let silence = self.context.timeouts.read_timeout;
        let frame = tokio::time::timeout(silence, self.body.frame()).await;
        let frame = frame.map_err(|_| format!("nothing arrived for {silence:?}"))?;
        let frame = frame.transpose().map_err(|error| error_chain(&error))?;
        Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
    }

    /// Writes the rest of the body to the file, and returns its size.
    async fn store(&mut self, file: &EtcdSnapshotFile) -> Result<u64, String> {
        let (pieces, to_disk) = mpsc::channel(PIECES_WAITING);
        let path = file.path.clone();
        let writing = background::run("snapshot-write", move || write(&path, to_disk));
        let forwarded = self.forward_pieces(pieces, file.bytes_max).await;
        let written = writing.await.ok_or(THREAD_ENDED)?;
        written.map_err(|error| format!("write {}: {error}", file.path.display()))?;
        forwarded
    }

    async fn forward_pieces(
        &mut self,
        pieces: mpsc::Sender<Bytes>,
        bytes_max: u64,
    ) -> Result<u64, String> {
        let received = &self.context.metrics.network.peer_received_bytes_total;
        let received = received.get(&self.from.to_string());
        let (mut next, mut bytes) = (Some(self.buffer.split().freeze()), 0);
        while let Some(piece) = next {
            received.inc_by(piece.len() as u64);
            bytes += piece.len() as u64;
            if bytes > bytes_max {
                return Err(format!(
                    "the snapshot has more than {bytes_max} bytes; give this member the --quota-backend-bytes of the others"
                ));
            }
            // The thread has failed, and reports its own error.
            pieces.send(piece).await.map_err(|_| THREAD_ENDED)?;
            next = self.next_piece().await?;
        }
        Ok(bytes)
    }
}

/// Writes all pieces. The file need not be durable, because only its copy counts.
fn write(path: &Path, mut pieces: mpsc::Receiver<Bytes>) -> io::Result<()> {
    let mut file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .owner_only()
        .open(path)?;
    while let Some(piece) = pieces.blocking_recv() {
        file.write_all(&piece)?;
    }
    Ok(())
}

/// Copies the database into the backend, as a received state.
fn import(path: &Path, state: &SnapshotMeta, context: &PeerContext) -> Result<(), String> {
    let mut database = EtcdDatabase::open(path).map_err(|error| error_chain(&error))?;
    complete(&mut database, state)?;
    let applied = EntryId {
        index: state.index.0,
        term: state.term.0,
    };
    context.allow_packed_beside_etcd();
    let backend: &dyn Backend = &*context.snapshots.backend;
    let Err(error) = database.import_exactly(backend, applied, &mut |_| {}) else {
        return Ok(());
    };
    let reason = error_chain(&error);
    // Each further snapshot would be refused, too, and they are a load for the leader.
    if matches!(error, ExactImportError::Orphaned(_)) {
        context.recovery.stop(format!(
            "the data of the cluster cannot be taken over: {reason}"
        ));
    }
    Err(reason)
}

/// Checks that the database is the announced one, and adds the rows that ferrod needs.
fn complete(database: &mut EtcdDatabase, state: &SnapshotMeta) -> Result<(), String> {
    // With another index, entries would be applied twice or not at all.
    let (index, _) = database.applied();
    if index != state.index.0 {
        return Err(format!(
            "the database has applied entry {index}, and the snapshot is of entry {}",
            state.index
        ));
    }
    // etcd's own row may be stale.
    let ids = |members: &[MemberId]| members.iter().map(|member| member.0).collect();
    let conf = StoredConfState::new(ids(&state.conf.voters), ids(&state.conf.learners));
    let conf = serde_json::json!(conf).to_string();
    database.put(Bucket::Meta, Bytes::from_static(b"confState"), conf.into());
    let level = ClusterLevel::ETCD_PEERS.to_string();
    database.put(Bucket::Meta, Bytes::from_static(LEVEL_KEY), level.into());
    // This also compares the members with those of the message. Once raft has taken the snapshot, it
    // would be too late to refuse it.
    let rows_of = |bucket| {
        database
            .rows(bucket)
            .map(move |(key, value)| (bucket, key, value))
    };
    let cluster = Cluster::in_rows(Bucket::ALL.into_iter().flat_map(rows_of));
    cluster.map(drop).map_err(|error| error_chain(&error))
}
