//! Walks over trees whose pages may be damaged.

use std::fs::File;

use ferrod_env::DiskFile as _;

use super::PageDamage;
use super::meta::{Meta, Tree};
use super::page::{self, PageKind, TreePage};
use super::places::Places;

/// The maximum depth that LMDB allows, more than the largest file needs.
const DEPTH_MAX: u16 = 32;
/// The root of an empty tree in LMDB.
const NO_PAGE: u64 = u64::MAX;

/// A file of trees, and the use of the pages that have been visited.
pub(super) struct Trees {
    file: File,
    page_bytes: usize,
    pub(super) places: Places,
}

/// One entry of a tree.
pub(super) struct TreeEntry<'n> {
    /// The number of its page.
    pub(super) page: u64,
    pub(super) key: &'n [u8],
    /// The kind of `data`, if it is not a plain value.
    pub(super) flags: u16,
    pub(super) data: &'n [u8],
}

type Visit<'v> = dyn FnMut(&mut Places, &TreeEntry<'_>) -> Result<(), PageDamage> + 'v;

/// The state of a walk over one tree.
struct Walk<'v> {
    /// The pages and entries that were visited, to be compared with the tree's record.
    seen: Tree,
    /// The next key must be above this one. If the second field is set, it may also be equal.
    bound: Option<(Vec<u8>, bool)>,
    visit: &'v mut Visit<'v>,
}

impl Trees {
    pub(super) fn new(file: File, meta: &Meta) -> Result<Self, PageDamage> {
        let file_pages = file.metadata()?.len() / meta.page_bytes as u64;
        let places = Places::new(file_pages, meta.last_page);
        Ok(Self {
            file,
            page_bytes: meta.page_bytes,
            places,
        })
    }

