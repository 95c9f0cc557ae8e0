//! Converts the results of raft-rs, its readies, to actions. Actions are in the order in which they
//! must take effect.
//!
//! An entry comes twice: in one ready as a new entry, which must be written to the log, and in a
//! later one as a committed entry, which must be applied. [`Core::settle`] is called after each
//! input, also after the one that says that a ready is durable.

use ferrod_env::{Mutant, mutated};
use raft::StateRole;
use raft::eraftpb::{self, MessageType};

use super::ready_queue::PendingReady;
use super::{Core, convert};
use crate::{
    Action, LogBatch, LogIndex, MemberId, PeerBody, PeerMessage, ReadFailure, ReadyNumber, Role,
    SnapshotMeta, SoftState, Term,
};

impl Core {
    /// Requests everything that has become possible by the last inputs, until raft-rs has no more
    /// readies.
    pub(super) fn settle(&mut self, actions: &mut Vec<Action>) {
        if self.removed.contains(&self.config.member) {
            self.fail_waiting(actions);
        }
        loop {
            self.try_pending_campaign();
            self.propose_waiting(actions);
            self.start_reads();
            if !self.waiting_changes.is_empty() {
                self.propose_waiting_change(actions);
            }
            // raft-rs must know that a ready is durable before the messages are sent that rely on
            // it.
            let (durable_vote, apply_queue) = (&mut self.durable_vote, &mut self.apply_queue);
            let settled = self.ready_queue.settle(|pending| {
                if let Some(state) = &pending.hard_state {
                    *durable_vote = (Term(state.term), MemberId(state.vote));
                    apply_queue.commit_persisted(LogIndex(state.commit));
                }
                if let Some(snapshot) = &pending.snapshot {
                    actions.push(Action::InstallSnapshot(snapshot.clone()));
                }
            });
            if let Some(number) = settled {
                self.raft.on_persist_ready(number);
                self.apply_queue.release(actions);
            }
            self.confirm_removal(actions);
            let messages = self
                .ready_queue
                .release(self.conf_index, self.durable_vote.0);
            if !messages.is_empty() {
                actions.push(Action::Send(messages));
            }
            if !self.raft.has_ready() {
                self.request_fetches(actions);
                self.request_snapshots(actions);
                return;
            }
            self.collect(actions);
        }
    }

    fn start_reads(&mut self) {
        let raft = &self.raft.raft;
        let answers = raft.leader_id != raft::INVALID_ID
            && (raft.state != StateRole::Leader || raft.commit_to_current_term());
        if answers
            && let Some(context) = self
                .reads
                .start((Term(raft.term), MemberId(raft.leader_id)))
        {
            self.raft.read_index(context.to_vec());
        }
    }

    /// Converts one ready: new entries are written to the log, committed ones go to the apply
    /// queue, and messages are sent as soon as this is allowed. raft-rs must not be called between
    /// `ready` and `advance_append_async`.
    fn collect(&mut self, actions: &mut Vec<Action>) {
        let mut ready = self.raft.ready();
        let snapshot =
            (!ready.snapshot().is_empty()).then(|| convert::snapshot_meta(ready.snapshot()));
        let entries = ready.take_entries();
        let committed = ready.take_committed_entries();
        let messages = ready.take_messages();
        let held = ready.take_persisted_messages();
        let read_states = ready.take_read_states();
        let (number, hard_state) = (ready.number(), ready.hs().cloned());
        let committed: Vec<_> = committed.iter().map(convert::entry).collect();
        let (leads, own) = (self.leads(), self.config.member);
        let unsynced_removal = self.apply_queue.note_removals(&committed, leads, own);
        // A commit index that was written without a sync counts as unwritten here.
        self.commit_unwritten |= unsynced_removal;
        let sync = ready.must_sync() || unsynced_removal;
        if let Some(snapshot) = &snapshot {
            self.raft.mut_store().restore(snapshot);
        }
        self.raft.mut_store().append(&entries);
        self.raft.advance_append_async(ready);

        self.announce(actions);
        let held = self.send_now(messages, held, actions);
        let written_state = self.persist(
            number,
            sync,
            snapshot.clone(),
            &entries,
            hard_state,
            actions,
        );
        self.drop_lost(&committed, actions);
        self.apply_queue.push(committed, actions);
        let after_change = if self.leads() {
            LogIndex::ZERO
        } else {
            self.apply_queue.change_before_answers()
        };
        self.ready_queue.push(PendingReady {
            number,
            sync,
            hard_state: written_state,
            snapshot,
            messages: held,
            after_change,
        });
        for state in read_states {
            self.answer_reads(&state, actions);
        }
    }

    fn announce(&mut self, actions: &mut Vec<Action>) {
        let raft = &self.raft.raft;
        let role = match raft.state {
            StateRole::Follower => Role::Follower,
            StateRole::PreCandidate => Role::PreCandidate,
            StateRole::Candidate => Role::Candidate,
            StateRole::Leader => Role::Leader,
        };
        let soft = SoftState {
            role,
            leader: MemberId(raft.leader_id),
            term: Term(raft.term),
        };
        if soft != self.soft {
            if soft.role != Role::Leader {
                self.repeated_appends.clear();
            }
            self.soft = soft;
            actions.push(Action::RoleChanged(soft));
            if let Some(reads) = self.reads.leadership_is((soft.term, soft.leader)) {
                actions.push(Action::ReadFailed {
                    reads,
                    reason: ReadFailure::LeaderChanged,
                });
            }
        }
    }

