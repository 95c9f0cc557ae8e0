//! A sorted set of keys that takes little memory: a cluster of Kubernetes has millions of events,
//! each attached to a lease.
//!
//! The keys are in short chunks. Each key is stored without the bytes that it shares with the one
//! before it in its chunk:
//!
//! ```text
//! number of shared bytes, at most 255 | length of the rest | the rest
//! ```
//!
//! A length is one byte, or the byte 255 and the bytes of a `usize`.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::Bound;

/// A chunk is closed by the key with which it reaches this size, and a longer key is alone in its
/// chunk. A change rewrites one chunk.
const CHUNK_BYTES: usize = 512;
const LONG: u8 = u8::MAX;

/// Keys in ascending order.
#[derive(Debug, Clone, Default)]
pub(crate) struct KeySet {
    chunks: BTreeSet<Chunk>,
    len: usize,
}

/// At least one key. Chunks are compared by their first keys.
#[derive(Debug, Clone)]
struct Chunk(Box<[u8]>);

impl Chunk {
    fn first(&self) -> &[u8] {
        split_entry(&self.0).expect("a chunk has a key").1
    }

    /// Whether it is a single long key.
    fn is_long(&self) -> bool {
        self.first().len() > CHUNK_BYTES
    }
}

impl Borrow<[u8]> for Chunk {
    fn borrow(&self) -> &[u8] {
        self.first()
    }
}

impl Ord for Chunk {
    fn cmp(&self, other: &Self) -> Ordering {
        self.first().cmp(other.first())
    }
}

impl PartialOrd for Chunk {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Chunk {
    fn eq(&self, other: &Self) -> bool {
        self.first() == other.first()
    }
}

impl Eq for Chunk {}

impl KeySet {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Adds a key, and returns whether it is new.
    pub(crate) fn insert(&mut self, key: &[u8]) -> bool {
        let is_new = self.rewrite(key, true);
        self.len += usize::from(is_new);
        is_new
    }

    /// Removes a key, and returns whether it was there.
    pub(crate) fn remove(&mut self, key: &[u8]) -> bool {
        let was_there = self.rewrite(key, false);
        self.len -= usize::from(was_there);
        was_there
    }

    /// Returns the keys that are not below `low`.
    pub(crate) fn iter_from(&self, low: &[u8]) -> impl Iterator<Item = Vec<u8>> {
        let first = self.chunk_of(low).map_or(low, Chunk::first);
        let from = (Bound::Included(first), Bound::Unbounded);
        let keys = self.chunks.range::<[u8], _>(from).flat_map(|chunk| {
            let mut reader = ChunkReader::new(&chunk.0);
            std::iter::from_fn(move || reader.advance().then(|| reader.key.clone()))
        });
        keys.skip_while(move |key| key[..] < *low)
    }

    /// Returns the chunk in which a key belongs, unless there is none at all.
    fn chunk_of(&self, key: &[u8]) -> Option<&Chunk> {
        let up_to = (Bound::Unbounded, Bound::Included(key));
        let last = self.chunks.range::<[u8], _>(up_to).next_back();
        last.or_else(|| self.chunks.first())
    }

    /// Returns the chunk to rewrite for a key; `None` if it gets a new one. This is never the chunk
    /// of another, long key.
    fn chunk_to_change(&self, key: &[u8]) -> Option<&Chunk> {
        let chunk = self.chunk_of(key)?;
        if !chunk.is_long() || chunk.first() == key {
            return Some(chunk);
        }
        let above = (Bound::Excluded(key), Bound::Unbounded);
        let next = self.chunks.range::<[u8], _>(above).next();
        next.filter(|next| !next.is_long())
    }

