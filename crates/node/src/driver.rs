//! Executes the actions of a core.
//!
//! One call of [`Driver::step`] passes the events that have arrived to the core, and executes its
//! actions until none is left. Writes and applies are jobs of other threads. The only voter does
//! them itself, because it can do nothing else meanwhile: its writes always, and its applies while
//! there is little load.

mod applier;
mod entry_latencies;
mod idle_work;
mod permits;
mod stalls;
mod workers;
mod writer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use self::applier::ApplyJob;
pub(crate) use self::applier::{Applier, ApplyLoop};
use self::entry_latencies::EntryLatencies;
use self::idle_work::IdleWork;
use self::permits::Permits;
use self::stalls::Stalls;
pub use self::workers::StepResult;
pub(crate) use self::workers::{FetchLoop, Workers, lock};
use self::writer::WriteJob;
pub(crate) use self::writer::{LogWriter, WriteLoop};
use crate::events::NodeEvent;
use crate::machine::Monitor;
use crate::status::SharedStatus;
use crate::{
    Action, Core, DropReason, Error, Input, LogBatch, LogIndex, MemberId, NodeLimits, Observer,
    PeerBody, PeerMessage, Permit, Proposal, ProposalId, ReadCallback, ReadFailure, ReadId, Role,
    SoftState, StateMachine, Timing, Transport,
};

/// Election timeouts for which the state machine may stand still before the leadership is
/// transferred.
const APPLY_PATIENCE: u32 = 3;

/// When the node needs its next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// At once.
    Again,
    /// When there is an event, or at this time of its clock.
    Wait(Duration),
    /// Never: everything is written and applied.
    Stopped,
}

/// The node thread's state.
pub(crate) struct Driver<S, T> {
    core: Core,
    workers: Workers<S>,
    transport: T,
    observer: Arc<dyn Observer>,
    status: Arc<SharedStatus>,
    timing: Timing,
    limits: NodeLimits,
    inputs: Vec<Input>,
    actions: Vec<Action>,
    proposals: VecDeque<Proposal>,
    /// Proposals whose callers have given up since the last step.
    withdrawn: BTreeSet<ProposalId>,
    reads: BTreeMap<ReadId, ReadCallback>,
    last_read: ReadId,
    permits: Permits,
    writes: Vec<LogBatch>,
    applies: VecDeque<ApplyJob>,
    next_tick: Duration,
    /// When to campaign in place of a leader whose connections have closed.
    campaign_at: Option<Duration>,
    stalls: Stalls,
    monitor: Option<Arc<dyn Monitor>>,
    latencies: EntryLatencies,
    /// Until when a stopping member waits for another one to lead; `None` while it does not stop.
    successor_deadline: Option<Duration>,
    idle_work: IdleWork,
    stopping: bool,
    /// Whether this step runs on another thread than that of the node, and so must not wait.
    pub(crate) is_elsewhere: bool,
}

impl<S: StateMachine, T: Transport> Driver<S, T> {
    pub(crate) fn new(
        core: Core,
        workers: Workers<S>,
        transport: T,
        observer: Arc<dyn Observer>,
        status: Arc<SharedStatus>,
        timing: Timing,
        limits: NodeLimits,
    ) -> Driver<S, T> {
        let monitor = lock(&workers.applier).monitor();
        Driver {
            core,
            workers,
            transport,
            observer,
            status,
            timing,
            limits,
            inputs: Vec::new(),
            actions: Vec::new(),
            proposals: VecDeque::new(),
            withdrawn: BTreeSet::new(),
            reads: BTreeMap::new(),
            last_read: ReadId(0),
            permits: Permits::default(),
            writes: Vec::new(),
            applies: VecDeque::new(),
            next_tick: Duration::ZERO,
            campaign_at: None,
            stalls: Stalls::new(monitor.clone()),
            monitor,
            latencies: EntryLatencies::default(),
            successor_deadline: None,
            idle_work: IdleWork::default(),
            stopping: false,
            is_elsewhere: false,
        }
    }

