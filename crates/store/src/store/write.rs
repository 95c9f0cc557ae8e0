//! Puts, deletes and transactions. Everything is checked before the first write, because a write
//! transaction cannot be rolled back.

use ferrod_lease::LeaseId;
use ferrod_mvcc::{
    Changes, Error as MvccError, KeyRange, RangeQuery, RangeResult, WorkLimit, WriteTxn,
};
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    ResponseHeader, ResponseOp, TxnRequest, TxnResponse, request_op::Request,
    response_op::Response,
};
use ferrod_proto::mvccpb::KeyValue;

use super::{SharedLeases, Store};
use crate::answer::header;
use crate::convert::key_value;
use crate::read::read_range;
use crate::response::ResponseBudget;
use crate::rows::{RowCallback, Rows};
use crate::txn::{self, TxnPath, looks_back};
use crate::{Answer, ApplyResult, Error, Operations, Recipient};

/// Limit for the work of the reads in one entry. A trial refuses more, but it sees neither the
/// transaction's own writes nor those that are still on their way.
const READ_WORK_MAX: u64 = 2 << 30;

impl Store {
    /// Runs a write transaction on keys and leases, and commits it if `run` succeeds.
    pub(super) fn write<A>(
        &mut self,
        recipient: Recipient,
        run: impl FnOnce(&mut Write<'_>) -> Result<A, Error>,
    ) -> Result<(A, WriteEffects), Error> {
        let compacted = self.keyspace.compacted();
        let mut write = Write {
            txn: self.keyspace.write(),
            leases: &self.leases,
            compacted,
            room: ResponseBudget::new(recipient),
            work_limit: WorkLimit::of(READ_WORK_MAX),
            has_read_range: false,
            operations: Operations::default(),
        };
        let answer = run(&mut write)?;
        let operations = write.operations.end();
        let changes = write.txn.commit();
        let done = WriteEffects {
            changes,
            operations,
            given_up: write.room.is_exceeded().then(|| write.room.bytes()),
        };
        Ok((answer, done))
    }

    pub(super) fn put(
        &mut self,
        request: &PutRequest,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        let (answer, done) = self.write(recipient, |write| {
            txn::check_put(write, request)?;
            write.put(request)
        })?;
        Ok(done.with(Answer::Put(answer)))
    }

    pub(super) fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        let (answer, done) = self.write(recipient, |write| write.delete_range(request))?;
        Ok(done.with(Answer::DeleteRange(answer)))
    }

    pub(super) fn txn(
        &mut self,
        request: &TxnRequest,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        let mut checks = Operations::default();
        let (answer, done) = self.write(recipient, |write| {
            let path = txn::choose(write, request)?;
            txn::check(write, request, &path)?;
            checks = std::mem::take(&mut write.operations).end();
            write.run(request, &path)
        })?;
        let operations = checks.and(done.operations);
        Ok(done.with(Answer::Txn(answer)).with_operations(operations))
    }
}

/// The changes and operations of a write transaction.
pub(super) struct WriteEffects {
    pub(super) changes: Changes,
    operations: Operations,
    /// The bytes of rows after which the response was given up, if it was.
    given_up: Option<usize>,
}

impl WriteEffects {
    pub(super) fn with(self, answer: Answer) -> ApplyResult {
        let answer = self.given_up.map_or(answer, Answer::TooLong);
        let applied = ApplyResult::answer(answer).with_changes(self.changes);
        applied.with_operations(self.operations)
    }
}

/// A write transaction on the key space, and the leases to which its keys are attached.
pub(super) struct Write<'s> {
    pub(super) txn: WriteTxn<'s>,
    /// Locked only for each operation, because reads of clients wait for the lock, and a
    /// transaction can take seconds.
    pub(super) leases: &'s SharedLeases,
    pub(super) compacted: i64,
    /// Counts the rows in the response.
    pub(super) room: ResponseBudget,
    /// Limits the reads for the response, except for the first range, whose cost is that of the data
    /// that it asks for.
    work_limit: WorkLimit,
    has_read_range: bool,
    pub(super) operations: Operations,
}

impl Rows for Write<'_> {
    fn revision(&self) -> i64 {
        self.txn.revision()
    }

    fn compacted(&self) -> i64 {
        self.compacted
    }

    fn range(
        &mut self,
        query: &RangeQuery<'_>,
        sink: &mut RowCallback<'_>,
    ) -> Result<RangeResult, MvccError> {
        self.txn.range(query, sink)
    }

    fn operations(&mut self) -> &mut Operations {
        &mut self.operations
    }

    fn lease_exists(&self, id: i64) -> bool {
        self.leases.read().get(LeaseId(id)).is_some()
    }

    fn exists(&mut self, key: &[u8]) -> Result<bool, Error> {
        Ok(self.txn.meta(key).is_some())
    }
}

