//! Creates files whose names are in the order of their creation, for queues.
//!
//! etcd named such a file after the index of its creation. A transaction does not know its own
//! revision, so the name is guessed: it is a number above the present revision, and the transaction
//! verifies that the directory has no such name that is equal or higher. Clients that do this at
//! the same time guess the same number. So the transaction tries several, and the first one that is
//! free above all others wins. The names are therefore always in the order of creation, and only
//! under load lower than the index of the creation.
//!
//! Each guess repeats the value, so a large one gets only one. Then the requests to one member take
//! turns, with [`FileNumbers`].

use std::ops::Range;
use std::sync::atomic::{AtomicI64, Ordering};

use bytes::Bytes;
use ferrod_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use ferrod_proto::etcdserverpb::response_op::Response;
use ferrod_proto::etcdserverpb::{PutRequest, RangeRequest, RequestOp, TxnRequest, TxnResponse};

use super::change::V2Change;
use super::error::V2Error;
use super::lifetime::Lifetime;
use super::node::{V2Action, V2Event, V2Node};
use super::options::V2Options;
use super::path_state::PathState;
use super::transactions::{above_is_unchanged, mark_parent_first};
use super::write::{ATTEMPTS_MAX, Written, busy, commit, is_outdated};
use crate::calls::{CallError, V3Calls};
use crate::key_path::{KeyPath, KeySpan};
use crate::reading::Reading;
use crate::requests::{all, is_empty, mark, nested, put};

/// Numbers that one transaction tries.
const GUESSES: i64 = 16;
/// A file whose name and value are longer gets only one guess.
const GUESSED_BYTES_MAX: usize = 4 << 10;

/// Digits of a name, as in etcd.
const DIGITS: usize = 20;

/// A transaction is never so late that the cluster has written this many revisions since it began.
const REVISIONS_MAX: i64 = 1_000_000_000;

/// Hands out rising numbers.
#[derive(Debug, Default)]
pub(super) struct FileNumbers(AtomicI64);

