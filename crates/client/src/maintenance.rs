//! Maintenance calls, most of which concern a single member.

use ferrod_proto::backup::{WriteFullRequest, WriteFullResponse, WritersRequest, WritersResponse};
use ferrod_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse,
    DowngradeRequest, DowngradeResponse, HashKvRequest, HashKvResponse, HashRequest, HashResponse,
    MoveLeaderRequest, MoveLeaderResponse, StatusRequest, StatusResponse,
    alarm_request::AlarmAction,
};
use ferrod_proto::usage::{
    RevisionAtRequest, RevisionAtResponse, UsageReport, UsageRequest, UsageResponse,
};

use crate::method::Method;
use crate::{Client, Error};

const ALARM: Method<AlarmRequest, AlarmResponse> =
    Method::repeatable("/etcdserverpb.Maintenance/Alarm");
const STATUS: Method<StatusRequest, StatusResponse> =
    Method::repeatable("/etcdserverpb.Maintenance/Status");
const USAGE: Method<UsageRequest, UsageResponse> =
    Method::repeatable("/ferrod.usage.v1.Usage/Report");
const USAGE_REPORT: Method<UsageRequest, UsageReport> =
    Method::repeatable("/ferrod.usage.v1.Usage/Report");
const REVISION_AT: Method<RevisionAtRequest, RevisionAtResponse> =
    Method::repeatable("/ferrod.usage.v1.Timeline/RevisionAt");
const WRITE_FULL: Method<WriteFullRequest, WriteFullResponse> =
    Method::repeatable("/ferrod.backup.v1.Backup/WriteFull");
const WRITERS: Method<WritersRequest, WritersResponse> =
    Method::repeatable("/ferrod.backup.v1.Backup/Writers");
const HASH: Method<HashRequest, HashResponse> =
    Method::repeatable("/etcdserverpb.Maintenance/Hash");
const HASH_KV: Method<HashKvRequest, HashKvResponse> =
    Method::repeatable("/etcdserverpb.Maintenance/HashKV");
const DEFRAGMENT: Method<DefragmentRequest, DefragmentResponse> =
    Method::once("/etcdserverpb.Maintenance/Defragment");
const DOWNGRADE: Method<DowngradeRequest, DowngradeResponse> =
    Method::once("/etcdserverpb.Maintenance/Downgrade");
const MOVE_LEADER: Method<MoveLeaderRequest, MoveLeaderResponse> =
    Method::once("/etcdserverpb.Maintenance/MoveLeader");

/// Maintenance of single members. The member that receives the call answers for itself, so use a
/// client with one endpoint.
impl Client {
    /// Version, sizes, leader and raft progress of the answering member.
    pub async fn status(&self) -> Result<StatusResponse, Error> {
        self.unary(STATUS, StatusRequest {}).await
    }

    /// Keys and bytes by prefix, and the calls of the answering member by caller. Only ferrod has
    /// this method.
    pub async fn usage(&self, request: UsageRequest) -> Result<UsageResponse, Error> {
        self.unary(USAGE, request).await
    }

    /// As [`Client::usage`], and who waits or is refused. Older members report zeros for that.
    pub async fn usage_report(&self, request: UsageRequest) -> Result<UsageReport, Error> {
        self.unary(USAGE_REPORT, request).await
    }

    /// The revision that the answering member had at a time, in microseconds since 1970. Only ferrod
    /// has this method.
    pub async fn revision_at(&self, unix_micros: i64) -> Result<RevisionAtResponse, Error> {
        let request = RevisionAtRequest { unix_micros };
        self.unary(REVISION_AT, request).await
    }

    /// Asks the member that ships the continuous backup for a full backup. Call it with the ticket 0,
    /// and then with that of the response until this has the backup. Only ferrod has this method.
    pub async fn write_full_backup(&self, ticket: u64) -> Result<WriteFullResponse, Error> {
        self.unary(WRITE_FULL, WriteFullRequest { ticket }).await
    }

    /// The ids by which this cluster's files in a continuous backup are told from those of its copies.
    /// Only ferrod has this method.
    pub async fn backup_writers(&self) -> Result<Vec<u64>, Error> {
        Ok(self.unary(WRITERS, WritersRequest {}).await?.ids)
    }

    /// Hash of the whole backend of the answering member.
    pub async fn hash(&self) -> Result<HashResponse, Error> {
        self.unary(HASH, HashRequest {}).await
    }

    /// Hash of the key space up to a revision; 0 means the current one.
    pub async fn hash_kv(&self, revision: i64) -> Result<HashKvResponse, Error> {
        self.unary(HASH_KV, HashKvRequest { revision }).await
    }

    /// Defragments the storage of the answering member.
    pub async fn defragment(&self) -> Result<DefragmentResponse, Error> {
        self.unary(DEFRAGMENT, DefragmentRequest {}).await
    }

    /// Transfers leadership to another voter. Only the leader accepts this call.
    pub async fn move_leader(&self, target_id: u64) -> Result<MoveLeaderResponse, Error> {
        self.unary(MOVE_LEADER, MoveLeaderRequest { target_id })
            .await
    }

    /// Checks, starts or cancels the downgrade of the cluster to an earlier version.
    pub async fn downgrade(&self, request: DowngradeRequest) -> Result<DowngradeResponse, Error> {
        self.unary(DOWNGRADE, request).await
    }

    /// Lists, raises or clears alarms.
    pub async fn alarm(&self, request: AlarmRequest) -> Result<AlarmResponse, Error> {
        self.unary(ALARM, request).await
    }

    /// All alarms of the cluster.
    pub async fn alarm_list(&self) -> Result<AlarmResponse, Error> {
        self.alarm(AlarmRequest {
            action: AlarmAction::Get.into(),
            ..Default::default()
        })
        .await
    }

    /// Clears one alarm.
    pub async fn alarm_disarm(&self, alarm: AlarmMember) -> Result<AlarmResponse, Error> {
        let AlarmMember { member_id, alarm } = alarm;
        self.alarm(AlarmRequest {
            action: AlarmAction::Deactivate.into(),
            member_id,
            alarm,
        })
        .await
    }
}
