//! The storage for snapshots, and the state of those that are received.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_datadir::layout;
use ferrod_mvcc::Views;
use ferrod_mvcc::backend::Backend;
use ferrod_snapshot::Receiver;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tonic::Status;

use crate::sizes::MESSAGE_BYTES_MAX;

/// The storage from which snapshots are exported, and into which they are received.
pub struct SnapshotStorage {
    pub(crate) views: Views,
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) incoming: IncomingSnapshots,
    /// Limit of the size of a received chunk, which contains at least one row.
    pub(crate) chunk_bytes_max: usize,
    /// The permit to send the newest state to a member that asks for it.
    pub(crate) newest_permit: Arc<Semaphore>,
    /// The permit to hash the store for an etcd.
    pub(crate) hash_permit: Arc<Semaphore>,
    pub(crate) etcd_file: Option<EtcdSnapshotFile>,
}

/// The file into which a snapshot from an etcd is received.
#[derive(Clone)]
pub(crate) struct EtcdSnapshotFile {
    pub(crate) path: PathBuf,
    pub(crate) bytes_max: u64,
}

/// etcd's file has free pages, and grows in steps of up to this size.
const ETCD_GROWTH_BYTES: u64 = 1 << 30;

/// Limit of the size of a received chunk. The local limit of requests cannot lower it, because a row
/// may have been written under another one.
pub(crate) fn chunk_bytes_max(request_bytes_max: usize) -> usize {
    MESSAGE_BYTES_MAX.max(request_bytes_max)
}

impl SnapshotStorage {
    /// The storage of this member. `request_bytes_max` is the limit of the size of a request.
    pub fn new(
        views: Views,
        backend: Arc<dyn Backend>,
        request_bytes_max: usize,
    ) -> SnapshotStorage {
        SnapshotStorage {
            views,
            backend,
            incoming: IncomingSnapshots::default(),
            chunk_bytes_max: chunk_bytes_max(request_bytes_max),
            newest_permit: Arc::new(Semaphore::new(1)),
            hash_permit: Arc::new(Semaphore::new(1)),
            etcd_file: None,
        }
    }

    /// Lets the member in this directory receive snapshots from etcd, of a size that fits its quota.
    /// Removes the part of one that an earlier run has left.
    #[must_use]
    pub fn with_etcd_snapshots(
        self,
        member_dir: &Path,
        quota_bytes: Option<u64>,
    ) -> SnapshotStorage {
        let path = member_dir.join(layout::ETCD_SNAPSHOT);
        let _usually_missing = std::fs::remove_file(&path);
        let bytes_max = quota_bytes.map_or(u64::MAX, |quota| {
            quota.saturating_mul(2).saturating_add(ETCD_GROWTH_BYTES)
        });
        SnapshotStorage {
            etcd_file: Some(EtcdSnapshotFile { path, bytes_max }),
            ..self
        }
    }
}

/// The snapshots that this member receives.
#[derive(Default)]
pub(crate) struct IncomingSnapshots {
    inner: Mutex<IncomingState>,
}

#[derive(Default)]
struct IncomingState {
    slot: ReceiveSlot,
    /// The last complete snapshot, with its size.
    complete: Option<(SnapshotId, u64)>,
    parked: u64,
}

#[derive(Default)]
enum ReceiveSlot {
    #[default]
    Free,
    Busy,
    /// The connection has failed, and the received part is kept.
    Parked {
        id: SnapshotId,
        receiver: Box<Receiver>,
        number: u64,
    },
}

/// Identifies a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SnapshotId {
    pub(crate) from: u64,
    pub(crate) index: u64,
    pub(crate) index_term: u64,
}

/// What to do with an announced snapshot.
pub(crate) enum Announced {
    Receive(Box<Receiver>),
    /// The snapshot was already received, with this number of bytes.
    Complete(u64),
}

fn busy() -> Status {
    Status::resource_exhausted("another snapshot is being received")
}

impl IncomingSnapshots {
    /// Forgets the last complete snapshot, because it is deleted and may be sent again.
    pub(crate) fn forget(&self) {
        self.inner.lock().complete = None;
    }

    /// Begins to receive a snapshot, or continues with the part that was kept.
    ///
    /// # Errors
    /// If another snapshot is being received.
    pub(crate) fn begin(
        &self,
        id: SnapshotId,
        new: impl FnOnce() -> Receiver,
    ) -> Result<Announced, Status> {
        let mut inner = self.inner.lock();
        if let Some((_, bytes)) = inner.complete.filter(|(complete, _)| *complete == id) {
            return Ok(Announced::Complete(bytes));
        }
        let receiver = match std::mem::replace(&mut inner.slot, ReceiveSlot::Busy) {
            ReceiveSlot::Busy => return Err(busy()),
            ReceiveSlot::Parked {
                id: parked,
                receiver,
                ..
            } if parked == id => receiver,
            ReceiveSlot::Parked { receiver, .. } => {
                // The other part must be deleted first, which takes some time.
                drop(receiver);
                Box::new(new())
            }
            ReceiveSlot::Free => Box::new(new()),
        };
        Ok(Announced::Receive(receiver))
    }

    /// Begins to receive a snapshot that arrives in one piece. Returns the last complete one.
    ///
    /// # Errors
    /// If another snapshot is being received.
    pub(crate) fn begin_whole(&self) -> Result<Option<SnapshotId>, Status> {
        let mut inner = self.inner.lock();
        match std::mem::replace(&mut inner.slot, ReceiveSlot::Busy) {
            ReceiveSlot::Busy => Err(busy()),
            ReceiveSlot::Free | ReceiveSlot::Parked { .. } => Ok(inner.complete.map(|(id, _)| id)),
        }
    }

    /// Ends the reception of a snapshot, which may be complete.
    pub(crate) fn end(&self, complete: Option<(SnapshotId, u64)>) {
        let mut inner = self.inner.lock();
        inner.slot = ReceiveSlot::Free;
        inner.complete = complete.or(inner.complete);
    }

    /// Keeps the received part, and returns the number for [`IncomingSnapshots::unpark`].
    pub(crate) fn park(&self, id: SnapshotId, receiver: Box<Receiver>) -> u64 {
        let mut inner = self.inner.lock();
        inner.parked += 1;
        let number = inner.parked;
        inner.slot = ReceiveSlot::Parked {
            id,
            receiver,
            number,
        };
        number
    }

    /// Takes the part that was kept under this number, if it still exists.
    pub(crate) fn unpark(&self, forget: u64) -> Option<Box<Receiver>> {
        let mut inner = self.inner.lock();
        match std::mem::take(&mut inner.slot) {
            ReceiveSlot::Parked {
                receiver, number, ..
            } if number == forget => Some(receiver),
            other => {
                inner.slot = other;
                None
            }
        }
    }
}
