//! The transaction of a change.
//!
//! Its comparisons verify everything on which the change depends, but nothing else: writers of the
//! same file do not disturb each other.

use bytes::Bytes;
use ferrod_proto::etcdserverpb::{Compare, PutRequest, RequestOp, TxnRequest};

use super::change::V2Change;
use super::node::V2Action;
use super::path_state::{PathState, Place};
use crate::key_path::{KeyPath, KeySpan, MARKER};
use crate::requests::{
    delete, delete_all, exists, has_lease, has_no_newer, has_revision, has_value, is_empty,
    is_missing, mark, nested, put,
};

/// Writes a file with this lease.
pub(super) fn put_file(change: &V2Change, state: &PathState, lease: i64) -> TxnRequest {
    let key = change.path.key();
    let mut compare = above_is_unchanged(state);
    compare.extend(is_no_directory(&state.target));
    if change.action == V2Action::Create {
        compare.push(is_missing(key.clone()));
    } else if change.must_exist() {
        compare.push(exists(key.clone()));
    }
    compare.extend(previous(change));
    let present = state.target.file.as_ref().map_or(0, |file| file.lease);
    if change.options.ttl.is_some() && lease == present {
        // A lease that has lost its file meanwhile is about to be revoked.
        compare.push(has_lease(key.clone(), lease));
    }
    let mut success = vec![put(PutRequest {
        key,
        value: change.options.value.clone(),
        lease,
        prev_kv: true,
        ignore_value: change.options.refresh,
        ..PutRequest::default()
    })];
    if change.options.ttl.is_some() {
        success.extend(mark_parent_first(state));
    }
    TxnRequest {
        compare,
        success,
        failure: Vec::new(),
    }
}

/// Marks a directory with this lease. `moved` are the keys in it that get the lease, too.
pub(super) fn put_directory(
    change: &V2Change,
    state: &PathState,
    lease: i64,
    moved: Vec<Bytes>,
) -> TxnRequest {
    let mut compare = above_is_unchanged(state);
    let old_lease = state.target.lease();
    if state.target.is_directory() {
        compare.push(has_lease(change.path.marker(), old_lease));
        compare.push(match state.target.marker {
            Some(_) => has_value(change.path.marker(), Bytes::from_static(MARKER)),
            None => is_missing(change.path.marker()),
        });
        if lease != old_lease {
            // Nothing was added to the directory with the old lease meanwhile.
            compare.push(has_no_newer(change.path.below(), state.revision));
        }
    } else {
        compare.extend(is_no_directory(&state.target));
        compare.push(is_missing(change.path.key()));
    }
    let mut success = vec![mark(&change.path, lease)];
    let attach = |key| {
        put(PutRequest {
            key,
            lease,
            ignore_value: true,
            ..PutRequest::default()
        })
    };
    success.extend(moved.into_iter().map(attach));
    if change.options.ttl.is_some() {
        success.extend(mark_parent_first(state));
    }
    TxnRequest {
        compare,
        success,
        failure: Vec::new(),
    }
}

/// Deletes a file.
pub(super) fn delete_file(change: &V2Change, state: &PathState) -> TxnRequest {
    let mut compare = above_is_unchanged(state);
    compare.extend(is_no_directory(&state.target));
    compare.push(exists(change.path.key()));
    compare.extend(previous(change));
    let mut success = vec![delete(change.path.key())];
    success.extend(mark_parent_if_empty(state, vec![change.path.file()]));
    TxnRequest {
        compare,
        success,
        failure: Vec::new(),
    }
}

/// Deletes a directory: its marker, or everything.
pub(super) fn delete_directory(change: &V2Change, state: &PathState) -> TxnRequest {
    let path = &change.path;
    let mut compare = above_is_unchanged(state);
    let mut success = Vec::new();
    if change.options.recursive {
        let first = state.target.first().map(|first| first.key.clone());
        compare.extend(first.map(exists));
        success.push(delete_all(path.below()));
        success.push(delete(path.key()));
        let deleted = vec![path.file(), path.below()];
        success.extend(mark_parent_if_empty(state, deleted));
    } else {
        compare.push(has_value(path.marker(), Bytes::from_static(MARKER)));
        compare.push(is_empty(path.content()));
        success.push(delete(path.marker()));
        success.extend(mark_parent_if_empty(state, vec![path.below()]));
    }
    TxnRequest {
        compare,
        success,
        failure: Vec::new(),
    }
}

/// Returns comparisons which check that the directories above are not files now, and have the same
/// TTLs. Keys that the client may not read are not compared.
pub(super) fn above_is_unchanged(state: &PathState) -> Vec<Compare> {
    let mut compare = Vec::new();
    for place in &state.ancestors {
        if place.shows_file {
            compare.push(match (&place.file, place.first()) {
                // There is a key of this name, but also one below it, so it is a directory
                // nevertheless.
                (Some(_), Some(first)) => exists(first.key.clone()),
                _ => is_missing(place.path.key()),
            });
        }
        if place.shows_content {
            compare.push(has_lease(place.path.marker(), place.lease()));
        }
    }
    compare
}

fn is_no_directory(target: &Place) -> Option<Compare> {
    target.shows_content.then(|| is_empty(target.path.below()))
}

/// The comparisons that the client asks for.
fn previous(change: &V2Change) -> impl Iterator<Item = Compare> {
    let (key, options) = (change.path.key(), &change.options);
    let value = options.prev_value.clone();
    let value = value.map(|value| has_value(key.clone(), value));
    let index = (options.prev_index > 0).then(|| has_revision(key, options.prev_index));
    value.into_iter().chain(index)
}

/// The directory of the target, if it can have a marker.
fn parent(state: &PathState) -> Option<(&KeyPath, i64)> {
    let parent = state.ancestors.last()?;
    let lease = state.inherited_lease();
    parent.shows_content.then_some((&parent.path, lease))
}

/// Gives the directory of a target with a TTL a marker, so that it stays when the target expires.
pub(super) fn mark_parent_first(state: &PathState) -> Option<RequestOp> {
    let (parent, lease) = parent(state)?;
    Some(nested(TxnRequest {
        compare: vec![is_missing(parent.marker())],
        success: vec![mark(parent, lease)],
        failure: Vec::new(),
    }))
}

/// Gives the directory of the target a marker, if nothing else is left in it. Comparisons see the
/// state before the transaction, so they leave out what it deletes.
fn mark_parent_if_empty(state: &PathState, deleted: Vec<KeySpan>) -> Option<RequestOp> {
    let (parent, lease) = parent(state)?;
    let KeySpan { mut low, high } = parent.below();
    let mut compare = Vec::new();
    for deleted in deleted {
        compare.push(is_empty(KeySpan {
            low,
            high: deleted.low,
        }));
        low = deleted.high;
    }
    compare.push(is_empty(KeySpan { low, high }));
    Some(nested(TxnRequest {
        compare,
        success: vec![mark(parent, lease)],
        failure: Vec::new(),
    }))
}
