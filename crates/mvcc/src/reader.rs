//! Reads views from any thread: ranges, single keys, history and hashes.

mod hash;
mod history;
mod scrub;

use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};

pub use history::{Budget, ChangeRef};

use crate::backend::ReadTxn;
use crate::evaluate::{Evaluation, Output, RowBuffer, Sink, ViewRows, row_ref};
use crate::query::{RangeQuery, RangeResult, RowRef};
use crate::view::{View, Views};
use crate::{Error, WorkLimit};

/// Reads views for one thread.
///
/// Keeps one backend read transaction between reads, and renews it after the next backend commit. A
/// read transaction keeps the pages that it can see from being reused, so a thread without work
/// should call [`Reader::idle`]. Each read uses only one read transaction, so split a read that may
/// be long into pages, with a limit and at the revision of the first page.
pub struct Reader {
    views: Views,
    pinned: Option<Pinned>,
    scratch: Vec<u8>,
    work_limit: WorkLimit,
}

/// A read transaction, and the state when it began.
struct Pinned {
    read_txn: Box<dyn ReadTxn>,
    /// It contains at least this many commits.
    commits: u64,
    /// Rows that a compaction up to this revision supersedes may be missing from it.
    deleting: i64,
}

impl Reader {
    pub(crate) fn new(views: Views) -> Self {
        Self {
            views,
            pinned: None,
            scratch: Vec::new(),
            work_limit: WorkLimit::unlimited(),
        }
    }

    /// Returns the view that was published last.
    pub fn view(&self) -> Arc<View> {
        self.views.load()
    }

    /// Ends the backend read transaction until the next read.
    pub fn idle(&mut self) {
        self.pinned = None;
        self.scratch = Vec::new();
    }

    /// Calls `read`, whose reads have this limit together. Returns `None` if they exceed it. The
    /// rows that they have read by then must not be used.
    ///
    /// A range that is too large is usually recognised by its count, before any row is read.
    pub fn within<R>(
        &mut self,
        work_limit: WorkLimit,
        read: impl FnOnce(&mut Reader) -> R,
    ) -> Option<R> {
        let before = std::mem::replace(&mut self.work_limit, work_limit);
        let result = read(self);
        let work_limit = std::mem::replace(&mut self.work_limit, before);
        work_limit.sufficed().then_some(result)
    }

    /// Returns the work that the reads of the running [`Reader::within`] have done so far, in the
    /// unit of [`WorkLimit`].
    pub fn work_spent(&self) -> u64 {
        self.work_limit.spent()
    }

    /// Reads a range, and calls `sink` with its rows in the requested order.
    ///
    /// If rows of `view` were compacted meanwhile, a read at the current revision uses the newest
    /// view instead. The result contains the revision of that view. `sink` is not called before an
    /// error, unless it is an error of the backend.
    ///
    /// # Errors
    /// [`Error::Future`], [`Error::Compacted`], errors of the backend.
    pub fn range(
        &mut self,
        view: &View,
        query: &RangeQuery<'_>,
        sink: &mut Sink<'_>,
    ) -> Result<RangeResult, Error> {
        self.evaluate(view, query, &mut Output::Sink(sink))
    }

    /// Like [`Reader::range`], but compressed rows are expanded straight into `buffer`.
    ///
    /// # Errors
    /// Like [`Reader::range`]. The content of the buffer must not be used then.
    pub fn range_into(
        &mut self,
        view: &View,
        query: &RangeQuery<'_>,
        buffer: &mut dyn RowBuffer,
    ) -> Result<RangeResult, Error> {
        self.evaluate(view, query, &mut Output::Buffer(buffer))
    }

    fn evaluate(
        &mut self,
        view: &View,
        query: &RangeQuery<'_>,
        output: &mut Output<'_>,
    ) -> Result<RangeResult, Error> {
        let mut newer: Option<Arc<View>> = None;
        loop {
            let view = newer.as_deref().unwrap_or(view);
            let at = view.resolve(query.revision)?;
            if query.needs_rows() && !self.pin(at)? {
                newer = Some(self.newer_view());
                continue;
            }
            let mut scratch = std::mem::take(&mut self.scratch);
            let evaluation = Evaluation {
                index: &view.index,
                rows: self.rows(view),
                query,
                at,
                work_limit: &self.work_limit,
            };
            let (count, more) = evaluation.run(&mut scratch, output)?;
            self.scratch = scratch;
            return Ok(RangeResult {
                count,
                more,
                revision: view.revision,
            });
        }
    }

