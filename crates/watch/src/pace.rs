//! How much a hub does at a time.
//!
//! Work is counted, not timed, so the same calls always have the same results. Its unit is the
//! copying of one byte.

/// To look at an event, a group of watchers or a queued response.
pub(crate) const VISIT: usize = 128;
/// To queue a response.
pub(crate) const RESPONSE: usize = 256;
/// To move a watcher from one index to another.
pub(crate) const MOVE: usize = 1024;
/// To find a previous row.
pub(crate) const PREVIOUS_ROW: usize = 4096;

/// Drops a value, perhaps on another thread.
pub type Dispose = fn(Box<dyn Send>);

/// How much a hub does at a time.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// Work after which a step ends. Also the work of encoding one revision after which its
    /// responses are deferred.
    pub step: usize,
    /// Bytes of revisions that may wait for their delivery. Beyond that they are dropped, and the
    /// watchers catch up from the history.
    pub inbox_bytes_max: usize,
    /// Bytes of unsent past events beyond which watchers catch up in small portions.
    pub unsent_bytes_max: usize,
    /// Gets what takes long to free.
    pub dispose: Dispose,
}

impl Pace {
    /// Each call does all of its work.
    pub(crate) const UNLIMITED: Pace = Pace {
        step: usize::MAX,
        inbox_bytes_max: usize::MAX,
        unsent_bytes_max: usize::MAX,
        dispose: drop,
    };

    pub(crate) fn budget(&self) -> Budget {
        Budget(self.step.max(1))
    }

    /// How often work of this cost fits into a step; at least once.
    pub(crate) fn count(&self, cost: usize) -> usize {
        (self.step / cost).max(1)
    }
}

/// The work that is left of a step. The last item may exceed it.
#[derive(Debug, Default)]
pub(crate) struct Budget(pub(crate) usize);

impl Budget {
    pub(crate) fn spend(&mut self, cost: usize) {
        self.0 = self.0.saturating_sub(cost);
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.0 == 0
    }
}
