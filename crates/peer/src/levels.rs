//! The levels that members tell each other on each connection. A program below the level of the
//! cluster is kept out, because it would apply the log in another way.

use ferrod_proto::peer::{Levels, Refusal, refusal::Reason};
use ferrod_store::ClusterLevel;

use super::context::PeerContext;
use super::directory::Peer;

/// The highest level that a member supports, by its hello or its welcome.
pub(crate) fn supported(levels: Option<Levels>) -> ClusterLevel {
    ClusterLevel(levels.unwrap_or_default().supported).max(ClusterLevel::FIRST)
}

/// The highest level to which it agrees.
fn offered(levels: Option<Levels>) -> ClusterLevel {
    ClusterLevel(levels.unwrap_or_default().offered).clamp(ClusterLevel::FIRST, supported(levels))
}

impl PeerContext {
    /// The levels of this member.
    pub(crate) fn levels(&self) -> Levels {
        Levels {
            supported: ClusterLevel::SUPPORTED.0,
            offered: self.directory.offered_level().0,
        }
    }

    /// Lets the next snapshot have format 3 if only etcd members hold the level below that. Otherwise
    /// data that fit etcd's quota might exceed the same quota here.
    pub(crate) fn allow_packed_beside_etcd(&self) {
        let (directory, needed) = (&self.directory, ClusterLevel::PACKED_ROWS);
        let peers = directory.all();
        let is_etcd = |peer: &Peer| directory.kinds().is_etcd(peer.id);
        // A member that joins may get its snapshot before it has met all others.
        let agrees = |peer: &Peer| peer.offered_level().is_none_or(|offer| offer >= needed);
        if directory.offered_level() >= needed
            && peers.iter().any(|peer| is_etcd(peer))
            && peers.iter().all(|peer| is_etcd(peer) || agrees(peer))
        {
            self.snapshots.backend.allow_packed();
        }
    }

    /// Notes the levels that a peer has told on a new connection, and checks them.
    ///
    /// # Errors
    /// As [`PeerContext::check_level`].
    pub(crate) fn meet_level(&self, peer: &Peer, levels: Option<Levels>) -> Result<(), Refusal> {
        peer.set_offered_level(offered(levels));
        self.check_level(peer, supported(levels))
    }

    /// Checks that a peer supports the level of the cluster, which may rise during a connection.
    ///
    /// # Errors
    /// The refusal to send.
    pub(crate) fn check_level(&self, peer: &Peer, supported: ClusterLevel) -> Result<(), Refusal> {
        let level = self.cluster.level();
        if supported >= level {
            return Ok(());
        }
        let text = format!(
            "the cluster is at level {level}, and the program of member {} supports only level {supported}: it needs a newer version of ferrod",
            peer.id
        );
        Err(Refusal {
            cluster_level: level.0,
            ..self.refusal(Reason::Version, text)
        })
    }
}