    /// Handles the events. `more` returns whether further events have arrived meanwhile.
    ///
    /// # Errors
    /// If the log or the state machine has failed. No step may follow.
    pub(crate) fn step(
        &mut self,
        now: Duration,
        events: &mut Vec<NodeEvent>,
        more: &dyn Fn() -> bool,
    ) -> Result<Next, Error> {
        self.tick(now);
        for event in events.drain(..) {
            self.handle_event(event, now)?;
        }
        self.watch_stalls(now);
        self.start_idle_timer(now);
        self.prepare_stop(now);
        self.withdraw_proposals();
        self.take_proposals();
        if !self.inputs.is_empty() {
            self.core
                .handle_all(self.inputs.drain(..), &mut self.actions);
        }
        self.campaign_if_sole_voter();
        self.run_actions(now, more)?;
        let abandoned = self.core.take_abandoned();
        if !abandoned.is_empty() {
            self.observer.abandoned(abandoned);
        }
        self.permits
            .taken(self.workers.writes_done(), self.workers.writes_begun());
        self.run_idle_work(now, more)?;
        self.next(now, more)
    }

    fn next(&mut self, now: Duration, more: &dyn Fn() -> bool) -> Result<Next, Error> {
        if !self.proposals.is_empty() || !self.inputs.is_empty() {
            return Ok(Next::Again);
        }
        if self.stopping && self.workers.is_idle() && !self.waits_for_successor(now) {
            self.finish(now, more)?;
            return Ok(Next::Stopped);
        }
        let deadlines = [Some(self.next_tick), self.idle_work.at, self.campaign_at];
        let earliest = deadlines.into_iter().flatten().min();
        Ok(Next::Wait(earliest.expect("there is always a next tick")))
    }

    /// Passes at most one tick to the core. After a pause of the process, many at once would look
    /// like a lost leader.
    fn tick(&mut self, now: Duration) {
        if self.campaign_at.take_if(|at| *at <= now).is_some() {
            self.inputs.push(Input::CampaignDue);
        }
        if now < self.next_tick {
            return;
        }
        self.next_tick = (self.next_tick + self.timing.tick).max(now + self.timing.tick / 2);
        self.inputs.push(Input::Tick);
        self.idle_work.probe = self.status.is_full() && self.stalls.looks_for_room(now);
    }

    fn handle_event(&mut self, event: NodeEvent, now: Duration) -> Result<(), Error> {
        match event {
            NodeEvent::Propose(proposal) | NodeEvent::ProposeUnder(_, proposal)
                if self.stopping =>
            {
                self.observer
                    .dropped(vec![proposal.id], DropReason::Stopped);
            }
            NodeEvent::Propose(proposal) => self.proposals.push_back(proposal),
            NodeEvent::ProposeUnder(_, change) if self.status.is_blocked() => {
                self.observer.dropped(vec![change.id], DropReason::NoSpace);
            }
            NodeEvent::ProposeUnder(mandate, change) => {
                self.core.propose_under(mandate, change, &mut self.actions);
            }
            NodeEvent::TransferUnder(mandate, to) => {
                self.core.transfer_under(mandate, to, &mut self.actions);
            }
            NodeEvent::AvoidLeaders(members) => self.core.avoid_leaders(members),
            NodeEvent::Withdraw(id) => drop(self.withdrawn.insert(id)),
            NodeEvent::Reachable(peer) => self.core.reachable(peer, &mut self.actions),
            NodeEvent::EtcdPeer(peer, is_etcd) => self.core.set_etcd_peer(peer, is_etcd),
            NodeEvent::Read(callback) => self.add_read(callback),
            // A leader would send entries as fast as they are written, and the stop would never end.
            NodeEvent::Peer(..) if self.stopping && !self.waits_for_successor(now) => {}
            NodeEvent::Peer(messages, permit) => self.receive(messages, permit, now),
            NodeEvent::Progress(callback) => callback(self.core.progress()),
            NodeEvent::Input(input) => self.inputs.push(input),
            NodeEvent::Flushed(index) => self.idle_work.release(index),
            NodeEvent::Done {
                writes,
                applies,
                answer,
            } => {
                self.workers.done(writes, applies);
                self.permits.written(self.workers.writes_done());
                answer.iter().for_each(|_| before_advance());
                if writes > 0 {
                    self.stalls.written();
                }
                self.inputs.extend(answer);
            }
            NodeEvent::Failed(error) => return Err(error),
            NodeEvent::Stop => self.stopping = true,
        }
        Ok(())
    }

