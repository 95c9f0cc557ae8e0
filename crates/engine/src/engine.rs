//! State that all threads of a member share.

mod availability;
mod flush;
mod hazards;
mod lease_ids;
mod leases;
mod membership;
mod observer;
mod programs;
mod proposals;
mod quota;
mod recovering_peers;
mod steps;
mod ttls;
mod withdrawal;
mod written_keys;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use ferrod_auth::TokenProvider;
use ferrod_config::ids::ClusterId;
use ferrod_env::{Clock, RealRandom};
use ferrod_mvcc::Views;
use ferrod_mvcc::backend::Backend;
use ferrod_node::{MemberId, NodeHandle, ReadFailure};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::ResponseHeader;
use ferrod_recovery::RecoveryState;
use ferrod_replica::{
    CompletionQueue, ConfChanges, Lessor, PendingRequests, ReadIndexBatcher, ReadIndexResult,
    count_operations,
};
use ferrod_requests::{Peers, RequestError};
use ferrod_store::{ClusterView, SharedLeases};
use tokio::sync::{Notify, oneshot};

pub use flush::{FlushLoop, flush_bytes_range};
pub use leases::{ForwardedRenewal, RenewalQueue, forward_renewals};
pub use observer::NodeObserver;
pub use programs::MemberProgram;
pub use written_keys::WrittenKeys;

use crate::engine_state::EngineState;
use crate::request_ids::RequestIds;

/// How often a waiting client looks whether a compaction has ended.
const COMPACTION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Limits from the configuration.
#[derive(Debug, Clone, Copy)]
pub struct RequestLimits {
    /// Size of an encoded log entry.
    pub request_bytes_max: usize,
    /// Number of operations in one list of a transaction.
    pub txn_ops_max: usize,
    /// Size of the store above which no more data are accepted; `None` means no limit.
    pub quota_bytes: Option<u64>,
    /// The quota as configured, for `Status` and the metrics.
    pub quota_shown: i64,
    /// Timeout of proposals and linearizable reads.
    pub request_timeout: Duration,
    /// Minimum time to live of a lease, in seconds.
    pub lease_ttl_min: i64,
    /// Whether membership changes are refused if they could lose the quorum.
    pub strict_reconfig: bool,
    /// Number of learners in the cluster.
    pub learners_max: usize,
    /// Whether leases are still revoked when other requests are refused because too many wait to be
    /// applied.
    pub revokes_first: bool,
}

impl RequestLimits {
    /// A message may be larger than the entry that is made of it by this much.
    const MESSAGE_OVERHEAD: usize = 512 << 10;

    /// Limit of the size of a gRPC message from a client.
    pub fn message_bytes_max(&self) -> usize {
        self.request_bytes_max + Self::MESSAGE_OVERHEAD
    }
}

/// State that all threads of a member share.
pub struct Engine {
    /// The id of the cluster.
    pub cluster_id: ClusterId,
    /// The id of this member.
    pub member: MemberId,
    /// Limits from the configuration.
    pub limits: RequestLimits,
    /// The time without a leader after which a follower campaigns.
    pub election_timeout: Duration,
    /// The interval of the leader's heartbeats.
    pub heartbeat_interval: Duration,
    /// Calls that take longer are logged.
    pub slow_call: Duration,
    /// Reads that take longer are logged.
    pub slow_read: Duration,
    /// Interval of progress notifications on watch streams without events.
    pub watch_progress: Duration,
    /// The source of all times.
    pub clock: Arc<dyn Clock>,
    /// The raft node.
    pub node: NodeHandle,
    /// The published states of the key space.
    pub views: Views,
    /// The database.
    pub backend: Arc<dyn Backend>,
    /// The applied members, alarms and users.
    pub cluster: ClusterView,
    /// The applied leases.
    pub leases: SharedLeases,
    /// Knows when leases expire.
    pub lessor: Arc<Lessor>,
    /// Knows whose token a request carries.
    pub tokens: Arc<TokenProvider>,
    /// The proposals whose results are awaited.
    pub pending_requests: Arc<PendingRequests>,
    /// The same for membership changes.
    pub conf_changes: Arc<ConfChanges>,
    /// The other members.
    pub peers: Arc<dyn Peers>,
    /// Collects lease renewals for the leader.
    pub renewals: RenewalQueue,
    /// Whether this member is a learner.
    pub learner: Arc<AtomicBool>,
    /// Confirms many linearizable reads at once.
    pub read_index: Arc<ReadIndexBatcher>,
    /// Makes the ids of proposals.
    pub ids: Arc<RequestIds>,
    /// For ids that clients must not guess.
    pub random: RealRandom,
    /// The store has exceeded its quota, and the alarm is not raised yet.
    pub quota_exceeded: Arc<AtomicBool>,
    /// Held while the alarm for `quota_exceeded` is raised.
    pub raising_no_space: tokio::sync::Mutex<()>,
    /// The disk is full, so requests that need space are refused.
    pub disk_full: Arc<AtomicBool>,
    /// Signals the end of a compaction.
    pub compacted: Arc<Notify>,
    /// The metrics of the member.
    pub metrics: Arc<ferrod_metrics::Metrics>,
    /// Whether this member is recovering.
    pub recovery: Arc<RecoveryState>,
}

