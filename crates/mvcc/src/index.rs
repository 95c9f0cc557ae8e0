//! The index: an ordered tree in memory with the records of each key. Readers use it without locks.
//!
//! This is a B+tree whose nodes are reference counted. The owner changes unshared nodes in place
//! and copies the others. So cloning an [`Index`] takes no time and gives a reader an index that
//! never changes, and each node is copied at most once between two clones. Each branch has totals
//! for the subtree of each child: the keys that exist now, the keys that a compaction may shorten,
//! the bytes and checksums of their rows, and the newest revision. So counting the keys of a range only visits subtrees that have changed
//! after the given revision, which are none for the current one, and a compaction skips subtrees
//! without work.

mod branch;
mod build;
mod history;
mod leaf;
mod older;
mod packed_keys;
mod record;
mod run;
mod sparse;
mod split_key;
mod survey;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::Arc;

use branch::{Branch, Child};
pub(crate) use build::{ALONE_MAX, IndexBuilder, join};
use leaf::Leaf;
pub(crate) use leaf::RecordSpan;
pub(crate) use packed_keys::common;
pub(crate) use record::{KeyRecord, RowFacts};
pub(crate) use run::Run;
pub(crate) use split_key::SplitKey;

use crate::{KeyRange, RecordKey, Revision};

/// Keys in order, each with the records that were not compacted.
#[derive(Debug, Clone)]
pub(crate) struct Index {
    root: Node,
}

/// The effect of a change on its key.
#[derive(Debug, Clone, Copy)]
pub(crate) enum IndexWrite {
    /// Creates the key, or changes it.
    Put(Revision),
    /// Deletes the key.
    Delete(Revision),
}

impl IndexWrite {
    pub(crate) fn record(self, newest: Option<&KeyRecord>) -> KeyRecord {
        match self {
            IndexWrite::Put(revision) => KeyRecord::put(revision, newest),
            IndexWrite::Delete(revision) => KeyRecord::tombstone(revision),
        }
    }
}

/// The direction of a walk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Up,
    Down,
}

impl Direction {
    /// Passes the items to `visit`, beginning at the front or at the back.
    fn run<T>(
        self,
        mut items: impl DoubleEndedIterator<Item = T>,
        visit: impl FnMut(T) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        match self {
            Direction::Up => items.try_for_each(visit),
            Direction::Down => items.rev().try_for_each(visit),
        }
    }
}

/// Sums over the keys of a subtree.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SubtreeTotals {
    /// Keys that exist now, because their newest record is a put.
    pub(crate) live: u64,
    /// Keys that have more than a single put, which a compaction may shorten.
    pub(crate) stale: u64,
    /// Length of the newest rows of the keys that exist.
    pub(crate) live_bytes: u64,
    /// Length of all rows.
    pub(crate) bytes: u64,
    /// Length of the keys that exist.
    pub(crate) key_bytes: u64,
    /// See [`View::key_memory`](crate::View::key_memory).
    pub(crate) memory: u64,
    /// A sum over the checksums of the newest rows of the keys that exist. Members compare it, so
    /// it must never be computed in another way.
    pub(crate) digest: u64,
}

impl SubtreeTotals {
    fn plus(self, other: SubtreeTotals) -> SubtreeTotals {
        SubtreeTotals {
            live: self.live + other.live,
            stale: self.stale + other.stale,
            live_bytes: self.live_bytes + other.live_bytes,
            bytes: self.bytes + other.bytes,
            key_bytes: self.key_bytes + other.key_bytes,
            memory: self.memory + other.memory,
            digest: self.digest.wrapping_add(other.digest),
        }
    }

    fn replace(&mut self, before: SubtreeTotals, after: SubtreeTotals) {
        let others = SubtreeTotals {
            live: self.live - before.live,
            stale: self.stale - before.stale,
            live_bytes: self.live_bytes - before.live_bytes,
            bytes: self.bytes - before.bytes,
            key_bytes: self.key_bytes - before.key_bytes,
            memory: self.memory - before.memory,
            digest: self.digest.wrapping_sub(before.digest),
        };
        *self = others.plus(after);
    }
}

#[derive(Debug, Clone)]
enum Node {
    Leaf(Arc<Leaf>),
    Branch(Arc<Branch>),
}

/// The effect of a write on a subtree.
struct Written {
    record: KeyRecord,
    before: SubtreeTotals,
    after: SubtreeTotals,
    /// The new right neighbour after a split, and the separator between the two.
    split: Option<(Vec<u8>, Node)>,
}