    /// Passes messages to the core. Entries need memory until they are written, other messages only
    /// until the core has handled them.
    fn receive(&mut self, messages: Vec<PeerMessage>, permit: Option<Permit>, now: Duration) {
        for message in &messages {
            if let PeerBody::Accepted { index, .. } = message.body
                && let Some(took) = self.latencies.accepted(message.from, index, now)
            {
                self.observer.replicated(message.from, took);
            }
        }
        let entries = |message: &PeerMessage| match &message.body {
            PeerBody::Append { entries, .. } => !entries.is_empty(),
            _ => false,
        };
        if let Some(permit) = permit {
            self.permits.add(permit, messages.iter().any(entries));
        }
        self.inputs.extend(messages.into_iter().map(Input::Peer));
    }

    fn add_read(&mut self, callback: ReadCallback) {
        if self.stopping {
            return callback(Err(ReadFailure::Stopped));
        }
        if self.reads.len() >= self.limits.reads_max {
            return callback(Err(ReadFailure::Overloaded));
        }
        self.last_read = ReadId(self.last_read.0 + 1);
        self.reads.insert(self.last_read, callback);
        self.inputs.push(Input::Read(self.last_read));
    }

    /// Whether another thread may take the next step. The only voter gains more by doing its jobs
    /// on the node thread.
    pub(crate) fn shares_steps(&self) -> bool {
        !self.core.is_sole_voter() && !self.stopping
    }

    /// Whether jobs may be done within this step.
    fn works_here(&self) -> bool {
        self.core.is_sole_voter() && !self.is_elsewhere
    }

    fn election_timeout(&self) -> Duration {
        self.timing.tick * self.core.election_ticks()
    }

    /// A leader that cannot write or apply blocks the cluster, so it transfers the leadership, or
    /// steps down if that fails. Without this it would lead forever, because heartbeats need
    /// neither the disk nor the state machine.
    fn watch_stalls(&mut self, now: Duration) {
        let writing = self.stalls.writing(now, self.workers.is_writing());
        if !self.inputs.iter().any(|input| matches!(input, Input::Tick)) {
            return;
        }
        let patience = self.election_timeout();
        let applying = self
            .stalls
            .applying(now, self.status.applied(), self.core.committed());
        let apply_patience = if self.status.is_full() {
            patience
        } else {
            patience * APPLY_PATIENCE
        };
        let applying = applying.checked_sub(apply_patience);
        let (committed, last) = (self.core.committed(), self.core.last_index());
        self.status
            .set_uncommitted_for(self.stalls.committing(now, committed, last));
        let stalled = applying.is_some();
        if self.stalls.has_changed(stalled) {
            self.inputs.push(Input::Stalled(stalled));
        }
        let Some(late) = writing.checked_sub(patience).max(applying) else {
            return;
        };
        if self.leads() && !self.core.is_sole_voter() {
            // A transfer fails after one election timeout.
            self.inputs.push(if late + self.timing.tick >= patience {
                Input::StepDown
            } else {
                Input::TransferLeader(None)
            });
        }
    }

    fn leads(&self) -> bool {
        self.core.soft_state().role == Role::Leader
    }

    /// A stopping leader transfers the leadership first. Otherwise the cluster would have to wait
    /// for an election timeout.
    fn prepare_stop(&mut self, now: Duration) {
        if !self.stopping {
            return;
        }
        let needs_successor = self.leads() && self.core.conf_state().voters.len() > 1;
        let patience = if needs_successor {
            self.election_timeout()
        } else {
            Duration::ZERO
        };
        let deadline = *self.successor_deadline.get_or_insert(now + patience);
        // A leader that was just elected may not know of any active voter yet.
        if needs_successor && now < deadline {
            self.inputs.push(Input::TransferLeader(None));
        }
    }

