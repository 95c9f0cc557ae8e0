//! Links to members that behave like etcd: its responses have no commit index, its reads have short
//! contexts, and a follower passes proposals on to its leader. A member changes its kind at restarts.

use std::collections::BTreeSet;

use bytes::Bytes;
use ferrod_node::{LogIndex, MemberId, PeerBody, PeerMessage, Term};

use super::World;

/// Length of the context of etcd's reads, and of the commit index in that of a heartbeat.
const WORD_BYTES: usize = 8;

/// What is under way on these links.
#[derive(Default)]
pub(super) struct EtcdLinks {
    /// The members that have last started as etcd.
    etcds: BTreeSet<u64>,
    /// Number of batches of proposals so far.
    batches: u64,
    /// Those that have not arrived. The network repeats messages, which HTTP does not.
    under_way: BTreeSet<u64>,
    /// The contexts of reads, for which their positions stand on a link.
    contexts: Vec<Bytes>,
}

impl EtcdLinks {
    fn is_between(&self, one: u64, other: u64) -> bool {
        self.etcds.contains(&one) || self.etcds.contains(&other)
    }

    /// Gives a message the form that it has on its link.
    pub(super) fn send(&mut self, message: &mut PeerMessage) {
        if !self.is_between(message.from.0, message.to.0) {
            return;
        }
        match &mut message.body {
            PeerBody::Propose(forward) if message.term == Term(0) => {
                self.batches += 1;
                forward.number = self.batches;
                self.under_way.insert(self.batches);
            }
            PeerBody::ReadIndex { context } => {
                let position = Bytes::copy_from_slice(&self.contexts.len().to_be_bytes());
                self.contexts.push(std::mem::replace(context, position));
            }
            PeerBody::Accepted { commit, .. } | PeerBody::Rejected { commit, .. } => {
                *commit = LogIndex::ZERO
            }
            PeerBody::Vote {
                commit,
                commit_term,
                ..
            }
            | PeerBody::VoteResponse {
                commit,
                commit_term,
                ..
            } => {
                (*commit, *commit_term) = (LogIndex::ZERO, Term(0));
            }
            PeerBody::HeartbeatResponse { commit, context } => {
                // This etcd returns only a commit index that it has on disk, which a real one does not
                // wait for.
                let commit = std::mem::take(commit);
                if let Some((read, told)) =
                    context.split_last_chunk().filter(|_| has_commit(context))
                {
                    let known = u64::from_be_bytes(*told).min(commit.0);
                    *context = [read, &known.to_be_bytes()].concat().into();
                }
            }
            _ => {}
        }
    }

    /// Undoes that. Returns false if the message has ended with its connection, because a member has
    /// changed its kind, or if it has arrived before.
    fn receive(&mut self, message: &mut PeerMessage) -> bool {
        let is_etcds = self.is_between(message.from.0, message.to.0);
        match &mut message.body {
            PeerBody::Propose(forward) if message.term == Term(0) => {
                is_etcds && self.under_way.remove(&forward.number)
            }
            PeerBody::Propose(_) => !is_etcds,
            PeerBody::Heartbeat { context, .. } | PeerBody::HeartbeatResponse { context, .. } => {
                has_commit(context) == is_etcds
            }
            PeerBody::ReadIndex { context } => (context.len() == WORD_BYTES) == is_etcds,
            PeerBody::ReadIndexResponse { context, .. } => {
                let Ok(position) = context[..].try_into().map(usize::from_be_bytes) else {
                    return !is_etcds;
                };
                let original = self.contexts.get(position).filter(|_| is_etcds);
                original
                    .map(|original| context.clone_from(original))
                    .is_some()
            }
            _ => true,
        }
    }
}

/// The context of a read has three words.
fn has_commit(context: &[u8]) -> bool {
    [WORD_BYTES, 4 * WORD_BYTES].contains(&context.len())
}

impl World {
    /// Chooses the kind of a member that has just started, and tells all members.
    pub(super) fn choose_kind(&mut self, id: u64) {
        if !self.plan.has_etcds {
            return;
        }
        match self.rng.bool() {
            true => self.etcd_links.etcds.insert(id),
            false => self.etcd_links.etcds.remove(&id),
        };
        let others: Vec<u64> = self
            .hosts
            .keys()
            .copied()
            .filter(|other| *other != id)
            .collect();
        for other in others {
            let is_etcds = self.etcd_links.is_between(id, other);
            for (one, peer) in [(id, other), (other, id)] {
                if let Some(process) = self.running(one) {
                    process
                        .executor
                        .handle()
                        .set_etcd_peer(MemberId(peer), is_etcds);
                }
            }
        }
    }

    /// Returns a message that has arrived at a member, unless it is not for its node.
    pub(super) fn over_its_link(
        &mut self,
        id: u64,
        mut message: PeerMessage,
    ) -> Option<PeerMessage> {
        if !self.etcd_links.receive(&mut message) {
            return None;
        }
        let leader = self
            .running(id)?
            .executor
            .handle()
            .status()
            .soft
            .leader
            .known();
        let leader = leader.filter(|leader| leader.0 != id && self.etcd_links.etcds.contains(&id));
        let Some(leader) = leader.filter(|_| matches!(message.body, PeerBody::Propose(_))) else {
            return Some(message);
        };
        (message.from, message.to) = (MemberId(id), leader);
        self.etcd_links.send(&mut message);
        self.network.send(self.now, id, leader.0, message);
        None
    }
}
