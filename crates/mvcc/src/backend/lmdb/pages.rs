//! Checks LMDB's data file page by page, without LMDB and without mapping it.
//!
//! LMDB trusts its pages. A damaged branch page can lead it to an invalid pointer or an endless
//! loop, and a page beyond the end of the file causes a signal. This check reads pages as plain
//! data, and returns an error for every contradiction. It checks that each tree is complete and in
//! order, that its counters are right, that no page is used twice or is both used and free, and the
//! checksum of every row, also of those in pieces.
//!
//! The layout is that of LMDB 0.9 (data version 1) on 64-bit machines, in the machine's byte order;
//! see [`meta`] and [`page`]. How pages are read and trees walked is in [`trees`].

mod meta;
mod page;
mod places;
mod trees;

use std::fs::File;
use std::path::Path;

pub(super) use self::meta::Age;
use self::meta::{Meta, Tree};
use self::places::META_PAGES;
use self::trees::{TreeEntry, Trees};
use super::super::{Bucket, Row};
use super::directory::at;
use super::pieces::{self, Collector};
use super::row;
use crate::Error;

/// The result of [`Lmdb::check`](super::Lmdb::check) for an undamaged file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Checked {
    /// Rows in all buckets.
    pub rows: u64,
    /// Pages of buckets and of LMDB's own records.
    pub used_pages: u64,
    /// Pages that LMDB may reuse.
    pub free_pages: u64,
}

