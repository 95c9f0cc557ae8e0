//! Builds a whole tree from records in key order, beginning with the leaves.
//!
//! There are no searches and no node is created twice, so this is several times faster than writing
//! the records one by one.

use std::sync::Arc;

use super::branch::{Branch, Child};
use super::leaf::Leaf;
use super::packed_keys::PackedKeys;
use super::run::{Cursor, Run};
use super::{Index, KeyRecord, Node, RowFacts, SplitKey, separator};

/// Keys in a new leaf and children of a new branch: they are nearly full, with some room to grow.
const LEAF_KEYS: usize = super::leaf::LEAF_KEYS_MAX * 7 / 8;
const LEAF_BYTES: usize = super::leaf::NODE_BYTES_MAX * 7 / 8;
const CHILDREN: usize = super::branch::CHILDREN_MAX * 7 / 8;

/// Below this number of records, a second thread is not worth its start.
pub(crate) const ALONE_MAX: usize = 1 << 15;

impl Index {
    /// Returns an index with the keys of these builders, each of which must be above those of the
    /// one before.
    pub(crate) fn from_parts(parts: impl Iterator<Item = IndexBuilder>) -> Index {
        let leaves = parts.flat_map(IndexBuilder::into_leaves);
        Index {
            root: grow(leaves.collect()),
        }
    }

    /// Returns an index with the records of this one and the newer ones in `runs`, which must be
    /// sorted.
    pub(crate) fn merged(&self, runs: &[Run]) -> Index {
        let largest = runs.iter().max_by_key(|run| run.len());
        let nodes = match largest.and_then(Run::middle) {
            Some(middle) if runs.iter().map(Run::len).sum::<usize>() > ALONE_MAX => {
                self.merge_halves(runs, middle)
            }
            _ => self.merge(runs, b"", None),
        };
        Index { root: grow(nodes) }
    }

    /// Merges the keys below and above `middle` in two threads.
    fn merge_halves(&self, runs: &[Run], middle: &[u8]) -> Vec<Child> {
        std::thread::scope(|scope| {
            let upper = || self.merge(runs, middle, None);
            let other = std::thread::Builder::new().spawn_scoped(scope, upper);
            let mut lower = self.merge(runs, b"", Some(middle));
            // If no thread can be started, this one does both.
            let upper = other.map_or_else(|_| upper(), join);
            lower.extend(upper);
            lower
        })
    }

    /// Returns the leaves for the keys in `[low, high)`.
    fn merge(&self, runs: &[Run], low: &[u8], high: Option<&[u8]>) -> Vec<Child> {
        let mut leaves = IndexBuilder::default();
        let mut old = OldKeys::new(self, low);
        let mut news: Vec<Cursor<'_>> = runs.iter().map(|run| run.cursor(low)).collect();
        let mut buffer = Vec::new();
        loop {
            let old_key = old.key().map(|key| key.joined(&mut buffer));
            let heads = news.iter().filter_map(|new| new.item());
            let heads = heads.map(|(key, _)| key).chain(old_key);
            let Some(key) = heads
                .min()
                .filter(|key| high.is_none_or(|high| *key < high))
            else {
                return leaves.into_leaves();
            };
            leaves.begin(key);
            if old_key == Some(key) {
                let facts = old.facts();
                old.records().for_each(|record| leaves.add(record, facts));
                old.advance();
            }
            while let Some((record, new)) = oldest_of(key, &mut news) {
                leaves.add(record, new.facts());
                new.advance();
            }
        }
    }
}

/// Returns the oldest next record of the key, and the run that contains it.
fn oldest_of<'c, 'r>(
    key: &[u8],
    news: &'c mut [Cursor<'r>],
) -> Option<(KeyRecord, &'c mut Cursor<'r>)> {
    let of_key = news.iter_mut().filter_map(|new| {
        let (found, record) = new.item()?;
        (found == key).then_some((record, new))
    });
    of_key.min_by_key(|(record, _)| record.revision())
}

/// Returns the result of a thread, or continues its panic.
pub(crate) fn join<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    thread
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Walks over the keys of an existing index.
struct OldKeys<'i> {
    leaves: std::vec::IntoIter<&'i Leaf>,
    leaf: Option<&'i Leaf>,
    place: usize,
}

impl<'i> OldKeys<'i> {
    fn new(index: &'i Index, low: &[u8]) -> Self {
        let mut leaves = Vec::new();
        index.root.collect_leaves(&mut leaves);
        let before = leaves.partition_point(|leaf| {
            let last = leaf.len().checked_sub(1).map(|last| leaf.keys.get(last));
            last.is_none_or(|last| last < low.into())
        });
        let mut old = Self {
            leaves: leaves.split_off(before).into_iter(),
            leaf: None,
            place: 0,
        };
        old.leaf = old.leaves.next();
        if let Some(leaf) = old.leaf {
            old.place = leaf.keys.search(low).unwrap_or_else(|place| place);
        }
        old
    }

