//! The leaves of the index: keys with their records.

use std::sync::Arc;

use super::history::KeyHistory;
use super::older::OlderRecords;
use super::packed_keys::PackedKeys;
use super::record::{KeyRecord, RowFacts};
use super::sparse::Sparse;
use super::{SplitKey, SubtreeTotals, reserve};
use crate::RecordKey;

/// A leaf with more keys is split.
pub(crate) const LEAF_KEYS_MAX: usize = 64;
/// A node with more bytes of keys is split if it has a few keys, because long keys would make
/// copies of the node expensive.
pub(crate) const NODE_BYTES_MAX: usize = 32 << 10;

/// Memory of a key besides its bytes: its entry, and its share of the leaf and the branches.
const KEY_BYTES: u64 = 56;
/// Memory of each record before the newest.
const RECORD_BYTES: u64 = size_of::<KeyRecord>() as u64;
/// Memory of a [`KeyHistory`] without records.
const HISTORY_BYTES: u64 = 120;
/// So many records of each key of a leaf need no history, but the place of their key instead.
const OLDER_PER_KEY: u64 = 2;
const PLACE_BYTES: u64 = 8;
/// Memory of a key in its lease, besides a second copy of its bytes.
const ATTACHMENT_BYTES: u64 = 16;

/// Keys in order, each with its records: the oldest ones in a history, then those in `older`, then
/// the newest one.
#[derive(Debug, Default)]
pub(crate) struct Leaf {
    pub(crate) keys: PackedKeys,
    entries: Vec<KeyEntry>,
    older: OlderRecords,
    /// None is empty.
    histories: Sparse<Arc<KeyHistory>>,
    /// The leases of the newest records, as bytes, which need no padding.
    leases: Sparse<[u8; 8]>,
}

/// The newest record of a key: 36 bytes.
#[derive(Debug, Clone, Copy)]
#[repr(Rust, packed(4))]
struct KeyEntry {
    newest: KeyRecord,
    checksum: u32,
}

impl KeyEntry {
    /// Spreads the checksum over 64 bits, so that two differences hardly ever cancel out.
    fn digest(&self) -> u64 {
        let product = (u64::from(self.checksum) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (product ^ product >> 32).wrapping_mul(0xd6e8_feb8_6659_fd93)
    }
}

/// The records of one key within some main revisions. They may be most of the index, so they are
/// not copied.
#[derive(Clone, Copy)]
pub(crate) struct RecordSpan<'l> {
    leaf: &'l Leaf,
    place: usize,
    after: i64,
    last: i64,
}

impl RecordSpan<'_> {
    /// Leaves out the records above a main revision. Returns `None` if there are none.
    pub(crate) fn cut_after(self, last: i64) -> Option<Self> {
        (self.leaf.newest(self.place).main > last).then_some(Self { last, ..self })
    }

    /// Returns the records, oldest first.
    pub(crate) fn records(self) -> impl Iterator<Item = KeyRecord> {
        let all = self.leaf.records(self.place);
        all.filter(move |record| self.after < record.main && record.main <= self.last)
    }
}

impl Leaf {
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn newest(&self, place: usize) -> KeyRecord {
        self.entries[place].newest
    }

    /// Returns the record that a read of the key at `at` sees.
    pub(crate) fn at(&self, place: usize, at: i64) -> Option<KeyRecord> {
        let newest = self.newest(place);
        let record = if newest.main <= at {
            newest
        } else {
            let in_history = || self.histories.get(place)?.at(at).copied();
            self.older.at(place, at).or_else(in_history)?
        };
        (!record.is_tombstone()).then_some(record)
    }

    /// Returns all records of a key, oldest first.
    pub(crate) fn records(&self, place: usize) -> impl Iterator<Item = KeyRecord> {
        let history = self.histories.get(place).into_iter();
        let history = history.flat_map(|history| history.iter().copied());
        history
            .chain(self.older.of(place))
            .chain([self.newest(place)])
    }

