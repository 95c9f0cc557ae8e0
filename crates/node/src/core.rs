//! One raft member as a value. It takes inputs and returns actions, and has no files, sockets,
//! threads, clocks or random numbers.
//!
//! raft-rs contains the algorithm. The core protects it from messages with which it would panic,
//! follows the rules of its asynchronous interface, and converts its types. Start reading at
//! [`Core::handle`]. `propose.rs` passes proposals to raft-rs, and `ready.rs` takes its results.

mod apply_queue;
mod chunks;
mod convert;
mod election;
mod etcd_peers;
mod fetches;
mod forwarded;
mod in_flight;
mod jitter;
mod liveness;
mod logger;
mod mandate;
mod mem_log;
mod proposal_queue;
mod propose;
mod queries;
mod reads;
mod ready;
mod ready_queue;
mod recovery;
mod repeated_accepts;
mod repeated_appends;
mod rollback;
mod snapshot_install;
mod snapshot_progress;
mod terms;
mod validate;

use std::collections::{BTreeSet, VecDeque};

use ferrod_env::{Mutant, mutated};
use ferrod_raftlog::CheckedLog;
use raft::{ProgressState, RawNode};

use self::apply_queue::ApplyQueue;
use self::election::{FastElection, PendingCampaign, RemovalNotice};
use self::etcd_peers::EtcdPeers;
use self::forwarded::ForwardedBatches;
use self::in_flight::InFlight;
use self::liveness::LastHeard;
pub use self::mandate::Mandate;
use self::mem_log::MemLog;
use self::proposal_queue::ProposalQueue;
pub use self::reads::ReadMutant;
use self::reads::Reads;
use self::ready_queue::ReadyQueue;
use self::repeated_accepts::RepeatedAccepts;
use self::repeated_appends::RepeatedAppends;
use crate::{
    Action, AppliedChange, ConfChange, ConfChangeKind, ConfState, Contradiction, Error, Input,
    LogIndex, LostEntries, MemberId, NodeConfig, PeerBody, PeerMessage, Proposal, ReadFailure,
    ReadyNumber, RecoveredLog, Refusal, Severity, SoftState, StartingPoint, Term,
};

/// One raft member.
///
/// It owns raft-rs's state, so nothing can come between a ready and its advance: both happen within
/// one call.
pub struct Core {
    raft: RawNode<MemLog>,
    config: NodeConfig,
    ready_queue: ReadyQueue,
    apply_queue: ApplyQueue,
    repeated_appends: RepeatedAppends,
    repeated_accepts: RepeatedAccepts,
    reads: Reads,
    forwarded: ForwardedBatches,
    in_flight: InFlight,
    etcd_peers: EtcdPeers,
    /// Term and vote on disk. A message that relies on them must wait until these are the current
    /// ones.
    durable_vote: (Term, MemberId),
    /// Whether the commit index moved since the hard state was last written.
    commit_unwritten: bool,
    /// Role, leader and term as last announced.
    soft: SoftState,
    conf_state: ConfState,
    /// Members that were removed since the start. Their remaining vote requests are ignored.
    removed: BTreeSet<MemberId>,
    /// Membership changes up to this index are in force.
    conf_index: LogIndex,
    /// The end of the log when the last of them came into force. Up to this index, another voter
    /// may have acknowledged entries that are not applied here.
    log_end_at_conf_change: LogIndex,
    /// Members that campaign last and inherit the leadership last.
    avoided: Vec<MemberId>,
    campaigns: u64,
    ticks: u64,
    /// Whether the state machine makes no progress.
    stalled: bool,
    /// Set while the member is recovering. It may vote again when it has applied this index.
    recovery_target: Option<LogIndex>,
    /// Index of the snapshot that is being installed.
    installing: Option<LogIndex>,
    pending_campaign: Option<PendingCampaign>,
    fast_election: Option<FastElection>,
    /// The candidate and the term of the last pre-vote that this member has granted.
    granted_pre_vote: Option<(MemberId, Term)>,
    last_heard: LastHeard,
    removal_notice: Option<RemovalNotice>,
    /// Proposals that wait for a leader.
    proposal_queue: ProposalQueue,
    /// Membership changes that wait for the one before them. A caller can learn that a change is
    /// applied, and propose the next one, before the core knows it.
    waiting_changes: VecDeque<Proposal>,
}

