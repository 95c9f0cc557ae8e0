//! Carries out changes of files and directories.
//!
//! Others may change the same keys at the same time, also through the v3 API. So each change is one
//! transaction that compares everything on which the decision depends. Most changes need nothing
//! else: they expect that no file and no directory is in their way, and the transaction verifies
//! it. If it fails, the state is read, and the change is decided again.

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::response_op::Response;
use ferrod_proto::etcdserverpb::{RangeRequest, TxnRequest, TxnResponse};
use ferrod_proto::mvccpb::KeyValue;

use super::change::{V2Change, V2Step};
use super::error::{V2Error, V2Fault};
use super::lifetime::Lifetime;
use super::node::{V2Action, V2Event, V2Node};
use super::path_state::PathState;
use super::transactions::{delete_directory, delete_file, put_directory, put_file};
use crate::calls::{CallError, V3Calls};
use crate::key_path::is_marker;
use crate::reading::Reading;
use crate::requests::all;

/// Maximum number of attempts. Each failed one means that another client has changed the same
/// directory.
pub(super) const ATTEMPTS_MAX: usize = 32;

/// Limit of the keys in a directory whose TTL changes, because one transaction must attach them to
/// another lease.
const MOVED_MAX: i64 = 100;

/// A change that was made, with its revision.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) event: V2Event,
    pub(super) revision: i64,
}

/// Why an attempt has failed.
enum Failure {
    /// The change is not possible.
    Refused(V2Error),
    Call(CallError),
}

