//! Quota of the store, and full disks.

use ferrod_mvcc::backend::Sizes;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};
use ferrod_replica::CompletionQueue;
use ferrod_requests::RequestError;
use futures_util::future::BoxFuture;

use super::Engine;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Free pages that LMDB needs for its next commits. They are not reported, because no
/// defragmentation removes them, and some users compare the size of an empty database with a small
/// quota.
const SPARE_BYTES: u64 = 32 * 4096;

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

    /// Whether the disk is full for the log or the database. Requests that need no space are still
    /// accepted.
    pub fn is_disk_full(&self) -> bool {
        self.disk_full.load(Ordering::Relaxed) || self.node.status().full
    }

    /// Refuses a request that exceeds the quota, and raises the alarm.
    ///
    /// A full disk raises no alarm, because it concerns only this member and ends without an
    /// administrator.
    ///
    /// # Errors
    /// `database space exceeded`. The request was not proposed.
    pub async fn make_room(
        &self,
        cost: u64,
        completions: &Arc<CompletionQueue>,
    ) -> Result<(), RequestError> {
        if cost > 0 && self.is_disk_full() {
            return Err(ApiError::NoSpace.into());
        }
        let Some(quota) = self.limits.quota_bytes else {
            return Ok(());
        };
        if cost == 0 || self.backend_sizes()?.used_bytes + cost < quota {
            return Ok(());
        }
        // This is rare, and the future of each put would need space for it.
        Box::pin(self.raise_no_space(completions)).await;
        Err(ApiError::NoSpace.into())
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
            let is_deleting = self.views.compaction_finished() < self.views.load().compacted();
            if !is_deleting && !self.cluster.is_raised(AlarmType::Nospace) {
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
