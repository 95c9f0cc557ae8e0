//! Requests about leases, alarms, compactions, and the version and level of the cluster: one
//! function for each kind.

use ferrod_lease::{LeaseId, Ttl};
use ferrod_mvcc::backend::Bucket;
use ferrod_mvcc::{KeyRange, LEVEL_KEY};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmResponse, CompactionRequest, CompactionResponse, LeaseCheckpointRequest,
    LeaseCheckpointResponse, LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest,
    LeaseRevokeResponse,
};
use ferrod_proto::leasepb;
use ferrod_proto::membershippb::{
    ClusterMemberAttrSetRequest, ClusterVersionSetRequest, DowngradeInfoSetRequest,
};
use prost::Message;

use super::Store;
use crate::alarm::{ALARM_ROW_VALUE, AlarmChange};
use crate::answer::header;
use crate::cluster::is_version;
use crate::convert::read_error;
use crate::recover::{CLUSTER_VERSION, DOWNGRADE, DowngradeRow, lease_row_key};
use crate::{Alarms, Answer, ApplyResult, ClusterLevel, Effect, Error, Member, Recipient};

impl Store {
    pub(super) fn compact(&mut self, request: &CompactionRequest) -> Result<ApplyResult, Error> {
        self.keyspace
            .compact(request.revision)
            .map_err(read_error)?;
        let header = header(self.keyspace.revision());
        Ok(ApplyResult::answer(Answer::Compaction(
            CompactionResponse { header },
        )))
    }

    pub(super) fn lease_grant(
        &mut self,
        request: &LeaseGrantRequest,
    ) -> Result<ApplyResult, Error> {
        // The proposing member has chosen the id, because all members must use the same. Zero means
        // "no lease" everywhere else.
        if request.id == 0 {
            return Err(ApiError::LeaseNotFound.into());
        }
        // The minimum is a setting, which may differ between members. A ferrod raises the TTL before
        // it proposes a grant, and that of an etcd's grant whenever it uses it.
        let ttl = Ttl::new(request.ttl, 0).map_err(lease_error)?;
        let id = LeaseId(request.id);
        self.leases.write().grant(id, ttl).map_err(lease_error)?;
        self.put_lease_row(id, ttl, 0);
        let header = header(self.keyspace.revision());
        let answer = LeaseGrantResponse {
            header,
            id: id.0,
            ttl: ttl.seconds(),
            error: String::new(),
        };
        Ok(ApplyResult::answer(Answer::LeaseGrant(answer)).with_effect(Effect::Granted(id, ttl)))
    }

