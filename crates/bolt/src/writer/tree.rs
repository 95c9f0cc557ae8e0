//! Packs the rows of a bucket into pages, from left to right.
//!
//! A page is complete when the next element does not fit. Its first key and its id then go to the
//! page above it. A row that needs more than one page gets as many as it needs. Following rows join
//! it until little of the last page is wasted.

use bytes::BytesMut;

use super::{PAGE_BYTES, WriteError, check_lengths};
use crate::page::{
    BRANCH, BranchElement, ELEMENT_BYTES, LEAF, LeafElement, PAGE_HEADER_BYTES, PageHeader,
};

/// Values from this length on are copied only once, into the output, if they can end their leaf.
const LARGE_VALUE_BYTES: usize = 2 * PAGE_BYTES;
/// A leaf of several pages grows until at most one of so many parts of it is unused.
const UNUSED_PARTS: usize = 16;

/// A value, or in a plan only its length.
#[derive(Debug, Clone, Copy)]
pub(super) enum Value<'v> {
    Bytes(&'v [u8]),
    Length(usize),
}

impl Value<'_> {
    fn len(self) -> usize {
        match self {
            Value::Bytes(bytes) => bytes.len(),
            Value::Length(bytes) => bytes,
        }
    }

    /// The bytes to write: none in a plan.
    fn bytes(&self) -> &[u8] {
        match self {
            Value::Bytes(bytes) => bytes,
            Value::Length(_) => &[],
        }
    }
}

/// The pages of a file, in order.
#[derive(Debug)]
pub(super) struct Pages {
    end: u64,
    /// Complete pages. Stays empty in a plan.
    output: BytesMut,
    is_plan: bool,
}

impl Pages {
    /// Counts pages from `end` on.
    pub(super) fn planned(end: u64) -> Pages {
        Pages {
            end,
            output: BytesMut::new(),
            is_plan: true,
        }
    }

    /// Writes pages behind `output`, which contains the first `end` pages.
    pub(super) fn written(end: u64, output: BytesMut) -> Pages {
        Pages {
            end,
            output,
            is_plan: false,
        }
    }

    /// Number of pages.
    pub(super) fn end(&self) -> u64 {
        self.end
    }

    pub(super) fn output(&mut self) -> &mut BytesMut {
        &mut self.output
    }

    /// Adds a page, with the value of its last row unless the page contains it. Returns its id.
    fn add(&mut self, page: &Page, flags: u16, last_value: &[u8]) -> u64 {
        let id = self.end;
        let pages = page.bytes.div_ceil(PAGE_BYTES);
        self.end += pages as u64;
        if !self.is_plan {
            let header = PageHeader {
                id,
                flags,
                // A leaf of `UNUSED_PARTS` pages grows no further, so there are a few thousand at most.
                count: page.elements.len() as u16,
                overflow: pages as u32 - 1,
            };
            let file_bytes = self.output.len() + pages * PAGE_BYTES;
            self.output.reserve(pages * PAGE_BYTES);
            self.output.extend_from_slice(&header.encode());
            page.write(&mut self.output);
            self.output.extend_from_slice(last_value);
            self.output.resize(file_bytes, 0);
        }
        id
    }
}

/// The tree of a bucket.
#[derive(Debug)]
pub(super) struct Tree {
    /// The open page of each level, from the leaves to the root.
    levels: Vec<Page>,
    last_key: Vec<u8>,
}

