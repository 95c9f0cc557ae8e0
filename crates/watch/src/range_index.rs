//! Finds the watchers of a key.
//!
//! Most watchers have a single key, and are found in a hash map. Watchers of ranges are found in an
//! interval tree of the distinct ranges, in which a thousand watchers of the same prefix are one
//! node. Inserting and removing is O(log n), and finding is O(log n) plus the number of watchers
//! found.

mod interval_tree;
#[cfg(test)]
mod tests;

use crate::KeyRange;
use bytes::Bytes;
pub(crate) use interval_tree::RangeCursor;
use interval_tree::{High, IntervalTree};
use std::collections::{BTreeSet, HashMap};

/// A map from ranges to sets of `T`, which finds all ranges that contain a key.
#[derive(Debug)]
pub(crate) struct RangeIndex<T> {
    /// Never iterated, because its order is random.
    keys: HashMap<Bytes, BTreeSet<T>>,
    ranges: IntervalTree<T>,
}

impl<T> Default for RangeIndex<T> {
    fn default() -> Self {
        RangeIndex {
            keys: HashMap::new(),
            ranges: IntervalTree::default(),
        }
    }
}

impl<T: Copy + Ord> RangeIndex<T> {
    /// Adds `item` under `range`.
    pub(crate) fn insert(&mut self, range: &KeyRange, item: T) {
        match range {
            KeyRange::Key(key) => {
                self.keys.entry(key.clone()).or_default().insert(item);
            }
            KeyRange::Span { low, high } => {
                self.ranges.insert(low, &High::Before(high.clone()), item);
            }
            KeyRange::From(low) => self.ranges.insert(low, &High::End, item),
        }
    }

    /// Removes `item`, which was added under `range`.
    pub(crate) fn remove(&mut self, range: &KeyRange, item: T) {
        match range {
            KeyRange::Key(key) => {
                if let Some(items) = self.keys.get_mut(key) {
                    items.remove(&item);
                    if items.is_empty() {
                        self.keys.remove(key);
                    }
                }
            }
            KeyRange::Span { low, high } => {
                self.ranges.remove(low, &High::Before(high.clone()), item);
            }
            KeyRange::From(low) => self.ranges.remove(low, &High::End, item),
        }
    }

    /// Calls `visit` for each item whose range contains `key`. An item that was added under several
    /// such ranges is visited once for each.
    ///
    /// If `visit` returns false, this ends after the items of a range, and returns where to go on.
    /// The index may change until then.
    pub(crate) fn visit(
        &self,
        key: &[u8],
        after: Option<&RangeCursor>,
        mut visit: impl FnMut(T) -> bool,
    ) -> Option<RangeCursor> {
        if after.is_none() {
            for item in self.keys.get(key).into_iter().flatten() {
                visit(*item);
            }
        }
        self.ranges.visit(key, after, &mut visit)
    }

    /// Pauses after each range.
    #[cfg(test)]
    fn for_each(&self, key: &[u8], mut visit: impl FnMut(T)) {
        let mut pause = |item| {
            visit(item);
            false
        };
        let mut after = None;
        while let Some(cursor) = self.visit(key, after.as_ref(), &mut pause) {
            after = Some(cursor);
        }
    }
}
