//! Passes results from the apply thread to the runtimes that wait for them, with one wakeup for
//! each batch.
//!
//! Waking a runtime costs a system call. So the apply thread hands over the results of a whole
//! batch at once, and a task of the runtime distributes them on its own thread.
//!
//! Each watch hub needs every revision, but not at once if none of its watchers wants it. Such events
//! wait here until the runtime wakes anyway. Otherwise each write would wake every processor.

#[cfg(test)]
mod tests;
mod watched_keys;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_node::{DropReason, ReadFailure};
use ferrod_proto::ApiError;
use ferrod_store::Answer;
use ferrod_watch::{EventBatch, KeyRange};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use watched_keys::WatchedKeys;

/// Limits of the unwatched events that wait while their runtime sleeps.
const WAITING_EVENTS_MAX: usize = 64;
const WAITING_BYTES_MAX: usize = 256 << 10;

/// The result of a proposed request.
pub type Outcome = Result<Answer, ProposalError>;

/// Whether a linearizable read may continue.
pub type ReadIndexResult = Result<(), ReadFailure>;

/// Why a proposal has no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProposalError {
    /// The state machine refused the request, or the request was not applied in time.
    #[error(transparent)]
    Refused(#[from] ApiError),
    /// The proposal is not in the log and will never be.
    #[error(transparent)]
    Dropped(#[from] DropReason),
}

/// An outcome, with the channel to the waiting request.
pub type CompletedRequest = (oneshot::Sender<Outcome>, Outcome);

/// The results for the requests and watches of one runtime.
#[derive(Default)]
pub struct CompletionQueue {
    ready: Mutex<Completions>,
    wakeup: Notify,
    /// Whether the runtime has watchers.
    watches: AtomicBool,
    filter: Mutex<WakeFilter>,
}

/// Decides which events wake a runtime.
#[derive(Default)]
struct WakeFilter {
    keys: WatchedKeys,
    compacted: i64,
    /// The events since the last one that woke it.
    waiting_events: usize,
    waiting_bytes: usize,
}

/// Results that the runtime has not processed yet.
#[derive(Default)]
pub struct Completions {
    /// Finished requests, in the order of the log.
    pub requests: Vec<CompletedRequest>,
    /// The state was replaced by a snapshot. The events below happened after it.
    pub installed: Option<Installed>,
    /// Reads whose read index is applied.
    pub reads: Vec<(oneshot::Sender<ReadIndexResult>, ReadIndexResult)>,
    /// Events, in the order of their revisions.
    pub events: Vec<Arc<EventBatch>>,
    /// The latest compaction. History below this revision is not available.
    pub compacted: Option<i64>,
}

/// An installed snapshot.
#[derive(Debug, Clone, Copy)]
pub struct Installed {
    /// The revision of the snapshot.
    pub revision: i64,
    /// History below this revision is not available.
    pub compacted: i64,
}

impl CompletionQueue {
    /// Lets `fill` add results, and wakes the runtime.
    pub fn push(&self, fill: impl FnOnce(&mut Completions)) {
        fill(&mut self.ready.lock());
        self.wakeup.notify_one();
    }

    /// Adds events, and wakes the runtime unless they can wait.
    pub(crate) fn push_events(&self, batches: &[Arc<EventBatch>], compacted: i64) {
        let mut ready = self.ready.lock();
        ready.events.extend_from_slice(batches);
        ready.compacted = Some(compacted);
        drop(ready);
        // In this order, a watcher that the filter does not know yet finds the events by itself.
        if self.filter.lock().wakes(batches, compacted) {
            self.wakeup.notify_one();
        }
    }

    /// From now on, only the events of keys that are passed to [`Self::watch`] wake the runtime.
    pub(crate) fn watch_nothing(&self) {
        self.filter.lock().keys = WatchedKeys::NONE;
    }

    /// Wakes the runtime for the events of these keys, also for those that wait already.
    pub(crate) fn watch(&self, range: &KeyRange) {
        self.filter.lock().keys.add(range);
        self.wakeup.notify_one();
    }

    /// Waits for results, and takes all of them.
    pub async fn take(&self) -> Completions {
        self.wakeup.notified().await;
        self.take_ready()
    }

    /// Takes the results that are ready now.
    pub fn take_ready(&self) -> Completions {
        std::mem::take(&mut self.ready.lock())
    }

    /// Whether the runtime has watchers. A new watcher sets this first and loads the newest view
    /// after, so that it misses no event.
    pub fn wants_events(&self) -> bool {
        self.watches.load(Ordering::SeqCst)
    }

    /// Sets whether the runtime has watchers.
    pub fn set_wants_events(&self, wants: bool) {
        self.watches.store(wants, Ordering::SeqCst);
    }
}

impl WakeFilter {
    fn wakes(&mut self, batches: &[Arc<EventBatch>], compacted: i64) -> bool {
        let is_compaction = std::mem::replace(&mut self.compacted, compacted) != compacted;
        let wakes = is_compaction || !batches.iter().all(|batch| self.lets_wait(batch));
        if wakes {
            (self.waiting_events, self.waiting_bytes) = (0, 0);
        }
        wakes
    }

    fn lets_wait(&mut self, batch: &EventBatch) -> bool {
        let events = batch.events();
        self.waiting_events += events.len();
        self.waiting_bytes += batch.bytes();
        self.waiting_events <= WAITING_EVENTS_MAX
            && self.waiting_bytes <= WAITING_BYTES_MAX
            && !events.iter().any(|event| self.keys.contains(event.key()))
    }
}

impl Completions {
    /// After a snapshot install, watchers catch up from history, so queued events are dropped.
    pub fn install(&mut self, installed: Installed) {
        self.events.clear();
        self.compacted = None;
        self.installed = Some(installed);
    }

    /// Whether there are events or changes for watchers.
    pub fn are_for_watchers(&self) -> bool {
        !self.events.is_empty() || self.compacted.is_some() || self.installed.is_some()
    }

    /// Sends each outcome to the request or read that waits for it.
    pub fn deliver(self) {
        for (sender, outcome) in self.requests {
            // The caller may not wait any more.
            let _gone = sender.send(outcome);
        }
        for (sender, result) in self.reads {
            let _gone = sender.send(result);
        }
    }
}