impl Tree {
    pub(super) fn new() -> Tree {
        Tree {
            levels: vec![Page::default()],
            last_key: Vec::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.last_key.is_empty()
    }

    /// Adds a row behind all others.
    pub(super) fn push(
        &mut self,
        flags: u32,
        key: &[u8],
        value: Value<'_>,
        pages: &mut Pages,
    ) -> Result<(), WriteError> {
        check_lengths(key, value.len())?;
        if key <= self.last_key.as_slice() {
            return Err(WriteError::OutOfOrder { key: key.to_vec() });
        }
        self.last_key.clear();
        self.last_key.extend_from_slice(key);
        let value_bytes = value.len() as u32;
        self.add(0, Content::Value { flags, value_bytes }, key, pages);
        let leaf = &mut self.levels[0];
        if value.len() < LARGE_VALUE_BYTES || leaf.is_wasteful() {
            leaf.data.extend_from_slice(value.bytes());
        } else {
            leaf.written = Some(pages.add(leaf, flags_of(0), value.bytes()));
        }
        Ok(())
    }

    /// Completes the tree and returns the id of its root. The tree is empty again.
    pub(super) fn finish(&mut self, pages: &mut Pages) -> u64 {
        let mut level = 0;
        // A page that is completed may begin a new level.
        while level + 1 < self.levels.len() {
            self.complete(level, pages);
            level += 1;
        }
        let root = self.levels[level].write_once(level, pages);
        self.levels.truncate(1);
        self.levels[0].clear();
        self.last_key.clear();
        root
    }

    fn add(&mut self, level: usize, content: Content, key: &[u8], pages: &mut Pages) {
        if level == self.levels.len() {
            self.levels.push(Page::default());
        }
        let element = Element {
            key_bytes: key.len() as u32,
            content,
        };
        // With a single child, a branch would only add a level.
        let elements_min = if level == 0 { 1 } else { 2 };
        let page = &self.levels[level];
        let grows = level == 0 && page.is_wasteful();
        if page.elements.len() >= elements_min && !page.has_room(element) && !grows {
            self.complete(level, pages);
        }
        self.levels[level].push(element, key);
    }

    /// Completes the open page of a level, and adds it to the page above.
    fn complete(&mut self, level: usize, pages: &mut Pages) {
        let page = &mut self.levels[level];
        let id = page.write_once(level, pages);
        let first_key = page.first_key().to_vec();
        page.clear();
        self.add(level + 1, Content::ChildPage(id), &first_key, pages);
    }
}

fn flags_of(level: usize) -> u16 {
    if level == 0 { LEAF } else { BRANCH }
}

/// A page that is being filled.
#[derive(Debug)]
struct Page {
    elements: Vec<Element>,
    /// Keys and values; in a plan without the values.
    data: Vec<u8>,
    /// Length of the whole page so far.
    bytes: usize,
    /// The id of the page if it is written already. Then it has no room any more.
    written: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Element {
    key_bytes: u32,
    content: Content,
}

#[derive(Debug, Clone, Copy)]
enum Content {
    Value { flags: u32, value_bytes: u32 },
    ChildPage(u64),
}

impl Element {
    /// Length of key and value.
    fn data_bytes(self) -> usize {
        let value_bytes = match self.content {
            Content::Value { value_bytes, .. } => value_bytes as usize,
            Content::ChildPage(_) => 0,
        };
        self.key_bytes as usize + value_bytes
    }

    /// Encodes the element, whose key begins at `position`.
    fn encode(self, position: usize) -> [u8; ELEMENT_BYTES] {
        let position = position as u32;
        let key_bytes = self.key_bytes;
        match self.content {
            Content::Value { flags, value_bytes } => LeafElement {
                flags,
                position,
                key_bytes,
                value_bytes,
            }
            .encode(),
            Content::ChildPage(child) => BranchElement {
                position,
                key_bytes,
                child,
            }
            .encode(),
        }
    }
}

impl Default for Page {
    fn default() -> Page {
        Page {
            elements: Vec::new(),
            data: Vec::new(),
            bytes: PAGE_HEADER_BYTES,
            written: None,
        }
    }
}

impl Page {
    /// Whether an element fits without another overflow page.
    fn has_room(&self, element: Element) -> bool {
        let bytes = self.bytes + ELEMENT_BYTES + element.data_bytes();
        self.written.is_none() && bytes <= self.bytes.next_multiple_of(PAGE_BYTES)
    }

    /// Whether it has overflow pages, and leaves too much of the last one unused.
    fn is_wasteful(&self) -> bool {
        let whole = self.bytes.next_multiple_of(PAGE_BYTES);
        whole > PAGE_BYTES && whole - self.bytes > whole / UNUSED_PARTS
    }

    /// Adds an element with its key. The caller adds the value.
    fn push(&mut self, element: Element, key: &[u8]) {
        self.bytes += ELEMENT_BYTES + element.data_bytes();
        self.elements.push(element);
        self.data.extend_from_slice(key);
    }

    fn first_key(&self) -> &[u8] {
        let key_bytes = self.elements.first().map_or(0, |first| first.key_bytes);
        &self.data[..key_bytes as usize]
    }

    /// Writes the page to the output, unless that was done before. Returns its id.
    fn write_once(&self, level: usize, pages: &mut Pages) -> u64 {
        self.written
            .unwrap_or_else(|| pages.add(self, flags_of(level), &[]))
    }

    fn write(&self, output: &mut BytesMut) {
        // Positions count from the start of their element.
        let mut position = self.elements.len() * ELEMENT_BYTES;
        for element in &self.elements {
            output.extend_from_slice(&element.encode(position));
            position = position - ELEMENT_BYTES + element.data_bytes();
        }
        output.extend_from_slice(&self.data);
    }

    /// Empties the page, but keeps its memory.
    fn clear(&mut self) {
        self.elements.clear();
        self.data.clear();
        self.bytes = PAGE_HEADER_BYTES;
        self.written = None;
    }
}
