//! The grants and revocations that a leader has in its log, and has not published.
//!
//! A follower may apply and acknowledge one of them first. Only these entries can make the leader's
//! answer to a renewal wrong, so a renewal need not wait for any other.

use std::collections::{BTreeSet, VecDeque};

use ferrod_lease::LeaseId;
use ferrod_node::LogIndex;

/// Entries, each with its lease.
#[derive(Debug, Default)]
pub(super) struct UnappliedEntries {
    in_order: VecDeque<(LeaseId, LogIndex)>,
    by_lease: BTreeSet<(LeaseId, LogIndex)>,
}

impl UnappliedEntries {
    pub(super) fn push(&mut self, id: LeaseId, index: LogIndex) {
        // These are of an earlier term, and were overwritten.
        let kept = self.in_order.partition_point(|(_, at)| *at < index);
        for entry in self.in_order.drain(kept..) {
            self.by_lease.remove(&entry);
        }
        self.in_order.push_back((id, index));
        self.by_lease.insert((id, index));
    }

    pub(super) fn forget_up_to(&mut self, index: LogIndex) {
        let count = self.in_order.partition_point(|(_, at)| *at <= index);
        for entry in self.in_order.drain(..count) {
            self.by_lease.remove(&entry);
        }
    }

    /// The last entry of a lease up to an index.
    pub(super) fn last(&self, id: LeaseId, up_to: LogIndex) -> Option<LogIndex> {
        let mut entries = self.by_lease.range((id, LogIndex::ZERO)..=(id, up_to));
        entries.next_back().map(|(_, index)| *index)
    }
}
