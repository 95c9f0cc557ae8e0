//! What a member knows about whether its peers are alive, and what it repeats on a new connection.

use std::collections::BTreeMap;

use super::Core;
use crate::{Action, MemberId};

/// A peer that answers each heartbeat is never silent for more ticks than this.
const SILENT_TICKS_MAX: u64 = 2;

/// The tick of the last message of each peer that is not taken for dead.
#[derive(Default)]
pub(super) struct LastHeard(BTreeMap<MemberId, u64>);

/// How likely a peer is alive; the least likely comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Liveness {
    Dead,
    Silent,
    Answering,
}

impl LastHeard {
    pub(super) fn heard(&mut self, peer: MemberId, tick: u64) {
        self.0.insert(peer, tick);
    }

    pub(super) fn forget(&mut self, peer: MemberId) {
        self.0.remove(&peer);
    }
}

impl Core {
    pub(super) fn liveness(&self, peer: MemberId) -> Liveness {
        match self.last_heard.0.get(&peer) {
            None => Liveness::Dead,
            Some(tick) if self.ticks - tick > SILENT_TICKS_MAX => Liveness::Silent,
            Some(_) => Liveness::Answering,
        }
    }

    /// Handles a new connection with this peer that carries no proposals; for one that does, there
    /// is [`Input::Connected`](crate::Input::Connected).
    pub fn reachable(&mut self, peer: MemberId, actions: &mut Vec<Action>) {
        self.repeat_urgent(peer);
        self.handle_all([], actions);
    }

    /// Repeats what may have been lost with the old connection, and would otherwise wait for ticks:
    /// the leader's heartbeat, or a follower's request for a read index.
    pub(super) fn repeat_urgent(&mut self, peer: MemberId) {
        if self.leads() {
            self.raft.ping();
        } else if self.raft.raft.leader_id == peer.0
            && let Some(context) = self.reads.repeat()
        {
            self.raft.read_index(context.to_vec());
        }
    }
}