/// The bounds of a walk within a subtree. `None` if they do not limit this side of the subtree.
#[derive(Clone, Copy)]
struct Bounds<'k> {
    low: Option<&'k [u8]>,
    high: Option<&'k [u8]>,
}

impl Default for Index {
    fn default() -> Self {
        Self {
            root: Node::Leaf(Arc::default()),
        }
    }
}

impl Index {
    /// Adds the record that `make` derives from the key's newest one and its lease, and returns it.
    /// The records of a key must come in revision order.
    pub(crate) fn write(
        &mut self,
        key: &[u8],
        make: impl FnOnce(Option<(&KeyRecord, i64)>) -> (KeyRecord, RowFacts),
    ) -> KeyRecord {
        let written = self.root.write(key, make);
        if let Some((separator, right)) = written.split {
            let left = std::mem::replace(&mut self.root, Node::Leaf(Arc::default()));
            let mut root = Branch::default();
            root.children.push(Child::of(left));
            root.insert(1, &separator, Child::of(right));
            self.root = Node::Branch(Arc::new(root));
        }
        written.record
    }

    /// Returns the leaf that contains the key, or to which it would be added.
    fn leaf_of(&self, key: &[u8]) -> &Leaf {
        let mut node = &self.root;
        loop {
            match node {
                Node::Branch(branch) => node = &branch.children[branch.child_of(key)].node,
                Node::Leaf(leaf) => return leaf,
            }
        }
    }

    /// Returns the record of a key that a read at `at` sees.
    pub(crate) fn get(&self, key: &[u8], at: i64) -> Option<KeyRecord> {
        let leaf = self.leaf_of(key);
        leaf.at(leaf.keys.search(key).ok()?, at)
    }

    /// Returns how many keys of the range exist at `at`.
    pub(crate) fn count(&self, range: KeyRange<'_>, at: i64) -> u64 {
        let Ok(count) = self.count_within(range, at, &mut || Ok::<(), Infallible>(()));
        count
    }

    /// Like [`Index::count`], but calls `check_limit` before each leaf that must be visited. These
    /// are few for the newest revision, but may be all for an older one.
    pub(crate) fn count_within<E>(
        &self,
        range: KeyRange<'_>,
        at: i64,
        check_limit: &mut impl FnMut() -> Result<(), E>,
    ) -> Result<u64, E> {
        match (range, Bounds::of(range)) {
            (KeyRange::Single(key), _) => Ok(u64::from(self.get(key, at).is_some())),
            (_, Some(bounds)) => self.root.count(bounds, at, check_limit),
            (_, None) => Ok(0),
        }
    }

    /// Visits the keys of the range in this direction, with the record that a read at `at` sees.
    /// `Break` ends the walk.
    pub(crate) fn walk<'t>(
        &'t self,
        range: KeyRange<'t>,
        at: i64,
        direction: Direction,
        mut visit: impl FnMut(SplitKey<'t>, KeyRecord) -> ControlFlow<()>,
    ) {
        if let KeyRange::Single(key) = range {
            if let Some(record) = self.get(key, at) {
                let _ended = visit(key.into(), record);
            }
        } else if let Some(bounds) = Bounds::of(range) {
            let _ended = self.root.walk(bounds, at, direction, &mut visit);
        }
    }

    /// Drops the records that a compaction at `compacted` supersedes: those below it, except for
    /// the records that a read at `compacted` sees.
    ///
    /// Begins at the key `from`, and stops after about `budget` records and leaves. Returns the key
    /// at which to continue, `None` at the end. The record keys of dropped records are added to
    /// `dropped`, the oldest of each key first.
    pub(crate) fn trim(
        &mut self,
        from: &[u8],
        compacted: i64,
        mut budget: usize,
        dropped: &mut Vec<RecordKey>,
    ) -> Option<Vec<u8>> {
        assert!(budget > 0, "a step that may do nothing would never end");
        let next = self.root.trim(Some(from), compacted, &mut budget, dropped);
        while let Node::Branch(branch) = &self.root {
            match branch.children.as_slice() {
                [] => self.root = Node::Leaf(Arc::default()),
                [only] => self.root = only.node.clone(),
                _ => break,
            }
        }
        next
    }

    pub(crate) fn totals(&self) -> SubtreeTotals {
        self.root.totals()
    }

    /// Returns the bytes of memory that this crate has allocated for the index.
    pub(crate) fn memory(&self) -> usize {
        self.root.memory()
    }
}

