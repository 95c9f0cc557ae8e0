//! Turns the changes of one revision into one event.
//!
//! A client that waits gets one event, and continues with the next index. So there must not be two
//! events with the same index. But a transaction of the v3 API can change many keys, and so does a
//! recursive delete or the end of a directory's TTL. Such an event is about the directory that
//! contains all changed keys.

use ferrod_proto::mvccpb::Event;

use super::changed_node::ChangedNode;
use super::node::{V2Action, V2Event, V2Node};
use super::{deletion, side_effects};
use crate::calls::V3Calls;
use crate::key_path::KeyPath;

/// What a client waits for.
#[derive(Debug, Clone)]
pub(super) struct Watched {
    pub(super) path: KeyPath,
    pub(super) is_recursive: bool,
}

/// Returns the event for the changes of one revision; `None` if the client does not wait for any of
/// them.
pub(super) async fn event<C: V3Calls>(
    calls: &C,
    watched: &Watched,
    events: &[Event],
) -> Option<V2Event> {
    let changes = events.iter();
    let changes = changes.filter_map(|event| ChangedNode::of(event, &watched.path));
    let changes: Vec<ChangedNode> = changes.collect();
    let may_matter = |change: &ChangedNode| change.is_deleted || watched.shows(&change.path);
    if !changes.iter().any(may_matter) {
        return None;
    }
    let mut changes = side_effects::remove(calls, changes).await;
    let revision = changes.first()?.row.mod_revision;
    // A directory that the v2 API has not deleted keeps a marker.
    if changes.iter().all(|change| change.is_deleted)
        && let Some((ended, previous)) =
            deletion::ended_directory(calls, &common_directory(&changes), &changes).await
    {
        if !ended.contains(&watched.path.key()) && !watched.shows(&ended) {
            return None;
        }
        return Some(V2Event {
            action: deletion::action(calls, &changes).await,
            node: Some(previous.deleted(revision)),
            prev_node: Some(previous),
        });
    }
    changes.retain(|change| watched.shows(&change.path));
    let (action, mut node, prev_node) = match &changes[..] {
        [] => return None,
        [change] if change.is_deleted => {
            let action = deletion::action(calls, &changes).await;
            (action, change.node(), change.previous_node())
        }
        [change] => (V2Action::Set, change.node(), change.previous_node()),
        _ => {
            let common = Some(common_directory(&changes));
            let common = common.filter(|common| watched.path.contains(&common.key()));
            let mut node = V2Node::directory(common.as_ref().unwrap_or(&watched.path), None);
            (node.modified_index, node.created_index) = (revision, revision);
            node.nodes = changes.iter().map(ChangedNode::node).collect();
            (V2Action::Set, node, None)
        }
    };
    node.find_ttls(calls).await;
    Some(V2Event {
        action,
        node: Some(node),
        prev_node,
    })
}

/// The lowest directory that contains all changes.
fn common_directory(changes: &[ChangedNode]) -> KeyPath {
    let lowest = changes.first().and_then(|first| match first.is_directory {
        true => Some(first.path.clone()),
        false => first.path.parent(),
    });
    let has_all = |directory: &KeyPath| {
        let mut keys = changes.iter().map(|change| change.path.key());
        keys.all(|key| directory.contains(&key))
    };
    let found = std::iter::successors(lowest, KeyPath::parent).find(has_all);
    found.unwrap_or_else(|| KeyPath::from_url(""))
}

impl Watched {
    /// Whether the client waits for changes of this name.
    fn shows(&self, path: &KeyPath) -> bool {
        let is_shown = |rest: &[u8]| {
            let mut parts = rest.split(|byte| *byte == b'/');
            self.is_recursive && !parts.any(|part| part.starts_with(b"_"))
        };
        *path == self.path || self.path.strip(&path.key()).is_some_and(is_shown)
    }
}
