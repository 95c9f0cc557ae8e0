//! Writes to the backend: applied rows, small rows, and the deletes of compactions. All of it is
//! done in steps by one thread.

mod deletes;

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError};
use std::time::Duration;

use crate::backend::{Op, RolledBack, Room, WriteBatch};
use crate::flush_channel::{Flushed, SmallRow, ToFlusher};
use crate::meta::{CONSISTENT_INDEX, FINISHED_COMPACTION, TERM, compaction_row, number_row};
use crate::options::KeySpaceOptions;
use crate::stored_row::{Codec, compress_summed};
use crate::view::{SharedState, View};
use crate::{Bucket, Error};
use deletes::Deletes;

use crate::view::FlushSignal;

/// Writes applied changes to the backend. It belongs to the thread that commits.
///
/// It has no thread of its own: call [`Flusher::wait`], and then [`Flusher::flush`]. After an
/// error, the member must stop.
#[derive(Debug)]
pub struct Flusher {
    shared: Arc<SharedState>,
    messages: Receiver<ToFlusher>,
    signals: Receiver<FlushSignal>,
    reports: Sender<Flushed>,
    /// Small rows that are not written yet, with the number of their view.
    staged: VecDeque<(u64, Vec<SmallRow>)>,
    deletes: Deletes,
    /// Kept to reuse its memory, because the kernel would have to clear new memory for each flush.
    changes: WriteBatch,
    /// Rows up to this main revision are written.
    revision: i64,
    /// The view with this number is written.
    view_number: u64,
    wanted: bool,
    /// Whether the disk had no space for the last flush. The next one then waits for a while.
    stalled: bool,
    /// Number of flushes that leave the new rows alone, because they did not fit.
    flushes_to_skip: u32,
    /// Whether the key space was dropped.
    closed: bool,
    /// Whether the deletes must wait for now.
    deletes_held: bool,
    poisoned: bool,
    delete_rows_max: usize,
}

/// Number of steps in which all waiting deletes are done, if each step stays within its limits.
const STEPS: usize = 64;
const STEP_ROWS_MIN: usize = 500;

/// Flushes between two attempts with rows that did not fit, because each may write them all.
const SKIPPED_FLUSHES: u32 = 4;

/// Maximum number of changes for which memory is kept between two flushes: about a flush full of
/// small rows.
const OPS_KEPT_MAX: usize = 64 << 10;

/// The result of a flush or of a step of deletes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FlushProgress {
    /// Whether the disk is full, so that the member should accept no new data. If there was not
    /// even enough reserved space, rows were not written, and another flush must follow later.
    pub disk_full: bool,
    /// Rows up to this main revision are durable.
    pub revision: i64,
    /// The effects of the log up to this index are durable in the backend.
    pub applied_index: u64,
    /// Number of rows and small rows that were written.
    pub rows_written: usize,
    /// Number of bytes of these rows.
    pub bytes_written: usize,
    /// Number of superseded rows that were deleted.
    pub rows_deleted: usize,
    /// Number of superseded rows that still have to be deleted.
    pub deletes_pending: usize,
    /// The revision of the compaction that was finished by this step.
    pub compaction_finished: Option<i64>,
    /// Whether a caller waits for the deletes, so that they should continue without a pause.
    pub awaited: bool,
}

/// Why [`Flusher::wait`] returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wake {
    /// There are enough rows, or a caller has requested a flush: flush now.
    FlushDue,
    /// Superseded rows wait to be deleted.
    DeletesDue,
    /// The timeout has passed.
    Timeout,
    /// A signal has arrived, but nothing is due yet: wait for the rest of the time.
    NothingYet,
    /// The key space was dropped. A last flush writes everything that it has published, and the
    /// next start continues with the remaining deletes.
    Closed,
}

impl Flusher {
    pub(crate) fn new(
        shared: Arc<SharedState>,
        messages: Receiver<ToFlusher>,
        signals: Receiver<FlushSignal>,
        reports: Sender<Flushed>,
        revision: i64,
        options: KeySpaceOptions,
    ) -> Self {
        Self {
            shared,
            messages,
            signals,
            reports,
            staged: VecDeque::new(),
            deletes: Deletes::default(),
            changes: WriteBatch::default(),
            revision,
            view_number: 0,
            wanted: false,
            stalled: false,
            flushes_to_skip: 0,
            closed: false,
            deletes_held: false,
            poisoned: false,
            delete_rows_max: options.delete_rows_max.max(1),
        }
    }

