//! The leader keeps the version of the cluster right: it is the lowest version of all members, or
//! the target of a downgrade. When all members have reached the target, the downgrade ends.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::version::{ETCD_MIN_CLUSTER_VERSION, ETCD_VERSION};
use ferrod_config::{Config, MemberUrl};
use ferrod_node::{MemberId, Role};
use ferrod_peer::PeerDialer;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::membershippb::{ClusterVersionSetRequest, DowngradeInfoSetRequest};
use ferrod_replica::CompletionQueue;
use ferrod_store::{Cluster, Member, MinorVersion};

use ferrod_engine::Engine;

/// Interval of checks: until the cluster has a version, and afterwards.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
const INTERVAL: Duration = Duration::from_secs(1);

/// Time after the start for which a new cluster stays without a version while a member is silent.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Watches the versions of the members.
pub(super) struct VersionMonitor {
    engine: Arc<Engine>,
    dialer: PeerDialer,
    /// The version of this member.
    own: MinorVersion,
    /// The highest version to which it raises the cluster.
    highest: MinorVersion,
    completions: Arc<CompletionQueue>,
}

/// The part of the page `/version` that is needed here.
#[derive(serde::Deserialize)]
struct ServerVersion {
    etcdserver: String,
}

impl VersionMonitor {
    pub(super) fn new(engine: Arc<Engine>, dialer: PeerDialer, config: &Config) -> VersionMonitor {
        let own = MinorVersion::parse(ETCD_VERSION).unwrap_or(MinorVersion::FIRST);
        let highest = config
            .cluster_version_max
            .as_deref()
            .and_then(MinorVersion::parse);
        VersionMonitor {
            engine,
            dialer,
            own,
            highest: highest.map_or(own, |highest| highest.min(own)),
            completions: Arc::default(),
        }
    }

    /// Sets the cluster version whenever it must change, and logs each change. `downgrade_check` is
    /// the interval of checks whether a downgrade is complete; `None` leaves its end to the
    /// operator.
    pub(super) async fn run(self, downgrade_check: Option<Duration>) {
        let clock = self.engine.clock.clone();
        let mut known = self.engine.cluster.load();
        let mut checked = clock.now();
        let began = checked;
        let mut warned = None;
        loop {
            let cluster = self.engine.cluster.load();
            if cluster.version != known.version {
                self.log_change(&known, &cluster);
                known = cluster.clone();
            }
            let risk = risk(&cluster, self.highest, &self.etcd_versions());
            if let Some(risk) = risk.filter(|_| risk != warned) {
                tracing::warn!("{risk}");
            }
            warned = risk;
            if self.engine.node.status().soft.role == Role::Leader {
                self.set_version(&cluster, clock.now() >= began + SILENCE_MAX)
                    .await;
                if downgrade_check.is_some_and(|interval| clock.now() >= checked + interval) {
                    checked = clock.now();
                    self.end_downgrade(&cluster).await;
                }
            }
            let interval = match cluster.version {
                None => FIRST_INTERVAL,
                Some(_) => INTERVAL,
            };
            tokio::time::sleep(interval).await;
        }
    }

    /// `is_overdue`: a cluster without a version has waited long enough for its silent members.
    async fn set_version(&self, cluster: &Cluster, is_overdue: bool) {
        // An etcd applies by the rules of its own version, and ferrod by those of the cluster's. So the
        // flag does not hold the cluster below all of its etcds.
        let lowest_etcd = self.etcd_versions().into_iter().min();
        let highest = match cluster.downgrade {
            Some(_) => self.own,
            None => lowest_etcd.map_or(self.highest, |etcd| etcd.clamp(self.highest, self.own)),
        };
        // Members with lower versions than this one can only delay a change, so usually there is
        // nothing to ask them.
        if cluster.next_version(Some(highest)).is_none() {
            return;
        }
        let lowest = match self.versions(cluster).await {
            Some(versions) => versions.into_iter().chain([highest]).min(),
            // A silent member may be an etcd that would stop at any version above its own.
            None if cluster.version.is_none() && is_overdue => {
                MinorVersion::parse(ETCD_MIN_CLUSTER_VERSION)
            }
            None => return,
        };
        if let Some(next) = cluster.next_version(lowest) {
            let ver = next.with_patch();
            let request = Request::ClusterVersionSet(ClusterVersionSetRequest { ver });
            self.propose(request).await;
        }
    }

