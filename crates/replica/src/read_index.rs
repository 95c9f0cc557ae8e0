//! Batches linearizable reads: one read index request serves all reads that arrived since the
//! previous one.
//!
//! A read may continue when this member has applied everything that was committed when the read
//! began. The node determines that index, for which the leader needs the confirmation of a
//! majority. Reads that arrive meanwhile wait for the next request. So the costs are the same for
//! one read and for a thousand.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ferrod_env::{Mutant, mutated};
use ferrod_metrics::Metrics;
use ferrod_mvcc::Views;
use ferrod_node::{LogIndex, NodeHandle, ReadFailure};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::completions::{CompletionQueue, ReadIndexResult};

/// Batches linearizable reads.
pub struct ReadIndexBatcher {
    views: Views,
    waiting: Mutex<WaitingReads>,
    /// The lowest index in `waiting.for_apply`, so that the apply thread needs no lock while no
    /// read waits.
    lowest: AtomicU64,
    /// The last index of the current or the latest batch that is applied.
    applying: AtomicU64,
    /// Numbers of the last request, and of the last one whose reader stopped waiting.
    asked: AtomicU64,
    given_up: AtomicU64,
    metrics: Arc<Metrics>,
}

#[derive(Default)]
struct WaitingReads {
    /// Whether a request is running.
    asking: bool,
    /// Reads that arrived during a request. Its index may be too low for them.
    for_next: Vec<PendingRead>,
    /// Reads that wait until this index is applied.
    for_apply: BTreeMap<u64, Vec<PendingRead>>,
    /// Number of reads that were added to `for_apply` since it was empty or swept.
    applying: usize,
    /// When this many reads wait, those whose readers stopped waiting are removed.
    sweep_at: usize,
}

/// A waiting read.
struct PendingRead {
    sender: oneshot::Sender<ReadIndexResult>,
    /// The completion queue of its runtime; `None` to wake the reader directly.
    completions: Option<Arc<CompletionQueue>>,
    /// Whether it waits until its index is applied, and not only until that is confirmed.
    needs_apply: bool,
}

const SWEEP_MIN: usize = 1024;

impl ReadIndexBatcher {
    /// `views` must be those of this member.
    pub fn new(views: Views, metrics: Arc<Metrics>) -> ReadIndexBatcher {
        ReadIndexBatcher {
            views,
            waiting: Mutex::default(),
            lowest: AtomicU64::new(u64::MAX),
            applying: AtomicU64::new(0),
            asked: AtomicU64::new(0),
            given_up: AtomicU64::new(0),
            metrics,
        }
    }

    /// Adds a read to the next request. The result arrives through `completions`, if given.
    ///
    /// Without a leader there may never be a result, so the caller needs a timeout.
    pub fn join(
        self: &Arc<Self>,
        node: &NodeHandle,
        completions: Option<&Arc<CompletionQueue>>,
    ) -> oneshot::Receiver<ReadIndexResult> {
        self.add(node, completions, true)
    }

    /// As [`ReadIndexBatcher::join`], but the result comes as soon as a majority has confirmed the
    /// leader, however many entries wait to be applied.
    #[doc(hidden)]
    pub fn confirm(self: &Arc<Self>, node: &NodeHandle) -> oneshot::Receiver<ReadIndexResult> {
        self.add(node, None, false)
    }

    fn add(
        self: &Arc<Self>,
        node: &NodeHandle,
        completions: Option<&Arc<CompletionQueue>>,
        needs_apply: bool,
    ) -> oneshot::Receiver<ReadIndexResult> {
        let (sender, receiver) = oneshot::channel();
        let read = PendingRead {
            sender,
            completions: completions.cloned(),
            needs_apply,
        };
        let mut waiting = self.waiting.lock();
        waiting.sweep();
        waiting.for_next.push(read);
        if !std::mem::replace(&mut waiting.asking, true) {
            let reads = std::mem::take(&mut waiting.for_next);
            drop(waiting);
            self.ask(node.clone(), reads);
        }
        receiver
    }

    /// Reports that a reader has stopped waiting. All readers of the same request count as one.
    pub fn gave_up(&self) {
        let asked = self.asked.load(Ordering::Relaxed);
        if self.given_up.swap(asked, Ordering::Relaxed) != asked {
            self.metrics.server.slow_read_indexes_total.inc();
        }
    }

    /// Reports that the entries up to `index` are about to be applied and published together. Call
    /// this before any effect is visible.
    pub fn begins(&self, index: u64) {
        self.applying.store(index, Ordering::SeqCst);
    }

    /// Waits until the view contains everything of which the caller may have seen a part, such as
    /// the removal of a lease.
    pub async fn see_all(&self) {
        self.see(LogIndex(self.applying.load(Ordering::SeqCst)))
            .await;
    }

    /// Waits until the view contains this entry.
    #[doc(hidden)]
    pub async fn see(&self, index: LogIndex) {
        let (sender, receiver) = oneshot::channel();
        let read = PendingRead {
            sender,
            completions: None,
            needs_apply: true,
        };
        self.await_apply(index.0, vec![read]);
        // The channel is closed if the member stops, and then no view is needed.
        let _stopped = receiver.await;
    }

