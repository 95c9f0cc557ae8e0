//! Members whose disks, networks and state machines only do something when they are told to.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::{
    Action, AppliedChange, CommittedChange, ConfChange, ConfChangeKind, Core, Entry, EntryKind,
    Fetch, HardState, Input, LogBatch, LogIndex, MemberId, NodeConfig, PeerBody, PeerMessage,
    RecoveredLog, Role, SnapshotMeta, SoftState, StartingPoint, Term,
};

/// Something for a state machine to do.
pub(super) enum Job {
    Entries(Vec<Entry>),
    Check(CommittedChange),
    Change(AppliedChange),
    Install(SnapshotMeta),
}

/// All entries that a state machine has applied.
pub(super) type Applied = Vec<(LogIndex, Term, Bytes)>;

/// One member with its disk, its state machine and its transport.
pub(super) struct Member {
    /// `None` while it is down.
    pub(super) core: Option<Core>,
    /// Durable, so it survives a crash. So do the next two fields.
    pub(super) log: RecoveredLog,
    pub(super) from: StartingPoint,
    pub(super) applied: Applied,
    /// Received snapshots, by index.
    pub(super) received: BTreeMap<LogIndex, Applied>,
    /// Members that need a snapshot, and the snapshots that are prepared for them. Lost in a crash.
    pub(super) asked: Vec<MemberId>,
    pub(super) copies: BTreeMap<MemberId, Applied>,
    pub(super) writes: Vec<LogBatch>,
    pub(super) jobs: VecDeque<Job>,
    pub(super) boots: u64,
    pub(super) refuses_changes: bool,
    /// Ranges to be read from the disk.
    pub(super) fetches: Vec<Fetch>,
    /// Whether flushed entries stay on its disk.
    pub(super) keeps_log: bool,
    /// Bytes of entries kept in memory.
    pub(super) cached_entry_bytes_max: Option<u64>,
    /// Bytes of entries that may wait for their commit.
    pub(super) uncommitted_bytes_max: Option<u64>,
    /// Whether its disk is damaged, and it has no plan for its recovery yet.
    pub(super) is_damaged: bool,
    /// The index that a recovering member must apply.
    pub(super) recovery_target: Option<LogIndex>,
}

/// Members and the messages between them.
#[derive(Default)]
pub(super) struct Rig {
    pub(super) members: BTreeMap<u64, Member>,
    pub(super) network: Vec<PeerMessage>,
    /// Messages that are delayed.
    pub(super) parked: Vec<PeerMessage>,
    /// Snapshots that are being sent, by receiver and index. All snapshots of one index are equal.
    copies: BTreeMap<(MemberId, LogIndex), Applied>,
    /// Whether peers send false messages. Then a member cannot keep all promises, because one peer
    /// may make it break what it has promised to another.
    has_false_messages: bool,
    /// The leader of each term.
    leaders: BTreeMap<Term, MemberId>,
}

pub(super) fn voter(member: u64) -> ConfChange {
    ConfChange {
        id: 0,
        kind: ConfChangeKind::AddVoter,
        member: MemberId(member),
        context: Bytes::new(),
    }
}

impl Rig {
    /// Creates members whose peers may send false messages.
    pub(super) fn with_false_messages() -> Rig {
        Rig {
            has_false_messages: true,
            ..Rig::default()
        }
    }

    /// Adds members that start with equal logs, in which each of `voters` is added.
    pub(super) fn bootstrap(&mut self, members: &[u64], voters: &[u64]) {
        for member in members {
            let mut log = RecoveredLog::default();
            for (index, id) in (1..).zip(voters) {
                let payload = voter(*id).encode();
                let entry = Entry {
                    index: LogIndex(index),
                    term: Term(1),
                    kind: EntryKind::ConfChange,
                    payload,
                };
                log.push_entry(entry).unwrap();
            }
            let count = voters.len() as u64;
            let (term, commit) = (Term(u64::from(count > 0)), LogIndex(count));
            log.push_hard_state(HardState {
                term,
                vote: MemberId::NONE,
                commit,
            });
            let member_state = Member {
                core: None,
                log,
                from: StartingPoint::default(),
                applied: Vec::new(),
                received: BTreeMap::new(),
                asked: Vec::new(),
                copies: BTreeMap::new(),
                writes: Vec::new(),
                jobs: VecDeque::new(),
                boots: 0,
                refuses_changes: false,
                fetches: Vec::new(),
                keeps_log: false,
                cached_entry_bytes_max: None,
                uncommitted_bytes_max: None,
                is_damaged: false,
                recovery_target: None,
            };
            self.members.insert(*member, member_state);
            self.start(*member);
        }
    }

