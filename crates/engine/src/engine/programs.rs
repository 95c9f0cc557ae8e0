//! Which members run etcd, and when each was last found to have the same state as this one.

use ferrod_config::version::ETCD_VERSION;
use ferrod_node::MemberId;
use ferrod_requests::PeerKind;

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
    /// The members that ran etcd when they were last seen.
    pub fn etcd_members(&self) -> Vec<MemberId> {
        let cluster = self.cluster.load();
        let members = cluster.members.present.keys().map(|id| MemberId(*id));
        members.filter(|id| self.is_etcd(*id)).collect()
    }

    /// Whether there is such a member.
    pub fn has_etcd(&self) -> bool {
        !self.etcd_members().is_empty()
    }

    /// The program of a member.
    pub fn program_of(&self, member: MemberId) -> MemberProgram {
        let (name, version) = match self.peers.kind(member) {
            _ if member == self.member => ("ferrod", Some(ETCD_VERSION.to_owned())),
            Some(PeerKind::Ferrod) => ("ferrod", None),
            Some(PeerKind::Etcd) => ("etcd", self.peers.etcd_version(member)),
            None => ("unknown", None),
        };
        MemberProgram {
            name,
            version,
            equal_at: self.metrics.server.last_equal(&member.to_string()),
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

    pub(crate) fn is_etcd(&self, member: MemberId) -> bool {
        self.peers.kind(member) == Some(PeerKind::Etcd)
    }

    /// Notes that another member has the same hash as this one.
    pub(crate) fn note_equal(&self, member: MemberId) {
        let times = &self.metrics.server.peer_last_equal_timestamp_seconds;
        times
            .with_label_values(&[member.to_string()])
            .set(self.unix_seconds());
    }
}