    /// Blocks until something is due, or for `timeout`.
    ///
    /// Signals also arrive while nothing can be done, for example on a full disk. Then this returns
    /// early: the flusher has no clock, so only its caller knows how much time is left.
    pub fn wait(&mut self, timeout: Duration) -> Wake {
        self.take_messages();
        if !self.closed && self.due().is_none() {
            match self.signals.recv_timeout(timeout) {
                Ok(signal) => self.on_signal(signal),
                Err(RecvTimeoutError::Timeout) => return Wake::Timeout,
                Err(RecvTimeoutError::Disconnected) => self.closed = true,
            }
            self.take_messages();
        }
        match self.due() {
            _ if self.closed => Wake::Closed,
            due => due.unwrap_or(Wake::NothingYet),
        }
    }

    /// Like [`Flusher::wait`], but with a pause between the steps of deletes, so that they do not
    /// slow down other writes.
    pub fn wait_between_deletes(&mut self, pause: Duration) -> Wake {
        self.take_messages();
        let is_due = |flusher: &Self| flusher.wanted && !flusher.stalled;
        if !self.closed && !is_due(self) {
            match self.signals.recv_timeout(pause) {
                Ok(signal) => self.on_signal(signal),
                Err(RecvTimeoutError::Timeout) => return Wake::Timeout,
                Err(RecvTimeoutError::Disconnected) => self.closed = true,
            }
        }
        match (self.closed, is_due(self)) {
            (true, _) => Wake::Closed,
            (false, true) => Wake::FlushDue,
            (false, false) => Wake::Timeout,
        }
    }

    fn due(&self) -> Option<Wake> {
        if self.stalled {
            None
        } else if self.wanted {
            Some(Wake::FlushDue)
        } else {
            self.may_delete().then_some(Wake::DeletesDue)
        }
    }

    fn may_delete(&self) -> bool {
        self.deletes.has_work() && !self.deletes_held && !self.shared.holds_deletes()
    }

    /// Sets whether deletes must wait. Otherwise, each flush also does some of them.
    pub fn hold_deletes(&mut self, held: bool) {
        self.deletes_held = held;
    }