/// Damage in a data file.
#[derive(Debug, thiserror::Error)]
pub(super) enum PageDamage {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("not an LMDB file of this machine")]
    NotLmdb,
    #[error("page {page}: {reason}")]
    Page { page: u64, reason: &'static str },
    #[error("tree of {tree}: {reason}")]
    Tree { tree: String, reason: &'static str },
    #[error("row")]
    Row(#[source] Box<Error>),
}

/// Whether this is a regular file that begins with a meta page.
pub(super) fn has_magic(path: &Path) -> bool {
    path.is_file() && File::open(path).is_ok_and(|file| Meta::read_at(&file, 0).is_ok())
}

/// Returns whether the file is an LMDB file with at least the length that LMDB expects.
///
/// A shorter file may still be undamaged, if its last pages are free. Only [`check`] can tell.
pub(super) fn is_full_length(data: &Path) -> Result<bool, Error> {
    let look = || {
        let file = File::open(data)?;
        let meta = Meta::read(&file, Age::Newest)?;
        Ok(file.metadata()?.len() / meta.page_bytes as u64 > meta.last_page)
    };
    look().map_err(at::<PageDamage>("read data file", data))
}

/// Reads and checks the whole file, at one of its last two transactions. It must not be written to
/// meanwhile.
pub(super) fn check(data: &Path, age: Age) -> Result<Checked, Error> {
    let check = || {
        let file = File::open(data)?;
        let meta = Meta::read(&file, age)?;
        check_store(Trees::new(file, &meta)?, &meta)
    };
    check().map_err(at::<PageDamage>("check data file", data))
}

/// Visits each row that can be reached and has the right checksum. Returns how many others there were,
/// for the buckets that had any.
pub(super) fn visit_intact(
    data: &Path,
    mut visit: impl FnMut(Bucket, &[u8], &[u8]) -> Result<(), Error>,
) -> Result<Vec<(Bucket, u64)>, Error> {
    let open = || {
        let file = File::open(data)?;
        let meta = Meta::read(&file, Age::Newest)?;
        let mut trees = Trees::new(file, &meta)?;
        Ok((walk_buckets(&mut trees, &meta)?, trees))
    };
    let ((buckets, blocks), mut trees) =
        open().map_err(at::<PageDamage>("read data file", data))?;
    let mut lost = Vec::new();
    for (bucket, tree) in Bucket::ALL.into_iter().zip(&buckets) {
        let mut missing = tree.entries;
        let mut visit_sealed = |key: &[u8], sealed: &[u8]| {
            let Ok(value) = row::open(bucket, key, sealed) else {
                return Ok(());
            };
            missing = missing.saturating_sub(1);
            visit(bucket, key, value)
        };
        trees.walk_readable(tree.root, tree.depth, &mut visit_sealed)?;
        // Stubs were skipped like damaged rows. Their rows can be verified without them.
        if let (Bucket::Key, Some(blocks)) = (bucket, &blocks) {
            let mut rows = Collector::default();
            trees.walk_readable(blocks.root, blocks.depth, &mut |key, block| {
                rows.add((key, block), &mut visit_sealed)
            })?;
            rows.finish(&mut visit_sealed)?;
        }
        lost.extend((missing > 0).then_some((bucket, missing)));
    }
    Ok(lost)
}

/// Checks what an interrupted write at the end of a commit may have damaged: the newest meta page,
/// and whether the trees that it names belong together.
///
/// This reads the tree of free pages, which takes eight bytes for each of them, the list of
/// buckets, and their roots.
pub(super) fn check_last_commit(data: &Path) -> Result<(), Error> {
    let check = || {
        let file = File::open(data)?;
        let meta = Meta::read(&file, Age::Newest)?;
        check_ends(Trees::new(file, &meta)?, &meta)
    };
    check().map_err(at::<PageDamage>("check data file", data))
}

/// Detects a meta page that mixes two commits. Each commit frees the root page of the free list
/// that it replaces, so the newest record of the right free list is from the commit itself. Root
/// pages of earlier commits are free, so a root page that is in the free list belongs to another
/// commit. Finally, all used and free pages must fit into the file.
fn check_ends(mut trees: Trees, meta: &Meta) -> Result<(), PageDamage> {
    walk_free(&mut trees, meta)?;
    let (mut buckets, blocks) = walk_buckets(&mut trees, meta)?;
    buckets.extend(blocks);
    let roots = [&meta.free, &meta.main].into_iter().chain(&buckets);
    let mut pages = META_PAGES + trees.places.free_pages;
    for tree in roots {
        pages = pages.saturating_add(tree.pages());
    }
    if pages > meta.last_page.saturating_add(1) {
        return Err(PageDamage::Tree {
            tree: "free pages".into(),
            reason: "more pages are free or used than there are",
        });
    }
    buckets.iter().try_for_each(|tree| trees.root(tree))
}

fn check_store(mut trees: Trees, meta: &Meta) -> Result<Checked, PageDamage> {
    walk_free(&mut trees, meta)?;
    let (buckets, blocks) = walk_buckets(&mut trees, meta)?;
    let (mut stubs, mut joined) = (RowList::default(), RowList::default());
    let mut checked = Checked {
        used_pages: META_PAGES + meta.free.pages() + meta.main.pages(),
        ..Checked::default()
    };
    for (bucket, tree) in Bucket::ALL.into_iter().zip(&buckets) {
        trees.walk(bucket.name(), tree, Tree::PLAIN, &mut |_, node| {
            let (key, entry) = plain_entry(node)?;
            match row::open_stub(bucket, key, entry) {
                Some(len) => stubs.add(key, len),
                None => check_row(bucket, key, entry)?,
            }
            Ok(())
        })?;
        checked.rows += tree.entries;
        checked.used_pages += tree.pages();
    }
    if let Some(blocks) = &blocks {
        let mut rows = Collector::default();
        let mut check = |key: &[u8], sealed: &[u8]| {
            joined.add(key, sealed.len());
            check_row(Bucket::Key, key, sealed)
        };
        trees.walk(pieces::DATABASE, blocks, Tree::PLAIN, &mut |_, node| {
            rows.add(plain_entry(node)?, &mut check)
        })?;
        rows.finish(&mut check)?;
        checked.used_pages += blocks.pages();
    }
    if stubs != joined {
        return Err(PageDamage::Tree {
            tree: pieces::DATABASE.into(),
            reason: "has other rows than the bucket of keys",
        });
    }
    trees.places.check_end()?;
    Ok(Checked {
        free_pages: trees.places.free_pages,
        ..checked
    })
}

/// A checksum of the keys and lengths of rows.
#[derive(Default, PartialEq, Eq)]
struct RowList(u32);

impl RowList {
    fn add(&mut self, key: &[u8], len: usize) {
        self.0 = crc32c::crc32c_append(crc32c::crc32c_append(self.0, key), &len.to_le_bytes());
    }
}

/// Registers all free pages.
fn walk_free(trees: &mut Trees, meta: &Meta) -> Result<(), PageDamage> {
    let mut newest = None;
    trees.walk(
        "free pages",
        &meta.free,
        Tree::INTEGER_KEYS,
        &mut |places, node| {
            newest = node.key.first_chunk().copied().map(u64::from_ne_bytes);
            places.take_free(node.page, node.data)
        },
    )?;
    // The first transaction creates the buckets and frees nothing.
    if meta.transaction > 1 && newest != Some(meta.transaction) {
        return Err(PageDamage::Tree {
            tree: "free pages".into(),
            reason: "is not of the last commit",
        });
    }
    Ok(())
}

/// Returns the trees of all buckets, in the order of [`Bucket::ALL`], and that of the pieces.
fn walk_buckets(trees: &mut Trees, meta: &Meta) -> Result<(Vec<Tree>, Option<Tree>), PageDamage> {
    let mut found = Vec::new();
    trees.walk("buckets", &meta.main, Tree::PLAIN, &mut |_, node| {
        let tree = Tree::parse(node.data).filter(|_| node.flags == page::NODE_IS_TREE);
        found.push((
            node.key.to_vec(),
            tree.ok_or_else(|| node.damage("is no bucket"))?,
        ));
        Ok(())
    })?;
    let blocks = found
        .iter()
        .position(|(name, _)| name == pieces::DATABASE.as_bytes());
    let blocks = blocks.map(|place| found.swap_remove(place).1);
    if found.len() > Bucket::ALL.len() {
        return Err(PageDamage::Tree {
            tree: "buckets".into(),
            reason: "one is unknown",
        });
    }
    let mut in_order = Vec::new();
    for bucket in Bucket::ALL {
        let place = found
            .iter()
            .position(|(name, _)| name == bucket.name().as_bytes());
        let place = place.ok_or_else(|| PageDamage::Tree {
            tree: bucket.name().into(),
            reason: "is not there",
        })?;
        in_order.push(found.swap_remove(place).1);
    }
    Ok((in_order, blocks))
}

fn plain_entry<'n>(node: &TreeEntry<'n>) -> Result<Row<'n>, PageDamage> {
    if node.flags != 0 {
        return Err(node.damage("row is of another kind"));
    }
    Ok((node.key, node.data))
}

fn check_row(bucket: Bucket, key: &[u8], sealed: &[u8]) -> Result<(), PageDamage> {
    row::open(bucket, key, sealed).map_err(|error| PageDamage::Row(error.into()))?;
    Ok(())
}