impl FileNumbers {
    /// Returns a new number, which is at least the next revision.
    fn next(&self, revision: i64) -> i64 {
        self.0.fetch_max(revision + 1, Ordering::Relaxed);
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

/// Creates a file, or an empty directory, in a directory.
///
/// # Errors
/// The response to the client.
pub(super) async fn create<C: V3Calls>(
    calls: &C,
    numbers: &FileNumbers,
    directory: &KeyPath,
    mut options: V2Options,
) -> Result<Written, V2Error> {
    options.refresh = false;
    // The directories above the new file do not depend on its name.
    let change = V2Change {
        path: file_name(directory, calls.member().revision + 1),
        action: V2Action::Create,
        options,
    };
    let lifetime = match change.options.ttl {
        Some(ttl) => Some(Lifetime::begin(calls, &change.path, ttl, 0, false).await?),
        None => None,
    };
    let refusal = match attempts(calls, numbers, directory, &change, lifetime).await {
        Ok(Ok(written)) => return Ok(written),
        Ok(Err(refusal)) => refusal,
        Err(error) if error.is_refusal() => error.into(),
        Err(error) => return Err(error.into()),
    };
    if let Some(lifetime) = lifetime {
        calls.revoke(lifetime.lease).await?;
    }
    Err(refusal)
}

/// Tries until the file is created, or the inner error says why it cannot be.
async fn attempts<C: V3Calls>(
    calls: &C,
    numbers: &FileNumbers,
    directory: &KeyPath,
    change: &V2Change,
    lifetime: Option<Lifetime>,
) -> Result<Result<Written, V2Error>, CallError> {
    let (any, options) = (&change.path, &change.options);
    let is_large = any.key().len() + options.value.len() > GUESSED_BYTES_MAX;
    let mut number = calls.member().revision + 1;
    let mut state = PathState::expected(any, None, number);
    for _ in 0..ATTEMPTS_MAX {
        if let Err(refusal) = change.check(&state) {
            return Ok(Err(refusal));
        }
        let lease = lifetime.map_or_else(|| state.inherited_lease(), |lifetime| lifetime.lease);
        let mut count = GUESSES;
        if is_large {
            (number, count) = (number.max(numbers.next(calls.member().revision)), 1);
        }
        let guessed = guesses(directory, options, number..number + count, lease);
        let mut txn = TxnRequest {
            compare: above_is_unchanged(&state),
            success: vec![nested(guessed)],
            failure: Vec::new(),
        };
        if options.ttl.is_some() {
            txn.success.extend(mark_parent_first(&state));
        }
        match commit(&state.calls(calls), txn).await {
            Ok(Some(response)) => {
                if let Some(guess) = successful_guess(&response) {
                    let path = file_name(directory, number + guess);
                    if options.ttl == Some(0) {
                        calls.revoke(lease).await?;
                    }
                    return Ok(Ok(created(calls, &path, options, &response, lifetime)));
                }
                number = next_number(calls, directory, number).await?;
            }
            Ok(None) => state = read(calls, any).await?,
            Err(error) if error.is_denied() && state.is_expected => {
                state = read(calls, any).await?
            }
            Err(error) if is_outdated(&error) && options.ttl.is_none() => {
                state = read(calls, any).await?;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(Err(busy()))
}

async fn read<C: V3Calls>(calls: &C, path: &KeyPath) -> Result<PathState, CallError> {
    let mut state = PathState::read(&mut Reading::linearizable(calls), path).await?;
    // The guessed name may exist by now.
    state.target = PathState::expected(path, None, state.revision).target;
    Ok(state)
}

fn file_name(directory: &KeyPath, number: i64) -> KeyPath {
    directory.child(format!("{number:0DIGITS$}").as_bytes())
}

/// The names from this number on, as far as they can exist.
fn names_from(directory: &KeyPath, number: i64) -> KeySpan {
    KeySpan {
        low: file_name(directory, number).key(),
        high: file_name(directory, number.saturating_add(REVISIONS_MAX)).key(),
    }
}

/// Creates the file with the first number that is higher than all others.
fn guesses(
    directory: &KeyPath,
    options: &V2Options,
    numbers: Range<i64>,
    lease: i64,
) -> TxnRequest {
    let guess = |number: i64, otherwise: Vec<RequestOp>| TxnRequest {
        compare: vec![is_empty(names_from(directory, number))],
        success: vec![create_file(&file_name(directory, number), options, lease)],
        failure: otherwise,
    };
    let last = guess(numbers.end - 1, Vec::new());
    let earlier = (numbers.start..numbers.end - 1).rev();
    earlier.fold(last, |later, number| guess(number, vec![nested(later)]))
}

fn create_file(path: &KeyPath, options: &V2Options, lease: i64) -> RequestOp {
    match options.dir {
        true => mark(path, lease),
        false => put(PutRequest {
            key: path.key(),
            value: options.value.clone(),
            lease,
            ..PutRequest::default()
        }),
    }
}

/// Finds out which guess has created a file; `None` if all numbers were taken.
fn successful_guess(response: &TxnResponse) -> Option<i64> {
    let mut response = response;
    for guess in 0..GUESSES {
        let Some(Response::ResponseTxn(nested)) = &response.responses.first()?.response else {
            return None;
        };
        if nested.succeeded {
            return Some(guess);
        }
        response = nested;
    }
    None
}

/// Returns a number above the present revision, and above all names in the directory.
async fn next_number<C: V3Calls>(
    calls: &C,
    directory: &KeyPath,
    number: i64,
) -> Result<i64, CallError> {
    let request = RangeRequest {
        limit: 1,
        keys_only: true,
        sort_order: SortOrder::Descend as i32,
        sort_target: SortTarget::Key as i32,
        ..all(names_from(directory, number))
    };
    let found = calls.range(request).await?;
    let revision = found.header.map_or(0, |header| header.revision);
    let last = found
        .kvs
        .first()
        .and_then(|kv| number_in(directory, &kv.key));
    let next = revision.max(last.unwrap_or(0)).saturating_add(1);
    Ok(next.min(i64::MAX - GUESSES))
}

/// The lowest number whose successor has a name above this file, or above this directory with its
/// content.
///
/// Clients can choose names that are longer, or that are no numbers.
fn number_in(directory: &KeyPath, key: &Bytes) -> Option<i64> {
    let name = directory.strip(key)?.split(|byte| *byte == b'/').next()?;
    let digits = name.iter().take(DIGITS).copied();
    let mut number: Vec<u8> = digits.take_while(u8::is_ascii_digit).collect();
    number.resize(DIGITS, b'9');
    std::str::from_utf8(&number).ok()?.parse().ok()
}

fn created<C: V3Calls>(
    calls: &C,
    path: &KeyPath,
    options: &V2Options,
    response: &TxnResponse,
    lifetime: Option<Lifetime>,
) -> Written {
    let revision = response.header.map_or(0, |header| header.revision);
    let value = String::from_utf8_lossy(&options.value).into_owned();
    let mut node = V2Node {
        key: path.to_string(),
        value: (!options.dir).then_some(value),
        dir: options.dir,
        modified_index: revision,
        created_index: revision,
        ..V2Node::default()
    };
    if let Some(lifetime) = lifetime {
        let seconds = if options.ttl == Some(0) {
            0
        } else {
            lifetime.seconds
        };
        node.expire_in(seconds, calls.member().now);
    }
    Written {
        event: V2Event {
            action: V2Action::Create,
            node: Some(node),
            prev_node: None,
        },
        revision,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_name_is_above_any_name() {
        let directory = KeyPath::from_url("/queue");
        for (name, next) in [
            ("00000000000000000017", "00000000000000000018"),
            ("0000000000009223372036854775807", "00000000000092233721"),
            ("000000000000x", "00000000000100000000"),
            ("00000000000000000017/below", "00000000000000000018"),
        ] {
            let key = Bytes::from(format!("/queue/{name}"));
            let number = number_in(&directory, &key).unwrap();
            let above = file_name(&directory, number + 1).key();
            assert_eq!(above, format!("/queue/{next}"));
            assert!(above > key, "{name}");
        }
    }
}