impl Child {
    fn of(node: Node) -> Self {
        let newest = match &node {
            Node::Leaf(leaf) => {
                let mains = (0..leaf.len()).map(|place| leaf.newest(place).main);
                mains.max().unwrap_or(0)
            }
            Node::Branch(branch) => branch.newest(),
        };
        Self {
            totals: node.totals(),
            newest,
            node,
        }
    }
}

impl<'k> Bounds<'k> {
    /// Returns `None` if the range is empty.
    fn of(range: KeyRange<'k>) -> Option<Self> {
        match range {
            KeyRange::From(low) => Some(Self {
                low: Some(low),
                high: None,
            }),
            KeyRange::Span { low, high } if low < high => Some(Self {
                low: Some(low),
                high: Some(high),
            }),
            KeyRange::Span { .. } | KeyRange::Single(_) => None,
        }
    }

    /// Returns the children of a branch that overlap the bounds, each with the bounds within it.
    fn children<'t>(
        self,
        branch: &'t Branch,
    ) -> impl DoubleEndedIterator<Item = (&'t Child, Bounds<'k>)> {
        let first = self.low.map_or(0, |low| branch.child_of(low));
        let last = self
            .high
            .map_or(branch.children.len() - 1, |high| branch.child_of(high));
        (first..=last).map(move |i| {
            let low = self.low.filter(|_| i == first);
            let high = self.high.filter(|_| i == last);
            (&branch.children[i], Bounds { low, high })
        })
    }

    /// Returns the places in a leaf that are inside the bounds.
    fn places(self, leaf: &Leaf) -> std::ops::Range<usize> {
        let place = |key| leaf.keys.search(key).unwrap_or_else(|place| place);
        self.low.map_or(0, place)..self.high.map_or(leaf.len(), place)
    }

    fn is_whole(self) -> bool {
        self.low.is_none() && self.high.is_none()
    }
}

/// Recursion is only a few levels deep, because every branch except the root has many children.
impl Node {
    fn write(
        &mut self,
        key: &[u8],
        make: impl FnOnce(Option<(&KeyRecord, i64)>) -> (KeyRecord, RowFacts),
    ) -> Written {
        match self {
            Node::Leaf(leaf) => {
                let (record, before, after) = Leaf::write(leaf, key, make);
                Written {
                    record,
                    before,
                    after,
                    split: Node::split_leaf(leaf, key),
                }
            }
            Node::Branch(branch) => {
                let branch = Branch::own(branch);
                let i = branch.child_of(key);
                let child = &mut branch.children[i];
                let mut written = child.node.write(key, make);
                child.totals.replace(written.before, written.after);
                child.newest = child.newest.max(written.record.main);
                if let Some((separator, right)) = written.split.take() {
                    *child = Child::of(child.node.clone());
                    branch.insert(i + 1, &separator, Child::of(right));
                    written.split = Node::split_branch(branch, i + 1);
                }
                written
            }
        }
    }

    /// Splits a leaf if writing `key` has made it too large.
    fn split_leaf(leaf: &mut Arc<Leaf>, key: &[u8]) -> Option<(Vec<u8>, Node)> {
        if !leaf.is_too_large() {
            return None;
        }
        let len = leaf.len();
        // If keys are written in order, the left leaf stays full.
        let at_end = leaf.keys.get(len - 1) == key.into();
        let at = if at_end { len - 1 } else { len / 2 };
        let leaf = Arc::get_mut(leaf).expect("a leaf that has just grown is not shared");
        let right = leaf.split_off(at);
        let separator = separator(leaf.keys.get(at - 1), right.keys.get(0));
        Some((separator, Node::Leaf(Arc::new(right))))
    }

    /// Splits a branch if the new child at `grown` has made it too large.
    fn split_branch(branch: &mut Branch, grown: usize) -> Option<(Vec<u8>, Node)> {
        if !branch.is_too_large() {
            return None;
        }
        let len = branch.children.len();
        let at = if grown == len - 1 { len - 2 } else { len / 2 };
        let (separator, right) = branch.split_off(at);
        Some((separator, Node::Branch(Arc::new(right))))
    }

