//! A key as the index has it.

use std::cmp::Ordering;

/// A key in two parts: the prefix that it shares with its neighbours, and the rest.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SplitKey<'k> {
    pub(super) prefix: &'k [u8],
    pub(super) rest: &'k [u8],
}

impl<'k> From<&'k [u8]> for SplitKey<'k> {
    fn from(rest: &'k [u8]) -> Self {
        Self { prefix: &[], rest }
    }
}

impl<'k> SplitKey<'k> {
    pub(crate) fn len(self) -> usize {
        self.prefix.len() + self.rest.len()
    }

    pub(crate) fn to_vec(self) -> Vec<u8> {
        [self.prefix, self.rest].concat()
    }

    /// Returns the key in one piece, which is in `buffer` if it has two.
    pub(crate) fn joined<'b>(self, buffer: &'b mut Vec<u8>) -> &'b [u8]
    where
        'k: 'b,
    {
        if self.prefix.is_empty() {
            return self.rest;
        }
        buffer.clear();
        self.append_from(0, buffer);
        buffer
    }

    /// Appends the key without its first bytes.
    pub(super) fn append_from(self, start: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.prefix[start.min(self.prefix.len())..]);
        out.extend_from_slice(&self.rest[start.saturating_sub(self.prefix.len())..]);
    }

    pub(crate) fn bytes(self) -> impl Iterator<Item = u8> {
        self.prefix.iter().chain(self.rest).copied()
    }

    /// Returns the length of the longest common prefix.
    pub(super) fn common(self, other: SplitKey<'_>) -> usize {
        let pairs = self.bytes().zip(other.bytes());
        pairs.take_while(|(a, b)| a == b).count()
    }
}

impl Ord for SplitKey<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        if self.prefix.len() > other.prefix.len() {
            return other.cmp(self).reverse();
        }
        // The other prefix is at least as long, so its end is compared with this rest.
        let (first, middle) = other.prefix.split_at(self.prefix.len());
        let (own_middle, last) = self.rest.split_at(middle.len().min(self.rest.len()));
        (self.prefix, own_middle, last).cmp(&(first, middle, other.rest))
    }
}

impl PartialOrd for SplitKey<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for SplitKey<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.cmp(other).is_eq()
    }
}

impl Eq for SplitKey<'_> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_of_the_split_makes_no_difference() {
        let keys: [&[u8]; 6] = [b"", b"a", b"ab", b"abc", b"abd", b"b"];
        let splits = keys.iter().flat_map(|key| {
            let parts = (0..=key.len()).map(|at| key.split_at(at));
            parts.map(|(prefix, rest)| (*key, SplitKey { prefix, rest }))
        });
        for (a, split_a) in splits.clone() {
            assert_eq!(split_a.joined(&mut vec![7]), a);
            for (b, split_b) in splits.clone() {
                assert_eq!(split_a.cmp(&split_b), a.cmp(b));
                assert_eq!(split_a.common(split_b), crate::index::common(a, b));
            }
        }
    }
}
