//! Which fields of each request are recorded.

use std::collections::VecDeque;

use bytes::Bytes;
use ferrod_metrics::Rpc;
use ferrod_proto::authpb::permission;
use ferrod_proto::backup::{WriteFullRequest, WritersRequest};
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::downgrade_request::DowngradeAction;
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::*;
use ferrod_proto::health::{HealthCheckRequest, HealthListRequest};
use ferrod_proto::usage::{RevisionAtRequest, UsageRequest};
use ferrod_proto::v3electionpb::{
    CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest,
};
use ferrod_proto::v3lockpb::{LockRequest, UnlockRequest};

use super::Subject;

/// Limit of the operations of a transaction whose keys are looked at.
const OPERATIONS_MAX: usize = 1_000;

/// A request that can be recorded.
pub(crate) trait Audited {
    /// What it is about. Must not contain a value, a password or a token.
    fn subject(&self) -> Subject;
}

/// Records the named fields. Those after the semicolon are ids.
macro_rules! audited {
    ($($request:ty: $($field:ident)* $(; $($id:ident)*)?,)*) => {
        $(impl Audited for $request {
            fn subject(&self) -> Subject {
                #[allow(unused_mut, reason = "some requests have no fields")]
                let mut subject = Subject::default();
                $(subject.add(stringify!($field), &self.$field);)*
                $($(subject.add_id(stringify!($id), self.$id);)*)?
                subject
            }
        })*
    };
}

audited! {
    RangeRequest: key range_end revision,
    WatchCreateRequest: key range_end start_revision,
    PutRequest: key; lease,
    DeleteRangeRequest: key range_end,
    CompactionRequest: revision,
    LeaseGrantRequest: ttl; id,
    LeaseRevokeRequest: ; id,
    LeaseTimeToLiveRequest: ; id,
    LeaseLeasesRequest: ,
    MemberAddRequest: peer_urls is_learner,
    MemberRemoveRequest: ; id,
    MemberUpdateRequest: peer_urls; id,
    MemberListRequest: ,
    MemberPromoteRequest: ; id,
    StatusRequest: ,
    UsageRequest: prefix,
    RevisionAtRequest: unix_micros,
    WriteFullRequest: ; ticket,
    WritersRequest: ,
    DefragmentRequest: ,
    HashRequest: ,
    HashKvRequest: revision,
    SnapshotRequest: ,
    MoveLeaderRequest: ; target_id,
    AuthEnableRequest: ,
    AuthDisableRequest: ,
    AuthStatusRequest: ,
    AuthenticateRequest: name,
    AuthUserAddRequest: name,
    AuthUserGetRequest: name,
    AuthUserListRequest: ,
    AuthUserDeleteRequest: name,
    AuthUserChangePasswordRequest: name,
    AuthUserGrantRoleRequest: user role,
    AuthUserRevokeRoleRequest: name role,
    AuthRoleAddRequest: name,
    AuthRoleGetRequest: role,
    AuthRoleListRequest: ,
    AuthRoleDeleteRequest: role,
    AuthRoleRevokePermissionRequest: role key range_end,
    HealthCheckRequest: service,
    HealthListRequest: ,
    LockRequest: name; lease,
    UnlockRequest: key,
    CampaignRequest: name; lease,
    LeaderRequest: name,
}

impl Audited for AlarmRequest {
    fn subject(&self) -> Subject {
        let mut subject = Subject::default();
        let action = AlarmAction::try_from(self.action).unwrap_or_default();
        if action == AlarmAction::Get {
            subject.set_only_reads();
        }
        let alarm = AlarmType::try_from(self.alarm).unwrap_or_default();
        subject.add("action", &action.as_str_name().to_owned());
        subject.add("alarm", &alarm.as_str_name().to_owned());
        subject.add_id("member_id", self.member_id);
        subject
    }
}

impl Audited for DowngradeRequest {
    fn subject(&self) -> Subject {
        let mut subject = Subject::default();
        let action = DowngradeAction::try_from(self.action).unwrap_or_default();
        subject.add("action", &action.as_str_name().to_owned());
        subject.add("version", &self.version);
        subject
    }
}

