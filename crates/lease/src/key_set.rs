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

/// A chunk is closed by the key with which it reaches this size. A change rewrites one chunk.
const CHUNK_BYTES: usize = 512;
const LONG: u8 = u8::MAX;

/// Keys in ascending order.
#[derive(Debug, Clone, Default)]
pub(crate) struct KeySet {
    /// None is empty.
    chunks: Vec<Box<[u8]>>,
    len: usize,
}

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
        let keys = self.chunks[self.chunk_of(low)..].iter().flat_map(|chunk| {
            let mut reader = ChunkReader::new(chunk);
            std::iter::from_fn(move || reader.advance().then(|| reader.key.clone()))
        });
        keys.skip_while(move |key| key[..] < *low)
    }

    /// Returns the place of the chunk in which a key belongs.
    fn chunk_of(&self, key: &[u8]) -> usize {
        let begins_before = |chunk: &[u8]| split_entry(chunk).is_some_and(|entry| entry.1 <= key);
        let after = self.chunks.partition_point(|chunk| begins_before(chunk));
        after.saturating_sub(1)
    }

    /// Writes the chunk of a key anew, with the key or without it. Returns whether that differs.
    fn rewrite(&mut self, key: &[u8], with_key: bool) -> bool {
        let place = self.chunk_of(key);
        let old = self.chunks.get(place).map_or(&[][..], |chunk| chunk);
        let mut reader = ChunkReader::new(old);
        let bytes = old.len() + key.len();
        // A chunk that has grown too large is split in the middle.
        let mut writer = SortedKeys::with_chunk_bytes(match bytes > 2 * CHUNK_BYTES {
            true => bytes / 2,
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
        let new = writer.finish().chunks;
        if self.chunks.is_empty() {
            self.chunks = new;
        } else {
            self.chunks.splice(place..=place, new);
        }
        true
    }

    #[cfg(test)]
    pub(crate) fn memory(&self) -> usize {
        let bytes: usize = self.chunks.iter().map(|chunk| chunk.len()).sum();
        bytes + self.chunks.capacity() * size_of::<Box<[u8]>>()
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
    set: KeySet,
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
            set: KeySet::default(),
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
        let ascends = self.set.len == 0 || key.get(common) > self.last.get(common);
        assert!(ascends, "keys come in ascending order");
        if self.open.len() >= self.chunk_bytes {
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
        self.set.len += 1;
    }

    /// Adds the keys of another collection.
    ///
    /// # Panics
    /// If they are not above all earlier ones.
    pub fn append(&mut self, mut other: SortedKeys) {
        let last = std::mem::take(&mut other.last);
        let other = other.finish();
        let Some(first) = other.iter_from(b"").next() else {
            return;
        };
        let ascends = self.set.len == 0 || first > self.last;
        assert!(ascends, "keys come in ascending order");
        if !self.open.is_empty() {
            self.close();
        }
        self.set.chunks.extend(other.chunks);
        self.set.len += other.len;
        self.last = last;
    }

    /// Returns the key that was added last.
    pub fn last(&self) -> &[u8] {
        &self.last
    }

    fn close(&mut self) {
        self.set.chunks.push(self.open[..].into());
        self.open.clear();
    }

    pub(crate) fn finish(mut self) -> KeySet {
        if !self.open.is_empty() {
            self.set.chunks.reserve_exact(1);
            self.close();
        }
        self.set.chunks.shrink_to_fit();
        self.set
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
    use std::collections::BTreeSet;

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
        assert!(set.memory() < 36_000, "{}", set.memory());
        assert!(set.chunks.iter().all(|chunk| chunk.len() < 3 * CHUNK_BYTES));
    }
}
