//! Keeps the level of the cluster: the leader commits the lowest level that all members offer, and
//! each member records it in its directory.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::clear_snap_folder;
use ferrod_datadir::internal::remove_placeholder;
use ferrod_node::{MemberId, Role, Term};
use ferrod_peer::PeerDirectory;
use ferrod_recovery::level_file;
use ferrod_store::ClusterLevel;

use ferrod_engine::Engine;

/// Interval of checks while the level can rise.
const INTERVAL: Duration = Duration::from_millis(100);
/// Pause after a failure, which usually means a full disk or no quorum.
const FAILURE_PAUSE: Duration = Duration::from_secs(5);

/// Follows the level of the cluster.
pub(super) struct LevelKeeper {
    engine: Arc<Engine>,
    directory: Arc<PeerDirectory>,
    member_dir: PathBuf,
    /// Whether to compress values once the level allows it.
    compresses: bool,
    /// The level in the directory; `None` before the first check.
    recorded: Option<ClusterLevel>,
    /// The connected members that keep the level down, as last logged.
    holding: Vec<MemberId>,
}

impl LevelKeeper {
    /// Records the level with which the member starts.
    pub(super) fn new(
        engine: Arc<Engine>,
        directory: Arc<PeerDirectory>,
        config: &Config,
    ) -> LevelKeeper {
        engine
            .metrics
            .server
            .supported_level
            .set(ClusterLevel::SUPPORTED.0.into());
        let mut keeper = LevelKeeper {
            engine,
            directory,
            member_dir: config.member_dir(),
            compresses: config.backend_compression,
            recorded: None,
            holding: Vec::new(),
        };
        keeper.record();
        keeper
    }

    /// Runs until the cluster has the highest level that this program supports.
    pub(super) async fn run(mut self) {
        // An etcd holds the cluster at this level.
        self.reach(ClusterLevel::ETCD_PEERS).await;
        if self
            .directory
            .kinds()
            .began_beside_etcd()
            .load(Ordering::Acquire)
        {
            self.tell_adopted_level().await;
        }
        self.reach(ClusterLevel::SUPPORTED).await;
    }

    async fn reach(&mut self, level: ClusterLevel) {
        while self.recorded < Some(level) {
            let pause = if self.check().await {
                INTERVAL
            } else {
                FAILURE_PAUSE
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Puts the level that this member has taken from an etcd into the log, for a ferrod that has not
    /// met one itself.
    async fn tell_adopted_level(&self) {
        let (level, completions) = (ClusterLevel::ETCD_PEERS, Arc::default());
        while self
            .engine
            .propose_as_member(level.to_request(), &completions, None)
            .await
            .is_err()
        {
            tokio::time::sleep(FAILURE_PAUSE).await;
        }
    }

    /// Only records the level, for a member that does not serve yet. The leader may raise it as soon
    /// as this member is connected.
    pub(super) async fn keep_recording(&mut self) -> Infallible {
        loop {
            let pause = if self.record() {
                INTERVAL
            } else {
                FAILURE_PAUSE
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Raises the level if that is due, and records it. Returns false after a failure.
    pub(super) async fn check(&mut self) -> bool {
        let soft = self.engine.node.status().soft;
        let raised = match (soft.role == Role::Leader).then(|| self.next_level()) {
            Some(Some(level)) => self.raise(level, soft.term).await,
            _ => true,
        };
        self.record() && raised
    }

    /// The lowest level that the members offer, if all are connected and it is above that of the
    /// cluster. Learners count, because they apply the log, too.
    fn next_level(&mut self) -> Option<ClusterLevel> {
        let (engine, level) = (&self.engine, self.engine.cluster.level());
        let offer = |id: &u64| match MemberId(*id) {
            member if member == engine.member => Some((member, self.directory.offered_level())),
            member => Some((
                member,
                self.directory.offer_of(&*self.directory.get(member)?)?,
            )),
        };
        let cluster = engine.cluster.load();
        let offers: Vec<_> = cluster
            .members
            .present
            .keys()
            .map(offer)
            .collect::<Option<_>>()?;
        let holding = offers.iter().filter(|(_, offered)| *offered <= level);
        let holding: Vec<_> = holding.map(|(member, _)| *member).collect();
        if !holding.is_empty() && holding != self.holding && level < ClusterLevel::SUPPORTED {
            let members: Vec<_> = holding.iter().map(MemberId::to_string).collect();
            tracing::info!(
                "cluster-level" = level.0,
                members = members.join(","),
                "the cluster level stays, because members run etcd or an older version, or have --max-cluster-level"
            );
        }
        self.holding = holding;
        let lowest = offers.iter().map(|(_, offered)| *offered).min();
        lowest.filter(|lowest| *lowest > level)
    }

    async fn raise(&self, level: ClusterLevel, term: Term) -> bool {
        let proposed = self
            .engine
            .propose_in_term(term, level.to_request(), &Arc::default());
        let is_raised = match proposed {
            Ok(outcome) => matches!(outcome.await, Ok(Ok(_))),
            Err(_) => false,
        };
        if !is_raised {
            tracing::warn!(to = level.0, "failed to raise the cluster level");
        }
        is_raised
    }

    /// Whether a release without levels runs in the cluster, or is expected back.
    fn is_held_at_first(&self) -> bool {
        let peers = self.directory.all();
        let offers = peers
            .iter()
            .filter_map(|peer| self.directory.offer_of(peer));
        offers
            .chain([self.directory.offered_level()])
            .any(|offer| offer == ClusterLevel::FIRST)
    }

    fn record(&mut self) -> bool {
        let level = self.engine.cluster.level();
        if level == ClusterLevel::FIRST
            && self.is_held_at_first()
            && let Err(error) = remove_placeholder(&self.member_dir)
        {
            tracing::warn!(%error, "failed to remove member/snap, at which a rollback would stop");
            return false;
        }
        if self.recorded == Some(level) {
            return true;
        }
        self.engine.metrics.server.cluster_level.set(level.0.into());
        let cleared = clear_snap_folder(&self.member_dir);
        if let Err(error) = cleared.and_then(|()| level_file::record(&self.member_dir, level)) {
            tracing::warn!(%error, "failed to record the cluster level in the data directory");
            return false;
        }
        if level >= ClusterLevel::PACKED_ROWS {
            self.engine.views.allow_packed();
        }
        let compresses = self.compresses && level >= ClusterLevel::LARGE_STORES;
        self.engine.views.set_compression(compresses);
        let offered = self.directory.offered_level();
        if offered < level {
            tracing::warn!(
                "cluster-level" = level.0,
                "max-cluster-level" = offered.0,
                "the cluster is already above --max-cluster-level, and its level never falls"
            );
        }
        if let Some(from) = self.recorded.replace(level) {
            tracing::info!(from = from.0, to = level.0, "raised the cluster level");
        }
        true
    }
}