    /// Writes the chunk of a key anew, with the key or without it. Returns whether that differs.
    fn rewrite(&mut self, key: &[u8], with_key: bool) -> bool {
        let chunk = self.chunk_to_change(key);
        let old = chunk.map_or(&[][..], |chunk| &chunk.0);
        let mut reader = ChunkReader::new(old);
        let bytes = old.len() + key.len();
        // A chunk that has grown too large is split in the middle.
        let mut writer = SortedKeys::with_chunk_bytes(match bytes > 2 * CHUNK_BYTES {
            true => (bytes / 2).min(2 * CHUNK_BYTES),
            false => usize::MAX,
        });
        writer.open.reserve(bytes + 2);
        let mut has_next = reader.advance();
        while has_next && reader.key[..] < *key {
            writer.push(&reader.key);
            has_next = reader.advance();
        }
        if (has_next && reader.key == key) == with_key {
            return false;
        }
        if with_key {
            writer.push(key);
        } else {
            has_next = reader.advance();
        }
        while has_next {
            writer.push(&reader.key);
            has_next = reader.advance();
        }
        if let Some(first) = chunk.map(|chunk| chunk.first().to_vec()) {
            self.chunks.remove(&first[..]);
        }
        writer.close();
        self.chunks.extend(writer.chunks);
        true
    }
}

impl PartialEq for KeySet {
    fn eq(&self, other: &Self) -> bool {
        self.iter_from(b"").eq(other.iter_from(b""))
    }
}

impl Eq for KeySet {}

/// Collects the keys of a lease in ascending order, for [`Leases::restore_with_keys`].
///
/// [`Leases::restore_with_keys`]: crate::Leases::restore_with_keys
#[derive(Debug)]
pub struct SortedKeys {
    chunks: Vec<Chunk>,
    len: usize,
    open: Vec<u8>,
    last: Vec<u8>,
    chunk_bytes: usize,
}

impl Default for SortedKeys {
    fn default() -> Self {
        Self::with_chunk_bytes(CHUNK_BYTES)
    }
}

impl SortedKeys {
    fn with_chunk_bytes(chunk_bytes: usize) -> Self {
        Self {
            chunks: Vec::new(),
            len: 0,
            open: Vec::new(),
            last: Vec::new(),
            chunk_bytes,
        }
    }

    /// Adds a key.
    ///
    /// # Panics
    /// If it is not above all earlier ones.
    pub fn push(&mut self, key: &[u8]) {
        let pairs = self.last.iter().zip(key);
        let common = pairs.take_while(|(a, b)| a == b).count();
        let ascends = self.len == 0 || key.get(common) > self.last.get(common);
        assert!(ascends, "keys come in ascending order");
        if self.open.len() >= self.chunk_bytes || key.len().max(self.last.len()) > CHUNK_BYTES {
            self.close();
        }
        let shared = match self.open.is_empty() {
            true => 0,
            false => u8::try_from(common).unwrap_or(u8::MAX),
        };
        let rest = &key[usize::from(shared)..];
        let short = u8::try_from(rest.len()).unwrap_or(LONG);
        self.open.extend([shared, short]);
        if short == LONG {
            self.open.extend(rest.len().to_ne_bytes());
        }
        self.open.extend_from_slice(rest);
        self.last.truncate(common);
        self.last.extend_from_slice(&key[common..]);
        self.len += 1;
    }

    /// Adds the keys of another collection.
    ///
    /// # Panics
    /// If they are not above all earlier ones.
    pub fn append(&mut self, mut other: SortedKeys) {
        other.close();
        let Some(first) = other.chunks.first() else {
            return;
        };
        let ascends = self.len == 0 || *first.first() > self.last[..];
        assert!(ascends, "keys come in ascending order");
        self.close();
        self.chunks.append(&mut other.chunks);
        self.len += other.len;
        self.last = other.last;
    }

    /// Returns the key that was added last.
    pub fn last(&self) -> &[u8] {
        &self.last
    }

    fn close(&mut self) {
        if !self.open.is_empty() {
            self.chunks.push(Chunk(self.open[..].into()));
            self.open.clear();
        }
    }

