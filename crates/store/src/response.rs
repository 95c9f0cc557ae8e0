//! Bounds the rows in a response, because a small request can ask for the same rows thousands of
//! times.
//!
//! Nothing here affects the state: a write takes effect on all members, whichever rows each of them
//! collects for its response.

use std::collections::BTreeSet;

use bytes::Bytes;
use ferrod_mvcc::{Revision, RowRef};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::mvccpb::KeyValue;

use crate::convert::key_value;

/// Up to this much memory, a response may contain a row any number of times. Beyond it, each row
/// may come once, so that the response grows only with the data that was asked for.
pub const REPEATED_BYTES_MAX: usize = 32 << 20;

/// Limit for the rows in a response, in bytes.
///
/// Source: the longest message that etcd sends, gRPC API.
const ROWS_BYTES_MAX: usize = i32::MAX as usize;

/// Limit for the rows in a response to a congested client, in bytes.
const CONGESTED_BYTES_MAX: usize = 16 << 10;

/// The client of an entry, as the member that applies it knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recipient {
    /// It waits at this member.
    Waiting,
    /// It waits at this member, but has too many unread responses to get another large one.
    Congested,
    /// It waits at another member, or not any more. No row is read for it.
    Absent,
}

/// Whether the response to a request may contain rows.
#[must_use]
pub fn returns_rows(request: &Request) -> bool {
    match request {
        Request::Put(put) => put.prev_kv,
        Request::DeleteRange(delete) => delete.prev_kv,
        Request::Txn(_) => true,
        _ => false,
    }
}

/// Decides which rows a response takes.
#[derive(Debug)]
pub(crate) struct ResponseBudget {
    bytes: usize,
    bytes_max: usize,
    rows: usize,
    /// The rows that were taken beyond [`REPEATED_BYTES_MAX`].
    once: BTreeSet<Revision>,
    is_exceeded: bool,
}

impl ResponseBudget {
    pub(crate) fn new(recipient: Recipient) -> ResponseBudget {
        ResponseBudget {
            bytes: 0,
            bytes_max: match recipient {
                Recipient::Waiting => ROWS_BYTES_MAX,
                Recipient::Congested => CONGESTED_BYTES_MAX,
                Recipient::Absent => 0,
            },
            rows: 0,
            once: BTreeSet::new(),
            is_exceeded: recipient == Recipient::Absent,
        }
    }

    /// Counts a row. Returns whether the response is still within its bounds.
    pub(crate) fn count(&mut self, row: &RowRef<'_>) -> bool {
        if self.is_exceeded {
            return false;
        }
        self.bytes += row.encoded.len();
        self.rows += 1;
        let memory = self.bytes + self.rows * size_of::<KeyValue>();
        self.is_exceeded = self.bytes > self.bytes_max
            || (memory > REPEATED_BYTES_MAX && !self.once.insert(row.revision));
        !self.is_exceeded
    }

    /// Counts a row, and copies it for the response if that is still within its bounds.
    pub(crate) fn take(&mut self, row: &RowRef<'_>) -> Option<KeyValue> {
        self.count(row)
            .then(|| key_value(Bytes::copy_from_slice(row.encoded)))
    }

    /// Gives up the response for another reason than its size.
    pub(crate) fn give_up(&mut self) {
        self.is_exceeded = true;
    }

    /// Whether the response cannot be sent, so that further rows need not be read.
    pub(crate) fn is_exceeded(&self) -> bool {
        self.is_exceeded
    }

    /// Bytes of the rows so far, including the one that exceeded a bound.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}
