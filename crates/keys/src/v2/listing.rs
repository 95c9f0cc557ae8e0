//! The content of a directory.
//!
//! The v3 API knows no levels: a range contains everything below a name. To list one level, this
//! reads in small pages, and continues behind a directory as soon as it has seen its first key.

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_proto::etcdserverpb::RangeRequest;
use ferrod_proto::mvccpb::KeyValue;

use super::LEVELS_MAX;
use super::error::{V2Error, V2Fault};
use super::get::Unreadable;
use super::node::{FIELDS_BYTES, V2Node};
use crate::calls::V3Calls;
use crate::key_path::{KeyPath, KeySpan};
use crate::reading::Reading;

/// Rows of a page: the first, and after one of which nothing was skipped. Each can be as large as
/// a request.
const PAGE_ROWS_MIN: i64 = 16;
const PAGE_ROWS_MAX: i64 = 32;

/// Limit of a response, in which each directory repeats the names of those above it. Larger directories must be read level by level, or
/// through the v3 API.
const BYTES_MAX: usize = 64 << 20;

/// The content of a directory, sorted by name.
#[derive(Default)]
pub(super) struct Listing {
    /// The directory, as its first key makes it.
    directory: Option<Box<V2Node>>,
    file: Option<Box<V2Node>>,
    entries: BTreeMap<Bytes, Listing>,
}

impl Listing {
    /// Reads a directory: one level, or everything. Also returns the size of its response.
    ///
    /// # Errors
    /// As [`Reading::range`], and if the directory is too large.
    pub(super) async fn read<C: V3Calls>(
        reading: &mut Reading<'_, C>,
        path: &KeyPath,
        is_recursive: bool,
    ) -> Result<(Listing, usize), Unreadable> {
        let mut listing = Listing::default();
        let KeySpan { mut low, high } = path.below();
        let (mut limit, mut bytes) = (PAGE_ROWS_MIN, 0);
        loop {
            let request = RangeRequest {
                key: low.clone(),
                range_end: high.clone(),
                limit,
                ..RangeRequest::default()
            };
            let page = reading.range(request).await?;
            let mut skipped = false;
            for kv in page.kvs {
                if kv.key < low {
                    skipped = true;
                    continue;
                }
                low = match path.strip(&kv.key) {
                    Some(rest) if !is_recursive => after_entry(path, rest),
                    _ => [&kv.key[..], b"\0"].concat().into(),
                };
                listing.add(path, &kv, is_recursive, &mut bytes);
                if bytes > BYTES_MAX {
                    let cause = format!("{path} has more than {} MiB", BYTES_MAX >> 20);
                    let error = V2Error::new(V2Fault::InvalidField, cause, reading.revision());
                    return Err(Unreadable::Refused(error));
                }
            }
            if !page.more || low >= high {
                return Ok((listing, bytes));
            }
            limit = match skipped {
                true => PAGE_ROWS_MIN,
                false => (2 * limit).min(PAGE_ROWS_MAX),
            };
        }
    }

    /// Adds a key below the directory, with the directories that contain it, and counts the bytes
    /// of the new nodes. Stops above the limit.
    fn add(&mut self, path: &KeyPath, kv: &KeyValue, is_recursive: bool, bytes: &mut usize) {
        let Some(rest) = path.strip(&kv.key) else {
            return;
        };
        let mut parts = rest.split(|byte| *byte == b'/').peekable();
        let levels_max = if is_recursive {
            LEVELS_MAX - path.levels()
        } else {
            1
        };
        let (mut listing, mut name_bytes) = (self, path.key().len());
        let mut level = 0;
        while let Some(part) = parts.next() {
            if listing.directory.is_none() {
                let name = KeyPath::of_key(kv.key.slice(..name_bytes));
                listing.directory = Some(counted(V2Node::directory(&name, Some(kv)), bytes));
            }
            // Markers end here, and names that only the v3 API can use.
            let is_hidden = matches!(part, b"" | b"." | b"..") || part.starts_with(b"_");
            if is_hidden || level == levels_max || *bytes > BYTES_MAX {
                return;
            }
            level += 1;
            name_bytes += 1 + part.len();
            // A part of the key would keep the whole page.
            let entries = &mut listing.entries;
            listing = entries.entry(Bytes::copy_from_slice(part)).or_default();
            if parts.peek().is_none() {
                listing.file = Some(counted(V2Node::file(kv), bytes));
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.directory.is_none()
    }

    pub(super) fn into_node(self) -> V2Node {
        let mut node = match (self.directory, self.file) {
            (None, Some(file)) => return *file,
            (Some(directory), file) => V2Node {
                value: file.and_then(|file| file.value),
                ..*directory
            },
            // The root exists without any key.
            (None, None) => V2Node {
                dir: true,
                ..V2Node::default()
            },
        };
        node.nodes = self.entries.into_values().map(Listing::into_node).collect();
        node
    }
}

/// Adds the size of a node as JSON to `bytes`.
fn counted(node: V2Node, bytes: &mut usize) -> Box<V2Node> {
    let escaped = |text: &str| {
        let bytes = text.bytes().map(|byte| match byte {
            b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
            ..b' ' => 6,
            _ => 1,
        });
        bytes.sum::<usize>()
    };
    *bytes += FIELDS_BYTES + escaped(&node.key) + node.value.as_deref().map_or(0, escaped);
    Box::new(node)
}

/// The first key behind an entry: behind the file, or behind all that is in the directory.
fn after_entry(path: &KeyPath, rest: &[u8]) -> Bytes {
    match rest.iter().position(|byte| *byte == b'/') {
        Some(0) | None => [&path.marker()[..], rest, b"\0"].concat().into(),
        Some(end) => path.child(&rest[..end]).below().high,
    }
}