    /// Sets the number of unflushed bytes at which a flush is due.
    pub fn set_flush_bytes(&self, bytes: usize) {
        self.shared.flush_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Makes the newest view durable, with one commit for all its rows, the applied index and the
    /// term.
    ///
    /// The commit also contains one step of the waiting deletes, because each commit costs a sync
    /// anyway. [`FlushProgress::disk_full`] is set when the disk is full. If even the reserve is
    /// too small, only deletes are written. Without those, [`Flusher::wait`] reports no work until
    /// the next call.
    ///
    /// # Errors
    /// Those of the backend. After an error every call returns [`Error::Poisoned`].
    pub fn flush(&mut self) -> Result<FlushProgress, Error> {
        let shared = Arc::clone(&self.shared);
        let _whole = shared.gate.lock();
        fail::fail_point!("flushBeforeCollect");
        let (room, delete_rows_max) = self.room()?;
        if room == Room::None || self.flushes_to_skip > 0 {
            self.flushes_to_skip = self.flushes_to_skip.saturating_sub(1);
            return self.only_delete();
        }
        // The view must be read first: all rows that belong to it were sent before it was
        // published.
        let view = self.shared.current.load_full();
        self.take_messages();
        let is_new = view.view_number > self.view_number;
        let mut changes = std::mem::take(&mut self.changes);
        let ops = &mut changes.ops;
        // Deletes first, so that the new rows can use the freed pages.
        let deleted = self.add_deletes(ops, delete_rows_max);
        let (before, mut bytes) = (ops.len(), 0);
        if is_new {
            bytes = self.add_rows(&view, ops) + self.add_small_rows(&view, ops);
        }
        let rows_written = ops.len() - before;
        if is_new {
            self.add_applied(&view, ops);
        }
        *shared.sizes_before_commit.lock() = Some(shared.backend.sizes()?);
        let has_fit = self.commit(&changes)?;
        changes.ops.clear();
        changes.ops.shrink_to(OPS_KEPT_MAX);
        self.changes = changes;
        if !has_fit {
            shared.count_as_flushed(0);
            self.flushes_to_skip = SKIPPED_FLUSHES;
            return self.only_delete();
        }
        self.stalled = false;
        self.staged.retain(|(number, _)| *number > view.view_number);

        fail::fail_point!("flushAfterCommit");
        self.view_number = view.view_number;
        self.revision = view.revision;
        let flushed_index = &self.shared.flushed_index;
        flushed_index.store(view.applied.index, Ordering::Release);
        shared
            .flushed_view
            .store(view.view_number, Ordering::Release);
        shared.count_as_flushed(bytes);
        if is_new || self.wanted {
            let (revision, view_number) = (self.revision, self.view_number);
            // When the last flush is done, the owner is gone.
            let _owner_gone = self.reports.send(Flushed {
                revision,
                view_number,
            });
        }
        self.wanted = false;
        Ok(FlushProgress {
            disk_full: room == Room::Last,
            rows_written,
            bytes_written: bytes,
            ..self.progress(deleted)
        })
    }

    /// Deletes superseded rows while the new ones do not fit, which may make room for these.
    fn only_delete(&mut self) -> Result<FlushProgress, Error> {
        self.take_messages();
        let mut changes = WriteBatch::default();
        let mut deleted = Deleted::default();
        if self.may_delete() && self.shared.backend.room(0)? != Room::None {
            deleted = self.add_deletes(&mut changes.ops, self.step_rows().min(STEP_ROWS_MIN));
        }
        // The neighbours of a long row are rewritten with its delete, so fewer deletes may still fit.
        while !self.commit(&changes)? {
            changes.ops.clear();
            deleted = match deleted.rows / 4 {
                0 => Deleted::default(),
                fewer => self.add_deletes(&mut changes.ops, fewer),
            };
        }
        self.stalled = !deleted.is_step();
        Ok(FlushProgress {
            disk_full: true,
            ..self.progress(deleted)
        })
    }

    /// Returns whether the disk has space for a commit, and how many rows the commit may delete.
    fn room(&self) -> Result<(Room, usize), Error> {
        let many = self.step_rows();
        let few = many.min(STEP_ROWS_MIN);
        let backend = &self.shared.backend;
        if backend.room(self.commit_bytes(many))? == Room::Enough {
            return Ok((Room::Enough, many));
        }
        Ok((backend.room(self.commit_bytes(few))?, few))
    }

    /// Returns about the most that a commit writes: rows with their pages, a page for each deleted
    /// row, and the branch pages above these.
    fn commit_bytes(&self, delete_rows_max: usize) -> u64 {
        const PAGE_BYTES: usize = 4096;
        const PAGES_MIN: usize = 64;
        let written = self.shared.unflushed_bytes.load(Ordering::Relaxed);
        let pending = self.shared.deletes_pending.load(Ordering::Relaxed);
        (written * 2 + (pending.min(delete_rows_max) + PAGES_MIN) * PAGE_BYTES) as u64
    }

    /// Returns whether superseded rows wait to be deleted, and may be deleted now.
    #[cfg(test)]
    pub(crate) fn has_deletes(&mut self) -> bool {
        self.take_messages();
        self.may_delete()
    }

    /// Adds the rows since the last flush, and returns the number of their bytes.
    fn add_rows(&self, view: &View, ops: &mut Vec<Op>) -> usize {
        let mut bytes = 0;
        let compresses = self.shared.compresses.load(Ordering::Relaxed);
        let all_may_pack = self.shared.all_may_pack.load(Ordering::Acquire);
        let codec = Codec::preferred(all_may_pack || self.shared.backend.may_pack());
        // On a full disk the format may not be raised yet. Then the rows stay plain.
        let allowed = LazyCell::new(|| self.shared.backend.allow_compressed().is_ok());
        view.overlay
            .visit(self.revision + 1, view.revision, |key, row| {
                let encoded = &row.encoded;
                bytes += encoded.len();
                let compress = || compress_summed(encoded, codec, || row.checksum);
                let compressed = compresses.then(compress).flatten();
                ops.push(Op::Append {
                    bucket: Bucket::Key,
                    key: key.encode(),
                    value: compressed
                        .filter(|_| *allowed)
                        .unwrap_or_else(|| encoded.clone()),
                });
            });
        bytes
    }

    /// Adds the small rows of views up to this one, each row once, and returns the number of bytes
    /// of all rows.
    fn add_small_rows(&self, view: &View, ops: &mut Vec<Op>) -> usize {
        let mut newest = BTreeMap::new();
        let mut bytes = 0;
        let staged = self.staged.iter();
        let published = staged.take_while(|(number, _)| *number <= view.view_number);
        for row in published.flat_map(|(_, rows)| rows) {
            bytes += row.bytes();
            newest.insert((row.bucket, &row.key), &row.value);
        }
        ops.extend(newest.into_iter().map(|((bucket, key), value)| {
            let key = key.clone();
            match value.clone() {
                Some(value) => Op::Put { bucket, key, value },
                None => Op::Delete { bucket, key },
            }
        }));
        bytes
    }

    fn add_applied(&self, view: &View, ops: &mut Vec<Op>) {
        for (key, number) in [
            (CONSISTENT_INDEX, view.applied.index),
            (TERM, view.applied.term),
        ] {
            ops.push(put_meta(key, number_row(number)));
        }
    }

    /// Returns how many rows one commit deletes. If few are waiting, this is a low number: rows at
    /// scattered places change a page each, and a sync of the log waits until all of these pages
    /// are written.
    fn step_rows(&self) -> usize {
        if self.are_deletes_awaited() {
            return self.delete_rows_max;
        }
        let pending = self.shared.deletes_pending.load(Ordering::Relaxed);
        (pending / STEPS)
            .max(STEP_ROWS_MIN)
            .min(self.delete_rows_max)
    }

    fn are_deletes_awaited(&self) -> bool {
        self.shared.deletes_awaited.load(Ordering::Relaxed) > 0
    }

    /// Adds the next deletes. If these finish a compaction, also records that.
    fn add_deletes(&self, ops: &mut Vec<Op>, rows_max: usize) -> Deleted {
        let before = ops.len();
        if !self.may_delete() {
            return Deleted::default();
        }
        let Some(step) = self.deletes.peek(rows_max) else {
            return Deleted::default();
        };
        // Readers must be warned before the rows are deleted.
        self.shared
            .deleting
            .fetch_max(step.compacted, Ordering::SeqCst);
        ops.extend(step.keys.iter().map(|key| Op::Delete {
            bucket: Bucket::Key,
            key: key.encode(),
        }));
        fail::fail_point!("compactBeforeCommitBatch");
        let rows = ops.len() - before;
        let finished = step.last.then_some(step.compacted);
        if let Some(revision) = finished {
            fail::fail_point!("compactBeforeSetFinishedCompact");
            ops.push(put_meta(FINISHED_COMPACTION, compaction_row(revision)));
        }
        Deleted { rows, finished }
    }

    /// Returns whether the changes have fit on the disk. If not, none of them was made.
    fn commit(&mut self, changes: &WriteBatch) -> Result<bool, Error> {
        if self.poisoned {
            return Err(Error::Poisoned);
        }
        if changes.ops.is_empty() {
            return Ok(true);
        }
        let result = self.shared.backend.commit(changes);
        if result.as_ref().is_err_and(RolledBack::is_cause_of) {
            return Ok(false);
        }
        self.poisoned = result.is_err();
        self.shared.commits.fetch_add(1, Ordering::Release);
        result.map(|()| true)
    }

    fn progress(&mut self, deleted: Deleted) -> FlushProgress {
        if deleted.is_step() {
            self.deletes.advance(deleted.rows);
        }
        self.shared
            .deletes_pending
            .fetch_sub(deleted.rows, Ordering::Relaxed);
        if let Some(revision) = deleted.finished {
            fail::fail_point!("compactAfterSetFinishedCompact");
            self.shared
                .compaction_finished
                .store(revision, Ordering::Release);
        }
        FlushProgress {
            disk_full: false,
            revision: self.revision,
            applied_index: self.shared.flushed_index.load(Ordering::Relaxed),
            rows_written: 0,
            bytes_written: 0,
            rows_deleted: deleted.rows,
            deletes_pending: self.shared.deletes_pending.load(Ordering::Relaxed),
            compaction_finished: deleted.finished,
            awaited: self.are_deletes_awaited(),
        }
    }

    /// Handles all messages that have arrived.
    fn take_messages(&mut self) {
        while let Ok(message) = self.messages.try_recv() {
            match message {
                ToFlusher::Staged { view_number, rows } => {
                    self.staged.push_back((view_number, rows))
                }
                ToFlusher::Dropped {
                    compacted,
                    keys,
                    last,
                } => self.deletes.add(compacted, keys, last),
                ToFlusher::Installed {
                    revision,
                    view_number,
                } => {
                    self.staged.clear();
                    self.deletes = Deletes::default();
                    (self.revision, self.view_number) = (revision, view_number);
                }
            }
        }
        loop {
            match self.signals.try_recv() {
                Ok(signal) => self.on_signal(signal),
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => {
                    self.closed = true;
                    break;
                }
            }
        }
    }

    fn on_signal(&mut self, signal: FlushSignal) {
        match signal {
            FlushSignal::FlushWanted => self.wanted = true,
            // The rows themselves arrive as messages.
            FlushSignal::DeletesReady => {}
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Deleted {
    rows: usize,
    finished: Option<i64>,
}

impl Deleted {
    fn is_step(self) -> bool {
        self.rows > 0 || self.finished.is_some()
    }
}

fn put_meta(key: &[u8], value: bytes::Bytes) -> Op {
    Op::Put {
        bucket: Bucket::Meta,
        key: key.to_vec(),
        value,
    }
}