impl Core {
    /// Starts with the content of the log and the state of the state machine.
    ///
    /// # Errors
    /// If the configuration is invalid, or the log does not match the state machine.
    pub fn new(
        config: NodeConfig,
        recovered: RecoveredLog,
        from: &StartingPoint,
    ) -> Result<Core, Error> {
        let again = u64::from(mutated(Mutant::EntryAppliedTwice));
        let raft_config = config.to_raft(from.applied.0.saturating_sub(again))?;
        let CheckedLog {
            before,
            entries,
            hard_state,
        } = recovered.into_checked(from)?;
        let start = mem_log::start_state(
            convert::raft_hard_state(hard_state),
            convert::raft_conf_state(&from.conf_state),
        );
        let before_term = before.1.map_or(0, |term| term.0);
        let mut log = MemLog::new(
            (before.0.0, before_term),
            entries.into_iter().map(convert::raft_entry).collect(),
            start,
        );
        // raft-rs may need the term before the first entry. If it is not known, the first entry
        // takes its place.
        if before.1.is_none() {
            log.forget_first();
        }
        if config.snapshot_for_empty_log {
            log.withhold_first_entry();
        }
        let raft = RawNode::new(&raft_config, log, &logger::logger(config.log.clone()))
            .map_err(|error| Error::Config(error.to_string()))?;
        let mut core = Core {
            ready_queue: ReadyQueue::default(),
            apply_queue: ApplyQueue::default(),
            repeated_appends: RepeatedAppends::default(),
            repeated_accepts: RepeatedAccepts::default(),
            reads: Reads::new(config.member, config.boot_nonce, config.read_retry_ticks),
            forwarded: ForwardedBatches::default(),
            in_flight: InFlight::default(),
            etcd_peers: EtcdPeers::default(),
            durable_vote: (hard_state.term, hard_state.vote),
            commit_unwritten: false,
            soft: SoftState {
                term: hard_state.term,
                ..SoftState::default()
            },
            conf_state: from.conf_state.clone(),
            removed: BTreeSet::new(),
            conf_index: from.applied,
            log_end_at_conf_change: LogIndex::ZERO,
            avoided: Vec::new(),
            campaigns: 0,
            ticks: 0,
            stalled: false,
            recovery_target: config.recovery_target,
            installing: None,
            pending_campaign: None,
            fast_election: None,
            granted_pre_vote: None,
            last_heard: LastHeard::default(),
            removal_notice: None,
            proposal_queue: ProposalQueue::default(),
            waiting_changes: VecDeque::new(),
            raft,
            config,
        };
        core.apply_queue.commit_persisted(from.applied);
        core.end_recovery_at(from.applied);
        core.trim();
        core.raft.mut_store().own_payloads();
        core.set_timeout();
        Ok(core)
    }

    /// Handles one input, and adds the required actions. Never blocks and never fails.
    ///
    /// # Panics
    /// If the caller breaks the protocol, for example reports an entry as applied that it did not
    /// get.
    pub fn handle(&mut self, input: Input, actions: &mut Vec<Action>) {
        self.handle_all([input], actions);
    }

    /// Handles several inputs, which is faster than one by one.
    ///
    /// # Panics
    /// Like [`Core::handle`].
    pub fn handle_all(
        &mut self,
        inputs: impl IntoIterator<Item = Input>,
        actions: &mut Vec<Action>,
    ) {
        let earlier = actions.len();
        for input in inputs {
            self.step(input, actions);
            self.set_timeout();
        }
        self.settle(actions);
        self.etcd_peers.adapt_sent(&mut actions[earlier..]);
    }

