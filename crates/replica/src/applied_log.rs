//! The latest applied entries, for a continuous backup.
//!
//! Every member keeps them, so that a new leader has what the last one did not ship. The oldest ones
//! are dropped when the memory is used up: applying never waits for the reader.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use ferrod_node::{Entry, EntryKind};
use ferrod_store::ClusterLevel;
use parking_lot::Mutex;

/// What an entry takes besides its payload, if it is alone in its batch.
const ENTRY_BYTES: usize = size_of::<AppliedEntry>() + 96;
/// So much is kept even if it was shipped.
const RECENT_BYTES: usize = 1 << 20;

/// An entry, and what applying it has led to.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct AppliedEntry {
    /// The entry. A membership change has no payload here.
    pub entry: Entry,
    /// When it was applied; the start of the member, if that was later.
    pub time: SystemTime,
    /// The level whose rules held for it. Not known for an entry from before the start.
    pub level: Option<ClusterLevel>,
    /// The revision and [`Store::state_hash`](ferrod_store::Store::state_hash) after it. Of the
    /// entries from before the start, only the last one has them.
    pub after: Option<(i64, u64)>,
}

impl AppliedEntry {
    /// Whether this is a request. Its id makes its bytes differ from those of any other.
    #[must_use]
    pub fn is_request(&self) -> bool {
        self.entry.kind == EntryKind::Normal && !self.entry.payload.is_empty()
    }
}

/// Consecutive entries up to the last applied one, for any thread.
#[derive(Debug)]
pub struct AppliedLog {
    bytes_max: usize,
    batches: Mutex<Batches>,
}

#[derive(Debug, Default)]
struct Batches {
    list: VecDeque<Batch>,
    bytes: usize,
    /// The bytes of all batches that were ever pushed.
    pushed: usize,
    last: u64,
}

/// Entries that were published together. Readers share them, so they hold the lock only briefly.
#[derive(Debug, Clone)]
struct Batch {
    first: u64,
    entries: Arc<[AppliedEntry]>,
    bytes: usize,
    /// The value of `pushed` before this batch.
    offset: usize,
}

impl Batch {
    fn last(&self) -> u64 {
        self.first + self.entries.len() as u64 - 1
    }
}

impl Batches {
    fn first(&self) -> u64 {
        self.list.front().map_or(self.last + 1, |batch| batch.first)
    }

    /// The position of the batch with this entry, or of the next one.
    fn position(&self, index: u64) -> usize {
        self.list.partition_point(|batch| batch.last() < index)
    }

    fn pop(&mut self) -> Option<Batch> {
        self.list
            .pop_front()
            .inspect(|batch| self.bytes -= batch.bytes)
    }
}

impl AppliedLog {
    /// An empty log that continues after this entry.
    pub(crate) fn new(bytes_max: usize, last: u64) -> AppliedLog {
        let batches = Batches {
            last,
            ..Batches::default()
        };
        AppliedLog {
            bytes_max,
            batches: Mutex::new(batches),
        }
    }

    /// The memory that an entry takes.
    pub(crate) fn bytes_of(entry: &Entry) -> usize {
        ENTRY_BYTES + entry.payload.len()
    }

    pub(crate) fn push(&self, mut entries: Vec<AppliedEntry>) {
        pack(&mut entries);
        let Some(first) = entries.first() else {
            return;
        };
        let mut batch = Batch {
            first: first.entry.index.0,
            offset: 0,
            bytes: entries.iter().map(|kept| Self::bytes_of(&kept.entry)).sum(),
            entries: entries.into(),
        };
        let mut batches = self.batches.lock();
        assert_eq!(
            batch.first,
            batches.last + 1,
            "entries are applied in order"
        );
        while batches.bytes + batch.bytes > self.bytes_max && batches.pop().is_some() {}
        batch.offset = batches.pushed;
        batches.pushed = batches.pushed.wrapping_add(batch.bytes);
        batches.bytes += batch.bytes;
        batches.last = batch.last();
        batches.list.push_back(batch);
    }

    /// Drops all entries, because a snapshot at this index has replaced the state.
    pub(crate) fn continue_after(&self, last: u64) {
        *self.batches.lock() = Batches {
            last,
            ..Batches::default()
        };
    }

    /// The indexes of the first and the last entry. Without entries, the first is the higher.
    pub fn span(&self) -> (u64, u64) {
        let batches = self.batches.lock();
        (batches.first(), batches.last)
    }

    /// The memory that the entries take.
    pub fn bytes(&self) -> usize {
        self.batches.lock().bytes
    }

