//! Which members run etcd, and when each was last found to have the same state as this one.

use ferrod_node::MemberId;
use ferrod_requests::PeerKind;

use super::Engine;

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
