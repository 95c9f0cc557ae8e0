//! The keys that a user may read, or write.

mod tree;

use bytes::Bytes;

use crate::permission::OPEN_END;
use crate::{KeyAccess, Permission};
pub(crate) use tree::Ties;
use tree::Tree;

/// A set of keys, as ranges that neither overlap nor touch, in ascending order.
///
/// A user may read a range if all its permissions together cover it, so adjacent ranges are merged
/// when the set is made.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct KeySet {
    ranges: Vec<Span>,
    /// One for each of the [`Ties`].
    trees: [Tree; 2],
}

/// The keys in `[low, high)`; all from `low` on if there is no `high`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Span {
    low: Bytes,
    high: Option<Bytes>,
}

impl KeySet {
    /// The keys to which the permissions allow this access.
    pub(crate) fn of<'p>(
        permissions: impl Iterator<Item = &'p Permission>,
        access: KeyAccess,
    ) -> KeySet {
        let allowing = permissions.filter(|permission| permission.allows(access));
        let mut spans: Vec<Span> = allowing.filter_map(Span::of).collect();
        let trees = [Ties::Last, Ties::ByEnd].map(|ties| Tree::of(&spans, ties));
        spans.sort();
        let mut ranges: Vec<Span> = Vec::with_capacity(spans.len());
        for span in spans {
            match ranges.last_mut() {
                Some(last) if last.reaches(&span.low) => last.extend(span.high),
                _ => ranges.push(span),
            }
        }
        KeySet { ranges, trees }
    }

    /// The end of the range with this key; `None` if the key is not in the set, or the range has no
    /// end.
    pub(crate) fn end_of_range_with(&self, key: &[u8]) -> Option<&Bytes> {
        let behind = self.ranges.partition_point(|range| range.low <= *key);
        let high = self.ranges[behind.checked_sub(1)?].high.as_ref();
        high.filter(|high| **high > *key)
    }

    /// Whether all keys of a request are in the set. A request for an empty range is allowed if its
    /// first key is in the set.
    pub(crate) fn covers(&self, key: &[u8], range_end: &[u8]) -> bool {
        let behind = self.ranges.partition_point(|range| range.low <= *key);
        let Some(range) = behind.checked_sub(1).map(|at| &self.ranges[at]) else {
            return false;
        };
        match (&range.high, range_end) {
            (None, _) => true,
            (Some(_), OPEN_END) => false,
            (Some(high), end) => *key < **high && *end <= **high,
        }
    }

    /// As [`KeySet::covers`], with etcd's verdict on a range whose end is before its start.
    pub(crate) fn covers_as_in_etcd(&self, key: &[u8], range_end: &[u8], ties: Ties) -> bool {
        match range_end {
            [] | OPEN_END => self.covers(key, range_end),
            end if end < key => self.trees[ties as usize].finds(key, end),
            end => self.covers(key, end),
        }
    }
}

impl Span {
    /// `None` for a range that no permission can have, but that a damaged or very old database
    /// might contain.
    fn of(permission: &Permission) -> Option<Span> {
        let (key, range_end) = (&permission.key, &permission.range_end);
        if !Permission::is_range(key, range_end) {
            return None;
        }
        let high = match range_end.as_ref() {
            [] => Some(successor(key)),
            OPEN_END => None,
            _ => Some(range_end.clone()),
        };
        Some(Span {
            low: key.clone(),
            high,
        })
    }

    fn reaches(&self, key: &Bytes) -> bool {
        self.high.as_ref().is_none_or(|high| key <= high)
    }

    fn extend(&mut self, high: Option<Bytes>) {
        self.high = match (self.high.take(), high) {
            (Some(own), Some(other)) => Some(own.max(other)),
            _ => None,
        };
    }
}

/// The next key in order.
fn successor(key: &[u8]) -> Bytes {
    let mut next = Vec::with_capacity(key.len() + 1);
    next.extend_from_slice(key);
    next.push(0);
    next.into()
}
