//! The change of one key, as that of a file or directory.

use ferrod_proto::mvccpb::event::EventType;
use ferrod_proto::mvccpb::{Event, KeyValue};

use super::node::V2Node;
use crate::key_path::{KeyPath, is_marker};

/// A changed file, or a directory whose marker has changed.
pub(super) struct ChangedNode {
    pub(super) path: KeyPath,
    pub(super) is_directory: bool,
    pub(super) is_deleted: bool,
    /// The new row; after a deletion, it has only the key and the revision.
    pub(super) row: KeyValue,
    pub(super) previous: Option<KeyValue>,
}

impl ChangedNode {
    /// Returns the change that an event describes, if it is of `top` or below it, and `/v2` has a
    /// name for its key.
    pub(super) fn of(event: &Event, top: &KeyPath) -> Option<ChangedNode> {
        let row = event.kv.as_ref()?;
        let is_deleted = event.r#type == EventType::Delete as i32;
        let known = match is_deleted {
            true => event.prev_kv.as_ref(),
            false => Some(row),
        };
        let is_directory = row.key.ends_with(b"/");
        // Without its previous value, a deleted key of this form is taken for a marker.
        if is_directory && known.is_some_and(|known| !is_marker(&known.key, &known.value)) {
            return None;
        }
        let name = row.key.slice(..row.key.len() - usize::from(is_directory));
        if name != top.key() {
            let mut parts = top.strip(&name)?.split(|byte| *byte == b'/');
            if parts.any(|part| matches!(part, b"" | b"." | b"..")) {
                return None;
            }
        }
        let path = KeyPath::of_key(name);
        (path.levels() <= super::LEVELS_MAX).then(|| ChangedNode {
            path,
            is_directory,
            is_deleted,
            row: row.clone(),
            previous: event.prev_kv.clone(),
        })
    }

    pub(super) fn previous_node(&self) -> Option<V2Node> {
        let previous = self.previous.as_ref()?;
        Some(match self.is_directory {
            true => V2Node::directory(&self.path, Some(previous)),
            false => V2Node::file(previous),
        })
    }

    pub(super) fn node(&self) -> V2Node {
        let revision = self.row.mod_revision;
        match (self.is_deleted, self.is_directory) {
            (true, is_directory) => match self.previous_node() {
                Some(previous) => previous.deleted(revision),
                None => V2Node {
                    key: self.path.to_string(),
                    dir: is_directory,
                    modified_index: revision,
                    ..V2Node::default()
                },
            },
            (false, true) => V2Node::directory(&self.path, Some(&self.row)),
            (false, false) => V2Node::file(&self.row),
        }
    }
}
