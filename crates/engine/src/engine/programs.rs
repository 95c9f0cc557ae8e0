//! Which members run etcd, and when each was last found to have the same state as this one.

use ferrod_config::version::ETCD_VERSION;
use ferrod_node::MemberId;
use ferrod_replica::internal::referee::RunsEtcd;
use ferrod_requests::PeerKind;
use ferrod_store::ClusterLevel;

use super::Engine;

/// What ferrod does not do while a member runs etcd. `docs/moving-from-etcd.md` explains each.
const WAITING_FEATURES: [&str; 5] = [
    "recovery of damaged members",
    "comparison by digests",
    "tokens that stay out of the log",
    "a delete and a put of one key in a txn",
    "exact expiry of /v2 keys after a failover",
];

/// The program of a member, as far as this one knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberProgram {
    /// `ferrod`, `etcd`, or `unknown` if the member has never been seen.
    pub name: &'static str,
    /// The version of etcd that it is, or that it matches.
    pub version: Option<String>,
    /// When it was last found to have the same hash as this member, in seconds since 1970.
    pub equal_at: Option<i64>,
}

impl Engine {
    /// Whether a member runs etcd. All other such questions are answered from this.
    pub(crate) fn runs_etcd(&self, member: MemberId) -> RunsEtcd {
        match self.peers.kind(member) {
            _ if member == self.member => RunsEtcd::No,
            Some(PeerKind::Ferrod) => RunsEtcd::No,
            Some(PeerKind::Etcd) => RunsEtcd::Yes,
            None => RunsEtcd::Maybe,
        }
    }

    fn any_runs_etcd(&self) -> RunsEtcd {
        let cluster = self.cluster.load();
        let members = cluster.members.present.keys();
        members
            .map(|id| self.runs_etcd(MemberId(*id)))
            .max()
            .unwrap_or_default()
    }

    /// Whether all members are known to run ferrod. One that has never been seen may be an etcd.
    pub fn has_only_ferrods(&self) -> bool {
        self.cluster.level() < ClusterLevel::ETCD_PEERS || self.any_runs_etcd() == RunsEtcd::No
    }

    /// The members that ran etcd when they were last seen.
    pub fn etcd_members(&self) -> Vec<MemberId> {
        let cluster = self.cluster.load();
        let members = cluster.members.present.keys().map(|id| MemberId(*id));
        members
            .filter(|id| self.runs_etcd(*id) == RunsEtcd::Yes)
            .collect()
    }

    /// Whether there is such a member.
    pub fn has_etcd(&self) -> bool {
        self.any_runs_etcd() == RunsEtcd::Yes
    }

    /// The program of a member.
    pub fn program_of(&self, member: MemberId) -> MemberProgram {
        let (name, version) = match self.runs_etcd(member) {
            RunsEtcd::No => (
                "ferrod",
                (member == self.member).then(|| ETCD_VERSION.to_owned()),
            ),
            RunsEtcd::Yes => ("etcd", self.peers.etcd_version(member)),
            RunsEtcd::Maybe => ("unknown", None),
        };
        MemberProgram {
            name,
            version,
            equal_at: self.state().equal_at().get(&member).copied(),
        }
    }

    /// The features that wait for the last etcd to leave.
    pub fn waiting_features(&self) -> &'static [&'static str] {
        if self.has_etcd() {
            &WAITING_FEATURES
        } else {
            &[]
        }
    }

    /// Notes that another member has the same hash as this one.
    pub(crate) fn note_equal(&self, member: MemberId) {
        let now = self.unix_seconds();
        self.state().equal_at().insert(member, now);
        let times = &self.metrics.server.peer_last_equal_timestamp_seconds;
        times.with_label_values(&[member.to_string()]).set(now);
    }
}