    /// Reports that the view contains everything up to `index`.
    pub fn reached(&self, index: u64) {
        if index < self.lowest.load(Ordering::SeqCst) {
            return;
        }
        let mut waiting = self.waiting.lock();
        let later = waiting.for_apply.split_off(&(index + 1));
        let ready = std::mem::replace(&mut waiting.for_apply, later);
        if waiting.for_apply.is_empty() {
            waiting.applying = 0;
        }
        self.set_lowest(&waiting);
        drop(waiting);
        settle(ready.into_values().flatten(), Ok(()));
    }

    /// Fails the reads that wait for entries which this member cannot apply. Clients repeat a read
    /// after this error.
    #[doc(hidden)]
    pub fn fail_unapplied(&self) {
        let mut waiting = self.waiting.lock();
        let reads = waiting.for_apply.values_mut();
        let of_clients =
            reads.flat_map(|reads| reads.extract_if(.., |read| read.completions.is_some()));
        let failed = Vec::from_iter(of_clients);
        drop(waiting);
        settle(failed, Err(ReadFailure::LeaderChanged));
    }

    fn ask(self: &Arc<Self>, node: NodeHandle, reads: Vec<PendingRead>) {
        self.asked.fetch_add(1, Ordering::Relaxed);
        let (batcher, asker) = (self.clone(), node.clone());
        node.read_index(Box::new(move |found| batcher.found(asker, reads, found)));
    }

    fn found(
        self: &Arc<Self>,
        node: NodeHandle,
        mut reads: Vec<PendingRead>,
        found: Result<LogIndex, ReadFailure>,
    ) {
        let mut waiting = self.waiting.lock();
        let mut next = std::mem::take(&mut waiting.for_next);
        if mutated(Mutant::ReadJoinsLate) {
            reads.append(&mut next);
        }
        waiting.asking = !next.is_empty();
        drop(waiting);
        match found {
            Ok(LogIndex(index)) => self.await_apply(index, reads),
            Err(failure) => {
                self.metrics.server.read_indexes_failed_total.inc();
                settle(reads, Err(failure));
            }
        }
        if !next.is_empty() {
            self.ask(node, next);
        }
    }

    fn await_apply(&self, index: u64, mut reads: Vec<PendingRead>) {
        if self.applied() >= index {
            return settle(reads, Ok(()));
        }
        settle(reads.extract_if(.., |read| !read.needs_apply), Ok(()));
        if reads.is_empty() {
            return;
        }
        let mut waiting = self.waiting.lock();
        waiting.applying += reads.len();
        waiting.for_apply.entry(index).or_default().extend(reads);
        self.set_lowest(&waiting);
        drop(waiting);
        // The index may have been applied before this read was added.
        let applied = self.applied();
        if applied >= index {
            self.reached(applied);
        }
    }

    fn applied(&self) -> u64 {
        self.views.load().applied().index
    }

    fn set_lowest(&self, waiting: &WaitingReads) {
        let lowest = waiting.for_apply.keys().next();
        let lowest = lowest.copied().unwrap_or(u64::MAX);
        self.lowest.store(lowest, Ordering::SeqCst);
    }
}

impl WaitingReads {
    /// Removes reads whose readers stopped waiting. They would accumulate while there is no leader,
    /// or while this member cannot apply entries, for example on a full disk.
    fn sweep(&mut self) {
        if self.for_next.len() + self.applying < self.sweep_at.max(SWEEP_MIN) {
            return;
        }
        let is_awaited = |read: &PendingRead| !read.sender.is_closed();
        self.for_next.retain(is_awaited);
        self.for_apply.retain(|_, reads| {
            reads.retain(is_awaited);
            !reads.is_empty()
        });
        self.applying = self.for_apply.values().map(Vec::len).sum();
        self.sweep_at = 2 * (self.for_next.len() + self.applying);
    }
}

/// Passes on the results, with one wakeup for each runtime.
fn settle(reads: impl IntoIterator<Item = PendingRead>, result: ReadIndexResult) {
    let mut by_queue: Vec<(Arc<CompletionQueue>, Vec<oneshot::Sender<ReadIndexResult>>)> =
        Vec::new();
    for PendingRead {
        sender,
        completions,
        ..
    } in reads
    {
        let Some(completions) = completions else {
            // The caller may not wait any more.
            let _gone = sender.send(result);
            continue;
        };
        match by_queue
            .iter_mut()
            .find(|(known, _)| Arc::ptr_eq(known, &completions))
        {
            Some((_, senders)) => senders.push(sender),
            None => by_queue.push((completions, vec![sender])),
        }
    }
    for (completions, senders) in by_queue {
        let results = senders.into_iter().map(|sender| (sender, result));
        completions.push(|ready| ready.reads.extend(results));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: D-11
    #[test]
    fn abandoned_reads_are_removed_while_nothing_is_applied() {
        let mut waiting = WaitingReads::default();
        let mut awaited = Vec::new();
        for index in 0..3 * SWEEP_MIN as u64 {
            let (sender, receiver) = oneshot::channel();
            // One reader in a hundred still waits.
            awaited.extend((index % 100 == 0).then_some(receiver));
            let read = PendingRead {
                sender,
                completions: None,
                needs_apply: true,
            };
            waiting.for_apply.entry(index / 7).or_default().push(read);
            waiting.applying += 1;
            waiting.sweep();
            assert!(waiting.applying <= SWEEP_MIN);
        }
        let left: usize = waiting.for_apply.values().map(Vec::len).sum();
        assert!(left >= awaited.len());
        assert!(waiting.for_apply.values().all(|reads| !reads.is_empty()));
    }
}