    fn count<E>(
        &self,
        bounds: Bounds<'_>,
        at: i64,
        check_limit: &mut impl FnMut() -> Result<(), E>,
    ) -> Result<u64, E> {
        match self {
            Node::Leaf(leaf) => {
                check_limit()?;
                let alive = |&place: &usize| leaf.at(place, at).is_some();
                Ok(bounds.places(leaf).filter(alive).count() as u64)
            }
            Node::Branch(branch) => {
                let counts = bounds.children(branch).map(|(child, bounds)| {
                    if bounds.is_whole() && child.newest <= at {
                        Ok(child.totals.live)
                    } else {
                        child.node.count(bounds, at, check_limit)
                    }
                });
                counts.sum()
            }
        }
    }

    fn walk<'t>(
        &'t self,
        bounds: Bounds<'_>,
        at: i64,
        direction: Direction,
        visit: &mut impl FnMut(SplitKey<'t>, KeyRecord) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        match self {
            Node::Leaf(leaf) => {
                direction.run(bounds.places(leaf), |place| match leaf.at(place, at) {
                    Some(record) => visit(leaf.keys.get(place), record),
                    None => ControlFlow::Continue(()),
                })
            }
            Node::Branch(branch) => direction.run(bounds.children(branch), |(child, inner)| {
                // Otherwise each further delete of a range would pass all of its tombstones again.
                if child.totals.live == 0 && child.newest <= at {
                    return ControlFlow::Continue(());
                }
                child.node.walk(inner, at, direction, visit)
            }),
        }
    }

    fn trim(
        &mut self,
        from: Option<&[u8]>,
        compacted: i64,
        budget: &mut usize,
        dropped: &mut Vec<RecordKey>,
    ) -> Option<Vec<u8>> {
        /// The cost of searching a leaf, as a number of records.
        const LEAF_COST: usize = 8;
        match self {
            Node::Leaf(leaf) => {
                let place = |key: &[u8]| leaf.keys.search(key).unwrap_or_else(|place| place);
                let from = from.map_or(0, place);
                let unfinished = Leaf::trim(leaf, from, compacted, budget, dropped);
                *budget = budget.saturating_sub(LEAF_COST);
                unfinished.map(|place| leaf.keys.get(place).to_vec())
            }
            Node::Branch(branch) => {
                let branch = Branch::own(branch);
                let next = Node::trim_children(branch, from, compacted, budget, dropped);
                branch.tidy();
                next
            }
        }
    }

    fn trim_children(
        branch: &mut Branch,
        from: Option<&[u8]>,
        compacted: i64,
        budget: &mut usize,
        dropped: &mut Vec<RecordKey>,
    ) -> Option<Vec<u8>> {
        let first = from.map_or(0, |from| branch.child_of(from));
        for i in first..branch.children.len() {
            let child = &mut branch.children[i];
            if child.totals.stale == 0 {
                continue;
            }
            if *budget == 0 && i > first {
                return Some(branch.separators.get(i - 1).to_vec());
            }
            let from = from.filter(|_| i == first);
            let next = child.node.trim(from, compacted, budget, dropped);
            child.totals = child.node.totals();
            if next.is_some() {
                return next;
            }
        }
        None
    }

    fn totals(&self) -> SubtreeTotals {
        match self {
            Node::Leaf(leaf) => leaf.totals(),
            Node::Branch(branch) => branch.totals(),
        }
    }

    /// Adds the leaves of the subtree in key order. An empty tree has none.
    fn collect_leaves<'t>(&'t self, leaves: &mut Vec<&'t Leaf>) {
        match self {
            Node::Leaf(leaf) if leaf.len() == 0 => {}
            Node::Leaf(leaf) => leaves.push(leaf),
            Node::Branch(branch) => {
                let nodes = branch.children.iter().map(|child| &child.node);
                nodes.for_each(|node| node.collect_leaves(leaves));
            }
        }
    }

    fn is_empty(&self) -> bool {
        match self {
            Node::Leaf(leaf) => leaf.len() == 0,
            Node::Branch(branch) => branch.children.is_empty(),
        }
    }

    fn memory(&self) -> usize {
        match self {
            Node::Leaf(leaf) => leaf.memory(),
            Node::Branch(branch) => branch.memory(),
        }
    }
}

/// Returns the shortest key that is above `left` and not above `right`.
fn separator(left: SplitKey<'_>, right: SplitKey<'_>) -> Vec<u8> {
    right.bytes().take(left.common(right) + 1).collect()
}

/// Makes room for `needed` more elements. If this must allocate, it allocates for only `spare`
/// elements, because the index must stay small.
fn reserve<T>(vec: &mut Vec<T>, needed: usize, spare: usize) {
    if vec.capacity() - vec.len() < needed {
        vec.reserve_exact(needed.max(spare));
    }
}