impl From<V2Error> for Failure {
    fn from(error: V2Error) -> Failure {
        Failure::Refused(error)
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Failure {
        Failure::Call(error)
    }
}

/// Changes a file or directory.
///
/// # Errors
/// The response to the client.
pub(super) async fn write<C: V3Calls>(calls: &C, change: &V2Change) -> Result<Written, V2Error> {
    let mut state = change.expected_state(calls.member().revision);
    for _ in 0..ATTEMPTS_MAX {
        let current = match state.take() {
            Some(expected) => expected,
            None => PathState::read(&mut Reading::linearizable(calls), &change.path).await?,
        };
        match attempt(&current.calls(calls), change, &current).await {
            Ok(Some(written)) => return Ok(written),
            Ok(None) => {}
            Err(Failure::Refused(error)) => return Err(error),
            // The client may have the right to the file, but not to all names above it.
            Err(Failure::Call(error)) if error.is_denied() && current.is_expected => {}
            Err(Failure::Call(error)) if is_outdated(&error) => {}
            Err(Failure::Call(error)) => return Err(error.into()),
        }
    }
    Err(busy())
}

/// Whether the lease has expired, or the revision was compacted, since the state was read.
pub(super) fn is_outdated(error: &CallError) -> bool {
    error.is(ApiError::LeaseNotFound) || error.is(ApiError::Compacted)
}

pub(super) fn busy() -> V2Error {
    let cause = "other clients change the same directory all the time";
    V2Error::new(V2Fault::RaftError, cause, 0)
}

/// Returns `None` if the state is no longer as expected.
async fn attempt<C: V3Calls>(
    calls: &C,
    change: &V2Change,
    state: &PathState,
) -> Result<Option<Written>, Failure> {
    let step = change.check(state)?;
    let row = match step {
        V2Step::PutDirectory => &state.target.marker,
        _ => &state.target.file,
    };
    let present = row
        .as_ref()
        .map_or(state.inherited_lease(), |row| row.lease);
    let lifetime = match change.options.ttl {
        Some(ttl) => {
            let is_refresh = change.options.refresh;
            Some(Lifetime::begin(calls, &change.path, ttl, present, is_refresh).await?)
        }
        None => None,
    };
    if let Some(lifetime) = lifetime
        && change.options.refresh
        && lifetime.lease == present
    {
        // Watchers need not know that the lease was renewed.
        return Ok(Some(refreshed(calls, change, state, lifetime)));
    }
    let lease = lifetime.map_or_else(|| state.inherited_lease(), |lifetime| lifetime.lease);
    let txn = match step {
        V2Step::PutFile => put_file(change, state, lease),
        V2Step::PutDirectory => {
            let moved = match lease == present {
                true => Vec::new(),
                false => match keys_with_lease(calls, change, state, present).await {
                    Ok(moved) => moved,
                    Err(failure) => {
                        if lifetime.is_some() {
                            calls.revoke(lease).await?;
                        }
                        return Err(failure);
                    }
                },
            };
            put_directory(change, state, lease, moved)
        }
        V2Step::DeleteFile => delete_file(change, state),
        V2Step::DeleteDirectory => delete_directory(change, state),
    };
    let committed = commit(calls, txn).await;
    let is_refused = match &committed {
        Ok(response) => response.is_none(),
        Err(error) => error.is_refusal(),
    };
    if is_refused && change.options.ttl.is_some() && lease != present {
        // No key is attached to the new lease.
        calls.revoke(lease).await?;
    }
    let Some(response) = committed? else {
        return Ok(None);
    };
    if change.options.ttl == Some(0) {
        // The key expires immediately, or else with its lease: a refusal would deny that it was written.
        match calls.revoke(lease).await {
            Err(error) if error.is(ApiError::TooManyRequests) => {}
            revoked => revoked?,
        }
    }
    Ok(Some(written(calls, change, state, &response, lifetime)))
}

/// Returns `None` if a comparison has failed.
pub(super) async fn commit<C: V3Calls>(
    calls: &C,
    txn: TxnRequest,
) -> Result<Option<TxnResponse>, CallError> {
    let response = calls.txn(txn).await?;
    Ok(response.succeeded.then_some(response))
}

/// The keys of a directory that share its lease, or have none like itself.
async fn keys_with_lease<C: V3Calls>(
    calls: &C,
    change: &V2Change,
    state: &PathState,
    lease: i64,
) -> Result<Vec<bytes::Bytes>, Failure> {
    if !state.target.is_directory() {
        return Ok(Vec::new());
    }
    let request = RangeRequest {
        revision: state.revision,
        serializable: true,
        limit: MOVED_MAX + 1,
        ..all(change.path.content())
    };
    let found = calls.range(request).await?;
    if found.more {
        let cause = format!("the TTL of a directory with more than {MOVED_MAX} keys cannot change");
        return Err(V2Error::new(V2Fault::InvalidField, cause, state.revision).into());
    }
    let kvs = found.kvs.into_iter();
    let shared = kvs.filter(|kv| kv.lease == lease);
    Ok(shared.map(|kv| kv.key).collect())
}

/// The response to a refresh for which only a lease was renewed.
fn refreshed<C: V3Calls>(
    calls: &C,
    change: &V2Change,
    state: &PathState,
    lifetime: Lifetime,
) -> Written {
    let target = &state.target;
    let previous = match &target.file {
        Some(file) if !target.is_directory() => V2Node::file(file),
        _ => V2Node::directory(&target.path, target.first()),
    };
    let mut node = previous.clone();
    node.expire_in(lifetime.seconds, calls.member().now);
    Written {
        event: V2Event {
            action: change.action,
            node: Some(node),
            prev_node: Some(previous),
        },
        revision: state.revision,
    }
}

fn written<C: V3Calls>(
    calls: &C,
    change: &V2Change,
    state: &PathState,
    response: &TxnResponse,
    lifetime: Option<Lifetime>,
) -> Written {
    let revision = response.header.map_or(0, |header| header.revision);
    let target = &state.target;
    let previous = match previous_row(response) {
        Some(kv) if is_marker(&kv.key, &kv.value) => {
            Some(V2Node::directory(&target.path, Some(kv)))
        }
        Some(kv) if !target.is_directory() => Some(V2Node::file(kv)),
        // A directory without a marker, or a recursive delete.
        _ if target.is_directory() => Some(V2Node::directory(&target.path, target.first())),
        _ => None,
    };
    let node = match (change.action, &previous) {
        (V2Action::Delete | V2Action::CompareAndDelete, Some(previous)) => {
            previous.deleted(revision)
        }
        (_, previous) => {
            let mut node = put_node(change, previous.as_ref(), revision);
            if let Some(lifetime) = lifetime {
                let seconds = match change.options.ttl {
                    Some(0) => 0,
                    _ => lifetime.seconds,
                };
                node.expire_in(seconds, calls.member().now);
            }
            node
        }
    };
    Written {
        event: V2Event {
            action: change.action,
            node: Some(node),
            prev_node: previous,
        },
        revision,
    }
}

/// The row that the first operation has replaced or deleted.
fn previous_row(response: &TxnResponse) -> Option<&KeyValue> {
    match response.responses.first()?.response.as_ref()? {
        Response::ResponsePut(put) => put.prev_kv.as_ref(),
        Response::ResponseDeleteRange(deleted) => deleted.prev_kvs.first(),
        Response::ResponseRange(_) | Response::ResponseTxn(_) => None,
    }
}

fn put_node(change: &V2Change, previous: Option<&V2Node>, revision: i64) -> V2Node {
    let is_directory = previous.map_or(change.options.dir, |previous| previous.dir);
    let value = match previous {
        _ if is_directory => None,
        Some(previous) if change.options.refresh => previous.value.clone(),
        _ => Some(String::from_utf8_lossy(&change.options.value).into_owned()),
    };
    V2Node {
        key: change.path.to_string(),
        value,
        dir: is_directory,
        modified_index: revision,
        created_index: previous.map_or(revision, |previous| previous.created_index),
        ..V2Node::default()
    }
}