    /// Whether a stopping member still waits for the next leader.
    fn waits_for_successor(&self, now: Duration) -> bool {
        let soft = self.core.soft_state();
        let open = soft.role == Role::Leader || soft.leader == MemberId::NONE;
        open && self
            .successor_deadline
            .is_some_and(|deadline| now < deadline)
    }

    /// Takes back proposals wherever they wait. This comes before all inputs of the step, any of
    /// which may send them.
    fn withdraw_proposals(&mut self) {
        if self.withdrawn.is_empty() {
            return;
        }
        let ids = std::mem::take(&mut self.withdrawn);
        self.proposals
            .retain(|proposal| !ids.contains(&proposal.id));
        let forwarded = self.core.withdraw(&ids);
        if !forwarded.is_empty() {
            self.transport.withdraw(&forwarded);
        }
    }

    /// Passes the proposals that have arrived during the last sync to the core together, up to a
    /// limit in bytes, but at least one.
    fn take_proposals(&mut self) {
        let mut bytes = 0;
        let mut count = 0;
        for proposal in &self.proposals {
            bytes += proposal.payload.len() as u64;
            if count > 0 && bytes > self.limits.batch_bytes_max {
                break;
            }
            count += 1;
        }
        if count == 0 {
            return;
        }
        let batch: Vec<_> = self.proposals.drain(..count).collect();
        if self.status.is_blocked() {
            let ids = batch.iter().map(|proposal| proposal.id).collect();
            self.observer.dropped(ids, DropReason::NoSpace);
        } else {
            fail::fail_point!("raftBeforePropose");
            self.inputs.push(Input::Propose(batch));
        }
    }

    /// The only voter need not wait for an election timeout.
    fn campaign_if_sole_voter(&mut self) {
        let waits = self.core.soft_state().leader == MemberId::NONE && self.core.is_sole_voter();
        if waits {
            self.core.handle(Input::Campaign, &mut self.actions);
        }
    }

    /// Executes actions until there are none left for this thread.
    fn run_actions(&mut self, now: Duration, more: &dyn Fn() -> bool) -> Result<(), Error> {
        loop {
            self.publish();
            self.measure_entries(now);
            for action in std::mem::take(&mut self.actions) {
                self.run_action(action, now)?;
            }
            let answer = if !self.writes.is_empty() {
                self.idle_work.postpone();
                let batches = std::mem::take(&mut self.writes);
                self.workers
                    .write(WriteJob::Batches(batches), self.works_here())?
            } else if let Some(job) = self.applies.pop_front() {
                let here = self.applies_here(&job, more);
                self.workers.apply(job, here)?
            } else if self.actions.is_empty() {
                return Ok(());
            } else {
                None
            };
            if let Some(input) = answer {
                before_advance();
                self.core.handle(input, &mut self.actions);
                self.campaign_if_sole_voter();
            }
        }
    }

    /// Updates the status before any message is sent, because a message may let another member
    /// lead.
    fn publish(&mut self) {
        self.status
            .set_skips_read_index(self.core.skips_read_index());
        self.status.set_recovering(self.core.is_recovering());
        self.status.set_log(
            self.core.committed(),
            self.core.last_index(),
            self.core.last_term(),
        );
    }

    /// Reports how long the entries of this member take while it leads others.
    fn measure_entries(&mut self, now: Duration) {
        if !self.leads() || self.core.is_sole_voter() {
            return self.latencies.clear();
        }
        let (own, members) = (self.core.soft_state().leader, self.core.conf_state());
        let all = members.voters.iter().chain(&members.learners).copied();
        let others = all.filter(|member| *member != own);
        self.latencies.appended(self.core.last_index(), now, others);
        if let Some(took) = self.latencies.committed(self.core.committed(), now) {
            self.observer.committed(took);
        }
    }

