//! The published state. It never changes, so any thread can read it without a lock.

pub(crate) mod hashes;
mod untrimmed;

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Arc, OnceLock, Weak};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use crate::backend::{Backend, Sizes};
use crate::index::Index;
use crate::lent_names::LentNames;
use crate::overlay::Overlay;
use crate::pause::{PauseId, Pauses};
use crate::{EntryId, Error, KeyRange};
use hashes::CompactionHashes;
pub(crate) use untrimmed::Untrimmed;

/// The key space after a batch of applied entries.
///
/// Rows above `flushed` are in the overlay, and all others in the backend. A reader first takes the
/// view and then begins a read transaction, so rows that have left the overlay by then are in the
/// read transaction.
pub struct View {
    pub(crate) index: Index,
    pub(crate) overlay: Overlay,
    pub(crate) view_number: u64,
    pub(crate) applied: EntryId,
    pub(crate) revision: i64,
    pub(crate) compacted: i64,
    pub(crate) flushed: i64,
    pub(crate) lent_names: OnceLock<Box<LentNames>>,
}

// Programs may rely on it. All that changes behind a reference are the lent names, which only grow.
impl RefUnwindSafe for View {}

impl View {
    /// Returns the last log entry whose effects are in this view.
    pub fn applied(&self) -> EntryId {
        self.applied
    }

    /// Returns the current main revision; 1 in an empty store.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the main revision of the latest compaction, -1 if there was none. Older revisions
    /// cannot be read.
    pub fn compacted(&self) -> i64 {
        self.compacted
    }

    /// Returns the main revision up to which everything was durable in the backend when the view
    /// was published.
    pub fn flushed(&self) -> i64 {
        self.flushed
    }

    /// Returns how many keys exist now.
    pub fn key_count(&self) -> u64 {
        self.index.totals().live
    }

    /// Returns how many keys of the range exist now. O(log n).
    pub fn count(&self, range: KeyRange<'_>) -> u64 {
        self.index.count(range, self.revision)
    }

    /// Returns whether no key existed at a revision that is not compacted.
    pub fn was_empty_at(&self, revision: i64) -> bool {
        self.index.count(KeyRange::ALL, revision) == 0
    }

    /// Returns the lease of a key, from the index; 0 if it has none or does not exist.
    pub fn lease(&self, key: &[u8]) -> i64 {
        self.index.lease(key)
    }

    /// Returns the bytes of memory that the index takes. This visits the whole index.
    pub fn index_memory(&self) -> usize {
        self.index.memory()
    }

    /// Returns the main revision for a read that requests `revision`.
    ///
    /// # Errors
    /// [`Error::Future`] above the current revision, [`Error::Compacted`] below the compacted one.
    pub(crate) fn resolve(&self, revision: i64) -> Result<i64, Error> {
        resolve(revision, self.revision, self.compacted)
    }
}

/// Returns the main revision for a read that requests `revision`: the current one if that is 0 or
/// less.
pub(crate) fn resolve(revision: i64, current: i64, compacted: i64) -> Result<i64, Error> {
    let at = if revision <= 0 { current } else { revision };
    if at > current {
        Err(Error::Future)
    } else if at < compacted {
        Err(Error::Compacted)
    } else {
        Ok(at)
    }
}

impl fmt::Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("View")
            .field("view_number", &self.view_number)
            .field("applied", &self.applied)
            .field("revision", &self.revision)
            .field("compacted", &self.compacted)
            .field("flushed", &self.flushed)
            .finish_non_exhaustive()
    }
}

/// A handle to the current view, for any thread.
#[derive(Debug, Clone)]
pub struct Views {
    pub(crate) shared: Arc<SharedState>,
}

impl Views {
    /// Returns the view that was published last.
    pub fn load(&self) -> Arc<View> {
        self.shared.current.load_full()
    }

    /// Returns the latest compaction whose superseded rows have all been deleted, durably; -1 if
    /// there was none.
    ///
    /// Physical compactions wait for this.
    pub fn compaction_finished(&self) -> i64 {
        self.shared.compaction_finished.load(Ordering::Acquire)
    }

    /// Returns the applied index up to which everything is durable in the backend. Only later log
    /// entries are still needed.
    pub fn flushed_index(&self) -> u64 {
        self.shared.flushed_index.load(Ordering::Acquire)
    }