    fn step(&mut self, input: Input, actions: &mut Vec<Action>) {
        match input {
            Input::Tick => self.tick(actions),
            Input::Campaign => self.pending_campaign = Some(PendingCampaign::Campaign),
            Input::SkipTicks(ticks) => self.skip_ticks(ticks),
            Input::Peer(message) => self.peer(message, actions),
            Input::Unreachable(peer) => self.raft.report_unreachable(peer.0),
            Input::ForwardsDropped(numbers) => self.forwards_dropped(&numbers, actions),
            Input::Connected(peer) => self.connected(peer, actions),
            Input::Disconnected(peer) => self.disconnected(peer, actions),
            Input::CampaignDue => self.campaign_due(actions),
            Input::TransferLeader(to) => self.transfer_leader(to),
            Input::StepDown => self.step_down(),
            Input::Stalled(stalled) => self.stalled = stalled,
            Input::Propose(proposals) => self.propose(proposals, actions),
            Input::Read(read) => self.reads.add(read),
            Input::Persisted(ReadyNumber(number)) => self.ready_queue.persisted(number),
            Input::Applied(index) => self.applied_to(index),
            Input::ChangeChecked { index, accepted } => {
                self.change_checked(index, accepted, actions)
            }
            Input::Fetched { low, entries } => self.fetched(low, entries),
            Input::Released(index) => self.raft.mut_store().released(index.0),
            Input::SnapshotPrepared { to, offer } => self.snapshot_prepared(to, offer, actions),
            Input::SnapshotSent { to, index, arrived } => self.snapshot_sent(to, index, arrived),
            Input::LogLost { member, last } => self.log_lost(member, last),
            Input::LowerRecoveryTarget(index) => self.lower_recovery_target(index),
            Input::Idle => self.write_commit(actions),
        }
    }

    // Messages from peers.

    fn peer(&mut self, mut message: PeerMessage, actions: &mut Vec<Action>) {
        if self.ignores_while_recovering(&message.body) || self.has_no_room_for(&message.body) {
            return;
        }
        if matches!(message.body, PeerBody::Vote { .. }) && self.removed.contains(&message.from) {
            return;
        }
        self.etcd_peers.adapt_received(&mut message);
        if let Err(refusal) = self.validate(&message) {
            return self.refuse(message, refusal, actions);
        }
        if self.raft.raft.prs().get(message.from.0).is_some() {
            self.last_heard.heard(message.from, self.ticks);
        }
        match &message.body {
            // Only an announcement of a commit may go without an answer.
            PeerBody::Append {
                entries, commit, ..
            } if entries.is_empty() && *commit > self.committed() => {}
            PeerBody::Append { .. } | PeerBody::Snapshot(_) => self.repeated_accepts.forget(),
            PeerBody::HeartbeatResponse { commit, .. } => {
                self.removal_notice_answered(message.from, *commit);
            }
            PeerBody::Rejected { hint_index, .. }
                if self.has_matched_beyond(&message, *hint_index) =>
            {
                return;
            }
            PeerBody::Rejected { index, .. } if !self.probes_elsewhere(message.from, *index) => {
                self.repeated_appends.rejected(message.from, *index);
            }
            _ => {}
        }
        if let Some(commit) = ready::told_commit(&mut message.body) {
            self.peer_committed_removal(message.from, *commit, actions);
        }
        if let PeerBody::Heartbeat { commit, .. } = &mut message.body {
            *commit = self.commit_within_log(*commit);
        }
        match message.body {
            PeerBody::Propose(forward) => {
                self.take_forward((message.from, message.term), forward, actions);
            }
            PeerBody::Snapshot(ref snapshot) => {
                let snapshot = snapshot.clone();
                self.receive_snapshot(message, snapshot, actions);
            }
            PeerBody::ReadIndex { context } if self.confirms_own_read(message.from) => {
                actions.push(Action::Send(vec![
                    self.read_response(message.from, context),
                ]));
            }
            PeerBody::Vote { .. } => self.answer_vote(message, actions),
            PeerBody::TimeoutNow => {
                let message = convert::raft_message(message);
                self.pending_campaign =
                    message.map(|message| PendingCampaign::TakeOver(message, 0));
            }
            _ => {
                let message =
                    convert::raft_message(message).expect("all other bodies are raft-rs's");
                let result = self.raft.step(message);
                self.log_error(result);
            }
        }
    }

