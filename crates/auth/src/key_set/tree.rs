//! The permissions of a user in the shape in which etcd searches them.
//!
//! A range whose end is before its start has no keys, but may be part of a transaction that writes.
//! So all members must agree on whether it is allowed, and in etcd that depends on this shape: a
//! red-black tree, filled in the order of the roles and of their permissions.

use super::Span;

const LEFT: usize = 0;
const RIGHT: usize = 1;

/// Where a range goes among those with the same start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ties {
    /// Behind them, up to etcd 3.6.
    Last,
    /// By its end, since etcd 3.7.
    ByEnd,
}

/// A red-black tree of ranges, ordered by their starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Tree(Option<Box<Node>>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Node {
    span: Span,
    is_red: bool,
    children: [Tree; 2],
}

impl Tree {
    pub(super) fn of(spans: &[Span], ties: Ties) -> Tree {
        let mut tree = Tree::default();
        for span in spans {
            tree.insert(span.clone(), ties);
            tree.paint(false);
        }
        tree
    }

    /// Whether the search for the range from `key` back to `end` finds a permission for `key`. It
    /// does not look below a permission that lies between the two.
    pub(super) fn finds(&self, key: &[u8], end: &[u8]) -> bool {
        let Some(node) = &self.0 else {
            return false;
        };
        if *key < *node.span.low {
            return node.children[LEFT].finds(key, end);
        }
        node.span.high.as_ref().is_none_or(|high| *key < **high)
            || (*node.span.low < *end && node.children.iter().any(|below| below.finds(key, end)))
    }

    fn insert(&mut self, span: Span, ties: Ties) {
        let Some(node) = &mut self.0 else {
            self.0 = Some(Box::new(Node {
                span,
                is_red: true,
                children: Default::default(),
            }));
            return;
        };
        let side = match order(&span, ties) < order(&node.span, ties) {
            true => LEFT,
            false => RIGHT,
        };
        let other = 1 - side;
        node.children[side].insert(span, ties);
        let Some(red_side) = node.children[side].red_below_red() else {
            return;
        };
        node.is_red = true;
        if node.children[other].is_red() {
            node.children
                .iter_mut()
                .for_each(|child| child.paint(false));
            return;
        }
        if red_side == other {
            node.children[side].lift(other);
        }
        self.lift(side);
        self.paint(false);
    }

    /// The side of a red child, if the root is red too.
    fn red_below_red(&self) -> Option<usize> {
        let root = self.0.as_ref().filter(|root| root.is_red)?;
        root.children.iter().position(Tree::is_red)
    }

    /// Rotates the tree, so that the child on this side becomes its root.
    fn lift(&mut self, side: usize) {
        let mut root = self.0.take().expect("the tree has a root");
        let child = root.children[side].0.take();
        let mut child = child.expect("the red child is on this side");
        root.children[side] = std::mem::take(&mut child.children[1 - side]);
        child.children[1 - side] = Tree(Some(root));
        self.0 = Some(child);
    }

    fn is_red(&self) -> bool {
        self.0.as_ref().is_some_and(|root| root.is_red)
    }

    fn paint(&mut self, is_red: bool) {
        if let Some(root) = &mut self.0 {
            root.is_red = is_red;
        }
    }
}

fn order(span: &Span, ties: Ties) -> impl Ord {
    // A range without an end comes after all others.
    let end = (span.high.is_none(), &span.high);
    (&span.low, (ties == Ties::ByEnd).then_some(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(keys: &str) -> Tree {
        let span = |key: char| Span {
            low: key.to_string().into(),
            high: Some(format!("{key}~").into()),
        };
        Tree::of(&keys.chars().map(span).collect::<Vec<_>>(), Ties::ByEnd)
    }

    /// Red nodes are capitals.
    fn shape(tree: &Tree) -> String {
        let Some(node) = &tree.0 else {
            return "-".to_owned();
        };
        let key = match node.is_red {
            true => node.span.low[0].to_ascii_uppercase(),
            false => node.span.low[0],
        };
        match node.children.each_ref().map(shape) {
            [left, right] if left == "-" && right == "-" => char::from(key).to_string(),
            [left, right] => format!("({left} {} {right})", char::from(key)),
        }
    }

    #[test]
    fn the_tree_is_balanced_by_the_usual_rules() {
        for keys in ["abc", "acb", "cab", "cba"] {
            assert_eq!(shape(&tree(keys)), "(A b C)");
        }
        assert_eq!(shape(&tree("abcd")), "(a b (- c D))");
        assert_eq!(shape(&tree("abcdefgh")), "((a B c) d (e F (- g H)))");
    }

    #[test]
    fn a_permission_between_the_ends_hides_those_below_it() {
        assert!(tree("db").finds(b"d", b"a"));
        assert!(!tree("bd").finds(b"d", b"a"));
        assert!(tree("bd").finds(b"d", b"c"));
        assert!(!tree("bd").finds(b"e", b"c"));
    }
}
