//! The branches of the index: nodes whose children are other nodes, with totals for the subtree of
//! each child.

use std::sync::Arc;

use super::leaf::{Leaf, NODE_BYTES_MAX};
use super::packed_keys::PackedKeys;
use super::{Node, SplitKey, SubtreeTotals};

/// A branch with more children is split. This number is small, because copying a branch changes the
/// reference count of each child.
pub(crate) const CHILDREN_MAX: usize = 16;

/// Children in key order.
#[derive(Debug, Default)]
pub(crate) struct Branch {
    /// `separators[i]` is at most the first key below `children[i + 1]`, and above every key below
    /// `children[i]`.
    pub(crate) separators: PackedKeys,
    pub(crate) children: Vec<Child>,
}

/// A subtree, with the data that its parent keeps about it.
#[derive(Debug, Clone)]
pub(crate) struct Child {
    pub(crate) node: Node,
    pub(crate) totals: SubtreeTotals,
    /// The highest `main` of the records in the subtree, or a higher number.
    pub(crate) newest: i64,
}

impl Branch {
    /// Returns the child that contains the key, or to which it would be added.
    pub(crate) fn child_of(&self, key: &[u8]) -> usize {
        match self.separators.search(key) {
            Ok(i) => i + 1,
            Err(i) => i,
        }
    }

    /// Returns the branch for writing. It is copied if a view shares it.
    pub(crate) fn own(branch: &mut Arc<Branch>) -> &mut Branch {
        if Arc::get_mut(branch).is_none() {
            branch.fetch_counts();
            let separators = branch.separators.clone();
            *branch = Arc::new(Branch {
                separators,
                children: branch.children.clone(),
            });
        }
        Arc::get_mut(branch).expect("the branch was just made, or is not shared")
    }

    /// Reads the reference counts of all children, so that they are in the processor's cache.
    /// Cloning the children changes these counts one after the other and would wait for memory each
    /// time, while these reads wait together.
    fn fetch_counts(&self) {
        let counts = self.children.iter().map(|child| match &child.node {
            Node::Leaf(leaf) => Arc::strong_count(leaf),
            Node::Branch(branch) => Arc::strong_count(branch),
        });
        std::hint::black_box(counts.sum::<usize>());
    }

    pub(crate) fn insert(&mut self, i: usize, separator: &[u8], child: Child) {
        self.separators = self.separators.inserted(i - 1, separator);
        super::reserve(&mut self.children, 1, 1);
        self.children.insert(i, child);
    }

    pub(crate) fn totals(&self) -> SubtreeTotals {
        self.children
            .iter()
            .fold(SubtreeTotals::default(), |sum, child| {
                sum.plus(child.totals)
            })
    }

    pub(crate) fn newest(&self) -> i64 {
        self.children
            .iter()
            .map(|child| child.newest)
            .max()
            .unwrap_or(0)
    }

    pub(crate) fn is_too_large(&self) -> bool {
        self.children.len() > CHILDREN_MAX
            || (self.separators.byte_len() > NODE_BYTES_MAX && self.children.len() >= 4)
    }

    /// Moves the children from `at` on to a new branch, and returns it with the separator between
    /// the two.
    pub(crate) fn split_off(&mut self, at: usize) -> (Vec<u8>, Branch) {
        let between = self.separators.get(at - 1).to_vec();
        let separators = self.separators.sliced(at..self.separators.len());
        self.separators = self.separators.sliced(0..at - 1);
        let children = self.children.split_off(at);
        (
            between,
            Branch {
                separators,
                children,
            },
        )
    }

    /// Removes children without keys, and merges small neighbours. The branch may end up without
    /// children.
    pub(crate) fn tidy(&mut self) {
        let mut i = 0;
        while i < self.children.len() {
            let superfluous = self.children[i].node.is_empty() || self.join_with_left(i);
            if superfluous {
                self.remove(i);
            } else {
                i += 1;
            }
        }
    }

    /// Removes a child. Its left neighbour, or the right one if there is none, takes over its
    /// range.
    fn remove(&mut self, i: usize) {
        self.children.remove(i);
        if self.separators.len() > 0 {
            self.separators = self.separators.removed(i.saturating_sub(1));
        }
    }

    /// Merges child `i` into the child before it, if one node is enough for both.
    fn join_with_left(&mut self, i: usize) -> bool {
        if i == 0 {
            return false;
        }
        let joined = match (&self.children[i - 1].node, &self.children[i].node) {
            (Node::Leaf(left), Node::Leaf(right)) if left.may_join(right) => {
                Node::Leaf(Arc::new(Leaf::join(left, right)))
            }
            (Node::Branch(left), Node::Branch(right)) if left.may_join(right) => {
                Node::Branch(Arc::new(left.join(self.separators.get(i - 1), right)))
            }
            _ => return false,
        };
        let right = (self.children[i].totals, self.children[i].newest);
        let left = &mut self.children[i - 1];
        left.node = joined;
        left.totals = left.totals.plus(right.0);
        left.newest = left.newest.max(right.1);
        true
    }

    fn may_join(&self, right: &Branch) -> bool {
        self.children.len() + right.children.len() <= CHILDREN_MAX / 2
            && self.separators.byte_len() + right.separators.byte_len() <= NODE_BYTES_MAX
    }

    fn join(&self, between: SplitKey<'_>, right: &Branch) -> Branch {
        Branch {
            separators: self.separators.joined(Some(between), &right.separators),
            children: [self.children.as_slice(), &right.children].concat(),
        }
    }

    pub(crate) fn memory(&self) -> usize {
        let below = self
            .children
            .iter()
            .map(|child| child.node.memory())
            .sum::<usize>();
        size_of::<Self>()
            + self.separators.memory()
            + self.children.capacity() * size_of::<Child>()
            + below
    }
}