impl Write<'_> {
    /// Writes a key. The header contains the revision that the transaction has reached so far.
    pub(super) fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Error> {
        let previous = match request.prev_kv {
            true => self.previous(KeyRange::Single(&request.key))?.pop(),
            false => None,
        };
        let lease = if request.ignore_lease {
            self.txn.lease(&request.key)
        } else {
            request.lease
        };
        // A key that the same transaction has deleted has no value to keep, so it gets an empty
        // one.
        let kept = match request.ignore_value {
            true => self.txn.get(&request.key).map_err(Error::Storage)?,
            false => None,
        };
        let kept = kept.map(|row| key_value(row).value).unwrap_or_default();
        let value = if request.ignore_value {
            &kept
        } else {
            &request.value
        };
        self.operations.puts += 1;
        self.operations.put_bytes += (request.key.len() + value.len()) as u64;
        self.txn.put(&request.key, value, lease);
        self.attach(&request.key, lease)?;
        Ok(PutResponse {
            header: header(self.txn.revision()),
            prev_kv: previous,
        })
    }

    /// Moves a key that was just written to its lease.
    fn attach(&mut self, key: &[u8], lease: i64) -> Result<(), Error> {
        let replaced = self.txn.take_replaced_leases().next();
        let previous = replaced.map_or(0, |(_, previous)| previous);
        if previous == lease {
            return Ok(());
        }
        let mut leases = self.leases.write();
        if previous != 0 {
            leases.remove_key(key, LeaseId(previous));
        }
        if lease == 0 {
            return Ok(());
        }
        let attached = leases.add_key(key, LeaseId(lease));
        attached.map_err(|_| ferrod_proto::ApiError::LeaseNotFound.into())
    }

    /// Deletes the keys in a range.
    pub(super) fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        let range = KeyRange::from_request(&request.key, &request.range_end);
        self.operations.ranges += u64::from(request.prev_kv);
        let prev_kvs = match request.prev_kv {
            true => self.previous(range)?,
            false => Vec::new(),
        };
        let deleted = self.delete(range)?;
        Ok(DeleteRangeResponse {
            header: header(self.txn.revision()),
            deleted,
            prev_kvs,
        })
    }

    /// Reads the rows that a write is about to replace, as far as the response takes them.
    fn previous(&mut self, range: KeyRange<'_>) -> Result<Vec<KeyValue>, Error> {
        let mut rows = Vec::new();
        if !self.room.is_exceeded() {
            let room = &mut self.room;
            let read = self.txn.range(&RangeQuery::new(range), &mut |row| {
                rows.extend(room.take(&row))
            });
            read.map_err(Error::Storage)?;
        }
        Ok(rows)
    }

    /// Deletes the keys in a range, and returns their number.
    pub(super) fn delete(&mut self, range: KeyRange<'_>) -> Result<i64, Error> {
        self.operations.deletes += 1;
        let deleted = self
            .txn
            .delete_range(range, false)
            .map_err(Error::Storage)?;
        let replaced = self.txn.take_replaced_leases();
        if replaced.len() > 0 {
            let mut leases = self.leases.write();
            for (key, lease) in replaced {
                leases.remove_key(&key, LeaseId(lease));
                // Renewals and reads must not wait for a million keys.
                parking_lot::RwLockWriteGuard::bump(&mut leases);
            }
        }
        Ok(deleted.count)
    }

    /// Executes the operations of the chosen branches, in order, depth first.
    ///
    /// Once the response is given up, ranges are skipped. They have been checked, so none could have
    /// failed, and the writes take effect as on all other members.
    pub(super) fn run(
        &mut self,
        request: &TxnRequest,
        path: &TxnPath,
    ) -> Result<TxnResponse, Error> {
        let mut nested_paths = path.nested.iter();
        let mut responses = Vec::with_capacity(path.ops(request).len());
        for op in path.ops(request) {
            let response = match &op.request {
                Some(Request::RequestRange(range)) => Response::ResponseRange(self.read(range)?),
                Some(Request::RequestPut(put)) => {
                    self.operations.ranges += looks_back(put);
                    Response::ResponsePut(self.put(put)?)
                }
                Some(Request::RequestDeleteRange(delete)) => {
                    Response::ResponseDeleteRange(self.delete_range(delete)?)
                }
                Some(Request::RequestTxn(nested)) => {
                    let path = nested_paths
                        .next()
                        .expect("the path was chosen through here");
                    let response = self.run(nested, path)?;
                    // The response of a nested transaction has a header, but an empty one.
                    let header = Some(ResponseHeader::default());
                    Response::ResponseTxn(TxnResponse { header, ..response })
                }
                None => continue,
            };
            responses.push(ResponseOp {
                response: Some(response),
            });
        }
        let header = header(self.txn.revision());
        Ok(TxnResponse {
            header,
            succeeded: path.succeeded,
            responses,
        })
    }

    fn read(&mut self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.operations.ranges += 1;
        if self.room.is_exceeded() {
            return Ok(RangeResponse::default());
        }
        let work_limit = match request.range_end.is_empty()
            || std::mem::replace(&mut self.has_read_range, true)
        {
            true => &self.work_limit,
            false => &WorkLimit::unlimited(),
        };
        let range = |query: &RangeQuery<'_>, sink: &mut RowCallback<'_>| {
            self.txn.range_within(query, work_limit, sink)
        };
        match read_range(request, &mut self.room, range) {
            Err(Error::Storage(MvccError::Interrupted)) => {
                self.room.give_up();
                Ok(RangeResponse::default())
            }
            read => read,
        }
    }
}
