//! What the index can tell of the rows without reading them: sizes, leases, and recent changes.

use std::num::NonZero;

use super::leaf::Leaf;
use super::{Bounds, Index, KeyRecord, Node, RecordSpan, RowFacts, SplitKey, SubtreeTotals, join};
use crate::KeyRange;

impl Index {
    /// Returns the totals of a range. O(log n).
    pub(crate) fn totals_of(&self, range: KeyRange<'_>) -> SubtreeTotals {
        if let KeyRange::Single(key) = range {
            let leaf = self.leaf_of(key);
            let place = leaf.keys.search(key).ok();
            return place
                .map(|place| leaf.entry_totals(place))
                .unwrap_or_default();
        }
        let totals = Bounds::of(range).map(|bounds| self.root.totals_within(bounds));
        totals.unwrap_or_default()
    }

    /// Returns the first key of a range that has records, even if it is deleted.
    pub(crate) fn first_key(&self, range: KeyRange<'_>) -> Option<SplitKey<'_>> {
        self.root.first_key(Bounds::of(range)?)
    }

    /// Returns the newest record of a key, even if it is a tombstone, and the facts of its row.
    pub(crate) fn newest(&self, key: &[u8]) -> Option<(KeyRecord, RowFacts)> {
        let leaf = self.leaf_of(key);
        let place = leaf.keys.search(key).ok()?;
        Some((leaf.newest(place), leaf.facts(place)))
    }

    /// Returns the lease of a key; 0 if it has none or does not exist.
    pub(crate) fn lease(&self, key: &[u8]) -> i64 {
        self.newest(key).map_or(0, |(_, facts)| facts.lease)
    }

    /// Visits the keys that are attached to a lease, in order.
    pub(crate) fn attached(&self, visit: impl FnMut(&[u8], i64)) {
        visit_attached(&self.leaves_with_leases(), visit);
    }

    /// Like [`Index::attached`], with several threads if there are many keys. Each visits a range of
    /// them with a state of its own. Returns these states in the order of the ranges.
    pub(crate) fn attached_in_parts<T: Default + Send>(
        &self,
        visit: impl Fn(&mut T, &[u8], i64) + Sync,
    ) -> Vec<T> {
        /// Fewer leaves are not worth a thread.
        const LEAVES_MIN: usize = 256;
        const THREADS_MAX: usize = 4;
        let leaves = self.leaves_with_leases();
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
        let len = leaves.len().div_ceil(threads.min(THREADS_MAX));
        let collect = |part: &[&Leaf]| {
            let mut state = T::default();
            visit_attached(part, |key, lease| visit(&mut state, key, lease));
            state
        };
        std::thread::scope(|scope| {
            let mut parts = leaves.chunks(len.max(LEAVES_MIN));
            let first = parts.next();
            let start = |part| {
                let thread = std::thread::Builder::new();
                (part, thread.spawn_scoped(scope, move || collect(part)))
            };
            let started: Vec<_> = parts.map(start).collect();
            // Where no thread can be started, this one does the work.
            let others = started.into_iter();
            let others = others.map(|(part, thread)| thread.map_or_else(|_| collect(part), join));
            first.map(collect).into_iter().chain(others).collect()
        })
    }

    fn leaves_with_leases(&self) -> Vec<&Leaf> {
        let mut leaves = Vec::new();
        self.root.collect_leaves(&mut leaves);
        leaves.retain(|leaf| leaf.attached().next().is_some());
        leaves
    }

    /// Visits the keys that have changed after the main revision `after`, in order, with their
    /// records since then and the facts of the last one. Skips subtrees without such a change.
    ///
    /// Begins at the key `from`, and stops after `keys_max` keys. Returns the key at which to
    /// continue, `None` at the end.
    pub(crate) fn changed<E>(
        &self,
        after: i64,
        from: &[u8],
        mut keys_max: usize,
        mut visit: impl FnMut(&[u8], RecordSpan<'_>, RowFacts) -> Result<(), E>,
    ) -> Result<Option<Vec<u8>>, E> {
        let (low, high) = (Some(from), None);
        let mut nodes = vec![(&self.root, Bounds { low, high })];
        let mut buffer = Vec::new();
        while let Some((node, bounds)) = nodes.pop() {
            match node {
                Node::Branch(branch) => {
                    let children = bounds.children(branch).rev();
                    let changed = children.filter(|(child, _)| child.newest > after);
                    nodes.extend(changed.map(|(child, inner)| (&child.node, inner)));
                }
                Node::Leaf(leaf) => {
                    let places = bounds.places(leaf);
                    for place in places.filter(|&place| leaf.newest(place).main > after) {
                        if keys_max == 0 {
                            return Ok(Some(leaf.keys.get(place).to_vec()));
                        }
                        keys_max -= 1;
                        let key = leaf.keys.get(place).joined(&mut buffer);
                        visit(key, leaf.records_after(place, after), leaf.facts(place))?;
                    }
                }
            }
        }
        Ok(None)
    }
}

fn visit_attached(leaves: &[&Leaf], mut visit: impl FnMut(&[u8], i64)) {
    let attached = leaves.iter().flat_map(|leaf| leaf.attached());
    let mut buffer = Vec::new();
    attached.for_each(|(key, lease)| visit(key.joined(&mut buffer), lease));
}

impl Node {
    fn totals_within(&self, bounds: Bounds<'_>) -> SubtreeTotals {
        let none = SubtreeTotals::default();
        match self {
            Node::Leaf(leaf) => {
                let each = bounds.places(leaf).map(|place| leaf.entry_totals(place));
                each.fold(none, SubtreeTotals::plus)
            }
            Node::Branch(branch) => bounds.children(branch).fold(none, |sum, (child, inner)| {
                sum.plus(match inner.is_whole() {
                    true => child.totals,
                    false => child.node.totals_within(inner),
                })
            }),
        }
    }

    fn first_key(&self, bounds: Bounds<'_>) -> Option<SplitKey<'_>> {
        match self {
            Node::Leaf(leaf) => bounds.places(leaf).next().map(|place| leaf.keys.get(place)),
            Node::Branch(branch) => {
                let mut children = bounds.children(branch);
                children.find_map(|(child, inner)| child.node.first_key(inner))
            }
        }
    }
}