    /// Starts a member with its durable data.
    pub(super) fn start(&mut self, id: u64) {
        let member = self.member(id);
        member.boots += 1;
        member.finish_install();
        let mut config = NodeConfig {
            election_ticks: 5,
            recovery_target: member.recovery_target,
            ..NodeConfig::new(MemberId(id), 1, member.boots)
        };
        if let Some(bytes_max) = member.cached_entry_bytes_max {
            config.limits.cached_entry_bytes_max = bytes_max;
        }
        if let Some(bytes_max) = member.uncommitted_bytes_max {
            config.limits.uncommitted_bytes_max = bytes_max;
        }
        let core = Core::new(config, member.log.clone(), &member.from).unwrap();
        member.core = Some(core);
    }

    /// Crashes a member, which loses everything that was not durable.
    pub(super) fn crash(&mut self, id: u64) {
        let member = self.member(id);
        member.core = None;
        member.writes.clear();
        member.jobs.clear();
        member.asked.clear();
        member.copies.clear();
        member.fetches.clear();
    }

    /// Lets a crashed member apply its whole log again.
    pub(super) fn lose_state(&mut self, id: u64) {
        let member = self.member(id);
        member.from = StartingPoint::default();
        member.applied.clear();
    }

    /// Crashes a member and destroys its disk.
    pub(super) fn damage(&mut self, id: u64) {
        self.crash(id);
        self.member(id).is_damaged = true;
    }

    /// Starts a damaged member again, as a recovering one.
    pub(super) fn start_over_as_recovering(&mut self, id: u64, term: Term, until: LogIndex) {
        let member = self.member(id);
        member.is_damaged = false;
        member.recovery_target = Some(until);
        member.log = RecoveredLog::default();
        member.log.push_hard_state(HardState {
            term,
            vote: MemberId(id),
            commit: LogIndex::ZERO,
        });
        member.from = StartingPoint::default();
        member.applied.clear();
        member.received.clear();
        self.start(id);
    }

    /// Asks all other members on behalf of a damaged one. If they can answer now, returns their
    /// highest term, and the last index of the leader that a majority without the damaged member
    /// would confirm.
    pub(super) fn ask_others_for(&self, id: u64) -> Option<(Term, LogIndex)> {
        let others = self.members.iter().filter(|(other, _)| **other != id);
        let others: Vec<_> = others
            .map(|(_, member)| member.core.as_ref())
            .collect::<Option<_>>()?;
        let leads = |core: &&&Core| core.soft_state().role == Role::Leader;
        let leader = others.iter().filter(leads);
        let leader = leader.max_by_key(|core| core.soft_state().term)?;
        let term = leader.soft_state().term;
        let confirm = others.iter().filter(|core| core.soft_state().term <= term);
        let floor = others.iter().map(|core| core.soft_state().term).max()?;
        (confirm.count() > self.members.len() / 2).then_some((floor, leader.last_index()))
    }

    /// Tells all other members where the log of this member ends. Its recovery may end earlier
    /// because of their responses.
    pub(super) fn tell_log_lost(&mut self, id: u64) -> Vec<Action> {
        let core = self.members[&id].core.as_ref();
        let last = core.map(Core::last_index).unwrap_or_default();
        let member = MemberId(id);
        let mut actions = Vec::new();
        for other in self.ids().into_iter().filter(|other| *other != id) {
            actions.extend(self.input(other, Input::LogLost { member, last }));
        }
        if let Some((_, until)) = self.ask_others_for(id) {
            actions.extend(self.input(id, Input::LowerRecoveryTarget(until)));
        }
        actions
    }

    pub(super) fn member(&mut self, id: u64) -> &mut Member {
        self.members.get_mut(&id).unwrap()
    }

    pub(super) fn is_up(&self, id: u64) -> bool {
        self.members[&id].core.is_some()
    }

    /// Passes an input to a core, and executes and returns its actions.
    pub(super) fn input(&mut self, id: u64, input: Input) -> Vec<Action> {
        self.inputs(id, vec![input])
    }