    pub(super) fn lease_revoke(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<ApplyResult, Error> {
        let id = LeaseId(request.id);
        let ((), done) = self.write(Recipient::Waiting, |write| {
            let lease = write.leases.write().remove(id).map_err(lease_error)?;
            for key in lease.keys_from(b"") {
                write.delete(KeyRange::Single(&key))?;
            }
            Ok(())
        })?;
        self.keyspace.delete_row(Bucket::Lease, &lease_row_key(id));
        let answer = LeaseRevokeResponse {
            header: header(done.changes.revision),
        };
        let applied = done.with(Answer::LeaseRevoke(answer));
        Ok(applied.with_effect(Effect::Revoked(id)))
    }

    /// Stores the remaining times of leases. Zero or less stands for the full TTL. Leases that no
    /// longer exist are skipped.
    pub(super) fn lease_checkpoint(
        &mut self,
        request: &LeaseCheckpointRequest,
    ) -> Result<ApplyResult, Error> {
        let remaining: Vec<(LeaseId, Option<Ttl>)> = request
            .checkpoints
            .iter()
            .map(|checkpoint| {
                let ttl = Ttl::new(checkpoint.remaining_ttl, 0).map_err(lease_error)?;
                Ok((LeaseId(checkpoint.id), (ttl.seconds() > 0).then_some(ttl)))
            })
            .collect::<Result<_, Error>>()?;
        let mut stored = Vec::new();
        for (id, remaining) in remaining {
            let mut leases = self.leases.write();
            let Some(ttl) = leases.get(id).map(|lease| lease.ttl()) else {
                continue;
            };
            leases.checkpoint(id, remaining).map_err(lease_error)?;
            drop(leases);
            self.put_lease_row(id, ttl, remaining.map_or(0, Ttl::seconds));
            stored.push((id, remaining));
        }
        let answer = LeaseCheckpointResponse {
            header: header(self.keyspace.revision()),
        };
        Ok(ApplyResult::answer(Answer::LeaseCheckpoint(answer))
            .with_effect(Effect::Checkpointed(stored)))
    }

    fn put_lease_row(&mut self, id: LeaseId, ttl: Ttl, remaining_ttl: i64) {
        let row = leasepb::Lease {
            id: id.0,
            ttl: ttl.seconds(),
            remaining_ttl,
        };
        self.keyspace.put_row(
            Bucket::Lease,
            &lease_row_key(id),
            row.encode_to_vec().into(),
        );
    }

    pub(super) fn alarm(&mut self, request: &AlarmRequest) -> ApplyResult {
        let (alarms, effect) = match self.cluster.alarms.decide(request) {
            AlarmChange::None(listed) => (listed, None),
            AlarmChange::RaiseAgain(alarm) => (vec![alarm], Some(Effect::AlarmRaised(alarm))),
            AlarmChange::Raise(alarm) => {
                self.cluster.alarms.raise(&alarm);
                let key = Alarms::row_key(&alarm);
                self.keyspace.put_row(Bucket::Alarm, &key, ALARM_ROW_VALUE);
                self.cluster_changed = true;
                (vec![alarm], Some(Effect::AlarmRaised(alarm)))
            }
            AlarmChange::Clear(alarm) => {
                self.cluster.alarms.clear(&alarm);
                self.keyspace
                    .delete_row(Bucket::Alarm, &Alarms::row_key(&alarm));
                self.cluster_changed = true;
                (vec![alarm], Some(Effect::AlarmCleared(alarm)))
            }
        };
        let answer = AlarmResponse {
            header: header(self.keyspace.revision()),
            alarms,
        };
        ApplyResult {
            effect,
            ..ApplyResult::answer(Answer::Alarm(answer))
        }
    }

    pub(super) fn set_cluster_version(
        &mut self,
        request: ClusterVersionSetRequest,
    ) -> Result<ApplyResult, Error> {
        // A start would refuse it.
        if !is_version(&request.ver) {
            return Err(ApiError::NotCapable.into());
        }
        let row = bytes::Bytes::from(request.ver.clone().into_bytes());
        self.keyspace.put_row(Bucket::Cluster, CLUSTER_VERSION, row);
        self.cluster.version = Some(request.ver);
        Ok(self.cluster_effect(ApplyResult::answer(Answer::Stored)))
    }

    pub(super) fn raise_level(&mut self, level: ClusterLevel) -> Result<ApplyResult, Error> {
        level.check_supported()?;
        if level > self.level {
            self.set_level(level);
        }
        Ok(self.cluster_effect(ApplyResult::answer(Answer::Stored)))
    }

    pub(super) fn set_level(&mut self, level: ClusterLevel) {
        self.put_meta(LEVEL_KEY, level.to_row());
        (self.level, self.cluster_changed) = (level, true);
    }

    /// Begins a downgrade, or ends it.
    pub(super) fn set_downgrade(
        &mut self,
        request: DowngradeInfoSetRequest,
    ) -> Result<ApplyResult, Error> {
        if request.enabled && !is_version(&request.ver) {
            return Err(ApiError::WrongDowngradeFormat.into());
        }
        let target = request.enabled.then_some(request.ver);
        let row = DowngradeRow::new(target.clone()).to_json();
        self.keyspace.put_row(Bucket::Cluster, DOWNGRADE, row);
        self.cluster.downgrade = target;
        Ok(self.cluster_effect(ApplyResult::answer(Answer::Stored)))
    }

    /// Stores the name and the client URLs that a member has published.
    pub(super) fn set_member_attributes(
        &mut self,
        request: ClusterMemberAttrSetRequest,
    ) -> Result<ApplyResult, Error> {
        let id = request.member_id;
        let known = self.cluster.members.present.get(&id);
        let Some(known) = known else {
            return Err(ApiError::MemberNotFound.into());
        };
        let attributes = request.member_attributes.unwrap_or_default();
        let member = Member {
            name: attributes.name,
            client_urls: attributes.client_urls,
            ..known.clone()
        };
        self.put_member(member)?;
        Ok(self.cluster_effect(ApplyResult::answer(Answer::Stored)))
    }

    pub(super) fn cluster_effect(&mut self, applied: ApplyResult) -> ApplyResult {
        self.cluster_changed = true;
        applied.with_effect(Effect::Cluster)
    }
}

fn lease_error(error: ferrod_lease::Error) -> Error {
    match error {
        ferrod_lease::Error::Exists(_) => ApiError::LeaseExists.into(),
        ferrod_lease::Error::NotFound(_) => ApiError::LeaseNotFound.into(),
        ferrod_lease::Error::TtlTooLarge(_) => ApiError::LeaseTtlTooLarge.into(),
    }
}