impl Engine {
    /// Whether this member is a learner; false if it was removed.
    pub fn is_learner(&self) -> bool {
        self.learner.load(Ordering::Relaxed)
    }

    pub(crate) fn state(&self) -> &EngineState {
        &self.ids.state
    }

    /// The time in seconds since 1970, which is only used for ids.
    pub fn unix_seconds(&self) -> i64 {
        let since = self.clock.wall().duration_since(UNIX_EPOCH);
        since.map_or(0, |since| since.as_secs().cast_signed())
    }

    /// Counts the result of a promotion that this member carried out.
    pub(crate) fn count_promotion(&self, outcome: &Result<(), RequestError>) {
        match outcome {
            Ok(()) => self.metrics.server.learner_promote_successes.inc(),
            Err(RequestError::Api(ApiError::NotLeader)) => {}
            Err(error) => self
                .metrics
                .server
                .count_promote_failure(&error.to_string()),
        }
    }

    /// Counts the operations of a read.
    pub fn count(&self, operations: &ferrod_store::Operations) {
        count_operations(&self.metrics, operations);
    }

    /// The response header of this member.
    pub fn header(&self, revision: i64) -> ResponseHeader {
        ResponseHeader {
            cluster_id: self.cluster_id.0,
            member_id: self.member.0,
            revision,
            raft_term: self.node.status().soft.term.0,
        }
    }

    /// Completes the response header of an applied request. Keeps its revision, if it has one.
    pub fn fill(&self, header: &mut Option<ResponseHeader>) {
        let revision = header.as_ref().map_or(0, |header| header.revision);
        let revision = if revision == 0 {
            self.views.load().revision()
        } else {
            revision
        };
        *header = Some(self.header(revision));
    }

    /// Waits until a read on this member is linearizable.
    ///
    /// # Errors
    /// `context deadline exceeded` after the client's `timeout`, or `request timed out` after the
    /// configured one.
    pub async fn barrier(&self, timeout: Option<Duration>) -> Result<(), RequestError> {
        self.barrier_by(None, timeout).await
    }

    /// As [`Engine::barrier`], before a proposal. Like that, it outlasts a change of the leader.
    ///
    /// # Errors
    /// As [`Engine::barrier`].
    pub async fn barrier_across_leaders(
        &self,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        let deadline = self.clock.now() + self.limits.request_timeout;
        loop {
            match self.barrier(timeout).await {
                Err(RequestError::Api(ApiError::LeaderChanged)) if self.clock.now() < deadline => {}
                passed => return passed,
            }
        }
    }

    /// As [`Engine::barrier`], for a reader on the runtime with this queue. All its readers are
    /// woken together.
    pub async fn barrier_by(
        &self,
        completions: Option<&Arc<CompletionQueue>>,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        if self.node.skips_read_index() {
            return Ok(());
        }
        let passed = self.read_index.join(&self.node, completions);
        self.await_read_index(passed, timeout).await
    }

    async fn await_read_index(
        &self,
        passed: oneshot::Receiver<ReadIndexResult>,
        timeout: Option<Duration>,
    ) -> Result<(), RequestError> {
        let longest = self.limits.request_timeout;
        let timeout = timeout.map_or(longest, |timeout| timeout.min(longest));
        match tokio::time::timeout(timeout, passed).await {
            Ok(Ok(Ok(()))) => Ok(()),
            Ok(Ok(Err(ReadFailure::LeaderChanged))) => Err(ApiError::LeaderChanged.into()),
            Ok(Ok(Err(ReadFailure::Overloaded))) => Err(ApiError::TooManyRequests.into()),
            Ok(Ok(Err(ReadFailure::Stopped)) | Err(_)) => Err(ApiError::Stopped.into()),
            Err(_) => {
                self.read_index.gave_up();
                Err(match timeout < longest {
                    true => RequestError::Deadline,
                    false => ApiError::Timeout.into(),
                })
            }
        }
    }

    /// Waits until the superseded rows of the compaction at `revision` are deleted on disk.
    pub async fn wait_compacted(&self, revision: i64) {
        let _awaited = self.views.await_deletes();
        loop {
            let change = self.compacted.notified();
            if self.views.compaction_finished() >= revision {
                return;
            }
            // An installed snapshot may already contain the end of the compaction, without a
            // signal.
            let _changed = tokio::time::timeout(COMPACTION_CHECK_INTERVAL, change).await;
        }
    }

    /// The interval of progress notifications for one stream. It is up to a tenth longer than
    /// configured, depending on `salt`.
    pub fn watch_progress_interval(&self, salt: u64) -> Duration {
        let base = self.watch_progress.max(Duration::from_millis(100));
        base + base.mul_f64((salt % 1000) as f64 / 10_000.0)
    }
}