    /// Reads one key at a main revision, 0 or less for the current one. Calls `found` if the key
    /// existed then.
    ///
    /// This is faster than a range, because it only searches the index once and reads the row. If
    /// the row was compacted meanwhile, a read at the current revision uses the newest view
    /// instead.
    ///
    /// # Errors
    /// [`Error::Future`], [`Error::Compacted`], errors of the backend.
    pub fn get<R>(
        &mut self,
        view: &View,
        key: &[u8],
        revision: i64,
        found: impl FnOnce(RowRef<'_>) -> R,
    ) -> Result<Option<R>, Error> {
        let mut newer: Option<Arc<View>> = None;
        loop {
            let view = newer.as_deref().unwrap_or(view);
            let at = view.resolve(revision)?;
            let Some(record) = view.index.get(key, at) else {
                return Ok(None);
            };
            if record.main <= view.flushed && !self.pin(at)? {
                newer = Some(self.newer_view());
                continue;
            }
            if !self.work_limit.may_wait() && self.rows(view).is_cold(record.revision()) {
                self.work_limit.give_up()?;
            }
            let mut scratch = std::mem::take(&mut self.scratch);
            let (rows, mut joined) = (self.rows(view), Vec::new());
            let encoded = rows.get(record.revision(), &mut joined, &mut scratch)?;
            let found = found(row_ref(key, record, encoded));
            self.scratch = scratch;
            return Ok(Some(found));
        }
    }

    /// Announces that [`Reader::get`] will soon read this key at this main revision, and only once.
    /// The disk can then read the rows of several keys at the same time.
    pub fn read_ahead(&mut self, view: &View, key: &[u8], revision: i64) {
        // The read itself reports errors.
        if let Some(record) = view.index.get(key, revision)
            && record.main <= view.flushed
            && self.pin(revision).is_ok()
        {
            self.rows(view).read_ahead(record.revision());
        }
    }

    /// Begins a new read transaction, unless the current one is the newest.
    ///
    /// Returns whether it certainly contains all rows for a read at `at`. If not, there is a view
    /// with a later compaction.
    fn pin(&mut self, at: i64) -> Result<bool, Error> {
        let shared = &self.views.shared;
        let commits = shared.commits.load(Ordering::Acquire);
        let pinned = match self
            .pinned
            .take()
            .filter(|pinned| pinned.commits == commits || is_commit_ignored())
        {
            Some(pinned) => pinned,
            None => {
                let read_txn = shared.backend.read_txn()?;
                // Rows that the read transaction lacks were announced before they were deleted.
                fence(Ordering::SeqCst);
                let deleting = shared.deleting.load(Ordering::SeqCst);
                Pinned {
                    read_txn,
                    commits,
                    deleting,
                }
            }
        };
        let whole = pinned.deleting <= at;
        self.pinned = Some(pinned);
        Ok(whole)
    }

    /// Returns a view that has all compactions whose rows the current read transaction may lack.
    ///
    /// This view is usually already published. Only while a snapshot is being installed, this must
    /// wait for a moment.
    fn newer_view(&self) -> Arc<View> {
        loop {
            let view = self.views.load();
            if view.compacted >= self.deleting() {
                return view;
            }
            std::thread::yield_now();
        }
    }

    fn deleting(&self) -> i64 {
        self.pinned.as_ref().map_or(-1, |pinned| pinned.deleting)
    }

    fn rows<'a>(&'a self, view: &'a View) -> ViewRows<'a> {
        ViewRows {
            own: &[],
            overlay: &view.overlay,
            flushed: view.flushed,
            read_txn: self.read_txn(),
        }
    }

    fn read_txn(&self) -> Option<&dyn ReadTxn> {
        self.pinned
            .as_ref()
            .map(|pinned| &*pinned.read_txn as &dyn ReadTxn)
    }
}

impl std::fmt::Debug for Reader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reader")
            .field("pinned", &self.pinned.is_some())
            .finish_non_exhaustive()
    }
}

/// Returns whether a simulation wants a bug: that a read uses a read transaction older than its
/// view.
#[inline(always)]
fn is_commit_ignored() -> bool {
    #[cfg(feature = "mutants")]
    {
        ferrod_env::mutated(ferrod_env::Mutant::ReadTxnReused)
    }
    #[cfg(not(feature = "mutants"))]
    {
        false
    }
}

impl Views {
    /// Returns a reader for one thread.
    pub fn reader(&self) -> Reader {
        Reader::new(self.clone())
    }
}