    /// Returns whether this leader knows that the sender of a rejection has had entries beyond its
    /// hint. Then the rejection is late, or the sender has lost them, which it learns from the next
    /// heartbeats (`rollback.rs`). raft-rs 0.7.0 would send them again, and so hide the loss.
    fn has_matched_beyond(&self, rejection: &PeerMessage, hint: LogIndex) -> bool {
        let raft = &self.raft.raft;
        let progress = raft.prs().get(rejection.from.0);
        self.leads()
            && rejection.term.0 == raft.term
            && progress.is_some_and(|progress| hint.0 < progress.matched)
    }

    /// Returns whether this leader probes a member's log at another index than the rejected one.
    /// Then the rejection answers an older message, and the probe may still be on its way.
    fn probes_elsewhere(&self, member: MemberId, rejected: LogIndex) -> bool {
        self.raft.raft.prs().get(member.0).is_some_and(|progress| {
            progress.state == ProgressState::Probe
                && progress.next_idx.checked_sub(1) != Some(rejected.0)
        })
    }

    /// Returns whether a message contains entries while too much memory is already in use for
    /// entries that wait for the disk or the state machine. The message is dropped then, and the
    /// leader sends the entries again later.
    fn has_no_room_for(&self, body: &PeerBody) -> bool {
        let PeerBody::Append { entries, .. } = body else {
            return false;
        };
        let (log, limits) = (&self.raft.raft.raft_log, &self.config.limits);
        let waits = log.applied < log.committed || log.persisted < log.last_index();
        let bytes_max = limits.cached_entry_bytes_max + limits.uncommitted_bytes_max;
        !entries.is_empty() && waits && self.log_bytes() > bytes_max
    }

    fn validate(&self, message: &PeerMessage) -> Result<(), Refusal> {
        let raft = &self.raft.raft;
        let view = validate::LocalState {
            member: self.config.member,
            term: Term(raft.term),
            leads: self.leads(),
            leader: MemberId(raft.leader_id),
            last_index: raft.raft_log.last_index(),
            committed: raft.raft_log.committed,
            writing: self.ready_queue.is_writing(),
            reads_waiting: raft.pending_read_count(),
            proposal_bytes_max: self.config.limits.proposal_bytes_max,
            is_from_etcd: self.etcd_peers.contains(message.from),
            is_member: &|member| raft.prs().get(member.0).is_some(),
            term_at: &|index| Some(Term(raft.raft_log.term(index).ok()?)).filter(|t| t.0 > 0),
        };
        validate::validate(message, &view)
    }

    /// Drops a message. Two refusals stop the member. If the log of a leader of this configuration
    /// differs from the entries committed here, one of the two has lost acknowledged data, and
    /// continuing could make it worse. If the leader relies on entries that this member does not
    /// have any more, this member has lost them.
    fn refuse(&mut self, message: PeerMessage, refusal: Refusal, actions: &mut Vec<Action>) {
        let PeerMessage {
            from, term, body, ..
        } = message;
        self.log(
            Severity::Warning,
            &format!("refused a message from {from}: {refusal}"),
        );
        let leads = matches!(body, PeerBody::Append { .. } | PeerBody::Snapshot(_));
        if let PeerBody::Snapshot(snapshot) = body {
            actions.push(Action::DiscardSnapshot(snapshot));
        }
        actions.push(Action::Refused { from, refusal });
        match refusal {
            Refusal::Contradiction {
                index,
                ours,
                theirs,
            } if leads && self.raft.raft.prs().get(from.0).is_some() => {
                actions.push(Action::Contradicted(Contradiction {
                    leader: from,
                    leader_term: term,
                    index,
                    ours,
                    theirs,
                }));
            }
            Refusal::LostEntries { counted, last } => {
                actions.push(Action::LostEntries(LostEntries {
                    leader: from,
                    leader_term: term,
                    counted,
                    last,
                }))
            }
            _ => {}
        }
    }

