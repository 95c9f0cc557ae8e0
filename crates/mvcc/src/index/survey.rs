//! What the index can tell of the rows without reading them: sizes, leases, and recent changes.

use super::leaf::Leaf;
use super::{Bounds, Index, KeyRecord, Node, RowFacts, SubtreeTotals};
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
    pub(crate) fn first_key(&self, range: KeyRange<'_>) -> Option<&[u8]> {
        self.root.first_key(Bounds::of(range)?)
    }

    /// Returns the newest record of a key, even if it is a tombstone, and the facts of its row.
    pub(crate) fn newest(&self, key: &[u8]) -> Option<(KeyRecord, RowFacts)> {
        let leaf = self.leaf_of(key);
        let place = leaf.keys.search(key).ok()?;
        Some((*leaf.newest(place), leaf.facts(place)))
    }

    /// Visits the keys that are attached to a lease, in order.
    pub(crate) fn attached(&self, mut visit: impl FnMut(&[u8], i64)) {
        let mut leaves = Vec::new();
        self.root.collect_leaves(&mut leaves);
        let attached = leaves.into_iter().flat_map(Leaf::attached);
        attached.for_each(|(key, lease)| visit(key, lease));
    }

    /// Visits the keys that have changed after the main revision `after`, in order, with their
    /// records since then and the facts of the last one. Skips subtrees without such a change.
    pub(crate) fn changed<E>(
        &self,
        after: i64,
        mut visit: impl FnMut(&[u8], &[KeyRecord], RowFacts) -> Result<(), E>,
    ) -> Result<(), E> {
        let (mut nodes, mut records) = (vec![&self.root], Vec::new());
        while let Some(node) = nodes.pop() {
            match node {
                Node::Branch(branch) => {
                    let changed = branch.children.iter().filter(|child| child.newest > after);
                    nodes.extend(changed.rev().map(|child| &child.node));
                }
                Node::Leaf(leaf) => {
                    for place in (0..leaf.len()).filter(|&place| leaf.newest(place).main > after) {
                        records.clear();
                        records.extend(leaf.records(place).filter(|record| record.main > after));
                        visit(leaf.keys.get(place), &records, leaf.facts(place))?;
                    }
                }
            }
        }
        Ok(())
    }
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

    fn first_key(&self, bounds: Bounds<'_>) -> Option<&[u8]> {
        match self {
            Node::Leaf(leaf) => bounds.places(leaf).next().map(|place| leaf.keys.get(place)),
            Node::Branch(branch) => {
                let mut children = bounds.children(branch);
                children.find_map(|(child, inner)| child.node.first_key(inner))
            }
        }
    }
}