    /// Requests a flush of the current view. It is done when [`Views::flushed_index`] has reached
    /// the view's applied index.
    pub fn request_flush(&self) {
        self.shared.request_flush();
    }

    /// Sets whether values are compressed from now on, in the backend and in exports for other
    /// members. The first one raises the backend to format 2, which older releases cannot open.
    pub fn set_compression(&self, compresses: bool) {
        self.shared.compresses.store(compresses, Ordering::Relaxed);
    }

    /// Allows [format 3](Backend::allow_packed) from now on, in the backend and in exports for other
    /// members. Older releases can read neither.
    pub fn allow_packed(&self) {
        self.shared.backend.allow_packed();
        self.shared.all_may_pack.store(true, Ordering::Release);
    }

    /// Lets the running exports that hold deletes without a limit fail as soon as a row waits for
    /// its deletion, because its space is needed.
    pub fn prefer_deletes(&self) {
        self.shared.pauses.limit_unlimited();
    }

    /// Returns whether recent reads had to wait for the disk, so that the next ones may have to.
    pub fn is_cold(&self) -> bool {
        self.shared.backend.is_cold()
    }

    /// Speeds up the deletes of compactions because a caller waits for them, until the returned
    /// value is dropped. Meanwhile [`FlushProgress::awaited`](crate::FlushProgress::awaited) is
    /// true.
    pub fn await_deletes(&self) -> AwaitedDeletes {
        self.shared.deletes_awaited.fetch_add(1, Ordering::Relaxed);
        // The flusher may be asleep.
        self.request_flush();
        AwaitedDeletes {
            shared: Arc::clone(&self.shared),
        }
    }

    /// Returns the number of bytes of rows that wait in memory to be written to the backend, as of
    /// the last publication or flush.
    pub fn unflushed_bytes(&self) -> usize {
        self.shared.unflushed_bytes.load(Ordering::Relaxed)
    }

    /// Returns the sizes of the backend plus the rows that wait to be written to it. Each row
    /// counts once, also while a flush moves it.
    ///
    /// # Errors
    /// Those of the backend.
    pub fn sizes(&self) -> Result<Sizes, crate::Error> {
        self.shared.sizes()
    }

    /// Like [`Views::sizes`], with the used bytes that count for a quota. Compression gains at most
    /// a factor of eight, or nothing would limit backups and responses. It gains nothing below a
    /// quota of 1 GiB, which is set to restrain clients rather than to fit a disk.
    ///
    /// # Errors
    /// Those of the backend.
    pub fn sizes_for_quota(&self, quota_bytes: Option<u64>) -> Result<Sizes, crate::Error> {
        let plain = self.shared.current.load().index.totals().bytes;
        let least = least_counted(plain, quota_bytes);
        let sizes = self.sizes()?;
        Ok(Sizes {
            allocated_bytes: sizes.allocated_bytes.max(least),
            used_bytes: sizes.used_bytes.max(least),
        })
    }

    /// Returns whether a compaction has rows that are not deleted yet.
    #[doc(hidden)]
    pub fn is_freeing(&self) -> bool {
        self.compaction_finished() < self.shared.current.load().compacted
    }

    /// Returns the bytes that count for a quota and are sure to stay. How much a compaction frees
    /// is known only at its end, so until then these are the newest rows of the keys.
    ///
    /// # Errors
    /// Those of the backend.
    #[doc(hidden)]
    pub fn lasting_bytes(&self, quota_bytes: Option<u64>) -> Result<u64, crate::Error> {
        // In this order, because the size falls before the compaction counts as finished.
        if self.is_freeing() {
            let live = self.shared.current.load().index.totals().live_bytes;
            return Ok(least_counted(live, quota_bytes));
        }
        Ok(self.sizes_for_quota(quota_bytes)?.used_bytes)
    }
}

/// Returns the least that rows of so many plain bytes count for a quota.
fn least_counted(plain: u64, quota_bytes: Option<u64>) -> u64 {
    let is_small = quota_bytes.is_some_and(|bytes| bytes < 1 << 30);
    if is_small { plain } else { plain / 8 }
}

/// A caller that waits for the deletes of compactions.
#[derive(Debug)]
pub struct AwaitedDeletes {
    shared: Arc<SharedState>,
}

