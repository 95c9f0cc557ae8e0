//! Proposals: append, forward to the leader, or reject.

use std::collections::BTreeSet;

use bytes::Bytes;
use ferrod_env::{Mutant, mutated};
use raft::eraftpb::{self, MessageType};

use super::in_flight::{ANY_TERM, Numbered};
use super::{Core, convert};
use crate::{
    Action, ConfChange, DropReason, Entry, EntryKind, Forward, LogIndex, MemberId, PeerBody,
    PeerMessage, Proposal, ProposalId, Term,
};

/// Number of membership changes that may wait for the one before them.
const WAITING_CHANGES_MAX: usize = 16;

impl Core {
    /// Proposes these after all waiting proposals, so that they stay in order.
    pub(super) fn propose(&mut self, proposals: Vec<Proposal>, actions: &mut Vec<Action>) {
        self.propose_waiting(actions);
        self.propose_now(proposals, actions);
    }

    fn propose_now(&mut self, mut proposals: Vec<Proposal>, actions: &mut Vec<Action>) {
        let term = Term(self.raft.raft.term);
        let leads = self.leads();
        let bound = |proposal: &Proposal| {
            proposal
                .only_in_term
                .is_some_and(|only| !leads || only != term)
                && !mutated(Mutant::LeaseRevokedByDeposedLeader)
        };
        if proposals.iter().any(bound) {
            let refused: Vec<_> = proposals
                .extract_if(.., |proposal| bound(proposal))
                .collect();
            drop_all(&refused, DropReason::WrongTerm, actions);
        }
        if proposals.is_empty() {
            return;
        }
        match MemberId(self.raft.raft.leader_id).known() {
            Some(_) if leads && !self.is_transferring() => self.propose_here(proposals, actions),
            Some(leader) if !leads => self.forward(leader, proposals, actions),
            _ => {
                let bytes_max = self.config.limits.waiting_bytes_max;
                let refused = self.proposal_queue.add(proposals, bytes_max);
                drop_all(&refused, DropReason::NoLeader, actions);
            }
        }
    }

    /// Returns whether this member leads, but accepts no proposals because it is transferring the
    /// leadership.
    pub(super) fn is_transferring(&self) -> bool {
        self.leads() && self.raft.raft.lead_transferee.is_some()
    }

    /// Proposes everything that waited for a leader.
    pub(super) fn propose_waiting(&mut self, actions: &mut Vec<Action>) {
        let led = self.raft.raft.leader_id != raft::INVALID_ID && !self.is_transferring();
        while led && !self.proposal_queue.is_empty() {
            let proposals = self.proposal_queue.take(self.config.limits.batch_bytes_max);
            self.propose_now(proposals, actions);
        }
    }

    pub(super) fn tick_waiting(&mut self, actions: &mut Vec<Action>) {
        let expired = self.proposal_queue.tick(self.config.proposal_wait_ticks);
        drop_all(&expired, DropReason::NoLeader, actions);
    }

    /// Withdraws proposals whose callers have given up, so that they cannot overwrite what these
    /// did next. Those that wait here are dropped, and forwarded ones are not sent again. Returns
    /// the payloads of the latter, which may still wait in the transport.
    pub fn withdraw(&mut self, ids: &BTreeSet<ProposalId>) -> Vec<Bytes> {
        self.proposal_queue.withdraw(ids);
        self.waiting_changes
            .retain(|change| !ids.contains(&change.id));
        self.in_flight.withdraw(ids)
    }

    pub(super) fn drop_waiting(&mut self, actions: &mut Vec<Action>) {
        let left = self.proposal_queue.take(u64::MAX);
        drop_all(&left, DropReason::Stopped, actions);
    }

    fn propose_here(&mut self, proposals: Vec<Proposal>, actions: &mut Vec<Action>) {
        let mut run = Vec::with_capacity(proposals.len());
        for proposal in proposals {
            if proposal.kind == EntryKind::Normal {
                run.push(proposal);
                continue;
            }
            self.propose_run(std::mem::take(&mut run), actions);
            self.propose_change(proposal, actions);
        }
        self.propose_run(run, actions);
    }

    /// Proposes a membership change, or lets it wait. raft-rs accepts one at a time, and would
    /// silently replace a second one by an empty entry.
    fn propose_change(&mut self, proposal: Proposal, actions: &mut Vec<Action>) {
        if ConfChange::decode(proposal.payload.clone()).is_none() {
            drop_all(&[proposal], DropReason::Malformed, actions);
        } else if !self.raft.raft.has_pending_conf() && self.waiting_changes.is_empty() {
            self.propose_run(vec![proposal], actions);
        } else if self.waiting_changes.len() < WAITING_CHANGES_MAX {
            self.waiting_changes.push_back(proposal);
        } else {
            drop_all(&[proposal], DropReason::ConfChangePending, actions);
        }
    }

    /// Proposes the next membership change once the one before it is applied. If this member does
    /// not lead any more, it drops all of them, and they must be proposed to the new leader.
    pub(super) fn propose_waiting_change(&mut self, actions: &mut Vec<Action>) {
        let term = Term(self.raft.raft.term);
        self.waiting_changes
            .retain(|change| change.only_in_term.is_none_or(|only| only == term));
        if !self.leads() {
            let waiting = Vec::from(std::mem::take(&mut self.waiting_changes));
            drop_all(&waiting, DropReason::NoLeader, actions);
        } else if !self.is_transferring()
            && !self.raft.raft.has_pending_conf()
            && let Some(proposal) = self.waiting_changes.pop_front()
        {
            self.propose_run(vec![proposal], actions);
        }
    }

