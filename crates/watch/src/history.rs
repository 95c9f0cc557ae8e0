//! Access to revisions that a hub does not have in memory.

use crate::{Error, EventBatch, Revision};
use bytes::Bytes;
use std::sync::Arc;

/// The history of the store, as far as it was not compacted.
///
/// An implementation reads one published state of the store, which may be newer than the last batch
/// of the hub.
pub trait History {
    /// Returns the changes from `read.first` to `read.last`, in revision order.
    ///
    /// This may return less than requested, but at least one revision, and each revision
    /// completely. It must respect the limits of the request, except for the first revision.
    ///
    /// # Errors
    /// [`Error::Compacted`] if `read.first` is below the oldest readable revision.
    fn read(&self, read: HistoryRead) -> Result<Window, Error>;

    /// Returns the encoded `KeyValue` that `key` had at the end of revision `at`. Returns `None` if
    /// the key did not exist, or if that revision was compacted.
    fn previous(&self, key: &[u8], at: Revision) -> Option<Bytes>;

    /// Announces a call of [`History::previous`], so that a disk can read several rows at once.
    fn expect_previous(&self, _key: &[u8], _at: Revision) {}
}

/// A request for history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistoryRead {
    /// The first requested revision.
    pub first: Revision,
    /// The last requested revision.
    pub last: Revision,
    /// Maximum number of revisions.
    pub revisions_max: usize,
    /// About the maximum number of bytes of keys and values. A single revision may exceed it.
    pub bytes_max: usize,
}

/// All changes between two revisions.
#[derive(Debug, Clone)]
pub struct Window {
    /// The first revision in the window.
    pub first: Revision,
    /// The last revision in the window.
    pub last: Revision,
    /// All changes in `first..=last`, in revision order. A revision may be missing if all of its
    /// changes were compacted.
    pub batches: Vec<Arc<EventBatch>>,
}
