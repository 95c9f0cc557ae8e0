//! A change of a key, encoded at most once in each form.

use crate::wire;
use bytes::Bytes;
use std::sync::OnceLock;

/// The kind of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    /// A put of a key that did not exist. It has no previous row, even if the same transaction
    /// deleted the key before.
    Create,
    /// A put of a key that existed.
    Update,
    /// The key was deleted.
    Delete,
}

/// A change of a key, as watchers receive it.
#[derive(Debug)]
pub struct Event {
    pub(crate) kind: EventKind,
    pub(crate) key: Bytes,
    pub(crate) row: Bytes,
    plain: OnceLock<Bytes>,
    /// Has `None` if the event with its previous row is too long to be kept.
    pub(crate) with_previous: OnceLock<Option<Bytes>>,
}

impl Event {
    /// Creates an event. `row` is the encoded `KeyValue` that it contains: for a put the whole one,
    /// and for a delete one that contains only the key and the revision of the delete as
    /// `mod_revision`.
    pub fn new(kind: EventKind, key: Bytes, row: Bytes) -> Event {
        Event {
            kind,
            key,
            row,
            plain: OnceLock::new(),
            with_previous: OnceLock::new(),
        }
    }

    /// Returns the kind of the event.
    pub fn kind(&self) -> EventKind {
        self.kind
    }

    /// Returns the key that was changed.
    pub fn key(&self) -> &Bytes {
        &self.key
    }

    /// Returns the encoded `KeyValue` that the event contains. That of a delete has only the key
    /// and `mod_revision`.
    pub fn row(&self) -> &Bytes {
        &self.row
    }

    /// Returns about how much memory the event keeps in use.
    pub(crate) fn bytes(&self) -> usize {
        std::mem::size_of::<Event>() + self.key.len() + 2 * self.row.len()
    }

    /// Returns whether the history must be read to encode the event with its previous row.
    pub(crate) fn lacks_previous(&self) -> bool {
        self.kind != EventKind::Create && !matches!(self.with_previous.get(), Some(Some(_)))
    }

    pub(crate) fn plain(&self) -> &Bytes {
        let encode = || wire::event(self.kind == EventKind::Delete, &self.row, None);
        self.plain.get_or_init(encode)
    }
}
