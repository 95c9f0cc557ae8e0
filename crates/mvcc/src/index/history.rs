//! All records of one key except for the newest ones. Cheap to extend, fast to search, and old
//! copies never change.
//!
//! Records are in shared chunks, whose sizes fall from old to new like the digits of a binary
//! counter, and in a short tail. Extending a history of n records copies the tail and on average
//! O(log n) records, and a search consists of two binary searches. Old views keep the chunks that
//! they share.

use std::sync::Arc;

use super::record::KeyRecord;

/// Records of one key, oldest first.
#[derive(Debug, Clone, Default)]
pub(crate) struct KeyHistory {
    /// Records that are older than those in `tail`. None is empty.
    chunks: Vec<Chunk>,
    /// The newest records, at most [`TAIL_MAX`].
    tail: Vec<KeyRecord>,
    /// Length of the rows of all records.
    bytes: u64,
    len: usize,
}

/// Length at which the tail becomes a chunk.
const TAIL_MAX: usize = 16;
/// Chunks of this length are not merged any further, which takes three times their memory.
const CHUNK_MAX: usize = 1 << 16;

#[derive(Debug, Clone)]
struct Chunk {
    records: Arc<[KeyRecord]>,
    /// Records before this place were dropped, so that a compaction need not copy the remaining
    /// ones.
    start: usize,
}

impl Chunk {
    fn live(&self) -> &[KeyRecord] {
        &self.records[self.start..]
    }
}

impl KeyHistory {
    pub(crate) fn push(&mut self, record: KeyRecord) {
        if self.tail.len() == TAIL_MAX {
            self.close_tail();
        }
        super::reserve(&mut self.tail, 1, 2);
        self.tail.push(record);
        self.len += 1;
        self.bytes += u64::from(record.bytes);
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    fn close_tail(&mut self) {
        let records = Arc::from(std::mem::take(&mut self.tail));
        self.chunks.push(Chunk { records, start: 0 });
        while let [.., older, newer] = self.chunks.as_slice() {
            if older.live().len() > newer.live().len() || newer.live().len() >= CHUNK_MAX {
                break;
            }
            let records = [older.live(), newer.live()].concat().into();
            self.chunks.truncate(self.chunks.len() - 2);
            self.chunks.push(Chunk { records, start: 0 });
        }
    }

    /// Returns the newest record with `main <= at`.
    pub(crate) fn at(&self, at: i64) -> Option<&KeyRecord> {
        newest_at(&self.tail, at).or_else(|| {
            let chunk = self
                .chunks
                .partition_point(|chunk| chunk.live()[0].main <= at);
            newest_at(self.chunks[..chunk].last()?.live(), at)
        })
    }

    /// Returns all records, oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &KeyRecord> {
        self.chunks.iter().flat_map(Chunk::live).chain(&self.tail)
    }

    /// Returns how many records have `main < below`.
    pub(crate) fn count_below(&self, below: i64) -> usize {
        let mut count = 0;
        for run in self
            .chunks
            .iter()
            .map(Chunk::live)
            .chain([self.tail.as_slice()])
        {
            let here = run.partition_point(|record| record.main < below);
            count += here;
            if here < run.len() {
                break;
            }
        }
        count
    }

    pub(crate) fn get(&self, mut i: usize) -> Option<&KeyRecord> {
        for run in self
            .chunks
            .iter()
            .map(Chunk::live)
            .chain([self.tail.as_slice()])
        {
            match run.get(i) {
                Some(record) => return Some(record),
                None => i -= run.len(),
            }
        }
        None
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Drops the `count` oldest records.
    pub(crate) fn forget(&mut self, mut count: usize) {
        let dropped = self.iter().take(count).map(|old| u64::from(old.bytes));
        self.bytes -= dropped.sum::<u64>();
        self.len -= count;
        let whole = self.chunks.iter().take_while(|chunk| {
            let fits = chunk.live().len() <= count;
            count -= if fits { chunk.live().len() } else { 0 };
            fits
        });
        let whole = whole.count();
        self.chunks.drain(..whole);
        match self.chunks.first_mut() {
            Some(chunk) => {
                chunk.start += count;
                // Dropped records stay in memory until they are more than the others.
                if chunk.live().len() < chunk.start {
                    *chunk = Chunk {
                        records: chunk.live().into(),
                        start: 0,
                    };
                }
            }
            None => drop(self.tail.drain(..count)),
        }
    }

    pub(crate) fn memory(&self) -> usize {
        let records = self
            .chunks
            .iter()
            .map(|chunk| chunk.records.len())
            .sum::<usize>();
        size_of::<Self>()
            + self.chunks.capacity() * size_of::<Chunk>()
            + (records + self.tail.capacity()) * size_of::<KeyRecord>()
    }
}

fn newest_at(records: &[KeyRecord], at: i64) -> Option<&KeyRecord> {
    let after = records.partition_point(|record| record.main <= at);
    records[..after].last()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Revision;

    fn record(main: i64) -> KeyRecord {
        KeyRecord::put(Revision { main, sub: 0 }, None)
    }

    #[test]
    fn lookups_agree_with_a_list_while_records_come_and_go() {
        let mut history = KeyHistory::default();
        let mut list = Vec::new();
        for main in 0..500 {
            history.push(record(main * 2));
            list.push(record(main * 2));
            if main % 37 == 36 {
                let count = (main as usize * 7) % list.len();
                history.forget(count);
                list.drain(..count);
            }
            assert_eq!(history.len(), list.len());
            for at in [
                -1,
                0,
                main - 1,
                main,
                main + 1,
                2 * main - 1,
                2 * main,
                5000,
            ] {
                assert_eq!(
                    history.at(at),
                    list.iter().rev().find(|r| r.main <= at),
                    "{main} {at}"
                );
                let below = list.iter().filter(|r| r.main < at).count();
                assert_eq!(history.count_below(at), below);
                assert_eq!(history.get(below), list.get(below));
            }
        }
        assert!(history.iter().eq(&list));
        assert!(history.chunks.len() < 10);
    }

    #[test]
    fn a_long_history_is_never_copied_whole() {
        let mut history = KeyHistory::default();
        (0..=2 * CHUNK_MAX as i64).for_each(|main| history.push(record(main)));
        assert_eq!(history.chunks.len(), 2);
        assert_eq!(history.at(100_000), Some(&record(100_000)));
    }

    #[test]
    fn a_copy_stays_as_it_was() {
        let mut history = KeyHistory::default();
        (1..100).for_each(|main| history.push(record(main)));
        let old = history.clone();
        history.forget(60);
        (100..200).for_each(|main| history.push(record(main)));
        assert_eq!(
            (old.len(), old.at(10), old.at(150)),
            (99, Some(&record(10)), Some(&record(99)))
        );
    }
}
