//! Replicated state of the cluster: members, alarms, users and cluster version.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use arc_swap::ArcSwap;
use ferrod_auth::AuthState;

use crate::{Alarms, ClusterLevel, Members};

/// The state of the cluster at one applied index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Present and removed members.
    pub members: Members,
    /// Raised alarms.
    pub alarms: Alarms,
    /// The version that all members support, as `major.minor.patch`; `None` until the first leader
    /// has set it.
    pub version: Option<String>,
    /// The version to which the cluster is being downgraded, in the same form.
    pub downgrade: Option<String>,
    /// Users, roles, and whether authentication is enabled.
    pub auth: AuthState,
}

/// A handle to the last published state of the cluster, for any thread.
#[derive(Debug, Clone, Default)]
pub struct ClusterView {
    current: Arc<ArcSwap<Cluster>>,
    /// The level; 0 before the first one is published.
    level: Arc<AtomicU32>,
}

impl ClusterView {
    /// The last published state.
    pub fn load(&self) -> Arc<Cluster> {
        self.current.load_full()
    }

    /// Whether any member has raised this alarm. Cheaper than [`ClusterView::load`].
    pub fn is_raised(&self, alarm: ferrod_proto::etcdserverpb::AlarmType) -> bool {
        self.current.load().alarms.is_raised(alarm)
    }

    /// Whether authentication is enabled, and the auth revision. Cheaper than
    /// [`ClusterView::load`].
    pub fn auth_version(&self) -> (bool, u64) {
        let auth = &self.current.load().auth;
        (auth.is_enabled(), auth.revision())
    }

    /// The last published level of the cluster.
    pub fn level(&self) -> ClusterLevel {
        ClusterLevel(self.level.load(Ordering::Acquire)).max(ClusterLevel::FIRST)
    }

    pub(crate) fn publish(&self, cluster: Cluster, level: ClusterLevel) {
        self.publish_level(level);
        self.current.store(Arc::new(cluster));
    }

    pub(crate) fn publish_level(&self, level: ClusterLevel) {
        self.level.store(level.0, Ordering::Release);
    }
}

/// Whether a text is a version, three numbers separated by dots.
pub(crate) fn is_version(text: &str) -> bool {
    let is_number =
        |part: &str| part.bytes().all(|b| b.is_ascii_digit()) && part.parse::<u32>().is_ok();
    text.split('.').count() == 3 && text.split('.').all(is_number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_three_numbers() {
        assert!(is_version("3.7.0") && is_version("10.0.4294967295"));
        for text in [
            "",
            "3",
            "3.7",
            "3.7.0.1",
            "3..0",
            "3.7.x",
            "3.7.+1",
            "3.7.4294967296",
        ] {
            assert!(!is_version(text), "{text}");
        }
    }
}
