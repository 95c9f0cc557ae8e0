//! The result of applying an entry.

use ferrod_auth::TokenChange;
use ferrod_lease::{LeaseId, Ttl};
use ferrod_mvcc::Changes;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    AlarmMember, AlarmResponse, AuthDisableResponse, AuthEnableResponse, AuthRoleAddResponse,
    AuthRoleDeleteResponse, AuthRoleGetResponse, AuthRoleGrantPermissionResponse,
    AuthRoleListResponse, AuthRoleRevokePermissionResponse, AuthStatusResponse,
    AuthUserAddResponse, AuthUserChangePasswordResponse, AuthUserDeleteResponse,
    AuthUserGetResponse, AuthUserGrantRoleResponse, AuthUserListResponse,
    AuthUserRevokeRoleResponse, AuthenticateResponse, CompactionResponse, DeleteRangeResponse,
    LeaseCheckpointResponse, LeaseGrantResponse, LeaseRevokeResponse, PutResponse, ResponseHeader,
    TxnResponse, response_op::Response,
};
use ferrod_proto::mvccpb::KeyValue;

/// The response to one request. Its header contains only the revision: the member id and the term
/// differ between members.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "named after the requests")]
pub enum Answer {
    Put(PutResponse),
    DeleteRange(DeleteRangeResponse),
    Txn(TxnResponse),
    Compaction(CompactionResponse),
    LeaseGrant(LeaseGrantResponse),
    LeaseRevoke(LeaseRevokeResponse),
    LeaseCheckpoint(LeaseCheckpointResponse),
    Alarm(AlarmResponse),
    AuthEnable(AuthEnableResponse),
    AuthDisable(AuthDisableResponse),
    AuthStatus(AuthStatusResponse),
    Authenticate(AuthenticateResponse),
    AuthUserAdd(AuthUserAddResponse),
    AuthUserDelete(AuthUserDeleteResponse),
    AuthUserGet(AuthUserGetResponse),
    AuthUserChangePassword(AuthUserChangePasswordResponse),
    AuthUserGrantRole(AuthUserGrantRoleResponse),
    AuthUserRevokeRole(AuthUserRevokeRoleResponse),
    AuthUserList(AuthUserListResponse),
    AuthRoleList(AuthRoleListResponse),
    AuthRoleAdd(AuthRoleAddResponse),
    AuthRoleDelete(AuthRoleDeleteResponse),
    AuthRoleGet(AuthRoleGetResponse),
    AuthRoleGrantPermission(AuthRoleGrantPermissionResponse),
    AuthRoleRevokePermission(AuthRoleRevokePermissionResponse),
    /// A cluster version or a member's attributes were stored.
    Stored,
    /// The write was applied, but its response was given up after this many bytes of rows: it is
    /// too long, or its [`Recipient`](crate::Recipient) cannot take it.
    TooLong(usize),
}

impl Answer {
    /// Memory that the rows in this response take, in bytes.
    #[must_use]
    pub fn row_bytes(&self) -> usize {
        match self {
            Answer::Put(put) => row_bytes(put.prev_kv.as_slice()),
            Answer::DeleteRange(delete) => row_bytes(&delete.prev_kvs),
            Answer::Txn(txn) => txn_row_bytes(txn),
            _ => 0,
        }
    }
}

fn txn_row_bytes(txn: &TxnResponse) -> usize {
    let responses = txn.responses.iter().filter_map(|op| op.response.as_ref());
    let bytes = responses.map(|response| match response {
        Response::ResponseRange(range) => row_bytes(&range.kvs),
        Response::ResponsePut(put) => row_bytes(put.prev_kv.as_slice()),
        Response::ResponseDeleteRange(delete) => row_bytes(&delete.prev_kvs),
        Response::ResponseTxn(nested) => txn_row_bytes(nested),
    });
    bytes.sum()
}

fn row_bytes(rows: &[KeyValue]) -> usize {
    let bytes = |row: &KeyValue| size_of::<KeyValue>() + row.key.len() + row.value.len();
    rows.iter().map(bytes).sum()
}

/// The response to an entry, and its other effects.
#[derive(Debug)]
pub struct ApplyResult {
    /// The response for the client.
    pub answer: Result<Answer, ApiError>,
    /// Changed keys, for the watchers; `None` if there are none.
    pub changes: Option<Changes>,
    /// A change of leases, alarms or members that the server must react to.
    pub effect: Option<Effect>,
    /// Bytes that the request counts for against the quota; zero if it stores nothing.
    pub cost: u64,
    /// The operations on the key space; none if the request was refused.
    pub operations: Operations,
}

/// Numbers of operations on the key space, for the metrics.
///
/// They are counted like in etcd: a comparison and the lookup of a previous value count as ranges,
/// and the comparisons of a transaction that writes count as a transaction of their own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Operations {
    /// Ranges.
    pub ranges: u64,
    /// Puts.
    pub puts: u64,
    /// Deletes, including those that matched no key.
    pub deletes: u64,
    /// Transactions with more than one operation.
    pub txns: u64,
    /// Bytes of keys and values that were put.
    pub put_bytes: u64,
}

impl Operations {
    /// Counts the end of a transaction with these operations.
    pub(crate) fn end(self) -> Operations {
        let several = self.ranges + self.puts + self.deletes > 1;
        Operations {
            txns: self.txns + u64::from(several),
            ..self
        }
    }

    pub(crate) fn and(self, other: Operations) -> Operations {
        Operations {
            ranges: self.ranges + other.ranges,
            puts: self.puts + other.puts,
            deletes: self.deletes + other.deletes,
            txns: self.txns + other.txns,
            put_bytes: self.put_bytes + other.put_bytes,
        }
    }
}

/// A change outside of the key space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// A lease began.
    Granted(LeaseId, Ttl),
    /// A lease ended.
    Revoked(LeaseId),
    /// The remaining times of leases were stored; `None` stands for the full TTL.
    Checkpointed(Vec<(LeaseId, Option<Ttl>)>),
    /// An alarm was raised, or raised again.
    AlarmRaised(AlarmMember),
    /// An alarm was cleared.
    AlarmCleared(AlarmMember),
    /// The members or the cluster version have changed.
    Cluster,
    /// Users or roles have changed, or a user has logged in. Contains what it means for the tokens
    /// that members remember.
    Auth(Option<TokenChange>),
}

impl ApplyResult {
    pub(crate) fn answer(answer: Answer) -> ApplyResult {
        ApplyResult {
            answer: Ok(answer),
            changes: None,
            effect: None,
            cost: 0,
            operations: Operations::default(),
        }
    }

    pub(crate) fn refused(error: ApiError) -> ApplyResult {
        ApplyResult {
            answer: Err(error),
            changes: None,
            effect: None,
            cost: 0,
            operations: Operations::default(),
        }
    }

    pub(crate) fn with_changes(mut self, changes: Changes) -> ApplyResult {
        self.changes = (!changes.list.is_empty()).then_some(changes);
        self
    }

    pub(crate) fn with_operations(mut self, operations: Operations) -> ApplyResult {
        self.operations = operations;
        self
    }

    pub(crate) fn with_effect(mut self, effect: Effect) -> ApplyResult {
        self.effect = Some(effect);
        self
    }
}

/// A header that contains only the revision.
pub(crate) fn header(revision: i64) -> Option<ResponseHeader> {
    Some(ResponseHeader {
        revision,
        ..ResponseHeader::default()
    })
}