    pub(crate) fn records_after(&self, place: usize, after: i64) -> RecordSpan<'_> {
        RecordSpan {
            leaf: self,
            place,
            after,
            last: i64::MAX,
        }
    }

    /// Returns the facts of the row of a key's newest record.
    pub(crate) fn facts(&self, place: usize) -> RowFacts {
        RowFacts {
            checksum: self.entries[place].checksum,
            lease: self
                .leases
                .get(place)
                .map_or(0, |id| i64::from_ne_bytes(*id)),
        }
    }

    /// Returns the keys that are attached to a lease, with it.
    pub(crate) fn attached(&self) -> impl Iterator<Item = (SplitKey<'_>, i64)> {
        let leases = self.leases.iter();
        leases.map(|(place, lease)| (self.keys.get(place), i64::from_ne_bytes(*lease)))
    }

    pub(crate) fn entry_totals(&self, place: usize) -> SubtreeTotals {
        let entry = &self.entries[place];
        let (history, older) = (self.histories.get(place), self.older.of(place));
        let live = u64::from(!self.newest(place).is_tombstone());
        let earlier = (older.len() + history.map_or(0, |history| history.len())) as u64;
        let stale = live == 0 || earlier > 0;
        let key_bytes = self.keys.get(place).len() as u64;
        let attached = u64::from(self.leases.get(place).is_some());
        let newest_bytes = u64::from(entry.newest.bytes);
        let older_bytes: u64 = older.map(|record| u64::from(record.bytes)).sum();
        SubtreeTotals {
            live,
            stale: u64::from(stale),
            live_bytes: live * newest_bytes,
            bytes: newest_bytes + older_bytes + history.map_or(0, |history| history.bytes()),
            key_bytes: live * key_bytes,
            memory: KEY_BYTES
                + key_bytes
                + earlier * RECORD_BYTES
                + if earlier > OLDER_PER_KEY {
                    HISTORY_BYTES
                } else {
                    earlier * PLACE_BYTES
                }
                + attached * (ATTACHMENT_BYTES + key_bytes),
            digest: live * entry.digest(),
        }
    }

    pub(crate) fn totals(&self) -> SubtreeTotals {
        let each = (0..self.len()).map(|place| self.entry_totals(place));
        each.fold(SubtreeTotals::default(), SubtreeTotals::plus)
    }

    /// Adds a record to a key. Returns the record, and the totals of the key before and after.
    pub(crate) fn write(
        leaf: &mut Arc<Leaf>,
        key: &[u8],
        make: impl FnOnce(Option<(&KeyRecord, i64)>) -> (KeyRecord, RowFacts),
    ) -> (KeyRecord, SubtreeTotals, SubtreeTotals) {
        match leaf.keys.search(key) {
            Ok(place) => {
                let before = leaf.entry_totals(place);
                let (record, facts) = make(Some((&leaf.newest(place), leaf.facts(place).lease)));
                let leaf = Leaf::own(leaf, 0);
                leaf.push(place, record, facts);
                (record, before, leaf.entry_totals(place))
            }
            Err(place) => {
                let (record, facts) = make(None);
                let leaf = Leaf::own(leaf, 1);
                leaf.keys = leaf.keys.inserted(place, key);
                reserve(&mut leaf.entries, 1, 4);
                let entry = KeyEntry {
                    newest: record,
                    checksum: facts.checksum,
                };
                leaf.entries.insert(place, entry);
                leaf.older.insert_key(place);
                leaf.histories.insert_key(place);
                leaf.leases.insert_key(place);
                leaf.set_lease(place, facts.lease);
                (record, SubtreeTotals::default(), leaf.entry_totals(place))
            }
        }
    }

    /// Adds a key above all others, with its first record. [`Leaf::finish`] adds the bytes of all
    /// keys later. `keys_max` is the number of keys that may be added.
    pub(crate) fn push_key(&mut self, record: KeyRecord, facts: RowFacts, keys_max: usize) {
        if self.entries.is_empty() {
            self.entries.reserve_exact(keys_max);
        }
        self.entries.push(KeyEntry {
            newest: record,
            checksum: facts.checksum,
        });
        if facts.lease != 0 {
            self.leases.make_room(keys_max);
        }
        self.set_lease(self.len() - 1, facts.lease);
    }

    fn set_lease(&mut self, place: usize, lease: i64) {
        match lease {
            0 => self.leases.unset(place),
            _ => *self.leases.entry(place) = lease.to_ne_bytes(),
        }
    }

    /// Finishes a leaf whose keys were added by [`Leaf::push_key`].
    pub(crate) fn finish(&mut self, keys: PackedKeys) {
        assert_eq!(keys.len(), self.entries.len(), "every key has its entry");
        self.keys = keys;
        self.entries.shrink_to_fit();
        self.older.shrink();
        self.leases.shrink();
    }

    /// Adds a record to a key, newer than all of its others.
    pub(crate) fn push(&mut self, place: usize, record: KeyRecord, facts: RowFacts) {
        let before = self.newest(place);
        self.entries[place] = KeyEntry {
            newest: record,
            checksum: facts.checksum,
        };
        self.set_lease(place, facts.lease);
        if let Some(records) = self.older.push(place, before) {
            let history = Arc::make_mut(self.histories.entry(place));
            records.into_iter().for_each(|record| history.push(record));
        }
    }

    /// Returns the leaf for writing. It is copied if a view shares it, with room for `spare` more
    /// keys.
    fn own(leaf: &mut Arc<Leaf>, spare: usize) -> &mut Leaf {
        if Arc::get_mut(leaf).is_none() {
            let mut entries = Vec::with_capacity(leaf.entries.len() + spare);
            entries.extend_from_slice(&leaf.entries);
            let (keys, older) = (leaf.keys.clone(), leaf.older.copy());
            *leaf = Arc::new(Leaf {
                keys,
                entries,
                older,
                histories: leaf.histories.clone(),
                leases: leaf.leases.clone(),
            });
        }
        Arc::get_mut(leaf).expect("the leaf was just made, or is not shared")
    }

    pub(crate) fn is_too_large(&self) -> bool {
        self.len() > LEAF_KEYS_MAX || (self.keys.byte_len() > NODE_BYTES_MAX && self.len() >= 4)
    }

    /// Moves the keys from `at` on to a new leaf.
    pub(crate) fn split_off(&mut self, at: usize) -> Leaf {
        let right = self.keys.sliced(at..self.keys.len());
        self.keys = self.keys.sliced(0..at);
        let entries = self.entries.split_off(at);
        self.entries.shrink_to_fit();
        Leaf {
            keys: right,
            entries,
            older: self.older.split_off(at),
            histories: self.histories.split_off(at),
            leases: self.leases.split_off(at),
        }
    }

    /// Returns whether the leaf and its right neighbour are so small that they should be merged.
    pub(crate) fn may_join(&self, right: &Leaf) -> bool {
        self.len() + right.len() <= LEAF_KEYS_MAX / 2
            && self.keys.byte_len() + right.keys.byte_len() <= NODE_BYTES_MAX
    }

    /// Merges the leaf with its right neighbour.
    pub(crate) fn join(&self, right: &Leaf) -> Leaf {
        Leaf {
            keys: self.keys.joined(None, &right.keys),
            entries: [self.entries.as_slice(), &right.entries].concat(),
            older: self.older.joined(self.len(), &right.older),
            histories: self.histories.joined(self.len(), &right.histories),
            leases: self.leases.joined(self.len(), &right.leases),
        }
    }

    /// Drops superseded records like [`Index::trim`](super::Index::trim), of the keys from place
    /// `from` on, until about `budget` records are done.
    ///
    /// Returns the place of the key at which to continue.
    pub(crate) fn trim(
        leaf: &mut Arc<Leaf>,
        from: usize,
        compacted: i64,
        budget: &mut usize,
        dropped: &mut Vec<RecordKey>,
    ) -> Option<usize> {
        let mut place = (from..leaf.len()).find(|&place| leaf.superseded(place, compacted) > 0)?;
        let leaf = Leaf::own(leaf, 0);
        while place < leaf.len() {
            let superseded = leaf.superseded(place, compacted);
            let count = superseded.min(*budget);
            *budget -= count;
            dropped.extend(leaf.records(place).take(count).map(|record| record.key()));
            let removed = leaf.forget(place, count);
            if count < superseded {
                return Some(place);
            }
            place += usize::from(!removed);
        }
        leaf.older.shrink();
        None
    }

    /// Returns how many of the oldest records of a key a compaction at `compacted` supersedes:
    /// those below it, except for the one that a read at `compacted` sees.
    fn superseded(&self, place: usize, compacted: i64) -> usize {
        if self.entry_totals(place).stale == 0 {
            return 0;
        }
        let compacted = compacted + i64::from(is_tombstone_dropped());
        let history = self.histories.get(place).map(Arc::as_ref);
        let in_history = history.map_or(0, |history| history.count_below(compacted));
        let later = || self.older.of(place).chain([self.newest(place)]);
        let below = in_history + later().take_while(|record| record.main < compacted).count();
        let Some(last) = below.checked_sub(1) else {
            return 0;
        };

        let in_history = history.map_or(0, KeyHistory::len);
        let get = |i: usize| match i.checked_sub(in_history) {
            Some(i) => later().nth(i),
            None => history.and_then(|history| history.get(i)).copied(),
        };
        let next_is_at = get(below).is_some_and(|next| next.main == compacted);
        let last_is_dead = get(last).is_some_and(|last| last.is_tombstone());
        if next_is_at || last_is_dead {
            below
        } else {
            last
        }
    }

    /// Drops the `count` oldest records of a key. Returns whether this has removed the key.
    fn forget(&mut self, place: usize, count: usize) -> bool {
        let in_history = self.histories.get(place).map_or(0, |history| history.len());
        let from_history = count.min(in_history);
        if from_history == in_history {
            self.histories.unset(place);
        } else if from_history > 0 {
            Arc::make_mut(self.histories.entry(place)).forget(from_history);
        }
        let in_older = self.older.count(place);
        let from_older = (count - from_history).min(in_older);
        self.older.forget(place, from_older);
        let removed = count > in_history + in_older;
        if removed {
            self.keys = self.keys.removed(place);
            self.entries.remove(place);
            self.older.remove_key(place);
            self.histories.remove_key(place);
            self.leases.remove_key(place);
        }
        removed
    }

    pub(crate) fn memory(&self) -> usize {
        let histories = self.histories.iter().map(|(_, history)| history);
        size_of::<Self>()
            + self.keys.memory()
            + self.entries.capacity() * size_of::<KeyEntry>()
            + self.older.memory()
            + self.histories.memory()
            + self.leases.memory()
            + histories.map(|history| history.memory()).sum::<usize>()
    }
}

/// Returns whether a simulation wants a bug: that a compaction drops the tombstone that a read at
/// its revision needs.
#[inline(always)]
fn is_tombstone_dropped() -> bool {
    #[cfg(feature = "mutants")]
    {
        ferrod_env::mutated(ferrod_env::Mutant::TombstoneDropped)
    }
    #[cfg(not(feature = "mutants"))]
    {
        false
    }
}