    async fn end_downgrade(&self, cluster: &Cluster) {
        let Some(target) = cluster.downgrade_target().filter(|to| *to == self.own) else {
            return;
        };
        let versions = self.versions(cluster).await;
        if versions.is_some_and(|versions| versions.iter().all(|version| *version == target)) {
            tracing::info!(
                "cluster-version" = target.with_patch(),
                "the cluster has been downgraded"
            );
            let request = DowngradeInfoSetRequest::default();
            self.propose(Request::DowngradeInfoSet(request)).await;
        }
    }

    /// Proposes a change. If it fails, it is still due at the next check.
    async fn propose(&self, request: Request) {
        let proposed = self
            .engine
            .propose_as_member(request, &self.completions, None)
            .await;
        if let Err(error) = proposed {
            tracing::warn!(%error, "failed to update cluster version");
        }
    }

    /// The versions of the members that ran etcd when they were last seen.
    fn etcd_versions(&self) -> Vec<MinorVersion> {
        let etcds = self.engine.etcd_members().into_iter();
        etcds
            .filter_map(|id| MinorVersion::parse(&self.engine.program_of(id).version?))
            .collect()
    }

    /// The versions of all members; `None` if one of them does not answer.
    async fn versions(&self, cluster: &Cluster) -> Option<Vec<MinorVersion>> {
        let members = cluster.members.present.values();
        let versions = members.map(|member| self.version_of(member));
        let versions = futures_util::future::join_all(versions).await;
        versions.into_iter().collect()
    }

    async fn version_of(&self, member: &Member) -> Option<MinorVersion> {
        if MemberId(member.id) == self.engine.member {
            return Some(self.own);
        }
        for url in &member.peer_urls {
            let url = MemberUrl::parse(url).ok()?;
            let timeout = self.engine.limits.request_timeout;
            if let Ok(page) = self.dialer.page(&url, "/version", timeout).await {
                let version: ServerVersion = serde_json::from_slice(&page.body).ok()?;
                return MinorVersion::parse(&version.etcdserver);
            }
        }
        None
    }

    fn log_change(&self, before: &Cluster, cluster: &Cluster) {
        let (from, to) = (before.decided_version(), cluster.decided_version());
        let Some(to) = to else { return };
        let (cluster_id, member) = (self.engine.cluster_id, self.engine.member);
        match from {
            None => tracing::info!(
                "cluster-id" = %cluster_id,
                "local-member-id" = %member,
                "cluster-version" = %to,
                "set initial cluster version"
            ),
            Some(from) => tracing::info!(
                "cluster-id" = %cluster_id,
                "local-member-id" = %member,
                from = %from,
                to = %to,
                "updated cluster version"
            ),
        }
        // All versions since 3.5 store the same data, so nothing has to be converted first.
        if cluster.downgrade_target() == Some(to) {
            tracing::info!(
                "target-version" = to.with_patch(),
                "server-version" = ETCD_VERSION,
                "The server is ready to downgrade"
            );
        }
    }
}

/// What the operator of a cluster with these etcds must know, if this member raises the version up to
/// `highest`.
fn risk(cluster: &Cluster, highest: MinorVersion, etcds: &[MinorVersion]) -> Option<&'static str> {
    let version = cluster.settled_version()?;
    if etcds.iter().any(|etcd| *etcd > version) {
        Some(
            "an etcd is newer than the cluster version, and may apply a transaction with a refused range differently \
             from the other members: give all etcds the same minor version soon",
        )
    } else if !etcds.is_empty() && highest > version && cluster.downgrade.is_none() {
        Some(
            "the cluster version rises when the last etcd has left, and then this etcd cannot come back without a \
             downgrade: to keep the way back open, start each ferrod with --max-cluster-version",
        )
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_that_do_not_fit_together_are_worth_a_warning() {
        let risk = |version: &str, highest, etcds: &[&str]| {
            let cluster = Cluster {
                version: Some(version.to_owned()),
                ..Cluster::default()
            };
            let parse = |text: &&str| MinorVersion::parse(text).unwrap();
            let etcds: Vec<_> = etcds.iter().map(parse).collect();
            risk(&cluster, parse(&highest), &etcds).unwrap_or("none")
        };
        assert!(risk("3.6.0", "3.6", &["3.6.18", "3.7.5"]).contains("newer"));
        assert!(risk("3.6.0", "3.7", &["3.6.18"]).contains("--max-cluster-version"));
        assert_eq!(risk("3.6.0", "3.6", &["3.6.18"]), "none");
        assert_eq!(risk("3.7.0", "3.7", &["3.7.5"]), "none");
        assert_eq!(risk("3.0.0", "3.7", &["3.7.5"]), "none");
        assert_eq!(risk("3.6.0", "3.7", &[]), "none");
    }
}