    fn key(&self) -> Option<SplitKey<'i>> {
        self.leaf.map(|leaf| leaf.keys.get(self.place))
    }

    /// Returns the records of the current key, oldest first.
    fn records(&self) -> impl Iterator<Item = KeyRecord> {
        let leaf = self.leaf.into_iter();
        leaf.flat_map(|leaf| leaf.records(self.place))
    }

    fn facts(&self) -> RowFacts {
        self.leaf
            .map(|leaf| leaf.facts(self.place))
            .unwrap_or_default()
    }

    fn advance(&mut self) {
        self.place += 1;
        if self.leaf.is_some_and(|leaf| self.place == leaf.len()) {
            self.leaf = self.leaves.next();
            self.place = 0;
        }
    }
}

/// Builds an index from keys that are added in order.
#[derive(Default)]
pub(crate) struct IndexBuilder {
    finished: Vec<Child>,
    /// The current leaf, without its keys. These are in one buffer, with the places at which they
    /// end.
    leaf: Leaf,
    keys: Vec<u8>,
    ends: Vec<usize>,
    /// Whether the last key has no record yet.
    begun: bool,
}

impl IndexBuilder {
    /// Begins a key, which must be above all others.
    pub(crate) fn begin(&mut self, key: &[u8]) {
        let is_long = self.keys.len() + key.len() > LEAF_BYTES && self.ends.len() >= 4;
        if self.ends.len() == LEAF_KEYS || is_long {
            self.close();
        }
        self.keys.extend_from_slice(key);
        self.ends.push(self.keys.len());
        self.begun = true;
    }

    /// Adds the next record of the last key.
    pub(crate) fn add(&mut self, record: KeyRecord, facts: RowFacts) {
        if std::mem::take(&mut self.begun) {
            self.leaf.push_key(record, facts, LEAF_KEYS);
        } else {
            self.leaf.push(self.ends.len() - 1, record, facts);
        }
    }

    fn close(&mut self) {
        let key = |i: usize| {
            let start = if i == 0 { 0 } else { self.ends[i - 1] };
            &self.keys[start..self.ends[i]]
        };
        let mut leaf = std::mem::take(&mut self.leaf);
        leaf.finish(PackedKeys::of((0..self.ends.len()).map(key)));
        self.finished.push(Child::of(Node::Leaf(Arc::new(leaf))));
        self.keys.clear();
        self.ends.clear();
    }

    /// Closes the last leaf, and frees the buffer of its keys.
    pub(crate) fn finish(&mut self) {
        if !self.ends.is_empty() {
            self.close();
        }
        self.keys = Vec::new();
    }

    fn into_leaves(mut self) -> Vec<Child> {
        self.finish();
        self.finished
    }
}

/// Builds the branches above these nodes, and returns the root.
fn grow(mut nodes: Vec<Child>) -> Node {
    while nodes.len() > 1 {
        // Branches have about the same size, so none has a single child.
        let branches = nodes.len().div_ceil(CHILDREN);
        let mut rest = nodes.len();
        let mut below = nodes.into_iter();
        nodes = (0..branches)
            .map(|i| {
                let children = rest.div_ceil(branches - i);
                rest -= children;
                branch(below.by_ref().take(children).collect())
            })
            .collect();
    }
    match nodes.pop() {
        Some(root) => root.node,
        None => Node::Leaf(Arc::default()),
    }
}

/// Builds the branch above these nodes, of which there must be at least one.
fn branch(children: Vec<Child>) -> Child {
    let separators: Vec<Vec<u8>> = children
        .windows(2)
        .map(|pair| separator(highest_key(&pair[0].node), lowest_key(&pair[1].node)))
        .collect();
    let branch = Branch {
        separators: PackedKeys::of(separators.iter().map(Vec::as_slice)),
        children,
    };
    Child::of(Node::Branch(Arc::new(branch)))
}

fn lowest_key(node: &Node) -> SplitKey<'_> {
    match node {
        Node::Leaf(leaf) => leaf.keys.get(0),
        Node::Branch(branch) => lowest_key(&branch.children[0].node),
    }
}

fn highest_key(node: &Node) -> SplitKey<'_> {
    match node {
        Node::Leaf(leaf) => leaf.keys.get(leaf.len() - 1),
        Node::Branch(branch) => highest_key(&branch.children[branch.children.len() - 1].node),
    }
}
