//! Quota of the store, and full disks.

mod admission;
mod tombstones;

use ferrod_mvcc::backend::Sizes;
use ferrod_node::{MemberId, Role};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};
use ferrod_replica::CompletionQueue;
use ferrod_requests::RequestError;
use futures_util::future::BoxFuture;

use super::Engine;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Free pages that LMDB needs for its next commits. They are not reported, because no
/// defragmentation removes them, and some users compare the size of an empty database with a small
/// quota.
const SPARE_BYTES: u64 = 32 * 4096;

/// How long a write at the quota waits for space that is being freed. It is accepted then, so the
/// wait only keeps writers from outrunning the deletes.
const FREEING_WAIT: Duration = Duration::from_secs(1);
const FREEING_CHECK_INTERVAL: Duration = Duration::from_millis(10);

impl Engine {
    /// Sizes of the database, including rows that are not written yet.
    ///
    /// The used part counts for the quota. etcd counts the whole file, which only shrinks by
    /// defragmentation. But pages that a compaction has freed are reused, so they are available for
    /// new data.
    pub fn backend_sizes(&self) -> Result<Sizes, RequestError> {
        let sizes = self.views.sizes_for_quota(self.limits.quota_bytes);
        let sizes = sizes.map_err(|error| RequestError::backend(&error))?;
        let without_spare = sizes.allocated_bytes.saturating_sub(SPARE_BYTES);
        Ok(Sizes {
            allocated_bytes: without_spare.max(sizes.used_bytes),
            ..sizes
        })
    }

    /// Whether the disk is full for the log or the database.
    pub fn is_disk_full(&self) -> bool {
        self.disk_full.load(Ordering::Relaxed) || self.node.status().full
    }

    /// Refuses a request that exceeds the quota, and raises the alarm.
    ///
    /// Full disks raise no alarm, so that writes resume as soon as there is space.
    ///
    /// # Errors
    /// `database space exceeded`. The request was not proposed.
    pub async fn make_room(
        &self,
        cost: u64,
        completions: &Arc<CompletionQueue>,
    ) -> Result<(), RequestError> {
        if cost > 0 && self.is_majority_full() {
            return Err(ApiError::NoSpace.into());
        }
        let Some(quota) = self.limits.quota_bytes else {
            return Ok(());
        };
        if cost == 0 || self.backend_sizes()?.used_bytes + cost < quota {
            return Ok(());
        }
        // This is rare, and the future of each put would need space for it.
        Box::pin(self.make_room_at_quota(quota.saturating_sub(cost), completions)).await
    }

    /// The alarm stops all members, so neither the lag of this one nor its slow deletes may raise it.
    async fn make_room_at_quota(
        &self,
        used_max: u64,
        completions: &Arc<CompletionQueue>,
    ) -> Result<(), RequestError> {
        // The others may have compacted already.
        self.barrier_across_leaders(None).await?;
        if self.views.is_freeing() {
            self.views.prefer_deletes();
            let _awaited = self.views.await_deletes();
            let until = self.clock.now() + FREEING_WAIT;
            while self.views.is_freeing()
                && self.backend_sizes()?.used_bytes >= used_max
                && self.clock.now() < until
            {
                tokio::time::sleep(FREEING_CHECK_INTERVAL).await;
            }
        }
        let lasting = self.views.lasting_bytes(self.limits.quota_bytes);
        if lasting.map_err(|error| RequestError::backend(&error))? < used_max {
            return Ok(());
        }
        self.raise_no_space(completions).await;
        Err(ApiError::NoSpace.into())
    }

    /// On the leader, clears the `NOSPACE` alarms of removed members. It takes an entry of its own,
    /// because etcd keeps them when it applies the removal.
    #[doc(hidden)]
    pub async fn disarm_removed_members(&self, completions: &Arc<CompletionQueue>) {
        if self.node.status().soft.role != Role::Leader {
            return;
        }
        let cluster = self.cluster.load();
        let mut alarms = cluster.alarms.list(AlarmType::Nospace as i32);
        alarms.retain(|alarm| cluster.members.removed.contains(&alarm.member_id));
        for alarm in alarms {
            let member = MemberId(alarm.member_id);
            let request = Request::Alarm(AlarmRequest {
                action: AlarmAction::Deactivate as i32,
                member_id: alarm.member_id,
                alarm: alarm.alarm,
            });
            match self.propose_as_member(request, completions, None).await {
                Ok(_) => tracing::info!(%member, "disarmed the NOSPACE alarm of a removed member"),
                Err(error) => tracing::warn!(%member, %error, "failed to disarm alarm"),
            }
        }
    }

    /// Raises the alarm, if applied requests have exceeded the quota. If another caller is raising
    /// it, this waits for that.
    ///
    /// The rows of a compaction that this member has not deleted yet are no reason: a member with
    /// a slow disk would stop the writes of a cluster that has room.
    pub fn raise_if_exceeded<'e>(
        &'e self,
        completions: &'e Arc<CompletionQueue>,
    ) -> BoxFuture<'e, ()> {
        Box::pin(async {
            let _raising = self.raising_no_space.lock().await;
            if !self.quota_exceeded.load(Ordering::Relaxed) {
                return;
            }
            if !self.views.is_freeing() && !self.cluster.is_raised(AlarmType::Nospace) {
                self.raise_no_space(completions).await;
            }
            // Only now, so that a caller that is canceled leaves the work to the next one.
            self.quota_exceeded.store(false, Ordering::Relaxed);
        })
    }

    async fn raise_no_space(&self, completions: &Arc<CompletionQueue>) {
        // The alarm would stop a cluster whose own files fit, for a member that it does not need yet.
        if self.is_learner() && self.has_etcd() {
            return self.recovery.stop(format!(
                "the data of the cluster exceed the quota of this learner, {} bytes; start it with a larger --quota-backend-bytes",
                self.limits.quota_shown
            ));
        }
        tracing::warn!(
            "quota-size-bytes" = self.limits.quota_shown,
            error = ApiError::NoSpace.text(),
            "message exceeded backend quota; raising alarm"
        );
        let alarm = AlarmRequest {
            action: AlarmAction::Activate as i32,
            member_id: self.member.0,
            alarm: AlarmType::Nospace as i32,
        };
        if let Err(error) = self
            .propose_as_member(Request::Alarm(alarm), completions, None)
            .await
        {
            // The request is refused nevertheless, and the next one raises the alarm.
            tracing::warn!(%error, "failed to raise alarm");
        }
    }
}
