//! What the node may tell and ask a replica while that applies entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use ferrod_env::process;
use ferrod_node::Entry;
use ferrod_node::internal::Monitor;

use crate::Lessor;

/// Shared by a replica and its node.
pub(super) struct ReplicaMonitor {
    lessor: Arc<Lessor>,
    entries_begun: AtomicU64,
    /// The thread that applies entries now, or 0. In a simulation, the node always finds 0.
    thread: AtomicI32,
}

impl ReplicaMonitor {
    pub(super) fn new(lessor: Arc<Lessor>) -> ReplicaMonitor {
        ReplicaMonitor {
            lessor,
            entries_begun: AtomicU64::new(0),
            thread: AtomicI32::new(0),
        }
    }

    /// The calling thread begins to apply an entry.
    pub(super) fn begins_entry(&self) {
        self.entries_begun.fetch_add(1, Relaxed);
        self.thread.store(process::thread_number(), Relaxed);
    }

    /// Whatever the thread does next is no work on an entry.
    pub(super) fn rests(&self) {
        self.thread.store(0, Relaxed);
    }
}

impl Monitor for ReplicaMonitor {
    fn appending(&self, entries: &[Entry]) {
        self.lessor.appending(entries);
    }

    fn entries_begun(&self) -> u64 {
        self.entries_begun.load(Relaxed)
    }

    fn processor_time(&self) -> Option<Duration> {
        match self.thread.load(Relaxed) {
            0 => None,
            thread => process::thread_time(thread),
        }
    }
}