    /// About the memory that the entries after this one take.
    pub fn bytes_after(&self, index: u64) -> usize {
        let batches = self.batches.lock();
        let next = batches.list.get(batches.position(index + 1));
        next.map_or(0, |batch| batches.pushed.wrapping_sub(batch.offset))
    }

    /// The entry with this index, if it is kept.
    pub fn get(&self, index: u64) -> Option<AppliedEntry> {
        let batches = self.batches.lock();
        let batch = batches.list.get(batches.position(index))?;
        Some(batch.entries[index.checked_sub(batch.first)? as usize].clone())
    }

    /// The index of the latest request up to this index, if it is kept.
    pub fn request_up_to(&self, index: u64) -> Option<u64> {
        let kept = (1..=index).rev().map_while(|index| self.get(index));
        kept.filter(AppliedEntry::is_request)
            .map(|kept| kept.entry.index.0)
            .next()
    }

    /// The entries after this one, or the first of them that take about so much memory. The state
    /// after the last one is known. Returns `None` if some were dropped.
    pub fn after(&self, index: u64, bytes_max: usize) -> Option<Vec<AppliedEntry>> {
        let mut taken = Vec::new();
        {
            let batches = self.batches.lock();
            if index + 1 < batches.first() {
                return None;
            }
            let mut bytes = 0;
            for batch in batches.list.range(batches.position(index + 1)..) {
                taken.push(batch.entries.clone());
                bytes += batch.bytes;
                if bytes >= bytes_max {
                    break;
                }
            }
        }
        let entries = taken.iter().flat_map(|entries| entries.iter());
        Some(
            entries
                .skip_while(|kept| kept.entry.index.0 <= index)
                .cloned()
                .collect(),
        )
    }

    /// Frees most entries before this one.
    pub fn release_before(&self, index: u64) {
        let pop = || {
            let mut batches = self.batches.lock();
            let is_old =
                |batch: &Batch| batch.last() < index && batches.bytes - batch.bytes >= RECENT_BYTES;
            batches
                .list
                .front()
                .is_some_and(is_old)
                .then(|| batches.pop())
        };
        while pop().is_some() {}
    }
}

/// Copies the payloads into one buffer. Each may be a part of a much larger one, and a buffer for each
/// would miss the processor's cache when it is allocated and when it is freed.
fn pack(entries: &mut [AppliedEntry]) {
    let payloads = || entries.iter().map(|kept| &kept.entry.payload[..]);
    let mut packed = Vec::with_capacity(payloads().map(<[u8]>::len).sum());
    payloads().for_each(|payload| packed.extend_from_slice(payload));
    let mut packed = Bytes::from(packed);
    for kept in entries {
        kept.entry.payload = packed.split_to(kept.entry.payload.len());
    }
}

#[cfg(test)]
mod tests {
    use ferrod_node::{LogIndex, Term};

    use super::*;

    fn batch(indexes: std::ops::RangeInclusive<u64>, bytes: usize) -> Vec<AppliedEntry> {
        let entry = |index| AppliedEntry {
            entry: Entry {
                index: LogIndex(index),
                term: Term(1),
                kind: EntryKind::Normal,
                payload: vec![1; bytes].into(),
            },
            time: SystemTime::UNIX_EPOCH,
            level: None,
            after: None,
        };
        indexes.map(entry).collect()
    }

    fn indexes(entries: Option<Vec<AppliedEntry>>) -> Option<Vec<u64>> {
        entries.map(|entries| entries.iter().map(|kept| kept.entry.index.0).collect())
    }

    #[test]
    fn a_reader_gets_all_entries_or_learns_that_some_were_dropped() {
        let log = AppliedLog::new(5 << 20, 10);
        assert_eq!(indexes(log.after(10, 1)), Some(vec![]));
        log.push(batch(11..=12, 1 << 20));
        log.push(batch(13..=14, 1 << 20));
        log.push(batch(15..=16, 0));
        assert_eq!(indexes(log.after(11, 1)), Some(vec![12]));
        assert_eq!(
            indexes(log.after(12, usize::MAX)),
            Some(vec![13, 14, 15, 16])
        );
        assert_eq!(log.bytes_after(14), 2 * ENTRY_BYTES);
        assert_eq!(log.request_up_to(16), Some(14));
        log.push(batch(17..=17, 1 << 20));
        assert_eq!((log.span(), indexes(log.after(11, 1))), ((13, 17), None));
        assert!(log.bytes() <= 5 << 20 && log.get(12).is_none() && log.get(18).is_none());
        log.release_before(14);
        assert_eq!(log.span(), (13, 17));
        log.release_before(17);
        assert_eq!(log.span(), (17, 17));
        log.continue_after(40);
        assert_eq!((log.span(), indexes(log.after(17, 1))), ((41, 40), None));
    }
}