    /// Passes proposals to raft-rs in one message, because it sends separate appends for each
    /// message.
    fn propose_run(&mut self, proposals: Vec<Proposal>, actions: &mut Vec<Action>) {
        if proposals.is_empty() {
            return;
        }
        let raft = &self.raft.raft;
        let (term, last) = (Term(raft.term), raft.raft_log.last_index());
        let refused = if raft.prs().get(raft.id).is_none() {
            Some(DropReason::NotMember)
        } else {
            let entry =
                |proposal: &Proposal| convert::proposal(proposal.kind, proposal.payload.clone());
            let message = eraftpb::Message {
                msg_type: MessageType::MsgPropose,
                from: raft.id,
                entries: proposals.iter().map(entry).collect::<Vec<_>>().into(),
                ..eraftpb::Message::default()
            };
            self.raft
                .step(message)
                .err()
                .map(|_| DropReason::Overloaded)
        };
        if let Some(reason) = refused {
            return drop_all(&proposals, reason, actions);
        }
        for (index, proposal) in (last + 1..).zip(proposals) {
            if proposal.id != UNNAMED {
                self.in_flight.log(term, LogIndex(index), proposal.id);
            }
        }
    }

    fn forward(&mut self, leader: MemberId, proposals: Vec<Proposal>, actions: &mut Vec<Action>) {
        let (term, in_flight) = (Term(self.raft.raft.term), &mut self.in_flight);
        let (term, batch) = match self.etcd_peers.contains(leader) {
            true => (
                ANY_TERM,
                in_flight.send_to_etcd(leader, term, proposals, self.ticks),
            ),
            false => (term, in_flight.send(leader, term, proposals, self.ticks)),
        };
        actions.push(Action::Send(vec![self.message_of(leader, term, batch)]));
    }

    fn message_of(
        &self,
        leader: MemberId,
        term: Term,
        (number, proposals): Numbered,
    ) -> PeerMessage {
        PeerMessage {
            from: self.config.member,
            to: leader,
            term,
            body: PeerBody::Propose(Forward {
                nonce: self.config.boot_nonce,
                number,
                proposals,
            }),
        }
    }

    /// Handles a new connection to this peer. If the peer leads, forwarded proposals may have been
    /// lost with the old connection, so they are sent again.
    pub(super) fn connected(&mut self, peer: MemberId, actions: &mut Vec<Action>) {
        self.repeated_appends.forget(peer);
        self.repeat_urgent(peer);
        let term = Term(self.raft.raft.term);
        let batches = self.in_flight.sent_to(peer, term).into_iter();
        let messages: Vec<_> = batches
            .map(|batch| self.message_of(peer, term, batch))
            .collect();
        if !messages.is_empty() {
            actions.push(Action::Send(messages));
        }
    }

    /// Refuses forwarded proposals that the transport could not take. Otherwise they would wait for
    /// the next connection or term.
    pub(super) fn forwards_dropped(&mut self, numbers: &[u64], actions: &mut Vec<Action>) {
        let ids = self.in_flight.dropped(numbers);
        if !ids.is_empty() {
            let reason = DropReason::Overloaded;
            actions.push(Action::Dropped { ids, reason });
        }
    }

    /// Proposes the forwarded proposals of another member, but only while this member leads the
    /// term for which they were sent; `in_flight.rs` explains why. Otherwise there is no response
    /// to the sender. It learns at the end of the term that the proposals are lost, or its deadline
    /// passes. Those of an etcd are for any term.
    pub(super) fn take_forward(
        &mut self,
        (from, term): (MemberId, Term),
        forward: Forward,
        actions: &mut Vec<Action>,
    ) {
        let Forward {
            nonce,
            number,
            proposals,
        } = forward;
        let mut only_in_term = Some(term);
        let mut is_leader = self.leads() && term.0 == self.raft.raft.term;
        if mutated(Mutant::LateForwardAccepted) {
            (is_leader, only_in_term) = (true, None);
        }
        if term == ANY_TERM {
            only_in_term = Some(Term(self.raft.raft.term));
        } else if !is_leader || !self.forwarded.is_new(term, from, nonce, number) {
            return;
        }
        let unnamed = |(kind, payload)| Proposal {
            id: UNNAMED,
            kind,
            payload,
            only_in_term,
        };
        let proposals = proposals.into_iter().map(unnamed).collect();
        self.propose(proposals, actions);
    }

    /// Returns the proposals that are not worth waiting for, although they may still be committed.
    pub(crate) fn take_abandoned(&mut self) -> Vec<ProposalId> {
        self.in_flight.abandoned()
    }

    /// Reports proposals as lost if they were made in an earlier term than these committed entries.
    pub(super) fn drop_lost(&mut self, committed: &[Entry], actions: &mut Vec<Action>) {
        let ids = self.in_flight.committed(committed);
        if !ids.is_empty() {
            let reason = DropReason::TermEnded;
            actions.push(Action::Dropped { ids, reason });
        }
    }
}

/// The id of forwarded proposals here. Only the sender knows the real one.
const UNNAMED: ProposalId = ProposalId(0);

fn drop_all(proposals: &[Proposal], reason: DropReason, actions: &mut Vec<Action>) {
    let named = proposals
        .iter()
        .map(|proposal| proposal.id)
        .filter(|id| *id != UNNAMED);
    let ids: Vec<_> = named.collect();
    if !ids.is_empty() {
        actions.push(Action::Dropped { ids, reason });
    }
}
