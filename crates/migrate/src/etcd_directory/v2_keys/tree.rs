//! etcd's v2 store: a tree of files and directories, and a counter of its changes.
//!
//! The counter must be exact, because requests compare with it, and files in queues are named after
//! it. So the tree also has the members, whose changes count.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::Error;

const TOO_DEEP: &str = "a key of the v2 API has more than 60 parts: start etcd once more with \
    --snapshot-count=1, and delete the key and its directories";

/// The directory that is the root for clients.
pub(super) const KEYS: &str = "/1";

/// The start of the year 2000. etcd takes the end of a new node before it for an overflow.
const END_MIN: i128 = 946_684_800_000_000_000;

/// A file or a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct V2Node {
    /// `None` for a directory.
    pub(super) value: Option<String>,
    pub(super) modified: u64,
    /// The end of its TTL, in nanoseconds since 1970.
    pub(super) end: Option<i128>,
}

/// All nodes by their paths, without the root.
#[derive(Debug)]
pub(super) struct V2Tree {
    nodes: BTreeMap<String, V2Node>,
    /// The nodes with a TTL, by its end.
    ends: BTreeSet<(i128, String)>,
    index: u64,
    /// Whether a directory can get another TTL. etcd 3.5 answers that with an error.
    updates_directories: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StoredTree {
    root: StoredNode,
    current_index: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StoredNode {
    path: String,
    modified_index: u64,
    expire_time: String,
    value: String,
    children: Option<BTreeMap<String, StoredNode>>,
}

/// Whether a stored tree has nodes of clients, or events about such nodes.
pub(super) fn shows_use(json: &[u8]) -> bool {
    json.windows(4)
        .any(|text| text == b"\"/1/" || text == b"\"/2/")
}

impl V2Tree {
    /// Reads the tree of a snapshot file. Without one, the tree is empty.
    ///
    /// # Errors
    /// [`Error::Damaged`] if this is no such tree.
    pub(super) fn parse(json: &[u8], updates_directories: bool) -> Result<V2Tree, Error> {
        let failed = |error: &dyn std::error::Error| {
            Error::Damaged(format!(
                "the keys of the v2 API in etcd's snapshot file cannot be read: {error}"
            ))
        };
        let mut tree = V2Tree {
            nodes: BTreeMap::new(),
            ends: BTreeSet::new(),
            index: 0,
            updates_directories,
        };
        if json.is_empty() {
            return Ok(tree);
        }
        let stored: StoredTree = serde_json::from_slice(json).map_err(|error| {
            // The parser has no code of its own for this error.
            match error.to_string().starts_with("recursion limit exceeded") {
                true => Error::Unsupported(TOO_DEEP.to_owned()),
                false => failed(&error),
            }
        })?;
        tree.index = stored.current_index;
        let top = stored.root.children.unwrap_or_default();
        let mut waiting: Vec<StoredNode> = top.into_values().collect();
        while let Some(stored) = waiting.pop() {
            let end = match stored.expire_time.starts_with("0001-") {
                true => None,
                false => {
                    let end = stored.expire_time.parse::<jiff::Timestamp>();
                    Some(end.map_err(|error| failed(&error))?.as_nanosecond())
                }
            };
            let node = V2Node {
                value: stored.children.is_none().then_some(stored.value),
                modified: stored.modified_index,
                end,
            };
            tree.insert(stored.path, node);
            waiting.extend(stored.children.unwrap_or_default().into_values());
        }
        Ok(tree)
    }

    pub(super) fn get(&self, path: &str) -> Option<&V2Node> {
        self.nodes.get(path)
    }

    /// The index that the next change gets.
    pub(super) fn next_index(&self) -> u64 {
        self.index.saturating_add(1)
    }

    /// The names of the nodes in a directory.
    pub(super) fn names_in(&self, directory: &str) -> Vec<&str> {
        let below = self.below(directory);
        let names = below.map(|(path, _)| &path[directory.len() + 1..]);
        names.filter(|name| !name.contains('/')).collect()
    }

    /// The nodes below a directory that have not ended at `now`, by their paths from there.
    pub(super) fn alive_at(&self, directory: &str, now: i128) -> BTreeMap<&str, &V2Node> {
        let has_ended = |path: &str| {
            let end = self.get(path).and_then(|node| node.end);
            end.is_some_and(|end| end <= now)
        };
        self.below(directory)
            .filter(|(path, _)| !has_ended(path) && !above(path).any(has_ended))
            .map(|(path, node)| (&path[directory.len()..], node))
            .collect()
    }

    /// Creates a node with the directories above it. It may replace a file, if `replaces` is set.
    pub(super) fn create(
        &mut self,
        path: &str,
        value: Option<String>,
        end: Option<i128>,
        replaces: bool,
    ) {
        let is_file = |path: &str| self.get(path).is_some_and(|node| node.value.is_some());
        let is_taken = self.get(path).is_some() && !(replaces && is_file(path));
        if is_read_only(path) || is_taken || above(path).any(is_file) {
            return;
        }
        self.index = self.next_index();
        let modified = self.index;
        for directory in above(path) {
            self.nodes.entry(directory.to_owned()).or_insert(V2Node {
                value: None,
                modified,
                end: None,
            });
        }
        let end = end.filter(|end| *end >= END_MIN);
        let node = V2Node {
            value,
            modified,
            end,
        };
        self.insert(path.to_owned(), node);
    }

    /// Changes the TTL of an existing node, and the value of a file unless it is `None`.
    pub(super) fn update(&mut self, path: &str, value: Option<String>, end: Option<i128>) {
        let Some(node) = self.get(path).filter(|_| !is_read_only(path)) else {
            return;
        };
        let has_value = value.as_ref().is_some_and(|value| !value.is_empty());
        let node = match &node.value {
            None if has_value || !self.updates_directories => return,
            None => V2Node {
                end,
                ..node.clone()
            },
            Some(present) => V2Node {
                value: value.or_else(|| Some(present.clone())),
                modified: self.next_index(),
                end,
            },
        };
        self.index = self.next_index();
        self.insert(path.to_owned(), node);
    }

    pub(super) fn has_content(&self, directory: &str) -> bool {
        self.below(directory).next().is_some()
    }

    /// Deletes a node with all that is in it.
    pub(super) fn delete(&mut self, path: &str) {
        if is_read_only(path) || self.get(path).is_none() {
            return;
        }
        self.index = self.next_index();
        let below: Vec<String> = self.below(path).map(|(path, _)| path.clone()).collect();
        for path in below.iter().map(String::as_str).chain([path]) {
            self.remove(path);
        }
    }

    /// Deletes the nodes whose TTL has ended at this time. Each is a change of its own.
    pub(super) fn expire(&mut self, now: i128) {
        while self.ends.first().is_some_and(|(end, _)| *end <= now) {
            if let Some((_, path)) = self.ends.pop_first() {
                self.delete(&path);
            }
        }
    }

    fn below(&self, directory: &str) -> impl Iterator<Item = (&String, &V2Node)> + use<'_> {
        // The zero is the character after the slash.
        self.nodes
            .range(format!("{directory}/")..format!("{directory}0"))
    }

    fn insert(&mut self, path: String, node: V2Node) {
        self.remove(&path);
        self.ends.extend(node.end.map(|end| (end, path.clone())));
        self.nodes.insert(path, node);
    }

    fn remove(&mut self, path: &str) {
        if let Some(end) = self.nodes.remove(path).and_then(|node| node.end) {
            self.ends.remove(&(end, path.to_owned()));
        }
    }
}

/// The directories above a path, from the top, without the root.
pub(super) fn above(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    let slashes = path.match_indices('/').filter(|(slash, _)| *slash > 0);
    slashes.map(|(slash, _)| &path[..slash])
}

fn is_read_only(path: &str) -> bool {
    matches!(path, "" | "/" | "/0" | KEYS)
}
