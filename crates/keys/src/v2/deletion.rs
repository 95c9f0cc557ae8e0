//! What a revision that only deletes keys has done: which directory has ended, and why.

use ferrod_proto::mvccpb::KeyValue;

use super::changed_node::ChangedNode;
use super::node::{V2Action, V2Node};
use crate::calls::V3Calls;
use crate::key_path::KeyPath;
use crate::reading::first_at;
use crate::requests::first;

/// The topmost directory that has ended with these deletions, from `lowest` upwards, as it was
/// before. It may be above the keys that the client watches.
pub(super) async fn ended_directory<C: V3Calls>(
    calls: &C,
    lowest: &KeyPath,
    changes: &[ChangedNode],
) -> Option<(KeyPath, V2Node)> {
    let revision = changes.first()?.row.mod_revision;
    let lease = shared_lease(changes);
    let mut ended = None;
    let directories = std::iter::successors(Some(lowest.clone()), KeyPath::parent);
    for directory in directories.take_while(|directory| !directory.is_root()) {
        let at = |revision| first_at(calls, first(directory.below()), revision);
        let Some(left) = at(revision).await else {
            break;
        };
        if left.is_some() && lease == 0 {
            break;
        }
        let before = at(revision - 1).await.flatten();
        // Files with a TTL of their own outlive a directory that expires.
        let is_marker = |row: &KeyValue| row.key == directory.marker();
        let has_lost_marker = before.as_ref().is_some_and(is_marker);
        if left.is_none_or(|left| has_lost_marker && !is_marker(&left)) {
            // The revision before may be compacted.
            let before = before.as_ref().or(changes[0].previous.as_ref());
            let node = V2Node::directory(&directory, before);
            ended = Some((directory, node));
        }
    }
    ended
}

/// `expire` if the end of a lease has deleted these keys.
pub(super) async fn action<C: V3Calls>(calls: &C, changes: &[ChangedNode]) -> V2Action {
    match (shared_lease(changes), changes.first()) {
        (lease, Some(first))
            if lease != 0 && calls.has_expired(lease, first.row.mod_revision).await =>
        {
            V2Action::Expire
        }
        _ => V2Action::Delete,
    }
}

/// The lease that all of the keys had, or 0.
fn shared_lease(changes: &[ChangedNode]) -> i64 {
    let lease = |change: &ChangedNode| change.previous.as_ref().map_or(0, |row| row.lease);
    let first = changes.first().map_or(0, lease);
    match changes.iter().all(|change| lease(change) == first) {
        true => first,
        false => 0,
    }
}