    /// Like [`Rig::input`], for several inputs at the same time.
    pub(super) fn inputs(&mut self, id: u64, inputs: Vec<Input>) -> Vec<Action> {
        let mut actions = Vec::new();
        for input in &inputs {
            let Input::Peer(PeerMessage {
                body: PeerBody::Snapshot(state),
                ..
            }) = input
            else {
                continue;
            };
            let copy = self.copies.get(&(MemberId(id), state.index)).cloned();
            let copy = copy.unwrap_or_default();
            self.member(id).received.insert(state.index, copy);
        }
        let Some(core) = self.member(id).core.as_mut() else {
            return actions;
        };
        core.handle_all(inputs, &mut actions);
        let trusted = !core.is_recovering();
        self.member(id).recovery_target.take_if(|_| trusted);
        for action in &actions {
            self.carry_out(id, action);
        }
        let fails =
            |action: &Action| matches!(action, Action::Contradicted(_) | Action::LostEntries(_));
        if actions.iter().any(fails) {
            self.crash(id);
        }
        actions
    }

    pub(super) fn carry_out(&mut self, id: u64, action: &Action) {
        let member = self.members.get_mut(&id).unwrap();
        match action.clone() {
            Action::RoleChanged(SoftState {
                role: Role::Leader,
                term,
                ..
            }) => {
                let leader = *self.leaders.entry(term).or_insert(MemberId(id));
                assert_eq!(leader, MemberId(id), "two leaders of term {term}");
            }
            Action::Send(messages) => {
                for message in messages {
                    if !self.has_false_messages {
                        member.check_is_durable(&message);
                    }
                    if let PeerBody::Snapshot(state) = &message.body {
                        let copy = member.copies.remove(&message.to).unwrap();
                        self.copies.insert((message.to, state.index), copy);
                    }
                    self.network.push(message);
                }
            }
            Action::Persist(batch) => member.writes.push(batch),
            Action::Fetch(fetch) => member.fetches.push(fetch),
            Action::PrepareSnapshot { to } => member.asked.push(to),
            Action::CancelSnapshot { to } => {
                member.asked.retain(|asked| *asked != to);
                member.copies.remove(&to);
            }
            Action::DiscardSnapshot(state) => {
                // The snapshot that is being installed may be received again.
                let recorded = member.log.snapshot().map(|state| state.index);
                let writing = member.writes.iter().any(|batch| batch.snapshot.is_some());
                if recorded != Some(state.index) && !writing {
                    member.received.remove(&state.index);
                }
            }
            Action::InstallSnapshot(state) => member.jobs.push_back(Job::Install(state)),
            Action::Apply(entries) => member.jobs.push_back(Job::Entries(entries)),
            Action::CheckChange(change) => member.jobs.push_back(Job::Check(change)),
            Action::ApplyChange(change) => member.jobs.push_back(Job::Change(change)),
            _ => {}
        }
    }

    /// Lets the disk of a member finish all requested writes.
    pub(super) fn persist(&mut self, id: u64) -> Vec<Action> {
        let member = self.member(id);
        let batches = std::mem::take(&mut member.writes);
        let mut last = None;
        for batch in batches {
            batch
                .snapshot
                .into_iter()
                .for_each(|snapshot| member.log.push_snapshot(snapshot).unwrap());
            batch
                .entries
                .into_iter()
                .for_each(|entry| member.log.push_entry(entry).unwrap());
            batch
                .hard_state
                .into_iter()
                .for_each(|state| member.log.push_hard_state(state));
            last = last.max(batch.sync.then_some(batch.number));
        }
        last.map(|number| self.input(id, Input::Persisted(number)))
            .unwrap_or_default()
    }

    /// Lets the state machine of a member do one job.
    pub(super) fn apply(&mut self, id: u64) -> Vec<Action> {
        let member = self.member(id);
        let Some(job) = member.jobs.pop_front() else {
            return Vec::new();
        };
        let input = match job {
            Job::Entries(entries) => {
                let last = entries.last().unwrap().index;
                for entry in entries {
                    assert_eq!(entry.kind, EntryKind::Normal);
                    member.moved_to(entry.index, entry.term, entry.payload);
                }
                Input::Applied(last)
            }
            Job::Check(change) => Input::ChangeChecked {
                index: change.index,
                accepted: !member.refuses_changes,
            },
            Job::Install(state) => {
                assert!(member.from.applied < state.index, "installed what is older");
                member.install(&state);
                Input::Applied(state.index)
            }
            Job::Change(change) => {
                let committed = change.committed;
                member.moved_to(committed.index, committed.term, committed.change.encode());
                if let Some(conf_state) = change.conf_state {
                    member.from.conf_state = conf_state;
                }
                Input::Applied(committed.index)
            }
        };
        self.input(id, input)
    }

