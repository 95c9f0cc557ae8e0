//! The requests to the v2 store in etcd's log, and what they do. One that etcd refused does nothing.

use prost::Message;

use super::tree::V2Tree;

/// A request. Unlike those of the v3 API, it is not in an envelope.
#[derive(Clone, PartialEq, Message)]
pub(super) struct V2Request {
    #[prost(string, tag = "2")]
    method: String,
    #[prost(bytes = "vec", tag = "3")]
    path: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    value: Vec<u8>,
    #[prost(bool, tag = "5")]
    dir: bool,
    #[prost(bytes = "vec", tag = "6")]
    prev_value: Vec<u8>,
    #[prost(uint64, tag = "7")]
    prev_index: u64,
    #[prost(bool, optional, tag = "8")]
    prev_exist: Option<bool>,
    /// Nanoseconds since 1970; 0 for no TTL.
    #[prost(int64, tag = "9")]
    expiration: i64,
    #[prost(bool, tag = "12")]
    recursive: bool,
    /// The clock of the leader, by which `SYNC` lets nodes expire.
    #[prost(int64, tag = "15")]
    time: i64,
    #[prost(bool, tag = "17")]
    refresh: bool,
}

impl V2Request {
    /// Returns `None` for the payloads of other entries.
    pub(super) fn of(payload: &[u8]) -> Option<V2Request> {
        let request = V2Request::decode(payload).ok()?;
        let methods = ["PUT", "POST", "DELETE", "QGET", "SYNC"];
        methods.contains(&&*request.method).then_some(request)
    }

    /// Whether it is about a key, a user or a role, and not about a member.
    pub(super) fn is_write_of_client(&self) -> bool {
        !["QGET", "SYNC"].contains(&&*self.method) && !self.path.starts_with(b"/0/")
    }

    pub(super) fn apply(&self, tree: &mut V2Tree) {
        let path = text(&self.path);
        match &*self.method {
            "PUT" => self.put(tree, &path),
            "POST" => {
                let path = format!("{path}/{:020}", tree.next_index());
                tree.create(&path, self.content(), self.end(), false);
            }
            "DELETE" if self.may_delete(tree, &path) => tree.delete(&path),
            "SYNC" => tree.expire(self.time.into()),
            _ => {}
        }
    }

    fn put(&self, tree: &mut V2Tree, path: &str) {
        let new_value = (!self.refresh).then(|| text(&self.value));
        match self.prev_exist {
            Some(false) => tree.create(path, self.content(), self.end(), false),
            _ if self.compares() => {
                if self.matches(tree, path) {
                    tree.update(path, new_value, self.end());
                }
            }
            Some(true) => tree.update(path, new_value, self.end()),
            None if self.refresh => {
                if let Some(present) = tree.get(path) {
                    let value = present.value.clone().filter(|_| !self.dir);
                    tree.create(path, value, self.end(), true);
                }
            }
            None => {
                // The name of a member that was removed meanwhile is not stored.
                let member = path.strip_suffix("/attributes");
                let member = member.filter(|member| member.starts_with("/0/members/"));
                if member.is_none_or(|member| tree.get(member).is_some()) {
                    tree.create(path, self.content(), self.end(), true);
                }
            }
        }
    }

    fn may_delete(&self, tree: &V2Tree, path: &str) -> bool {
        if self.compares() {
            return self.matches(tree, path);
        }
        let is_file = tree.get(path).is_some_and(|node| node.value.is_some());
        is_file || self.recursive || (self.dir && !tree.has_content(path))
    }

    fn compares(&self) -> bool {
        self.prev_index > 0 || !self.prev_value.is_empty()
    }

    /// Whether there is a file with the value and the index that the request expects.
    fn matches(&self, tree: &V2Tree, path: &str) -> bool {
        tree.get(path).is_some_and(|node| {
            let is_expected =
                |value: &String| self.prev_value.is_empty() || *value == text(&self.prev_value);
            node.value.as_ref().is_some_and(is_expected)
                && (self.prev_index == 0 || self.prev_index == node.modified)
        })
    }

    /// The value of a new file; `None` for a directory.
    fn content(&self) -> Option<String> {
        (!self.dir).then(|| text(&self.value))
    }

    fn end(&self) -> Option<i128> {
        (self.expiration != 0).then(|| self.expiration.into())
    }
}

/// Replaces each byte that is not UTF-8, as etcd does in its responses and its snapshot files.
fn text(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
    }
    text
}
