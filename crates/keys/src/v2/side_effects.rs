//! Changes of keys that are no events, because etcd has no key for a directory, and no lease for a
//! TTL.

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_proto::mvccpb::KeyValue;

use super::changed_node::ChangedNode;
use crate::calls::V3Calls;
use crate::key_path::is_marker;
use crate::reading::first_at;
use crate::requests::one;

/// Why a key has got another lease, and nothing else.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// A client has written it.
    Write,
    Refresh,
    /// A directory above it has got another TTL.
    Directory,
}

/// Removes from the changes of one revision those that wake no client.
pub(super) async fn remove<C: V3Calls>(calls: &C, changes: Vec<ChangedNode>) -> Vec<ChangedNode> {
    let mut markers = BTreeMap::new();
    let mut kept = Vec::new();
    for change in changes {
        let cause = match has_only_new_lease(calls, &change) {
            true => cause(calls, &change, &mut markers).await,
            false => Cause::Write,
        };
        if cause != Cause::Directory {
            kept.push((change, cause));
        }
    }
    // A directory gets a marker when something in it is deleted, or gets a TTL.
    let is_implied = |marker: &ChangedNode| {
        let is_inside = |other: &ChangedNode| marker.path.strip(&other.path.key()).is_some();
        marker.is_directory
            && marker.row.version == 1
            && kept.iter().any(|(other, _)| is_inside(other))
    };
    let is_event = kept.iter();
    let is_event = is_event.map(|(change, cause)| *cause == Cause::Write && !is_implied(change));
    let is_event: Vec<bool> = is_event.collect();
    let kept = kept.into_iter().zip(is_event);
    kept.filter_map(|((change, _), is_event)| is_event.then_some(change))
        .collect()
}

fn has_only_new_lease<C: V3Calls>(calls: &C, change: &ChangedNode) -> bool {
    let row = &change.row;
    match &change.previous {
        _ if change.is_deleted => false,
        Some(previous) => previous.lease != row.lease && previous.value == row.value,
        // The directory may have existed without a marker.
        None => change.is_directory && calls.is_of_refresh(row.lease),
    }
}

/// `markers` has those that were read for this revision, by their keys.
async fn cause<C: V3Calls>(
    calls: &C,
    change: &ChangedNode,
    markers: &mut BTreeMap<Bytes, Option<KeyValue>>,
) -> Cause {
    let (lease, revision) = (change.row.lease, change.row.mod_revision);
    let mut is_inherited = false;
    for directory in change.path.ancestors() {
        let key = directory.marker();
        if !markers.contains_key(&key) {
            let found = first_at(calls, one(key.clone()), revision).await.flatten();
            let marker = found.filter(|found| is_marker(&found.key, &found.value));
            markers.insert(key.clone(), marker);
        }
        match markers[&key]
            .as_ref()
            .filter(|marker| marker.lease == lease)
        {
            Some(marker) if marker.mod_revision == revision => return Cause::Directory,
            Some(_) => is_inherited = true,
            None => {}
        }
    }
    match !is_inherited && calls.is_of_refresh(lease) {
        true => Cause::Refresh,
        false => Cause::Write,
    }
}
