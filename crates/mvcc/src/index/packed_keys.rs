//! Sorted keys in one shared buffer. Nothing is copied when only their records change, and a search
//! reads few cache lines.
//!
//! ```text
//! common prefix  |  for each key: head, 4 bytes; end, 4 bytes  |  the keys without the prefix
//! ```
//!
//! The common prefix is first because a search begins with it. A head consists of the next bytes of
//! a key after the prefix, as a big-endian number padded with zeros. So heads sort like keys, and a
//! search reads whole keys only if heads are equal. An end is the place at which the key ends in
//! the last part. Numbers are little endian.

use std::cmp::Ordering;
use std::iter::once;
use std::sync::Arc;

use super::SplitKey;

/// Sorted keys. This never changes: each change makes a new copy.
#[derive(Debug, Clone, Default)]
pub(crate) struct PackedKeys {
    data: Arc<[u8]>,
    len: u32,
    /// Length of the prefix that all keys have in common. A single key is its own prefix.
    prefix_len: u32,
}

const HEAD: usize = 4;
const SLOT: usize = HEAD + 4;

impl PackedKeys {
    /// Packs keys, which must be sorted.
    pub(crate) fn of<'k>(keys: impl Iterator<Item = impl Into<SplitKey<'k>>> + Clone) -> Self {
        let (mut len, mut bytes) = (0, 0);
        let mut ends: Option<(SplitKey<'_>, SplitKey<'_>)> = None;
        for key in keys.clone().map(Into::into) {
            ends = Some((ends.map_or(key, |(first, _)| first), key));
            len += 1;
            bytes += key.len();
        }
        let Some((first, last)) = ends else {
            return Self::default();
        };
        let prefix_len = first.common(last);
        let base = prefix_len + len * SLOT;
        let mut data = Vec::with_capacity(base + bytes - len * prefix_len);
        data.extend(first.bytes().take(prefix_len));
        data.resize(base, 0);
        for (i, key) in keys.map(Into::into).enumerate() {
            let start = data.len();
            key.append_from(prefix_len, &mut data);
            let slot = slot(head(&data[start..]), data.len() - base);
            data[prefix_len + i * SLOT..][..SLOT].copy_from_slice(&slot);
        }
        Self {
            data: data.into(),
            len: len as u32,
            prefix_len: prefix_len as u32,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.len as usize
    }

    /// Returns the total number of bytes of all keys, each with the prefix. So a key that shortens
    /// the prefix cannot make a node much larger than this.
    pub(crate) fn byte_len(&self) -> usize {
        self.data.len() - self.base() + self.len() * self.prefix().len()
    }

    pub(crate) fn get(&self, i: usize) -> SplitKey<'_> {
        SplitKey {
            prefix: self.prefix(),
            rest: self.rest(i),
        }
    }

    fn prefix(&self) -> &[u8] {
        &self.data[..self.prefix_len as usize]
    }

    fn rest(&self, i: usize) -> &[u8] {
        let base = self.base();
        &self.data[base + self.start(i)..base + self.end(i)]
    }

    /// Returns the place of the key, or the place at which to insert it.
    pub(crate) fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let prefix = self.prefix();
        let begin = &key[..key.len().min(prefix.len())];
        match begin.cmp(prefix) {
            Ordering::Less => return Err(0),
            Ordering::Greater => return Err(self.len()),
            Ordering::Equal => {}
        }
        let rest = &key[prefix.len()..];
        let rest_head = head(rest);
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low.midpoint(high);
            let whole = || self.rest(middle).cmp(rest);
            match self.head(middle).cmp(&rest_head).then_with(whole) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// Returns a copy with one more key at this place.
    pub(crate) fn inserted(&self, i: usize, key: &[u8]) -> Self {
        let prefix_len = self.prefix_len as usize;
        let Some(rest) = key.strip_prefix(self.prefix()).filter(|_| self.len > 0) else {
            let (before, after) = (self.iter(0..i), self.iter(i..self.len()));
            return Self::of(before.chain(once(key.into())).chain(after));
        };
        let (prefix_and_slots, bytes) = self.data.split_at(self.base());
        let start = self.start(i);
        let mut data = Vec::with_capacity(self.data.len() + SLOT + rest.len());
        data.extend_from_slice(&prefix_and_slots[..prefix_len + i * SLOT]);
        data.extend_from_slice(&slot(head(rest), start + rest.len()));
        for later in i..self.len() {
            data.extend_from_slice(&slot(self.head(later), self.end(later) + rest.len()));
        }
        data.extend_from_slice(&bytes[..start]);
        data.extend_from_slice(rest);
        data.extend_from_slice(&bytes[start..]);
        Self {
            data: data.into(),
            len: self.len + 1,
            prefix_len: self.prefix_len,
        }
    }

    /// Returns a copy without the key at this place.
    pub(crate) fn removed(&self, i: usize) -> Self {
        Self::of(self.iter(0..i).chain(self.iter(i + 1..self.len())))
    }

    /// Returns a copy with only the keys in this range.
    pub(crate) fn sliced(&self, range: std::ops::Range<usize>) -> Self {
        Self::of(self.iter(range))
    }

    /// Returns these keys, followed by `between` and by the keys of `right`.
    pub(crate) fn joined(&self, between: Option<SplitKey<'_>>, right: &Self) -> Self {
        let (left, right) = (self.iter(0..self.len()), right.iter(0..right.len()));
        Self::of(left.chain(between).chain(right))
    }

    pub(crate) fn memory(&self) -> usize {
        self.data.len() + 2 * size_of::<usize>()
    }

    fn iter(&self, range: std::ops::Range<usize>) -> impl Iterator<Item = SplitKey<'_>> + Clone {
        range.map(|i| self.get(i))
    }

    fn head(&self, i: usize) -> u32 {
        self.number(i * SLOT)
    }

    fn end(&self, i: usize) -> usize {
        self.number(i * SLOT + HEAD) as usize
    }

    fn start(&self, i: usize) -> usize {
        if i == 0 { 0 } else { self.end(i - 1) }
    }

    /// Returns the offset in `data` at which the keys begin.
    fn base(&self) -> usize {
        self.prefix_len as usize + self.len() * SLOT
    }

    fn number(&self, at: usize) -> u32 {
        let at = self.prefix_len as usize + at;
        let bytes = self.data[at..at + 4].try_into().expect("four bytes");
        u32::from_le_bytes(bytes)
    }
}

