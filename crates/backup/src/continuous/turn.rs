//! Which member ships: the leader, or the first ferrod if an etcd leads.

use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_node::{MemberId, Term};
use ferrod_requests::PeerKind;

/// A time in which this member ships. While it stays the same, no other member begins to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Turn {
    term: Term,
    /// If an etcd leads: since when each other ferrod is connected.
    connections: Vec<Duration>,
}

/// The turn of this member, given its last one.
pub(super) fn next(engine: &Engine, last: Option<&Turn>) -> Option<Turn> {
    let soft = engine.node.status().soft;
    // What was committed before a leader was lost must still be shipped.
    let Some(leader) = soft.leader.known() else {
        return last.cloned();
    };
    let connections = match engine.peers.kind(leader) {
        _ if leader == engine.member => Vec::new(),
        Some(PeerKind::Etcd) => connections_if_first(engine)?,
        _ => return None,
    };
    Some(Turn {
        term: soft.term,
        connections,
    })
}

/// Returns `None` if a connected ferrod comes before this one. Voters come before learners.
fn connections_if_first(engine: &Engine) -> Option<Vec<Duration>> {
    let own = (engine.is_learner(), engine.member.0);
    let cluster = engine.cluster.load();
    let mut connections = Vec::new();
    for member in cluster.members.present.values() {
        let id = MemberId(member.id);
        let is_ferrod = id != engine.member && engine.peers.kind(id) == Some(PeerKind::Ferrod);
        match engine.peers.active_since(id).filter(|_| is_ferrod) {
            Some(_) if (member.is_learner, member.id) < own => return None,
            since => connections.extend(since),
        }
    }
    Some(connections)
}
