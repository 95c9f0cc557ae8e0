//! Files, directories and changes as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use ferrod_proto::mvccpb::KeyValue;
use serde::Serialize;

use crate::calls::V3Calls;
use crate::key_path::KeyPath;

/// About the size of a node in a response without its texts: the names of the fields, and the
/// indexes.
pub(super) const FIELDS_BYTES: usize = 100;

/// What happened to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum V2Action {
    Get,
    Set,
    Create,
    Update,
    CompareAndSwap,
    Delete,
    CompareAndDelete,
    Expire,
}

/// The response to a request, or a change that a client waits for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct V2Event {
    pub(super) action: V2Action,
    /// `None` if the client has asked to leave it out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) node: Option<V2Node>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) prev_node: Option<V2Node>,
}

/// A file or a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct V2Node {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) key: String,
    /// A directory has a value if there is also a key of its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) dir: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) expiration: Option<String>,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) ttl: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) nodes: Vec<V2Node>,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) modified_index: i64,
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) created_index: i64,
    /// The lease that determines `ttl` and `expiration`, or 0.
    #[serde(skip)]
    pub(super) lease: i64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
fn is_zero(number: &i64) -> bool {
    *number == 0
}

impl V2Node {
    /// A file.
    pub(super) fn file(file: &KeyValue) -> V2Node {
        V2Node {
            key: String::from_utf8_lossy(&file.key).into_owned(),
            value: Some(String::from_utf8_lossy(&file.value).into_owned()),
            modified_index: file.mod_revision,
            created_index: file.create_revision,
            lease: file.lease,
            ..V2Node::default()
        }
    }

    /// A directory whose age is that of `first`: its marker, or the first key in it.
    pub(super) fn directory(path: &KeyPath, first: Option<&KeyValue>) -> V2Node {
        let key = match path.is_root() {
            true => String::new(),
            false => path.to_string(),
        };
        let mut node = V2Node {
            key,
            dir: true,
            ..V2Node::default()
        };
        if let Some(first) = first.filter(|_| !path.is_root()) {
            let is_marker = first.key == path.marker();
            node.created_index = first.create_revision;
            node.modified_index = match is_marker {
                true => first.mod_revision,
                false => first.create_revision,
            };
            node.lease = if is_marker { first.lease } else { 0 };
        }
        node
    }

    /// About the size of this node in a response.
    pub(super) fn bytes(&self) -> usize {
        let value = self.value.as_ref().map_or(0, String::len);
        let nodes: usize = self.nodes.iter().map(V2Node::bytes).sum();
        FIELDS_BYTES + self.key.len() + value + nodes
    }

    /// Returns the node as it is shown after its deletion at `revision`.
    pub(super) fn deleted(&self, revision: i64) -> V2Node {
        V2Node {
            key: self.key.clone(),
            dir: self.dir,
            modified_index: revision,
            created_index: self.created_index,
            ..V2Node::default()
        }
    }

    /// Sets the time that this node has left.
    pub(super) fn expire_in(&mut self, seconds: i64, now: SystemTime) {
        let left = Duration::from_secs(seconds.max(0).cast_unsigned());
        let end = now.checked_add(left);
        let end = end.and_then(|end| jiff::Timestamp::try_from(end).ok());
        self.expiration = end.map(|end| end.to_string());
        self.ttl = seconds.max(0);
    }

    /// Finds out how much time this node and those in it have left.
    pub(super) async fn find_ttls<C: V3Calls>(&mut self, calls: &C) {
        let mut leases = BTreeSet::new();
        self.collect_leases(&mut leases);
        if !leases.is_empty() {
            let ttls = calls.seconds_left(leases.into_iter().collect()).await;
            self.set_ttls(&ttls, calls.member().now);
        }
    }

    fn collect_leases(&self, leases: &mut BTreeSet<i64>) {
        if self.lease != 0 {
            leases.insert(self.lease);
        }
        for node in &self.nodes {
            node.collect_leases(leases);
        }
    }

    fn set_ttls(&mut self, ttls: &BTreeMap<i64, i64>, now: SystemTime) {
        if let Some(seconds) = ttls.get(&self.lease) {
            self.expire_in(*seconds, now);
        }
        for node in &mut self.nodes {
            node.set_ttls(ttls, now);
        }
    }
}
