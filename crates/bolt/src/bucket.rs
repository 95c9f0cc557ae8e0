//! Buckets and their entries.

use std::vec;

use bytes::Bytes;

use crate::Database;
use crate::database::header_of;
use crate::elements::{ChildPage, Elements, LeafEntry};
use crate::error::{Error, Fault};
use crate::page::{BUCKET_HEADER_BYTES, BucketHeader};
use crate::page_numbers::PageNumbers;

/// Correct trees have fewer levels: each page of a branch has at least two children.
pub(crate) const LEVELS_MAX: usize = 64;

/// A bucket of a database.
#[derive(Debug, Clone)]
pub struct Bucket<'a> {
    database: &'a Database,
    content: Content,
}

#[derive(Debug, Clone)]
pub(crate) enum Content {
    /// A tree with its root on this page.
    Tree(u64),
    /// The entries of an inline bucket, which is a part of this page.
    Inline(u64, Vec<LeafEntry>),
}

impl<'a> Bucket<'a> {
    /// Iterates over the entries in the order of their keys. The iterator ends after an error.
    pub fn entries(&self) -> Entries<'a> {
        Entries {
            walk: Walk::new(self.database, self.content.clone()),
        }
    }

    /// The highest key. Reads one page of each level.
    #[doc(hidden)]
    pub fn last_key(&self) -> Result<Option<Bytes>, Error> {
        let mut walk = Walk::new(self.database, self.content.clone());
        while let Some(child) = walk.levels.pop().and_then(|mut level| level.next_back()) {
            walk.enter(child.page)?;
        }
        Ok(walk.leaf.next_back().map(|entry| entry.key))
    }
}

impl Content {
    /// Decodes the value of a leaf element that is a bucket. `page` contains the element.
    pub(crate) fn decode(value: &Bytes, page: u64) -> Result<Content, Error> {
        let invalid = || Fault::InlineBucket.on(page);
        let header = value.first_chunk().ok_or_else(invalid)?;
        let root = BucketHeader::decode(header).root;
        if root != 0 {
            return Ok(Content::Tree(root));
        }
        let inline = value.slice(BUCKET_HEADER_BYTES..);
        let header = header_of(&inline).ok_or_else(invalid)?;
        match Elements::decode(header, &inline) {
            Ok(Elements::Leaf(entries)) => Ok(Content::Inline(page, entries)),
            Ok(Elements::Branch(_)) | Err(_) => Err(invalid()),
        }
    }
}

/// Iterates over the buckets of a database, in the order of their names. It ends after an error.
#[derive(Debug)]
pub struct Buckets<'a> {
    walk: Walk<'a>,
}

impl<'a> Buckets<'a> {
    pub(crate) fn new(database: &'a Database) -> Buckets<'a> {
        let root = Content::Tree(database.meta().root.root);
        Buckets {
            walk: Walk::new(database, root),
        }
    }
}

impl<'a> Iterator for Buckets<'a> {
    type Item = Result<(Bytes, Bucket<'a>), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let database = self.walk.database;
        self.walk.next_as(|entry, page| {
            if !entry.is_bucket {
                return Err(Error::NotABucket { name: entry.key });
            }
            let content = Content::decode(&entry.value, page)?;
            Ok((entry.key, Bucket { database, content }))
        })
    }
}

/// Iterates over the entries of a bucket, in the order of their keys. It ends after an error.
///
/// Keys and values share the memory of their page.
#[derive(Debug)]
pub struct Entries<'a> {
    walk: Walk<'a>,
}

impl Iterator for Entries<'_> {
    type Item = Result<(Bytes, Bytes), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.walk.next_as(|entry, page| match entry.is_bucket {
            false => Ok((entry.key, entry.value)),
            true => Err(Fault::NestedBucket.on(page)),
        })
    }
}

/// A walk over the leaves of a tree.
#[derive(Debug)]
struct Walk<'a> {
    database: &'a Database,
    seen: PageNumbers,
    /// The children that are still to be visited, for each level above the current leaf.
    levels: Vec<vec::IntoIter<ChildPage>>,
    /// The rest of the current leaf, and its page.
    leaf: vec::IntoIter<LeafEntry>,
    page: u64,
    last_key: Option<Bytes>,
}

impl<'a> Walk<'a> {
    fn new(database: &'a Database, content: Content) -> Walk<'a> {
        let (levels, page, entries) = match content {
            Content::Tree(page) => {
                let key = Bytes::new();
                let root = vec![ChildPage { key, page }];
                (vec![root.into_iter()], page, Vec::new())
            }
            Content::Inline(page, entries) => (Vec::new(), page, entries),
        };
        Walk {
            database,
            seen: PageNumbers::new(database.meta().end),
            levels,
            leaf: entries.into_iter(),
            page,
            last_key: None,
        }
    }

    /// Converts the next entry, with the page that contains it. Ends after an error.
    fn next_as<T>(
        &mut self,
        convert: impl FnOnce(LeafEntry, u64) -> Result<T, Error>,
    ) -> Option<Result<T, Error>> {
        let entry = self.next_entry().transpose()?;
        let item = entry.and_then(|entry| convert(entry, self.page));
        if item.is_err() {
            self.levels.clear();
            self.leaf = Vec::new().into_iter();
        }
        Some(item)
    }

    fn next_entry(&mut self) -> Result<Option<LeafEntry>, Error> {
        loop {
            if let Some(entry) = self.leaf.next() {
                if self
                    .last_key
                    .as_ref()
                    .is_some_and(|last| *last >= entry.key)
                {
                    return Err(Fault::Order.on(self.page));
                }
                self.last_key = Some(entry.key.clone());
                return Ok(Some(entry));
            }
            let Some(level) = self.levels.last_mut() else {
                return Ok(None);
            };
            match level.next() {
                Some(child) => self.enter(child.page)?,
                None => drop(self.levels.pop()),
            }
        }
    }

    fn enter(&mut self, page: u64) -> Result<(), Error> {
        self.page = page;
        match self.database.elements(page, &mut self.seen)? {
            Elements::Leaf(entries) => self.leaf = entries.into_iter(),
            Elements::Branch(_) if self.levels.len() == LEVELS_MAX => {
                return Err(Fault::Depth.on(page));
            }
            Elements::Branch(children) => self.levels.push(children.into_iter()),
        }
        Ok(())
    }
}

impl Database {
    /// Iterates over all buckets in the order of their names.
    pub fn buckets(&self) -> Buckets<'_> {
        Buckets::new(self)
    }

    /// Finds a bucket by its name.
    ///
    /// # Errors
    /// [`Error::Corrupt`], [`Error::NotABucket`], [`Error::Io`].
    pub fn bucket(&self, name: &[u8]) -> Result<Option<Bucket<'_>>, Error> {
        for bucket in self.buckets() {
            let (found, bucket) = bucket?;
            if found == name {
                return Ok(Some(bucket));
            }
        }
        Ok(None)
    }
}