    pub(crate) fn finish(mut self) -> KeySet {
        self.close();
        KeySet {
            chunks: self.chunks.into_iter().collect(),
            len: self.len,
        }
    }
}

struct ChunkReader<'c> {
    unread: &'c [u8],
    key: Vec<u8>,
}

impl ChunkReader<'_> {
    fn new(unread: &[u8]) -> ChunkReader<'_> {
        let key = Vec::new();
        ChunkReader { unread, key }
    }

    /// Reads the next key, if there is one.
    fn advance(&mut self) -> bool {
        let Some((shared, rest, unread)) = split_entry(self.unread) else {
            return false;
        };
        self.key.truncate(shared.into());
        self.key.extend_from_slice(rest);
        self.unread = unread;
        true
    }
}

/// Returns the number of shared bytes and the rest of the first key, and the following entries.
fn split_entry(entries: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[shared, short], mut after) = entries.split_first_chunk()?;
    let mut len = usize::from(short);
    if short == LONG {
        let (long, rest) = after.split_first_chunk()?;
        (len, after) = (usize::from_ne_bytes(*long), rest);
    }
    let (rest, after) = after.split_at(len);
    Some((shared, rest, after))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key() -> impl Strategy<Value = Vec<u8>> {
        let len = prop_oneof![0..4usize, 40..42usize, 253..258usize, 1500..1502usize];
        let end = prop::collection::vec(0..3u8, 0..3);
        (0..2u8, len, end).prop_map(|(byte, len, end)| [vec![byte; len], end].concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn agrees_with_an_ordered_set(
            mut model in prop::collection::btree_set(key(), 0..40),
            changes in prop::collection::vec((key(), any::<bool>()), 0..200),
        ) {
            let (mut sorted, mut upper) = (SortedKeys::default(), SortedKeys::default());
            let mut keys = model.iter();
            keys.by_ref().take(10).for_each(|key| sorted.push(key));
            keys.by_ref().take(10).for_each(|key| upper.push(key));
            sorted.append(upper);
            keys.for_each(|key| sorted.push(key));
            let mut set = sorted.finish();
            for (key, adds) in changes {
                match adds {
                    true => prop_assert_eq!(set.insert(&key), model.insert(key.clone())),
                    false => prop_assert_eq!(set.remove(&key), model.remove(&key)),
                }
                prop_assert_eq!(set.len(), model.len());
                prop_assert!(set.iter_from(&key).eq(model.range(key.clone()..).cloned()));
            }
            prop_assert_eq!(set.iter_from(b"").collect::<BTreeSet<_>>(), model);
        }
    }

    #[test]
    fn an_event_takes_less_than_its_key() {
        let mut set = KeySet::default();
        for number in 0..1000_u64 {
            let (team, pod) = (
                number % 500,
                number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24,
            );
            let key = format!("/registry/events/team-{team:03}/web-{pod:010x}.{number:016x}");
            assert!(set.insert(key.as_bytes()) && key.len() == 57);
        }
        let bytes: usize = set.chunks.iter().map(|chunk| chunk.0.len() + 32).sum();
        assert!(bytes < 36_000, "{bytes}");
    }

    /// Otherwise each change of a short key would copy the long one, and all other short ones.
    #[test]
    fn a_long_key_is_alone_in_its_chunk() {
        let mut set = KeySet::default();
        set.insert(&vec![b'm'; 100_000]);
        let place = |set: &KeySet| set.chunk_of(b"n").map(|chunk| chunk.0.as_ptr());
        let first_place = place(&set);
        for number in (0..2000).rev() {
            set.insert(format!("{}{number:04}", ["a", "z"][number % 2]).as_bytes());
            assert_eq!(place(&set), first_place, "it was copied");
        }
        let mut sizes: Vec<_> = set.chunks.iter().map(|chunk| chunk.0.len()).collect();
        sizes.sort_unstable();
        assert_eq!(sizes.pop(), Some(2 + size_of::<usize>() + 100_000));
        assert!(sizes.pop() < Some(3 * CHUNK_BYTES));
    }
}
