//! The log as raft-rs reads it: the latest entries in memory, and the terms of older ones.
//!
//! Entries are added before raft-rs is told that they were handed out. They are removed from the
//! front once they are applied, if there are too many bytes. If a slow peer needs an older entry,
//! raft-rs is told that it is not available yet, and requests it again once it has been read from
//! disk.

use std::cell::RefCell;

use bytes::Bytes;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Result, StorageError};

use super::chunks::Chunks;
use super::fetches::Fetches;
use super::snapshot_progress::SnapshotProgress;
use super::terms::Terms;
use crate::{MemberId, SnapshotMeta};

/// Memory that an entry takes in addition to its payload.
const ENTRY_OVERHEAD_BYTES: u64 = 128;

/// The log.
pub(super) struct MemLog {
    /// Contiguous entries. The first one follows `before`.
    entries: Chunks<Entry>,
    /// Index of the entry before the first one in memory.
    before: u64,
    /// The highest index that may have been purged from the disk.
    released: u64,
    /// Terms of all entries that are in memory or on disk, and of the one before them.
    terms: Terms,
    /// Whether entry 1 is only applied, and never sent.
    withholds_first_entry: bool,
    /// Memory that all `entries` take.
    bytes: u64,
    /// The state with which raft-rs starts. It is not updated later.
    start: RaftState,
    /// Entries that were read from disk, and current reads.
    pub(super) fetches: RefCell<Fetches>,
    /// Snapshots for members that need purged entries.
    pub(super) snapshots: SnapshotProgress,
    /// Members for which raft-rs has requested a snapshot.
    snapshot_requests: RefCell<Vec<MemberId>>,
}

impl MemLog {
    /// Creates a log. `entries` must be contiguous and follow `before`, which the recovery has
    /// checked.
    pub(super) fn new(before: (u64, u64), entries: Vec<Entry>, start: RaftState) -> MemLog {
        let bytes = entries.iter().map(cost).sum();
        let mut terms = Terms::new(before);
        entries
            .iter()
            .for_each(|entry| terms.push(entry.index, entry.term));
        MemLog {
            entries: entries.into_iter().collect(),
            before: before.0,
            released: before.0,
            terms,
            withholds_first_entry: false,
            bytes,
            start,
            fetches: RefCell::default(),
            snapshots: SnapshotProgress::default(),
            snapshot_requests: RefCell::default(),
        }
    }

    /// Makes raft-rs send a snapshot to a member that asks for entry 1.
    pub(super) fn withhold_first_entry(&mut self) {
        self.withholds_first_entry = true;
    }

    /// Adds entries, which replace earlier ones with the same indexes.
    pub(super) fn append(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        assert!(
            first.index > self.before && first.index <= self.last() + 1,
            "entries leave no gap"
        );
        while self.last() >= first.index {
            let dropped = self.entries.pop_back().expect("last() is above `before`");
            self.bytes -= cost(&dropped);
        }
        for entry in entries {
            self.bytes += cost(entry);
            self.terms.push(entry.index, entry.term);
            self.entries.push_back(entry.clone());
        }
    }

    /// Replaces all entries by a snapshot.
    pub(super) fn restore(&mut self, snapshot: &SnapshotMeta) {
        self.entries = Chunks::default();
        self.bytes = 0;
        self.before = snapshot.index.0;
        self.released = snapshot.index.0;
        self.fetches.get_mut().clear();
        self.terms = Terms::new((snapshot.index.0, snapshot.term.0));
    }

    /// Removes entries from the front while they are applied and all together take more than
    /// `bytes_max`.
    pub(super) fn trim(&mut self, applied: u64, bytes_max: u64) {
        while self.bytes > bytes_max && self.before < applied {
            let Some(entry) = self.entries.pop_front() else {
                return;
            };
            self.bytes -= cost(&entry);
            self.before = entry.index;
        }
        self.forget_terms();
    }

    /// Notes that entries up to `index` may have been purged from the disk.
    pub(super) fn released(&mut self, index: u64) {
        self.released = self.released.max(index);
        self.forget_terms();
    }

