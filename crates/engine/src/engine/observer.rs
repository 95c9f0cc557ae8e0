//! Receives reports of the node: dropped proposals, errors, and the duration of writes.

use std::sync::Arc;
use std::time::Duration;

use ferrod_gotext::GoDuration;
use ferrod_node::{DropReason, Error, MemberId, Observer, ProposalId, WriteStats};
use ferrod_proto::ApiError;
use ferrod_recovery::RecoveryState;
use ferrod_replica::{ConfChangeOutcome, ConfChanges, PendingRequests, ProposalError};
use tokio::sync::watch;

/// Slower writes are logged.
const SLOW_SYNC: Duration = Duration::from_secs(1);

/// Receives reports of the node.
pub struct NodeObserver {
    /// The proposals whose results are awaited.
    pub pending_requests: Arc<PendingRequests>,
    /// The same for membership changes.
    pub conf_changes: Arc<ConfChanges>,
    /// The metrics of the member.
    pub metrics: Arc<ferrod_metrics::Metrics>,
    /// The reason to stop this member, if there is one.
    pub fatal: watch::Sender<Option<String>>,
    /// Learns of errors that mean damaged data.
    pub recovery: Arc<RecoveryState>,
}

impl NodeObserver {
    /// Ends the wait for a proposal, which is a membership change or a request.
    fn fail(&self, ProposalId(id): ProposalId, outcome: ConfChangeOutcome, error: ProposalError) {
        // The metrics of proposals do not include membership changes.
        if self.conf_changes.end(id, outcome) {
            return;
        }
        self.metrics.server.proposals_failed_total.inc();
        if self.pending_requests.fail(id, error) {
            self.metrics.server.proposals_pending.dec();
        }
    }
}

impl Observer for NodeObserver {
    fn dropped(&self, ids: Vec<ProposalId>, reason: DropReason) {
        for id in ids {
            self.fail(id, ConfChangeOutcome::Dropped(reason), reason.into());
        }
    }

    fn abandoned(&self, ids: Vec<ProposalId>) {
        for id in ids {
            self.fail(
                id,
                ConfChangeOutcome::Unknown,
                ApiError::TimeoutLeaderFailure.into(),
            );
        }
    }

    fn failed(&self, error: &Error) {
        if let Error::LostEntries(lost) = error {
            return self.recovery.require_or_stop(&lost.to_string());
        }
        self.recovery.check_error(error);
        let mut text = ferrod_logging::error_chain(error);
        if let Error::Contradiction(_) = error {
            text += "; this member may have the last copy of some writes: save it with `ferroctl snapshot save FILE --data-dir DIR`, \
                     then replace the member, or restore that file on all";
        }
        // Without a receiver, the member is already stopping.
        let _stopping = self.fatal.send(Some(text));
    }

    fn appended(&self, took: Duration) {
        let durations = &self.metrics.disk.wal_write_duration_seconds;
        durations.observe(took.as_secs_f64());
    }

    fn written(&self, took: Duration, stats: WriteStats) {
        self.metrics
            .disk
            .wal_write_bytes_total
            .add(stats.bytes as i64);
        if stats.synced {
            self.metrics
                .disk
                .wal_fsync_duration_seconds
                .observe(took.as_secs_f64());
            self.metrics.latency.sync.observe(took);
        }
        if took >= SLOW_SYNC {
            tracing::warn!(
                took = %GoDuration::from(took),
                "expected-duration" = %GoDuration::from(SLOW_SYNC),
                "slow fdatasync"
            );
        }
    }

    fn committed(&self, took: Duration) {
        self.metrics.latency.commit.observe(took);
    }

    fn replicated(&self, member: MemberId, took: Duration) {
        self.metrics.latency.replicated(member.0, took);
    }
}
