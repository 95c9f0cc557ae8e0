//! What an undo does to one key.

use bytes::Bytes;
use ferrod_client::KeyRange;
use ferrod_client::proto::request_op::Request;
use ferrod_client::proto::{Compare, KeyValue, PutRequest, RequestOp};
use ferrod_client::txn::{self, CompareResult};

/// The kind of a [`KeyUndo`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoAction {
    /// The key was deleted since, and is put back.
    Restore,
    /// The key has another value or lease now, and gets the old ones.
    Revert,
    /// The key was created since, and is deleted.
    Delete,
    /// The key differs, but is left as it is, because the lease that it had is gone.
    Skip,
}

/// A key that differs from its past.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyUndo {
    pub(crate) action: UndoAction,
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
    /// The lease that the key gets; 0 for none.
    pub(crate) lease: i64,
    pub(crate) is_detached: bool,
    /// Whether the key had a lease when it was compared, and not the one of its past.
    pub(crate) is_held: bool,
    /// The revision of the key's last change when it was compared; 0 if it did not exist.
    pub(crate) seen: i64,
}

impl KeyUndo {
    /// The change that leads from `now` to `then`, or `None` if they are equal.
    pub(crate) fn between(then: Option<KeyValue>, now: Option<&KeyValue>) -> Option<KeyUndo> {
        let (action, key, value, lease) = match (then, now) {
            (Some(then), None) => (UndoAction::Restore, then.key, then.value, then.lease),
            (Some(then), Some(_)) => (UndoAction::Revert, then.key, then.value, then.lease),
            (None, now) => (UndoAction::Delete, now?.key.clone(), Bytes::new(), 0),
        };
        let change = KeyUndo {
            action,
            key,
            value,
            lease,
            is_detached: false,
            is_held: now.is_some_and(|now| now.lease != 0 && now.lease != lease),
            seen: mod_revision(now),
        };
        (!change.is_done(now)).then_some(change)
    }

    /// The key.
    pub fn key(&self) -> &Bytes {
        &self.key
    }

    /// What happens to the key.
    pub fn action(&self) -> UndoAction {
        self.action
    }

    /// Whether the key is written without a lease, because the one that it had is gone.
    pub fn is_detached(&self) -> bool {
        self.is_detached
    }

    /// Whether the change takes the key from a lease that it has got since.
    pub fn has_newer_lease(&self) -> bool {
        self.is_held && self.action != UndoAction::Skip
    }

    /// Whether the key is as this change would leave it.
    pub(crate) fn is_done(&self, now: Option<&KeyValue>) -> bool {
        match self.action {
            UndoAction::Delete => now.is_none(),
            _ => now.is_some_and(|now| now.value == self.value && now.lease == self.lease),
        }
    }

    /// Whether the key is as it was when it was compared.
    pub(crate) fn is_current(&self, now: Option<&KeyValue>) -> bool {
        mod_revision(now) == self.seen
    }

    /// [`KeyUndo::is_current`] as a condition of a transaction.
    pub(crate) fn guard(&self) -> Compare {
        txn::mod_revision(self.key.clone(), CompareResult::Equal, self.seen)
    }

    pub(crate) fn operation(&self) -> RequestOp {
        match self.action {
            UndoAction::Delete => txn::delete(KeyRange::single(self.key.clone())),
            UndoAction::Restore | UndoAction::Revert => RequestOp {
                request: Some(Request::RequestPut(PutRequest {
                    key: self.key.clone(),
                    value: self.value.clone(),
                    lease: self.lease,
                    ..PutRequest::default()
                })),
            },
            UndoAction::Skip => unreachable!("a key that is skipped is in no transaction"),
        }
    }

    /// An upper bound of the bytes that guard and operation add to a request.
    pub(crate) fn request_bytes(&self) -> usize {
        2 * self.key.len() + self.value.len() + 64
    }
}

fn mod_revision(key: Option<&KeyValue>) -> i64 {
    key.map_or(0, |key| key.mod_revision)
}