    // Results from the state machine.

    fn applied_to(&mut self, index: LogIndex) {
        assert!(
            index <= self.committed(),
            "only committed entries are applied"
        );
        self.installing.take_if(|installing| *installing <= index);
        self.raft.advance_apply_to(index.0);
        self.end_recovery_at(index);
        self.trim();
    }

    fn trim(&mut self) {
        let limits = &self.config.limits;
        let alone = self.conf_state.voters.len() + self.conf_state.learners.len() <= 1;
        let bytes_max = if alone {
            limits.cached_entry_bytes_max_alone
        } else {
            limits.cached_entry_bytes_max
        };
        let applied = self.raft.raft.raft_log.applied;
        self.raft.mut_store().trim(applied, bytes_max);
    }

    fn change_checked(&mut self, index: LogIndex, accepted: bool, actions: &mut Vec<Action>) {
        let Some(committed) = self.apply_queue.take_checked(index) else {
            // A snapshot that contains the change has arrived meanwhile.
            assert!(
                index <= self.conf_index,
                "a verdict answers what was handed out"
            );
            return;
        };
        let conf_state = if accepted {
            self.apply_change(&committed.change)
        } else {
            None
        };
        self.conf_index = index;
        actions.push(Action::ApplyChange(AppliedChange {
            committed,
            conf_state,
        }));
        if self.leads() && self.raft.raft.prs().get(self.config.member.0).is_none() {
            self.step_down_removed(actions);
        }
        self.apply_queue.release(actions);
    }

    /// Brings a change into force. Returns `None` if raft-rs refuses the change, as it does then on
    /// every member.
    fn apply_change(&mut self, change: &ConfChange) -> Option<ConfState> {
        if mutated(Mutant::RemovedMemberCounts) && change.kind == ConfChangeKind::Remove {
            self.conf_state.voters.retain(|id| *id != change.member);
            return Some(self.conf_state.clone());
        }
        if let Some(change) = convert::raft_conf_change(change) {
            match self.raft.apply_conf_change(&change) {
                Ok(state) => self.take_conf_state(convert::conf_state(&state)),
                Err(error) => {
                    self.log(
                        Severity::Warning,
                        &format!("refused a change of membership: {error}"),
                    );
                    return None;
                }
            }
        }
        Some(self.conf_state.clone())
    }

    fn take_conf_state(&mut self, state: ConfState) {
        self.log_end_at_conf_change = self.last_index();
        let before = std::mem::replace(&mut self.conf_state, state);
        let members = before.voters.into_iter().chain(before.learners);
        self.removed.extend(members);
        let now = &self.conf_state;
        self.removed
            .retain(|id| !now.voters.contains(id) && !now.learners.contains(id));
    }

    /// Fails all reads and proposals that wait for a leader, because the member is stopping, or was
    /// removed and will not find one.
    pub fn fail_waiting(&mut self, actions: &mut Vec<Action>) {
        self.drop_waiting(actions);
        let reads = self.reads.fail_all();
        if !reads.is_empty() {
            actions.push(Action::ReadFailed {
                reads,
                reason: ReadFailure::Stopped,
            });
        }
    }

    fn log_error(&self, result: raft::Result<()>) {
        if let Err(error) = result {
            self.log(Severity::Info, &format!("raft: {error}"));
        }
    }

    fn log(&self, severity: Severity, line: &str) {
        if let Some(log) = &self.config.log {
            log(severity, line);
        }
    }
}

#[cfg(test)]
mod tests;