impl Drop for AwaitedDeletes {
    fn drop(&mut self) {
        self.shared.deletes_awaited.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The state that the owner, the flusher and the readers share.
pub(crate) struct SharedState {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) current: ArcSwap<View>,
    /// Number of backend commits. Increases after a commit, and before its flush is reported to the
    /// owner.
    pub(crate) commits: AtomicU64,
    /// Rows that a compaction up to this revision supersedes may be deleted. Increases before the
    /// first commit that deletes some, and after a view with this compaction was published.
    pub(crate) deleting: AtomicI64,
    pub(crate) compaction_finished: AtomicI64,
    pub(crate) flushed_index: AtomicU64,
    /// Number of the newest view that is durable.
    pub(crate) flushed_view: AtomicU64,
    /// Uncompressed bytes that were flushed since the start.
    pub(crate) written_bytes: AtomicU64,
    /// Whether the start has built the index from checkpoints.
    pub(crate) has_resumed: bool,
    pub(crate) compresses: AtomicBool,
    /// Whether the other members read format 3. A restored backend may have it before that.
    pub(crate) all_may_pack: AtomicBool,
    pub(crate) unflushed_bytes: AtomicUsize,
    /// The sizes of the backend before a commit whose rows still count as unflushed.
    pub(crate) sizes_before_commit: Mutex<Option<Sizes>>,
    /// Unflushed bytes at which a flush is due.
    pub(crate) flush_bytes: AtomicUsize,
    /// Number of superseded rows that the flusher has not deleted yet.
    pub(crate) deletes_pending: AtomicUsize,
    /// Number of callers that wait for these deletes.
    pub(crate) deletes_awaited: AtomicUsize,
    /// Locked during each flush, from before it reads the newest view until it is reported, and
    /// while a snapshot is being installed.
    pub(crate) gate: Mutex<()>,
    pub(crate) pauses: Pauses,
    pub(crate) hashes: CompactionHashes,
    pub(crate) untrimmed: Untrimmed,
    /// Wakes the flusher. Weak, so that the flusher ends with the key space and does not wait for
    /// the last reader.
    pub(crate) signal: Weak<Sender<FlushSignal>>,
}

impl SharedState {
    pub(crate) fn request_flush(&self) {
        if let Some(signal) = self.signal.upgrade() {
            // Without a flusher nothing becomes durable any more, and the member is stopping.
            let _flusher_gone = signal.send(FlushSignal::FlushWanted);
        }
    }

    pub(crate) fn sizes(&self) -> Result<Sizes, crate::Error> {
        // No flush begins or ends between the two readings.
        let before_commit = self.sizes_before_commit.lock();
        let stored = before_commit.map_or_else(|| self.backend.sizes(), Ok)?;
        let unflushed = self.unflushed_bytes.load(Ordering::Relaxed) as u64;
        Ok(Sizes {
            allocated_bytes: stored.allocated_bytes + unflushed,
            used_bytes: stored.used_bytes + unflushed,
        })
    }

    /// Moves rows that were just committed from the unflushed bytes to the sizes of the backend.
    pub(crate) fn count_as_flushed(&self, bytes: usize) {
        let mut before_commit = self.sizes_before_commit.lock();
        self.unflushed_bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.written_bytes
            .fetch_add(bytes as u64, Ordering::Relaxed);
        *before_commit = None;
    }

    pub(crate) fn deletes_pending(&self) -> usize {
        self.deletes_pending.load(Ordering::Relaxed)
    }

    /// Returns whether rows must not be deleted now, because an export reads them.
    pub(crate) fn holds_deletes(&self) -> bool {
        self.pauses.hold(self.deletes_pending())
    }

    /// Ends a pause, and wakes the flusher, which may be asleep because it was not allowed to
    /// delete anything.
    pub(crate) fn end_pause(&self, pause: PauseId) {
        self.pauses.end(pause);
        if let Some(signal) = self.signal.upgrade() {
            // Without a flusher the member is stopping.
            let _flusher_gone = signal.send(FlushSignal::DeletesReady);
        }
    }
}

impl fmt::Debug for SharedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared")
            .field("current", &self.current.load())
            .field("commits", &self.commits)
            .field("deleting", &self.deleting)
            .field("compaction_finished", &self.compaction_finished)
            .finish_non_exhaustive()
    }
}

/// Wakes the flusher.
#[derive(Debug, Clone, Copy)]
pub(crate) enum FlushSignal {
    /// A flush is due. It is reported even if there was nothing new to write.
    FlushWanted,
    /// There may be enough superseded rows to delete some.
    DeletesReady,
}