fn slot(head: u32, end: usize) -> [u8; SLOT] {
    let end = u32::try_from(end).expect("a node splits long before 4 GiB of keys");
    (u64::from(end) << 32 | u64::from(head)).to_le_bytes()
}

/// Returns the first bytes as a number that sorts like them.
fn head(bytes: &[u8]) -> u32 {
    match bytes.first_chunk() {
        Some(head) => u32::from_be_bytes(*head),
        None => (0..HEAD).fold(0, |head, i| {
            head << 8 | u32::from(*bytes.get(i).unwrap_or(&0))
        }),
    }
}

/// Returns the length of the longest common prefix of two keys.
pub(crate) fn common(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(keys: &PackedKeys) -> Vec<Vec<u8>> {
        keys.iter(0..keys.len()).map(SplitKey::to_vec).collect()
    }

    fn of(keys: &[&[u8]]) -> PackedKeys {
        let mut packed = PackedKeys::default();
        for key in keys {
            let i = packed.search(key).unwrap_err();
            packed = packed.inserted(i, key);
        }
        packed
    }

    #[test]
    fn keys_stay_sorted_and_whole() {
        let keys = of(&[b"m", b"", b"zz", b"mm", b"a"]);
        assert_eq!(all(&keys), [&b""[..], b"a", b"m", b"mm", b"zz"]);
        assert_eq!((keys.search(b"mm"), keys.search(b"n")), (Ok(3), Err(4)));

        let (left, right) = (keys.sliced(0..2), keys.sliced(2..5));
        assert_eq!(all(&left), [&b""[..], b"a"]);
        assert_eq!(all(&right), [&b"m"[..], b"mm", b"zz"]);
        let joined = left.joined(Some(b"l"[..].into()), &right.removed(1));
        assert_eq!(all(&joined), [&b""[..], b"a", b"l", b"m", b"zz"]);
        assert_eq!(joined.byte_len(), 5);
    }

    #[test]
    fn keys_are_found_whatever_they_share() {
        let sets: [&[&[u8]]; 5] = [
            &[
                b"same/prefix/aaaaa1",
                b"same/prefix/aaaaa2",
                b"same/prefix/aaaaa",
            ],
            &[
                b"p",
                b"p\0",
                b"p\0\0",
                b"p\0\0\0\0",
                b"p\0\0\0\0\0",
                b"p\0\0\0\0\x01",
            ],
            &[b"abcdefg", b"abcdefh", b"abcd", b"b", b""],
            &[b"only"],
            &[b"\xff\xff\xff\xff\xff", b"\xff\xff\xff\xff", b"\xff"],
        ];
        let probes: Vec<&[u8]> = sets.concat();
        for set in sets {
            let packed = of(set);
            let mut sorted = set.to_vec();
            sorted.sort();
            assert_eq!(all(&packed), sorted);
            for probe in &probes {
                assert_eq!(
                    packed.search(probe),
                    sorted.binary_search(probe),
                    "{probe:?} in {set:?}"
                );
            }
        }
    }
}
