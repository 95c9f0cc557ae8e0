//! The key space, which one thread changes.

mod compactor;
mod install;
mod load;
mod resume;
mod small_rows;

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use crate::backend::{Backend, ReadTxn};
use crate::flush_channel::{FlushChannel, Flushed, ToFlusher};
use crate::flusher::Flusher;
use crate::hash_kv::Span;
use crate::index::Index;
use crate::memory_shares::SHARES;
use crate::meta::{Marks, SCHEDULED_COMPACTION, compaction_row};
use crate::overlay::OverlayQueue;
use crate::pause::Pauses;
use crate::row::RowArena;
use crate::view::SharedState;
use crate::view::hashes::CompactionHashes;
use crate::{Bucket, EntryId, Error, View, Views};
use compactor::Compactor;
pub use load::Attachment;
use load::Loaded;
use small_rows::SmallRows;

use crate::options::KeySpaceOptions;
use crate::view::{FlushSignal, Untrimmed};

/// The key space, which belongs to the thread that applies entries.
///
/// Changes are made in transactions. They become visible to readers by [`KeySpace::publish`], and
/// durable when the [`Flusher`] has written them.
#[derive(Debug)]
pub struct KeySpace {
    pub(crate) index: Index,
    pub(crate) overlay: OverlayQueue,
    pub(crate) arena: RowArena,
    pub(crate) revision: i64,
    pub(crate) compacted: i64,
    /// Rows up to this main revision are in the backend.
    pub(crate) flushed: i64,
    /// Whether a transaction was dropped without being committed, which happens only after an error
    /// of the backend. Nothing may be published any more.
    pub(crate) torn: bool,
    applied: EntryId,
    /// Number of the view published last.
    view_number: u64,
    small: SmallRows,
    compactor: Compactor,
    /// For reads by the owner. Dropped with each publication.
    read_txn: Lazy,
    channel: FlushChannel,
    options: KeySpaceOptions,
    /// Why the start could not use the checkpoints of the index.
    checkpoint_damage: Option<std::io::Error>,
}

/// A backend read transaction, which begins when it is first needed.
#[derive(Default)]
struct Lazy(Option<Box<dyn ReadTxn>>);

impl std::fmt::Debug for Lazy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Lazy").field(&self.0.is_some()).finish()
    }
}