    /// Sends the messages that do not require that this ready is on disk. Returns the others.
    ///
    /// A leader's messages rely on its term and vote, so they only wait while these are being
    /// written. This happens if the only voter becomes leader and sends entries to a learner in one
    /// step. Of a follower's messages, heartbeat responses and read index requests do not rely on
    /// the log. If they had to wait, one slow disk would delay reads, and the leader would lose its
    /// quorum.
    ///
    /// No message may say that a removal is committed before that is on disk, see
    /// [`ApplyQueue`](super::apply_queue::ApplyQueue).
    fn send_now(
        &mut self,
        messages: Vec<eraftpb::Message>,
        held: Vec<eraftpb::Message>,
        actions: &mut Vec<Action>,
    ) -> Vec<PeerMessage> {
        let raft = &self.raft.raft;
        let durable = self.durable_vote == (Term(raft.term), MemberId(raft.vote));
        let is_independent = |message: &eraftpb::Message| match message.msg_type {
            MessageType::MsgHeartbeatResponse => durable,
            // Only by its answer does a member whose disk stalls in a new term learn that it is behind.
            MessageType::MsgReadIndex => true,
            _ => false,
        };
        let unsynced_removal = self.apply_queue.unsynced_removal();
        let (mut now, mut later) = (Vec::new(), Vec::new());
        let of_leader = messages.into_iter().map(|message| (durable, message));
        let of_others = held
            .into_iter()
            .map(|message| (is_independent(&message), message));
        for (may_leave, message) in of_leader.chain(of_others) {
            if let Some(mut message) = convert::message(message) {
                let last_removal = self.apply_queue.last_removal();
                if self.repeated_appends.is_too_early(&message, self.ticks)
                    || self.repeated_accepts.is_repeated(&message, last_removal)
                {
                    continue;
                }
                let may_leave = may_leave
                    && unsynced_removal.is_none_or(|index| conceal(&mut message.body, index));
                if let PeerBody::Snapshot(snapshot) = &message.body {
                    let snapshots = &mut self.raft.mut_store().snapshots;
                    snapshots.sending(message.to, snapshot.index);
                }
                if may_leave || mutated(Mutant::MessageBeforePersist) {
                    now.push(message)
                } else {
                    later.push(message)
                }
            }
        }
        if !now.is_empty() {
            actions.push(Action::Send(now));
        }
        later
    }

    /// Requests a write to the log if the ready needs one. Returns the hard state that it contains.
    /// A commit index is not written alone, but with the next entries.
    fn persist(
        &mut self,
        number: u64,
        sync: bool,
        snapshot: Option<SnapshotMeta>,
        entries: &[eraftpb::Entry],
        hard_state: Option<eraftpb::HardState>,
        actions: &mut Vec<Action>,
    ) -> Option<eraftpb::HardState> {
        if !sync {
            self.commit_unwritten |= hard_state.is_some();
            return None;
        }
        let written =
            (hard_state.is_some() || self.commit_unwritten).then(|| self.raft.raft.hard_state());
        self.commit_unwritten = false;
        actions.push(Action::Persist(LogBatch {
            number: ReadyNumber(number),
            snapshot,
            entries: entries.iter().map(convert::entry).collect(),
            hard_state: written.as_ref().map(convert::hard_state),
            sync,
        }));
        written
    }

    pub(super) fn write_commit(&mut self, actions: &mut Vec<Action>) {
        if !std::mem::take(&mut self.commit_unwritten) {
            return;
        }
        actions.push(Action::Persist(LogBatch {
            number: ReadyNumber(0),
            snapshot: None,
            entries: Vec::new(),
            hard_state: Some(convert::hard_state(&self.raft.raft.hard_state())),
            sync: false,
        }));
    }

    fn answer_reads(&mut self, state: &raft::ReadState, actions: &mut Vec<Action>) {
        let leadership = (self.soft.term, self.soft.leader);
        if let Some(reads) = self.reads.answered(&state.request_ctx, leadership) {
            actions.push(Action::ReadReady {
                reads,
                index: LogIndex(state.index),
            });
        }
    }
}

/// Returns whether a message can be sent although the other member must not learn that the entry at
/// `index` is committed. Heartbeats and their responses cannot wait, so their commit index is
/// lowered.
fn conceal(body: &mut PeerBody, index: LogIndex) -> bool {
    let is_sign = matches!(
        body,
        PeerBody::Heartbeat { .. } | PeerBody::HeartbeatResponse { .. }
    );
    let Some(commit) = told_commit(body).filter(|commit| **commit >= index) else {
        return true;
    };
    if is_sign {
        *commit = LogIndex(index.0 - 1);
    }
    is_sign
}

/// Returns the sender's commit index in a message.
pub(super) fn told_commit(body: &mut PeerBody) -> Option<&mut LogIndex> {
    match body {
        PeerBody::Append { commit, .. }
        | PeerBody::Accepted { commit, .. }
        | PeerBody::Rejected { commit, .. }
        | PeerBody::Heartbeat { commit, .. }
        | PeerBody::HeartbeatResponse { commit, .. }
        | PeerBody::Vote { commit, .. }
        | PeerBody::VoteResponse { commit, .. } => Some(commit),
        PeerBody::TimeoutNow
        | PeerBody::ReadIndex { .. }
        | PeerBody::ReadIndexResponse { .. }
        | PeerBody::Propose(_)
        | PeerBody::Snapshot(_) => None,
    }
}
