//! Drops superseded records from the index after a compaction, in steps.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::flush_channel::ToFlusher;
use crate::hash_kv::Span;
use crate::index::Index;
use crate::memory_shares::SHARES;
use crate::meta::Marks;

/// The compactions whose superseded records are not all dropped from the index yet.
///
/// Only the newest one matters, because it drops all records that an older one would drop.
#[derive(Debug, Default)]
pub(crate) struct Compactor {
    scheduled: Option<Scheduled>,
    running: Option<Running>,
    /// The newest compaction, until the first view that has it is published.
    new: Option<Span>,
    flushed_view: u64,
}

#[derive(Debug)]
struct Scheduled {
    revision: i64,
    /// Number of the view with the row that records the compaction. The deletes begin when that row
    /// is durable. Otherwise a crash could undo the compaction, but not the deletes.
    view_number: u64,
}

#[derive(Debug)]
struct Running {
    revision: i64,
    /// Keys below this one are done.
    from: Vec<u8>,
}

impl Compactor {
    /// Continues a compaction that was interrupted by a restart.
    pub(crate) fn resume(marks: Marks) -> Self {
        let unfinished = marks.scheduled > marks.finished;
        let scheduled = unfinished.then_some(Scheduled {
            revision: marks.scheduled,
            view_number: 0,
        });
        Self {
            scheduled,
            ..Self::default()
        }
    }

    pub(crate) fn schedule(&mut self, span: Span, view_number: u64) {
        fail::fail_point!("compactBeforeCommitScheduledCompact");
        let Span { revision, .. } = span;
        self.scheduled = Some(Scheduled {
            revision,
            view_number,
        });
        self.new = Some(span);
    }

    /// Returns the compaction that was requested since the last call.
    pub(crate) fn take_new(&mut self) -> Option<Span> {
        self.new.take()
    }

    pub(crate) fn flushed(&mut self, view_number: u64) {
        fail::fail_point!("compactAfterCommitScheduledCompact");
        self.flushed_view = view_number;
    }

    pub(crate) fn waits_for_flush(&self) -> bool {
        self.scheduled
            .as_ref()
            .is_some_and(|scheduled| scheduled.view_number > self.flushed_view)
    }

    /// Returns whether a step would have something to do.
    pub(crate) fn has_work(&self, pending: &AtomicUsize) -> bool {
        let begun = self.running.is_some();
        let may_begin = self.scheduled.is_some() && !self.waits_for_flush();
        (begun || may_begin) && pending.load(Ordering::Relaxed) < SHARES.deletes_pending_max
    }

    /// Continues the walk by about `records_max` records, and returns the dropped ones.
    pub(crate) fn step(
        &mut self,
        index: &mut Index,
        records_max: usize,
        pending: &AtomicUsize,
    ) -> Option<ToFlusher> {
        if self.running.is_none() && !self.waits_for_flush() {
            let begin = |scheduled: Scheduled| Running {
                revision: scheduled.revision,
                from: Vec::new(),
            };
            self.running = self.scheduled.take().map(begin);
        }
        let running = self.running.as_mut()?;
        if pending.load(Ordering::Relaxed) >= SHARES.deletes_pending_max {
            return None;
        }
        let compacted = running.revision;
        let mut keys = Vec::new();
        let next = index.trim(&running.from, compacted, records_max, &mut keys);
        pending.fetch_add(keys.len(), Ordering::Relaxed);
        let last = next.is_none();
        self.running = next.map(|from| Running {
            revision: compacted,
            from,
        });
        (last || !keys.is_empty()).then_some(ToFlusher::Dropped {
            compacted,
            keys,
            last,
        })
    }
}