impl Audited for AuthRoleGrantPermissionRequest {
    fn subject(&self) -> Subject {
        let mut subject = Subject::default();
        subject.add("name", &self.name);
        if let Some(granted) = &self.perm {
            let kind = permission::Type::try_from(granted.perm_type).unwrap_or_default();
            subject.add("permission", &kind.as_str_name().to_owned());
            subject.add("key", &granted.key);
            subject.add("range_end", &granted.range_end);
        }
        subject
    }
}

impl Audited for ProclaimRequest {
    fn subject(&self) -> Subject {
        of_leader(self.leader.as_ref())
    }
}

impl Audited for ResignRequest {
    fn subject(&self) -> Subject {
        of_leader(self.leader.as_ref())
    }
}

fn of_leader(leader: Option<&LeaderKey>) -> Subject {
    let mut subject = Subject::default();
    if let Some(leader) = leader {
        subject.add("name", &leader.name);
        subject.add("key", &leader.key);
    }
    subject
}

/// A transaction is recorded with the keys that it may change, whichever of its branches was taken.
impl Audited for TxnRequest {
    fn subject(&self) -> Subject {
        let (mut puts, mut deletes): (Vec<Bytes>, Vec<Bytes>) = (Vec::new(), Vec::new());
        // Each with its end.
        let mut deleted_ranges: Vec<Vec<Bytes>> = Vec::new();
        let mut operations: VecDeque<&RequestOp> =
            self.success.iter().chain(&self.failure).collect();
        let mut looked_at = 0;
        while looked_at < OPERATIONS_MAX
            && let Some(operation) = operations.pop_front()
        {
            looked_at += 1;
            match &operation.request {
                Some(Op::RequestPut(put)) => puts.push(put.key.clone()),
                Some(Op::RequestDeleteRange(delete)) if delete.range_end.is_empty() => {
                    deletes.push(delete.key.clone());
                }
                Some(Op::RequestDeleteRange(delete)) => {
                    deleted_ranges.push(vec![delete.key.clone(), delete.range_end.clone()]);
                }
                Some(Op::RequestTxn(inner)) => {
                    operations.extend(inner.success.iter().chain(&inner.failure));
                }
                Some(Op::RequestRange(_)) | None => {}
            }
        }
        let mut subject = Subject::default();
        subject.add("puts", &puts);
        subject.add("deletes", &deletes);
        subject.add("deleted_ranges", &deleted_ranges);
        if subject.fields().is_empty() && operations.is_empty() {
            subject.set_only_reads();
        }
        subject
    }
}

/// Whether a call never changes anything, or only renews leases. There is no `_` arm, so that a new
/// RPC does not compile before this is decided.
pub(super) fn only_reads(rpc: Rpc) -> bool {
    match rpc {
        Rpc::Range
        | Rpc::RangeStream
        | Rpc::Watch
        | Rpc::LeaseKeepAlive
        | Rpc::LeaseTimeToLive
        | Rpc::LeaseLeases
        | Rpc::MemberList
        | Rpc::AuthStatus
        | Rpc::UserGet
        | Rpc::UserList
        | Rpc::RoleGet
        | Rpc::RoleList
        | Rpc::Status
        | Rpc::Hash
        | Rpc::HashKv
        | Rpc::HealthCheck
        | Rpc::HealthList
        | Rpc::HealthWatch
        | Rpc::ElectionLeader
        | Rpc::ElectionObserve => true,
        // A backup contains all keys, and a login is worth a record.
        Rpc::Snapshot
        | Rpc::Authenticate
        | Rpc::Put
        | Rpc::DeleteRange
        | Rpc::Txn
        | Rpc::Compact
        | Rpc::LeaseGrant
        | Rpc::LeaseRevoke
        | Rpc::MemberAdd
        | Rpc::MemberRemove
        | Rpc::MemberUpdate
        | Rpc::MemberPromote
        | Rpc::AuthEnable
        | Rpc::AuthDisable
        | Rpc::UserAdd
        | Rpc::UserDelete
        | Rpc::UserChangePassword
        | Rpc::UserGrantRole
        | Rpc::UserRevokeRole
        | Rpc::RoleAdd
        | Rpc::RoleDelete
        | Rpc::RoleGrantPermission
        | Rpc::RoleRevokePermission
        | Rpc::Alarm
        | Rpc::Defragment
        | Rpc::MoveLeader
        | Rpc::Downgrade
        | Rpc::Lock
        | Rpc::Unlock
        | Rpc::ElectionCampaign
        | Rpc::ElectionProclaim
        | Rpc::ElectionResign => false,
    }
}