    /// Drops the terms of entries that are neither in memory nor on disk.
    fn forget_terms(&mut self) {
        self.terms.forget_below(self.before.min(self.released));
    }

    /// Adds entries that were read from disk. If there are none, the requested one and all before
    /// it were purged. Returns the requests that waited.
    pub(super) fn fetched(&mut self, low: u64, entries: Vec<Entry>) -> Vec<GetEntriesContext> {
        let known = |entry: &Entry| self.terms.at(entry.index) == Some(entry.term);
        let is_gone = low > self.released && (entries.is_empty() || !entries.iter().all(known));
        let askers = self.fetches.get_mut().fetched(low, entries);
        if is_gone {
            self.released(low.min(self.before));
        }
        askers
    }

    /// Returns the ranges to read from disk that were requested since the last call.
    pub(super) fn take_fetches(&mut self) -> Vec<(u64, u64)> {
        self.fetches.get_mut().take_new()
    }

    /// Returns the terms of the entries in `[low, high)`, each with its first index.
    pub(super) fn term_runs(&self, low: u64, high: u64) -> Vec<(u64, u64)> {
        self.terms.runs(low, high)
    }

    /// First index that is in memory.
    pub(super) fn first_in_memory(&self) -> u64 {
        self.before + 1
    }

    /// Removes the first entry. Its term becomes the one before the log.
    pub(super) fn forget_first(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.bytes -= cost(&entry);
            self.before = entry.index;
            self.released = entry.index;
            self.forget_terms();
        }
    }

    /// Copies all payloads. After a start they are slices of whole segments, which would otherwise
    /// stay in memory.
    pub(super) fn own_payloads(&mut self) {
        for entry in self.entries.iter_mut() {
            entry.data = Bytes::copy_from_slice(&entry.data);
        }
    }

    /// Returns the memory that all entries take.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns whether all entries after this snapshot are in memory or on disk.
    pub(super) fn follows(&self, snapshot: &SnapshotMeta) -> bool {
        let term = self.terms.at(snapshot.index.0);
        snapshot.index.0 <= self.last() && term == Some(snapshot.term.0)
    }

    /// Returns the members for which raft-rs has requested a snapshot since the last call.
    pub(super) fn take_snapshot_requests(&mut self) -> Vec<MemberId> {
        std::mem::take(self.snapshot_requests.get_mut())
    }

    fn last(&self) -> u64 {
        self.entries.back().map_or(self.before, |entry| entry.index)
    }

    fn position(&self, index: u64) -> usize {
        usize::try_from(index - self.before - 1).expect("entries are in memory")
    }
}

/// Returns the first entries that take at most `bytes_max` of memory, but at least one.
pub(super) fn limited<'a>(entries: impl Iterator<Item = &'a Entry>, bytes_max: u64) -> Vec<Entry> {
    let mut bytes = 0;
    let fits = |entry: &&Entry| {
        let first = bytes == 0;
        bytes += cost(entry);
        first || bytes <= bytes_max
    };
    entries.take_while(fits).cloned().collect()
}

fn cost(entry: &Entry) -> u64 {
    entry.data.len() as u64 + ENTRY_OVERHEAD_BYTES
}

impl raft::Storage for MemLog {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(self.start.clone())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let bytes_max = max_size.into().unwrap_or(u64::MAX);
        // Only entries for another member can be waited for.
        let is_withheld = self.withholds_first_entry && low == 1 && context.can_async();
        if low <= self.terms.first() || is_withheld {
            return Err(StorageError::Compacted.into());
        }
        if low <= self.before {
            let high = high.min(self.before + 1);
            let mut fetches = self.fetches.borrow_mut();
            return fetches.get(low, high, bytes_max, context);
        }
        if high > self.last() + 1 {
            return Err(StorageError::Unavailable.into());
        }
        let positions = self.position(low)..self.position(high);
        let in_memory = |position| self.entries.get(position).expect("entries are in memory");
        let wanted = positions.map(in_memory);
        Ok(limited(wanted, bytes_max))
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index > self.last() {
            return Err(StorageError::Unavailable.into());
        }
        self.terms
            .at(index)
            .ok_or_else(|| StorageError::Compacted.into())
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.terms.first() + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last())
    }

    /// Returns the snapshot that is ready for `to`. Its data are sent separately from the message.
    /// If there is none, raft-rs requests it again at the next heartbeat of this peer.
    fn snapshot(&self, request_index: u64, to: u64) -> Result<Snapshot> {
        let offer = self.snapshots.offer(MemberId(to));
        match offer.filter(|snapshot| snapshot.index.0 >= request_index && self.follows(snapshot)) {
            Some(snapshot) => Ok(super::convert::raft_snapshot(snapshot)),
            None => {
                self.snapshot_requests.borrow_mut().push(MemberId(to));
                Err(StorageError::SnapshotTemporarilyUnavailable.into())
            }
        }
    }
}

