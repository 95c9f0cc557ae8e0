//! The kinds of reads, and what a read needs of its call.

use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{RangeRequest, TxnRequest};
use ferrod_queue::{Queue, Turn};
use ferrod_requests::RequestError;

use crate::limits::connection::{ConnectionLimits, ResponseRoom};

/// A transaction with more comparisons and operations is a list, even if each names a single key.
const GET_ELEMENTS_MAX: usize = 8;

/// What a read is for. This decides where it waits, and for what.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadKind {
    /// A single key, or a transaction with a few. It waits for no list.
    Get,
    /// A range of keys.
    List,
    /// A part of a list that has begun to respond.
    NextChunk,
    /// The reads of a transaction, before it is proposed. Their work has a limit.
    Trial,
    /// Brings the rows of a write into memory, unless they are many.
    Fetch,
    /// All rows of the store.
    Hash,
}

/// The call that a read belongs to.
pub(crate) trait ReadingCall: Clone + Send + Sync + 'static {
    /// The limits of its connection.
    fn limits(&self) -> &ConnectionLimits;

    /// Waits until clients have read enough for so much room.
    fn wait_for_room(&self, room: ResponseRoom) -> impl Future<Output = ()> + Send {
        self.limits().wait_for_room(room)
    }

    /// Waits for a turn of its flow.
    fn turn(
        &self,
        queue: &Queue,
        kind: ReadKind,
    ) -> impl Future<Output = Result<Turn, RequestError>> + Send;
}

impl ReadKind {
    pub(crate) fn of_range(request: &RangeRequest) -> ReadKind {
        match request.range_end.is_empty() {
            true => ReadKind::Get,
            false => ReadKind::List,
        }
    }

    /// For the comparisons and ranges of a transaction.
    pub(crate) fn of_txn(request: &TxnRequest) -> ReadKind {
        let TxnRequest {
            compare,
            success,
            failure,
        } = request;
        let is_get = compare.len() + success.len() + failure.len() <= GET_ELEMENTS_MAX
            && compare.iter().all(|compare| compare.range_end.is_empty())
            && success.iter().chain(failure).all(|op| match &op.request {
                Some(Op::RequestRange(range)) => range.range_end.is_empty(),
                Some(Op::RequestTxn(_)) => false,
                Some(Op::RequestPut(_) | Op::RequestDeleteRange(_)) | None => true,
            });
        match is_get {
            true => ReadKind::Get,
            false => ReadKind::List,
        }
    }

    /// The room for its result now. Only rows that go to the client need any.
    pub(crate) fn room(self, limits: &ConnectionLimits) -> ResponseRoom {
        match self {
            ReadKind::Get | ReadKind::List | ReadKind::NextChunk => limits.response_room(),
            ReadKind::Trial | ReadKind::Fetch | ReadKind::Hash => ResponseRoom::Any,
        }
    }
}