    fn run_action(&mut self, action: Action, now: Duration) -> Result<(), Error> {
        match action {
            Action::CampaignSoon { permille } => {
                let delay = self.timing.campaign_within * permille / 1000;
                self.campaign_at = Some(now + delay);
            }
            Action::RoleChanged(state) => {
                self.status.set_soft(state);
                self.applies.push_back(ApplyJob::Role(state));
            }
            Action::Send(messages) => self.send(messages),
            Action::Fetch(fetch) => self.workers.fetch(fetch),
            Action::PrepareSnapshot { to } => self.transport.prepare_snapshot(to),
            Action::CancelSnapshot { to } => self.transport.cancel_snapshot(to),
            Action::DiscardSnapshot(snapshot) => self.transport.discard_snapshot(&snapshot),
            Action::InstallSnapshot(snapshot) => {
                self.applies.push_back(ApplyJob::Install(snapshot));
            }
            Action::Persist(batch) => {
                if let Some(monitor) = self.monitor.as_ref().filter(|_| self.leads()) {
                    monitor.appending(&batch.entries);
                }
                self.writes.push(batch);
            }
            Action::Apply(entries) => self.applies.push_back(ApplyJob::Entries(entries)),
            Action::CheckChange(change) => self.applies.push_back(ApplyJob::Check(change)),
            Action::ApplyChange(change) => self.applies.push_back(ApplyJob::Change(change)),
            Action::ReadReady { reads, index } => self.answer_reads(&reads, Ok(index)),
            Action::ReadFailed { reads, reason } => self.answer_reads(&reads, Err(reason)),
            Action::Refused { from, refusal } => self.transport.refused(from, refusal),
            Action::Contradicted(contradiction) => return Err(contradiction.into()),
            Action::LostEntries(lost) => return Err(lost.into()),
            Action::Dropped { ids, reason } => self.observer.dropped(ids, reason),
        }
        Ok(())
    }

    /// Sends messages. Snapshots are sent separately.
    fn send(&mut self, mut messages: Vec<PeerMessage>) {
        let is_snapshot = |message: &mut PeerMessage| matches!(message.body, PeerBody::Snapshot(_));
        for message in messages.extract_if(.., is_snapshot) {
            self.transport.send_snapshot(message);
        }
        // `return` at either loses the messages.
        fail::fail_point!(
            "raftBeforeLeaderSend",
            self.core.soft_state().role == Role::Leader,
            |_| {}
        );
        fail::fail_point!(
            "raftBeforeFollowerSend",
            self.core.soft_state().role != Role::Leader,
            |_| {}
        );
        if !messages.is_empty() {
            self.transport.send(messages);
        }
    }

    fn answer_reads(&mut self, reads: &[ReadId], result: Result<LogIndex, ReadFailure>) {
        fail::fail_point!("raftBeforeReadAnswer");
        for read in reads {
            if let Some(callback) = self.reads.remove(read) {
                callback(result);
            }
        }
    }

    /// Whether to apply on this thread, because waking the apply thread would take longer.
    fn applies_here(&self, job: &ApplyJob, more: &dyn Fn() -> bool) -> bool {
        let few = match job {
            ApplyJob::Entries(entries) => entries.len() <= self.timing.apply_here_max,
            ApplyJob::Install(_) => false,
            ApplyJob::Check(_) | ApplyJob::Change(_) | ApplyJob::Role(_) => {
                self.timing.apply_here_max > 0
            }
        };
        few && self.works_here() && self.proposals.is_empty() && !more()
    }

    fn finish(&mut self, now: Duration, more: &dyn Fn() -> bool) -> Result<(), Error> {
        fail::fail_point!("raftBeforeStop");
        self.core.fail_waiting(&mut self.actions);
        self.write_commit(now, more)?;
        self.sync_idle()
    }

    /// Ends all waiting reads and proposals with an error, because nothing is acknowledged any
    /// more.
    pub(crate) fn close(&mut self) {
        for (_, callback) in std::mem::take(&mut self.reads) {
            callback(Err(ReadFailure::Stopped));
        }
        let ids: Vec<_> = self
            .proposals
            .drain(..)
            .map(|proposal| proposal.id)
            .collect();
        if !ids.is_empty() {
            self.observer.dropped(ids, DropReason::Stopped);
        }
        self.status.set_soft(SoftState {
            role: Role::Follower,
            ..SoftState::default()
        });
        self.status.set_stopped();
    }
}

/// A failpoint just before the core learns that entries were written or applied.
fn before_advance() {
    fail::fail_point!("raftBeforeAdvance");
}