/// Returns the state with which raft-rs starts.
pub(super) fn start_state(hard_state: HardState, conf_state: ConfState) -> RaftState {
    RaftState::new(hard_state, conf_state)
}

#[cfg(test)]
mod tests {
    use raft::Storage as _;

    use super::*;

    fn entry(index: u64, term: u64) -> Entry {
        Entry {
            index,
            term,
            data: vec![0; 72].into(),
            ..Entry::default()
        }
    }

    fn log(before: (u64, u64), count: u64) -> MemLog {
        let entries = (1..=count).map(|n| entry(before.0 + n, 3)).collect();
        MemLog::new(before, entries, RaftState::default())
    }

    fn indexes(log: &MemLog, low: u64, high: u64, max: u64) -> Vec<u64> {
        let entries = log
            .entries(low, high, max, GetEntriesContext::empty(false))
            .unwrap();
        entries.iter().map(|entry| entry.index).collect()
    }

    #[test]
    fn returns_at_least_one_entry() {
        let log = log((4, 2), 5);
        assert_eq!(indexes(&log, 5, 10, 0), [5]);
        assert_eq!(indexes(&log, 6, 9, 450), [6, 7]);
        assert_eq!(indexes(&log, 6, 9, u64::MAX), [6, 7, 8]);
        assert!(
            log.entries(4, 6, None, GetEntriesContext::empty(false))
                .is_err()
        );
    }

    #[test]
    fn a_withheld_first_entry_is_applied_but_not_sent() {
        let mut log = log((0, 0), 3);
        log.withhold_first_entry();
        assert_eq!(indexes(&log, 1, 4, u64::MAX), [1, 2, 3]);
        let to_send = |low| log.entries(low, 4, None, GetEntriesContext::empty(true));
        assert_eq!(to_send(1), Err(StorageError::Compacted.into()));
        assert_eq!(to_send(2).unwrap().len(), 2);
    }

    #[test]
    fn replaces_the_tail() {
        let mut log = log((4, 2), 5);
        log.append(&[entry(7, 4)]);
        assert_eq!(log.last_index().unwrap(), 7);
        assert_eq!(log.term(6).unwrap(), 3);
        assert_eq!(log.term(7).unwrap(), 4);
        assert_eq!(log.bytes(), 3 * 200);
    }

    #[test]
    fn keeps_entries_that_are_not_applied() {
        let mut log = log((0, 0), 5);
        log.trim(3, 0);
        assert_eq!(log.first_in_memory(), 4);
        log.trim(5, 200);
        assert_eq!(log.first_in_memory(), 5);
        log.trim(5, 0);
        assert_eq!(
            (
                log.first_in_memory(),
                log.last_index().unwrap(),
                log.bytes()
            ),
            (6, 5, 0)
        );
    }

    #[test]
    fn entries_on_disk_can_be_read_until_they_are_released() {
        let mut log = log((0, 0), 5);
        log.trim(3, 0);
        assert_eq!((log.first_index().unwrap(), log.term(2).unwrap()), (1, 3));
        log.released(2);
        assert_eq!((log.first_index().unwrap(), log.term(2).unwrap()), (3, 3));
        assert!(log.term(1).is_err());
        // Entries that are in memory do not depend on the disk.
        log.released(5);
        assert_eq!((log.first_index().unwrap(), log.first_in_memory()), (4, 4));
        assert_eq!(indexes(&log, 4, 6, u64::MAX), [4, 5]);
    }
}
