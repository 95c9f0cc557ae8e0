//! The records of a leaf's keys except for the newest ones, as long as a key has few of them.
//!
//! They are in one array for the whole leaf. Copying it reads one piece of memory, while one shared
//! allocation per key would mean to change a reference count for each. If a key has many records,
//! they move to a [`KeyHistory`](super::history::KeyHistory).

use std::ops::Range;

use super::record::KeyRecord;

/// A key with more older records gets a history of its own.
pub(crate) const OLDER_PER_KEY_MAX: usize = 4;
/// If a leaf has more older records, the key that is written gets a history of its own.
const OLDER_PER_LEAF_MAX: usize = 128;

/// Older records of the keys in a leaf, sorted by key and revision.
#[derive(Debug, Clone, Default)]
pub(crate) struct OlderRecords {
    list: Vec<Older>,
}

/// A record and the place of its key in the leaf.
#[derive(Debug, Clone, Copy)]
struct Older {
    record: KeyRecord,
    place: u32,
}

impl OlderRecords {
    /// Returns a copy with room for one more record.
    pub(crate) fn copy(&self) -> Self {
        if self.list.is_empty() {
            return Self::default();
        }
        let mut list = Vec::with_capacity(self.list.len() + 1);
        list.extend_from_slice(&self.list);
        Self { list }
    }

    /// Returns the records of one key, oldest first.
    pub(crate) fn of(
        &self,
        place: usize,
    ) -> impl ExactSizeIterator<Item = KeyRecord> + DoubleEndedIterator {
        self.list[self.run(place)].iter().map(|older| older.record)
    }

    pub(crate) fn count(&self, place: usize) -> usize {
        self.run(place).len()
    }

    /// Returns the newest record of a key with `main <= at`.
    pub(crate) fn at(&self, place: usize, at: i64) -> Option<KeyRecord> {
        self.of(place).rfind(|record| record.main <= at)
    }

    /// Adds a record to a key, newer than all of its others.
    ///
    /// If the key then has too many records, returns all of them and keeps none.
    pub(crate) fn push(&mut self, place: usize, record: KeyRecord) -> Option<Vec<KeyRecord>> {
        let run = self.run(place);
        if run.len() == OLDER_PER_KEY_MAX || self.list.len() >= OLDER_PER_LEAF_MAX {
            let records = self
                .list
                .drain(run)
                .map(|older| older.record)
                .chain([record])
                .collect();
            if self.list.capacity() > 2 * (self.list.len() + OLDER_PER_KEY_MAX) {
                self.shrink();
            }
            return Some(records);
        }
        super::reserve(&mut self.list, 1, 4);
        let place = place as u32;
        self.list.insert(run.end, Older { record, place });
        None
    }

    /// Drops the `count` oldest records of a key.
    pub(crate) fn forget(&mut self, place: usize, count: usize) {
        let start = self.run(place).start;
        self.list.drain(start..start + count);
    }

    /// Frees memory that is not needed.
    pub(crate) fn shrink(&mut self) {
        self.list.shrink_to_fit();
    }

    /// Moves the following keys by one place, to make room for a new key.
    pub(crate) fn insert_key(&mut self, place: usize) {
        self.keys_from(place).for_each(|older| older.place += 1);
    }

    /// Moves the following keys back by one place, after a key without records here was removed.
    pub(crate) fn remove_key(&mut self, place: usize) {
        self.keys_from(place).for_each(|older| older.place -= 1);
    }

    /// Removes the records of the keys from a place on, and returns them.
    pub(crate) fn split_off(&mut self, place: usize) -> Self {
        let start = self
            .list
            .partition_point(|older| (older.place as usize) < place);
        let mut right = Self {
            list: self.list.split_off(start),
        };
        right
            .list
            .iter_mut()
            .for_each(|older| older.place -= place as u32);
        self.list.shrink_to_fit();
        right
    }

    /// Returns these records and those of the right neighbour. `len` is the number of keys in the
    /// left leaf.
    pub(crate) fn joined(&self, len: usize, right: &Self) -> Self {
        let moved = right.list.iter().map(|older| Older {
            place: older.place + len as u32,
            ..*older
        });
        Self {
            list: self.list.iter().copied().chain(moved).collect(),
        }
    }

    pub(crate) fn memory(&self) -> usize {
        self.list.capacity() * size_of::<Older>()
    }

    fn run(&self, place: usize) -> Range<usize> {
        let start = self
            .list
            .partition_point(|older| (older.place as usize) < place);
        let run = self.list[start..]
            .iter()
            .take_while(|older| older.place as usize == place);
        start..start + run.count()
    }

    fn keys_from(&mut self, place: usize) -> impl Iterator<Item = &mut Older> {
        let start = self
            .list
            .partition_point(|older| (older.place as usize) < place);
        self.list[start..].iter_mut()
    }
}