impl KeySpace {
    /// Opens the key space in a backend: builds the index from its checkpoints and the rows after
    /// them, or else from all rows.
    ///
    /// `visit` is called with each key that is attached to a lease. Several threads read the rows
    /// if there are many.
    ///
    /// # Errors
    /// Errors of the backend. [`Error::Corrupt`] names the first row whose content contradicts its
    /// key.
    pub fn open(
        backend: Arc<dyn Backend>,
        options: KeySpaceOptions,
        visit: &mut dyn FnMut(Attachment<'_>),
    ) -> Result<(Self, Flusher), Error> {
        let (space, flusher) = Self::load(backend, options)?;
        let index = &space.index;
        index.attached(|key, lease| visit(Attachment { key, lease }));
        Ok((space, flusher))
    }

    /// Visits the keys that are attached to a lease, with several threads if there are many. Each
    /// visits a range of keys in order, with a state of its own. Returns these states in the order
    /// of the ranges.
    pub fn attachments<T: Default + Send>(
        &self,
        visit: impl Fn(&mut T, Attachment<'_>) + Sync,
    ) -> Vec<T> {
        let visit = |state: &mut T, key: &[u8], lease| visit(state, Attachment { key, lease });
        self.index.attached_in_parts(visit)
    }

    /// Like [`KeySpace::open`], for a caller that needs no attached keys, or gets them from
    /// [`KeySpace::attachments`].
    ///
    /// # Errors
    /// Those of [`KeySpace::open`].
    pub fn load(
        backend: Arc<dyn Backend>,
        options: KeySpaceOptions,
    ) -> Result<(Self, Flusher), Error> {
        let read_txn = backend.read_txn()?;
        let marks = Marks::read(&*read_txn)?;
        let more = || backend.read_txn();
        let files = backend.side_files();
        let resumed = files.map_or(Ok(None), |files| {
            resume::resume_or_forget(&*files, &*read_txn, marks)
        });
        let has_resumed = matches!(resumed, Ok(Some(_)));
        let (Loaded { index, newest }, checkpoint_damage) = match resumed {
            Ok(Some(loaded)) => (loaded, None),
            other => {
                let room = load::room_beside(&Index::default());
                (load::load(&*read_txn, Some(&more), room)?, other.err())
            }
        };
        drop(read_txn);

        let compacted = marks.scheduled.max(marks.finished);
        let revision = newest.max(compacted).max(1);
        let view = View {
            index: index.clone(),
            overlay: Default::default(),
            view_number: 0,
            applied: marks.applied,
            revision,
            compacted,
            flushed: revision,
            lent_names: OnceLock::new(),
        };
        let (to_flusher, messages) = channel();
        let (signal, signals) = channel();
        let signal = Arc::new(signal);
        let (reports, from_flusher) = channel();
        let shared = Arc::new(SharedState {
            backend,
            current: ArcSwap::from_pointee(view),
            commits: AtomicU64::new(0),
            // An interrupted compaction may already have deleted rows.
            deleting: AtomicI64::new(compacted),
            compaction_finished: AtomicI64::new(marks.finished),
            flushed_index: AtomicU64::new(marks.applied.index),
            flushed_view: AtomicU64::new(0),
            written_bytes: AtomicU64::new(0),
            has_resumed,
            compresses: AtomicBool::new(false),
            all_may_pack: AtomicBool::new(false),
            unflushed_bytes: AtomicUsize::new(0),
            sizes_before_commit: Mutex::default(),
            flush_bytes: AtomicUsize::new(options.flush_bytes),
            deletes_pending: AtomicUsize::new(0),
            deletes_awaited: AtomicUsize::new(0),
            gate: Mutex::default(),
            pauses: Pauses::default(),
            hashes: CompactionHashes::default(),
            untrimmed: Untrimmed::default(),
            signal: Arc::downgrade(&signal),
        });
        let flusher = Flusher::new(
            shared.clone(),
            messages,
            signals,
            reports,
            revision,
            options,
        );
        let key_space = Self {
            index,
            overlay: OverlayQueue::new(revision + 1),
            arena: RowArena::default(),
            revision,
            compacted,
            flushed: revision,
            torn: false,
            applied: marks.applied,
            view_number: 0,
            small: SmallRows::default(),
            compactor: Compactor::resume(marks),
            read_txn: Lazy::default(),
            channel: FlushChannel {
                shared,
                to_flusher,
                signal,
                from_flusher,
                flush_asked: false,
            },
            options,
            checkpoint_damage,
        };
        Ok((key_space, flusher))
    }

    /// Returns whether the index was built from checkpoints, without reading all rows.
    ///
    /// # Errors
    /// The damage for which the checkpoints were not used. They are replaced by the next one.
    pub fn has_resumed(&self) -> Result<bool, &std::io::Error> {
        let has_resumed = self.channel.shared.has_resumed;
        self.checkpoint_damage.as_ref().map_or(Ok(has_resumed), Err)
    }

    /// Returns a digest of the keys that exist, with their values, revisions and leases, including
    /// changes that are not published yet. It is the same for all stores with the same keys, and
    /// costs nothing, because the index keeps it.
    pub fn keys_digest(&self) -> u64 {
        self.index.totals().digest
    }

    /// Returns the last entry whose effects are in the backend.
    ///
    /// # Errors
    /// Errors of the backend.
    pub fn stored_applied(backend: &dyn Backend) -> Result<EntryId, Error> {
        Ok(Marks::read(&*backend.read_txn()?)?.applied)
    }

    /// Returns the current main revision; 1 in an empty store.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the main revision of the latest compaction, -1 if there was none.
    pub fn compacted(&self) -> i64 {
        self.compacted
    }

    /// Returns how many keys exist, including changes that are not published yet.
    pub fn key_count(&self) -> u64 {
        self.index.totals().live
    }

    /// Returns the last entry whose effects were published, or were durable at the start.
    pub fn applied(&self) -> EntryId {
        self.applied
    }

    /// Returns a handle to the current view, for any thread.
    pub fn views(&self) -> Views {
        Views {
            shared: self.channel.shared.clone(),
        }
    }

    /// Compacts the history below `revision`, which cannot be read in later views.
    ///
    /// Superseded rows are dropped later, in bounded steps: from the index by [`KeySpace::publish`]
    /// and [`KeySpace::maintain`], from the backend by the [`Flusher`].
    ///
    /// # Errors
    /// [`Error::Compacted`] at or below the latest compaction, [`Error::Future`] above the current
    /// revision.
    pub fn compact(&mut self, revision: i64) -> Result<(), Error> {
        if revision <= self.compacted {
            return Err(Error::Compacted);
        }
        if revision > self.revision {
            return Err(Error::Future);
        }
        let previous = std::mem::replace(&mut self.compacted, revision);
        self.put_row(Bucket::Meta, SCHEDULED_COMPACTION, compaction_row(revision));
        // Nothing may be deleted before the row that records the compaction is durable, so the work
        // begins after the flush of the next view.
        let span = Span { previous, revision };
        self.compactor.schedule(span, self.view_number + 1);
        Ok(())
    }

    /// Makes all changes since the last call visible to readers. `applied` is the last entry.
    ///
    /// Call this once for each batch of applied entries, before their results are sent. It also
    /// continues a compaction by one step.
    ///
    /// # Panics
    /// If the applied index goes backwards, or if a transaction was dropped without being
    /// committed.
    pub fn publish(&mut self, applied: EntryId) -> Arc<View> {
        assert!(!self.torn, "a transaction was dropped half done");
        assert!(
            applied.index >= self.applied.index,
            "the applied index went backwards"
        );
        self.applied = applied;
        self.collect();
        self.trim();
        self.view_number += 1;
        let staged = self.small.take_staged();
        if !staged.is_empty() {
            self.send(ToFlusher::Staged {
                view_number: self.view_number,
                rows: staged,
            });
        }
        let view = Arc::new(self.view());
        let compaction = self.compactor.take_new();
        if let Some(span) = compaction {
            // Before the checkpointer can see the compaction, and give up on its checkpoints.
            self.channel.shared.untrimmed.offer(&view, span);
        }
        let before = self.channel.shared.current.swap(view.clone());
        assert!(
            view.revision() >= before.revision() && view.compacted() >= before.compacted(),
            "revisions and compactions are never taken back"
        );
        assert!(
            view.compacted() <= view.revision(),
            "only the past is compacted"
        );
        drop(before);
        if let Some(span) = compaction {
            self.channel.shared.announce_compaction(&view, span);
        }
        self.read_txn = Lazy::default();
        let flush_bytes = self.channel.shared.flush_bytes.load(Ordering::Relaxed);
        if self.unflushed_bytes() >= flush_bytes || self.compactor.waits_for_flush() {
            self.ask_for_flush();
        }
        view
    }

    /// Continues a compaction, and handles finished flushes. Call this from time to time while no
    /// entries are applied.
    ///
    /// Returns whether to call it again immediately.
    pub fn maintain(&mut self) -> bool {
        self.collect();
        let has_flushed = self.flushed > self.channel.shared.current.load().flushed;
        if has_flushed || self.compactor_has_work() {
            self.publish(self.applied);
        }
        self.compactor_has_work()
    }

    /// Returns whether there are so many unflushed rows that no more entries should be applied; see
    /// [`KeySpace::wait_for_room`].
    pub fn overlay_full(&mut self) -> bool {
        self.collect();
        let full = self.unflushed_bytes() >= self.options.overlay_bytes_max;
        if full {
            self.ask_for_flush();
        }
        full
    }

    /// Blocks until the flusher has written enough rows. Publish all changes before, because it can
    /// only write published ones.
    ///
    /// # Errors
    /// [`Error::Poisoned`] if the flusher was dropped.
    pub fn wait_for_room(&mut self) -> Result<(), Error> {
        while self.overlay_full() {
            let report = self
                .channel
                .from_flusher
                .recv()
                .map_err(|_| Error::Poisoned)?;
            self.take_report(report);
        }
        Ok(())
    }

    /// Returns the number of bytes of applied rows that are not in the backend yet.
    pub fn unflushed_bytes(&self) -> usize {
        self.channel.shared.unflushed_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add_unflushed_bytes(&self, bytes: usize) {
        self.channel
            .shared
            .unflushed_bytes
            .fetch_add(bytes, Ordering::Relaxed);
    }

    /// Begins the owner's read transaction of the backend, if there is none.
    pub(crate) fn read_txn(&mut self) -> Result<(), Error> {
        if self.read_txn.0.is_none() {
            self.read_txn.0 = Some(self.channel.shared.backend.read_txn()?);
        }
        Ok(())
    }

    pub(crate) fn opened_read_txn(&self) -> Option<&dyn ReadTxn> {
        self.read_txn
            .0
            .as_deref()
            .map(|read_txn| read_txn as &dyn ReadTxn)
    }

    fn view(&self) -> View {
        View {
            index: self.index.clone(),
            overlay: self.overlay.overlay().clone(),
            view_number: self.view_number,
            applied: self.applied,
            revision: self.revision,
            compacted: self.compacted,
            flushed: self.flushed,
            lent_names: OnceLock::new(),
        }
    }

    /// Handles the reports of the flusher.
    fn collect(&mut self) {
        while let Ok(report) = self.channel.from_flusher.try_recv() {
            self.take_report(report);
        }
    }

    fn take_report(&mut self, report: Flushed) {
        let Flushed {
            revision,
            view_number,
        } = report;
        assert!(
            revision >= self.flushed,
            "the flushed revision went backwards"
        );
        self.flushed = revision;
        self.overlay.forget(revision);
        self.small.forget(view_number);
        self.compactor.flushed(view_number);
        self.channel.flush_asked = false;
        // The read transaction may lack rows that were just removed from the overlay.
        self.read_txn = Lazy::default();
    }

    fn compactor_has_work(&self) -> bool {
        self.compactor
            .has_work(&self.channel.shared.deletes_pending)
    }

    /// Drops a bounded number of records from the index, if a compaction is under way.
    fn trim(&mut self) {
        let pending = &self.channel.shared.deletes_pending;
        let records_max = self.options.trim_records_max;
        let Some(dropped) = self.compactor.step(&mut self.index, records_max, pending) else {
            return;
        };
        let last = matches!(dropped, ToFlusher::Dropped { last: true, .. });
        let many = pending.load(Ordering::Relaxed) >= SHARES.deletes_run;
        self.send(dropped);
        if last || many {
            self.signal(FlushSignal::DeletesReady);
        }
    }

    fn ask_for_flush(&mut self) {
        if !self.channel.flush_asked {
            self.channel.flush_asked = true;
            self.signal(FlushSignal::FlushWanted);
        }
    }

    // If the flusher was dropped, messages are lost. Nothing becomes durable any more then: the
    // member is stopping, and [`KeySpace::wait_for_room`] returns an error.

    fn send(&self, message: ToFlusher) {
        let _flusher_gone = self.channel.to_flusher.send(message);
    }

    fn signal(&self, signal: FlushSignal) {
        let _flusher_gone = self.channel.signal.send(signal);
    }
}