    /// Visits one tree in key order, and compares it with its record and with `flags`.
    pub(super) fn walk<'v>(
        &mut self,
        name: &str,
        tree: &Tree,
        flags: u16,
        visit: &'v mut Visit<'v>,
    ) -> Result<(), PageDamage> {
        let damage = |reason| {
            Err(PageDamage::Tree {
                tree: name.into(),
                reason,
            })
        };
        let seen = Tree {
            flags,
            root: tree.root,
            depth: tree.depth,
            ..Tree::default()
        };
        let mut walk = Walk {
            seen,
            bound: None,
            visit,
        };
        match (tree.root, tree.depth) {
            (NO_PAGE, 0) => {}
            (_, 1..=DEPTH_MAX) => self.subtree(tree.root, tree.depth, &mut walk)?,
            _ => return damage("impossible depth"),
        }
        if walk.seen != *tree {
            return damage("flags or counters do not match");
        }
        Ok(())
    }

    /// Visits the keys and data below a page, and skips all that cannot be read. Only `visit` fails.
    pub(super) fn walk_readable<E>(
        &mut self,
        number: u64,
        depth: u16,
        visit: &mut impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let Ok(page) = self.page(number) else {
            return Ok(());
        };
        let Ok(kind) = page.kind() else {
            return Ok(());
        };
        for idx in 0..page.len() {
            match (&kind, depth) {
                (PageKind::Branch, 2..=DEPTH_MAX) => {
                    let Ok((_, child)) = page.branch_node(idx) else {
                        continue;
                    };
                    self.walk_readable(child, depth - 1, visit)?;
                }
                (PageKind::Leaf, 1) => {
                    let Ok(node) = page.leaf_node(idx) else {
                        continue;
                    };
                    let large = node
                        .overflow_page()
                        .map(|first| self.overflow(first?, node.data_len, &mut Tree::default()));
                    if let Ok(large) = large.transpose() {
                        visit(node.key, large.as_deref().unwrap_or(node.data))?;
                    }
                }
                _ => break,
            }
        }
        Ok(())
    }

    /// Checks the root of a tree, but nothing below it.
    pub(super) fn root(&mut self, tree: &Tree) -> Result<(), PageDamage> {
        if (tree.root, tree.depth) == (NO_PAGE, 0) {
            return Ok(());
        }
        let is_leaf = matches!(self.page(tree.root)?.kind()?, PageKind::Leaf);
        if is_leaf != (tree.depth == 1) {
            return Err(PageDamage::Page {
                page: tree.root,
                reason: "is of another kind than its place",
            });
        }
        Ok(())
    }

    fn subtree(&mut self, number: u64, depth: u16, walk: &mut Walk<'_>) -> Result<(), PageDamage> {
        let page = self.page(number)?;
        match (page.kind()?, depth) {
            (PageKind::Leaf, 1) => {
                walk.seen.leaf_pages += 1;
                for idx in 0..page.len() {
                    self.leaf_node(&page, idx, walk)?;
                }
                Ok(())
            }
            (PageKind::Branch, 2..) => {
                walk.seen.branch_pages += 1;
                for idx in 0..page.len() {
                    let (key, child) = page.branch_node(idx)?;
                    // The key of the first child is not used: that child contains all keys below
                    // the second one.
                    if idx > 0 {
                        walk.advance(number, key, false)?;
                    }
                    self.subtree(child, depth - 1, walk)?;
                }
                Ok(())
            }
            _ => Err(PageDamage::Page {
                page: number,
                reason: "is of another kind than its place",
            }),
        }
    }

    fn leaf_node(
        &mut self,
        page: &TreePage,
        idx: usize,
        walk: &mut Walk<'_>,
    ) -> Result<(), PageDamage> {
        let node = page.leaf_node(idx)?;
        walk.advance(page.number, node.key, true)?;
        walk.seen.entries += 1;
        let large;
        let data = match node.overflow_page() {
            None => node.data,
            Some(overflow) => {
                large = self.overflow(overflow?, node.data_len, &mut walk.seen)?;
                &large
            }
        };
        let flags = node.flags & !page::NODE_IS_LARGE;
        (walk.visit)(
            &mut self.places,
            &TreeEntry {
                page: page.number,
                key: node.key,
                flags,
                data,
            },
        )
    }

    /// Returns a large value, which is on pages of its own that begin at `number`.
    fn overflow(
        &mut self,
        number: u64,
        len: usize,
        seen: &mut Tree,
    ) -> Result<Vec<u8>, PageDamage> {
        let first = self.page(number)?;
        let pages = first.overflow_pages()?;
        for rest in 1..pages {
            self.places.take(number.saturating_add(rest))?;
        }
        // All of them are in the file, which limits the bytes that are read.
        let room = pages * self.page_bytes as u64;
        if (page::HEADER_BYTES + len) as u64 > room {
            return Err(PageDamage::Page {
                page: number,
                reason: "value is cut",
            });
        }
        seen.overflow_pages += pages;
        let mut data = vec![0; len];
        let start = number * self.page_bytes as u64 + page::HEADER_BYTES as u64;
        self.file.read_exact_at(&mut data, start)?;
        Ok(data)
    }

    /// Reads a page and records its use.
    fn page(&mut self, number: u64) -> Result<TreePage, PageDamage> {
        self.places.take(number)?;
        let mut bytes = vec![0; self.page_bytes];
        self.file
            .read_exact_at(&mut bytes, number * self.page_bytes as u64)?;
        TreePage::parse(number, bytes)
    }
}

impl TreeEntry<'_> {
    pub(super) fn damage(&self, reason: &'static str) -> PageDamage {
        PageDamage::Page {
            page: self.page,
            reason,
        }
    }
}

impl Walk<'_> {
    /// Checks that the keys are in order. A key in a leaf must be above the last one; a key in a
    /// branch must be too, and those that follow may be equal to it.
    fn advance(&mut self, page: u64, key: &[u8], leaf: bool) -> Result<(), PageDamage> {
        let mut key = key.to_vec();
        if self.seen.flags == Tree::INTEGER_KEYS {
            // In big-endian order, the bytes sort like the numbers.
            #[cfg(target_endian = "little")]
            key.reverse();
        }
        if let Some((bound, exclusive)) = &self.bound
            && (key < *bound || (*exclusive && key == *bound))
        {
            return Err(PageDamage::Page {
                page,
                reason: "keys are out of order",
            });
        }
        self.bound = Some((key, leaf));
        Ok(())
    }
}
