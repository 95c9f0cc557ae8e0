//! How much of the store the keys of a prefix take.

use crate::index::SubtreeTotals;
use crate::{KeyRange, View};

/// The keys of a range, and the uncompressed bytes of their rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Usage {
    /// Keys that exist.
    pub keys: u64,
    /// Bytes of their newest rows.
    pub live_bytes: u64,
    /// Bytes of all other rows, which a compaction would free.
    pub history_bytes: u64,
}

impl Usage {
    /// Returns the bytes of all rows.
    pub fn bytes(&self) -> u64 {
        self.live_bytes + self.history_bytes
    }

    fn of(totals: SubtreeTotals) -> Usage {
        Usage {
            keys: totals.live,
            live_bytes: totals.live_bytes,
            history_bytes: totals.bytes - totals.live_bytes,
        }
    }
}

impl View {
    /// Returns the usage of a range, from the index. O(log n).
    pub fn usage(&self, range: KeyRange<'_>) -> Usage {
        Usage::of(self.index.totals_of(range))
    }

    /// Returns the total length of the existing keys of a range. O(log n).
    #[doc(hidden)]
    pub fn key_bytes(&self, range: KeyRange<'_>) -> u64 {
        self.index.totals_of(range).key_bytes
    }

    /// Estimates the memory that the keys of a range take in the index and in their leases, with
    /// their history. Keys count with their whole length, so that the result does not depend on the
    /// shape of the index: it is the same on all members, and after a restart. O(log n).
    #[doc(hidden)]
    pub fn key_memory(&self, range: KeyRange<'_>) -> u64 {
        self.index.totals_of(range).memory
    }

    /// The same for all keys. O(1).
    #[doc(hidden)]
    pub fn total_key_memory(&self) -> u64 {
        self.index.totals().memory
    }

    /// Returns the usage of the keys that begin with `prefix`.
    pub fn usage_below(&self, prefix: &[u8]) -> Usage {
        self.usage(range(prefix, end_of(prefix).as_deref()))
    }

    /// Returns the children of a prefix in order: the longer prefixes that end at the next `/`, and
    /// the keys that have none. Deleted keys count until they are compacted. O(log n) each.
    pub fn usage_by_child(&self, prefix: &[u8]) -> impl Iterator<Item = (Vec<u8>, Usage)> {
        let (mut low, high, len) = (Some(prefix.to_vec()), end_of(prefix), prefix.len());
        std::iter::from_fn(move || {
            let rest = range(low.as_deref()?, high.as_deref());
            let first = self.index.first_key(rest)?;
            // A slash at the beginning of a key belongs to its first name.
            let mut rest = first.bytes().skip(len.max(1));
            let Some(slash) = rest.position(|byte| byte == b'/') else {
                let key = first.to_vec();
                low = Some([&key[..], &[0]].concat());
                let usage = self.usage(KeyRange::Single(&key));
                return Some((key, usage));
            };
            let key: Vec<u8> = first.bytes().take(len.max(1) + slash + 1).collect();
            low = end_of(&key);
            let usage = self.usage_below(&key);
            Some((key, usage))
        })
    }

    /// Like [`View::usage_by_child`], with names that stay in memory as long as the view.
    pub fn children(&self, prefix: &[u8]) -> impl Iterator<Item = (&[u8], Usage)> {
        let names = self.lent_names.get_or_init(Box::default);
        let children = self.usage_by_child(prefix);
        children.map(|(name, usage)| (names.lend(name), usage))
    }
}

fn range<'k>(low: &'k [u8], high: Option<&'k [u8]>) -> KeyRange<'k> {
    high.map_or(KeyRange::From(low), |high| KeyRange::Span { low, high })
}

/// Returns the first key after all that begin with `prefix`, if there is one.
fn end_of(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    Some([&prefix[..last], &[prefix[last] + 1]].concat())
}
