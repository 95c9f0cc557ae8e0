//! An interval tree: an AVL tree ordered by range, in which each node knows the highest end in its
//! subtree.
//!
//! Clients choose the ranges and their order, so the tree must be balanced in all cases, and not
//! only on average. Its depth, and that of the recursion here, is at most 1.44 log2 of the number
//! of distinct ranges.

use bytes::Bytes;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// The end of a range. The end of the key space is above all keys.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum High {
    /// The range ends before this key.
    Before(Bytes),
    /// The range has no end.
    End,
}

impl High {
    fn is_above(&self, key: &[u8]) -> bool {
        match self {
            High::Before(high) => key < high.as_ref(),
            High::End => true,
        }
    }
}

/// The last range that a search has visited.
#[derive(Debug)]
pub(crate) struct RangeCursor(Bytes, High);

/// Sets of items for each distinct range.
#[derive(Debug)]
pub(super) struct IntervalTree<T> {
    root: Link<T>,
}

type Link<T> = Option<Box<Node<T>>>;

#[derive(Debug)]
struct Node<T> {
    low: Bytes,
    high: High,
    /// The highest `high` in this subtree.
    high_max: High,
    /// One more than the height of the higher child.
    height: u32,
    left: Link<T>,
    right: Link<T>,
    /// Invariant: not empty.
    items: BTreeSet<T>,
}

impl<T> Default for IntervalTree<T> {
    fn default() -> Self {
        IntervalTree { root: None }
    }
}

impl<T: Copy + Ord> IntervalTree<T> {
    /// Adds `item` under `[low, high)`.
    pub(super) fn insert(&mut self, low: &Bytes, high: &High, item: T) {
        self.root = Some(insert(self.root.take(), low, high, item));
    }

    /// Removes `item` from `[low, high)`, and removes the range if it has no other items.
    pub(super) fn remove(&mut self, low: &Bytes, high: &High, item: T) {
        self.root = remove(self.root.take(), low, high, item);
    }

    /// Visits the items of the ranges that contain `key`, up to one for which `visit` returns false.
    pub(super) fn visit(
        &self,
        key: &[u8],
        after: Option<&RangeCursor>,
        visit: &mut impl FnMut(T) -> bool,
    ) -> Option<RangeCursor> {
        search(&self.root, key, after, visit).break_value()
    }

    #[cfg(test)]
    pub(super) fn height(&self) -> u32 {
        height(&self.root)
    }
}

fn search<T: Copy>(
    link: &Link<T>,
    key: &[u8],
    after: Option<&RangeCursor>,
    visit: &mut impl FnMut(T) -> bool,
) -> ControlFlow<RangeCursor> {
    let Some(node) = link.as_ref().filter(|node| node.high_max.is_above(key)) else {
        return ControlFlow::Continue(());
    };
    if after.is_some_and(|RangeCursor(low, high)| node.compare(low, high).is_ge()) {
        return search(&node.right, key, after, visit);
    }
    search(&node.left, key, after, visit)?;
    if key < node.low.as_ref() {
        return ControlFlow::Continue(());
    }
    if node.high.is_above(key) {
        let mut goes_on = true;
        for item in &node.items {
            goes_on &= visit(*item);
        }
        if !goes_on {
            return ControlFlow::Break(RangeCursor(node.low.clone(), node.high.clone()));
        }
    }
    search(&node.right, key, None, visit)
}

fn insert<T: Ord>(link: Link<T>, low: &Bytes, high: &High, item: T) -> Box<Node<T>> {
    let Some(mut node) = link else {
        return Box::new(Node {
            low: low.clone(),
            high: high.clone(),
            high_max: high.clone(),
            height: 1,
            left: None,
            right: None,
            items: BTreeSet::from([item]),
        });
    };
    match node.compare(low, high) {
        Ordering::Equal => {
            node.items.insert(item);
            return node;
        }
        Ordering::Less => node.left = Some(insert(node.left.take(), low, high, item)),
        Ordering::Greater => node.right = Some(insert(node.right.take(), low, high, item)),
    }
    balance(node)
}

fn remove<T: Ord>(link: Link<T>, low: &Bytes, high: &High, item: T) -> Link<T> {
    let mut node = link?;
    match node.compare(low, high) {
        Ordering::Less => node.left = remove(node.left.take(), low, high, item),
        Ordering::Greater => node.right = remove(node.right.take(), low, high, item),
        Ordering::Equal => {
            node.items.remove(&item);
            if node.items.is_empty() {
                return join(node.left.take(), node.right.take());
            }
        }
    }
    Some(balance(node))
}

/// Joins two trees. All ranges in `left` are before those in `right`, and their heights differ by
/// at most one.
fn join<T>(left: Link<T>, right: Link<T>) -> Link<T> {
    let Some(right) = right else { return left };
    let (mut first, rest) = take_first(right);
    first.left = left;
    first.right = rest;
    Some(balance(first))
}

fn take_first<T>(mut node: Box<Node<T>>) -> (Box<Node<T>>, Link<T>) {
    match node.left.take() {
        None => {
            let rest = node.right.take();
            (node, rest)
        }
        Some(left) => {
            let (first, rest) = take_first(left);
            node.left = rest;
            (first, Some(balance(node)))
        }
    }
}

/// Balances a node whose children are balanced, and updates its height and its highest end.
fn balance<T>(mut node: Box<Node<T>>) -> Box<Node<T>> {
    let (left, right) = (height(&node.left), height(&node.right));
    if left > right + 1 {
        let child = node.left.take().expect("the higher side");
        let inner_is_higher = height(&child.right) > height(&child.left);
        node.left = Some(if inner_is_higher {
            rotate_left(child)
        } else {
            child
        });
        rotate_right(node)
    } else if right > left + 1 {
        let child = node.right.take().expect("the higher side");
        let inner_is_higher = height(&child.left) > height(&child.right);
        node.right = Some(if inner_is_higher {
            rotate_right(child)
        } else {
            child
        });
        rotate_left(node)
    } else {
        node.refresh();
        node
    }
}

fn rotate_left<T>(mut node: Box<Node<T>>) -> Box<Node<T>> {
    let Some(mut top) = node.right.take() else {
        return node;
    };
    node.right = top.left.take();
    node.refresh();
    top.left = Some(node);
    top.refresh();
    top
}

fn rotate_right<T>(mut node: Box<Node<T>>) -> Box<Node<T>> {
    let Some(mut top) = node.left.take() else {
        return node;
    };
    node.left = top.right.take();
    node.refresh();
    top.right = Some(node);
    top.refresh();
    top
}

fn height<T>(link: &Link<T>) -> u32 {
    link.as_ref().map_or(0, |node| node.height)
}

impl<T> Node<T> {
    /// Compares a range with that of this node.
    fn compare(&self, low: &Bytes, high: &High) -> Ordering {
        low.cmp(&self.low).then_with(|| high.cmp(&self.high))
    }

    fn refresh(&mut self) {
        self.height = 1 + height(&self.left).max(height(&self.right));
        let children = [&self.left, &self.right];
        let highest = children
            .into_iter()
            .flatten()
            .map(|child| &child.high_max)
            .max();
        self.high_max = highest
            .max(Some(&self.high))
            .expect("its own at least")
            .clone();
    }
}