    /// Lets the disk of a member finish all requested reads.
    pub(super) fn fetch(&mut self, id: u64) -> Vec<Action> {
        let member = self.member(id);
        let mut actions = Vec::new();
        for Fetch { low, high, .. } in std::mem::take(&mut member.fetches) {
            let member = self.member(id);
            let wanted = |entry: &&Entry| entry.index >= low && entry.index < high;
            let entries = member.log.entries().iter().filter(wanted).cloned();
            let entries: Vec<_> = entries.filter(|_| member.keeps_log).collect();
            let begins = entries.first().is_some_and(|first| first.index == low);
            let entries = if begins { entries } else { Vec::new() };
            actions.extend(self.input(id, Input::Fetched { low, entries }));
        }
        actions
    }

    /// Lets the transport of a member prepare the snapshot that was requested first.
    pub(super) fn offer(&mut self, id: u64) -> Vec<Action> {
        let member = self.member(id);
        if member.asked.is_empty() {
            return Vec::new();
        }
        let to = member.asked.remove(0);
        let offer = if member.from.applied == LogIndex::ZERO {
            Err("nothing is applied".to_owned())
        } else {
            let copy = member.applied.clone();
            member.copies.insert(to, copy);
            Ok(SnapshotMeta {
                index: member.from.applied,
                term: member.from.applied_term,
                conf: member.from.conf_state.clone(),
            })
        };
        self.input(id, Input::SnapshotPrepared { to, offer })
    }

    /// Lets the transport of a sender report the end of transmissions.
    pub(super) fn report(&mut self, messages: &[PeerMessage], arrived: bool) -> Vec<Action> {
        let mut actions = Vec::new();
        for message in messages {
            if let PeerBody::Snapshot(state) = &message.body {
                let (to, index) = (message.to, state.index);
                let input = Input::SnapshotSent { to, index, arrived };
                actions.extend(self.input(message.from.0, input));
            }
        }
        actions
    }

    /// Removes the messages to a member from the network, and returns them.
    pub(super) fn messages_to(&mut self, id: u64) -> Vec<PeerMessage> {
        self.network
            .extract_if(.., |message| message.to == MemberId(id))
            .collect()
    }

    pub(super) fn ids(&self) -> Vec<u64> {
        self.members.keys().copied().collect()
    }
}

impl Member {
    pub(super) fn core(&self) -> &Core {
        self.core.as_ref().unwrap()
    }

    pub(super) fn core_mut(&mut self) -> &mut Core {
        self.core.as_mut().unwrap()
    }

    fn install(&mut self, state: &SnapshotMeta) {
        self.applied = self.received[&state.index].clone();
        self.from = StartingPoint {
            applied: state.index,
            applied_term: state.term,
            conf_state: state.conf.clone(),
        };
        self.received.retain(|index, _| *index > state.index);
    }

    /// The first step of each start: finishes the installation of a received snapshot if the log
    /// has a record of it.
    fn finish_install(&mut self) {
        let state = self.log.snapshot().cloned();
        match state {
            Some(state) if state.index > self.from.applied => self.install(&state),
            _ => {}
        }
        self.received.clear();
    }

    fn moved_to(&mut self, index: LogIndex, term: Term, payload: Bytes) {
        assert_eq!(index, self.from.applied.next(), "each index once, in order");
        assert!(index <= self.log.last(), "applied what is not on disk");
        self.from.applied = index;
        self.from.applied_term = term;
        self.applied.push((index, term, payload));
    }

    /// Checks that everything that a message promises is durable.
    fn check_is_durable(&self, message: &PeerMessage) {
        let state = self.log.hard_state();
        let (term, me) = (message.term, message.from);
        // If the term on disk is later, this member never does anything again in the term of the
        // message.
        let kept_for = |vote| term < state.term || (term == state.term && state.vote == vote);
        let kept = match &message.body {
            PeerBody::Append { .. }
            | PeerBody::Heartbeat { .. }
            | PeerBody::TimeoutNow
            | PeerBody::Snapshot(_) => kept_for(me),
            PeerBody::Accepted { index, .. } => {
                term <= state.term && (*index <= self.log.last() || *index <= self.from.applied)
            }
            PeerBody::Vote { pre: false, .. } => kept_for(me),
            PeerBody::VoteResponse {
                pre: false,
                granted: true,
                ..
            } => kept_for(message.to),
            PeerBody::VoteResponse { pre: true, .. } | PeerBody::Vote { pre: true, .. } => true,
            PeerBody::VoteResponse { .. }
            | PeerBody::Rejected { .. }
            | PeerBody::HeartbeatResponse { .. }
            | PeerBody::ReadIndexResponse { .. } => term <= state.term,
            PeerBody::ReadIndex { .. } | PeerBody::Propose(_) => true,
        };
        assert!(
            kept,
            "not durable yet: {message:?}, on disk {state:?} up to {}",
            self.log.last()
        );
    }
}
