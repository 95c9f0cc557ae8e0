//! A cluster whose time, network and disks only advance when they are told to.

mod seams;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use ferrod_env::sim::{Loss, SimClock, SimDisk};

use self::seams::{Envelope, Kept, Machine, Net, Reports, Shared};
use crate::{
    ConfChange, ConfChangeKind, ConfState, DurableLog, Error, Executor, Identity, LogIndex,
    MemberId, Next, NodeConfig, NodeLimits, NodeParts, PeerBody, Proposal, ProposalId, ReadFailure,
    Role, SnapshotMeta, StepResult, Timing, WalOptions,
};

/// Duration of a round, in which each member takes its steps.
pub(super) const STEP: Duration = Duration::from_millis(1);

pub(super) struct Site {
    pub(super) disk: Arc<SimDisk>,
    pub(super) kept: Shared<Kept>,
    pub(super) told: Shared<Reports>,
    /// `None` while it is down.
    pub(super) running: Option<Executor<Machine, Net>>,
    /// Whether calls to its disk hang.
    pub(super) hangs: bool,
    /// Whether its state machine applies nothing.
    pub(super) lags: bool,
    /// Whether its process is suspended.
    pub(super) frozen: bool,
    boots: u64,
}

pub(super) struct Cluster {
    pub(super) clock: Arc<SimClock>,
    pub(super) sites: BTreeMap<MemberId, Site>,
    network: Shared<VecDeque<Envelope>>,
    seed: u64,
    /// Used when a member starts.
    pub(super) limits: NodeLimits,
    proposals: u64,
    /// Members that neither receive messages nor send any.
    pub(super) cut_off: Vec<MemberId>,
    /// The first member of each pair does not receive messages from the second.
    pub(super) cut_links: BTreeSet<(MemberId, MemberId)>,
    /// No message with an entry that has this payload arrives.
    pub(super) undeliverable: Option<Bytes>,
    /// Whether snapshots are delayed.
    pub(super) copies_wait: bool,
}

pub(super) const ALL: [MemberId; 3] = [MemberId(1), MemberId(2), MemberId(3)];

fn options() -> WalOptions {
    WalOptions {
        segment_bytes: 16 << 10,
        ..WalOptions::default()
    }
}

impl Cluster {
    /// Starts three members; there is no leader yet.
    pub(super) fn new(seed: u64, cached_entry_bytes_max: u64) -> Cluster {
        Cluster::with_log(seed, cached_entry_bytes_max, 0)
    }

    /// Like [`Cluster::new`], but keeps this many bytes of log for members that lag.
    pub(super) fn with_log(
        seed: u64,
        cached_entry_bytes_max: u64,
        lagging_bytes_max: u64,
    ) -> Cluster {
        Cluster::begin(&ALL, seed, cached_entry_bytes_max, lagging_bytes_max)
    }

    /// Starts this many members. There is no leader yet. They start at different moments, so their
    /// ticks differ.
    pub(super) fn of(members: u64, seed: u64) -> Cluster {
        let members: Vec<_> = (1..=members).map(MemberId).collect();
        let mut cluster = Cluster::begin(&members, seed, 64 << 20, 0);
        cluster
            .sites
            .values_mut()
            .for_each(|site| site.frozen = true);
        for member in members {
            cluster.site(member).frozen = false;
            cluster.run_for(113 * STEP);
        }
        cluster
    }

    fn begin(
        members: &[MemberId],
        seed: u64,
        cached_entry_bytes_max: u64,
        lagging_bytes_max: u64,
    ) -> Cluster {
        let mut cluster = Cluster {
            clock: Arc::new(SimClock::new(SystemTime::UNIX_EPOCH)),
            sites: BTreeMap::new(),
            network: Arc::default(),
            seed,
            limits: NodeLimits {
                cached_entry_bytes_max,
                lagging_bytes_max,
                ..NodeLimits::default()
            },
            proposals: 0,
            cut_off: Vec::new(),
            cut_links: BTreeSet::new(),
            undeliverable: None,
            copies_wait: false,
        };
        let voter = |member: &MemberId| change(ConfChangeKind::AddVoter, *member);
        let initial: Vec<_> = members.iter().map(voter).collect();
        for member in members {
            cluster.build(*member, &initial);
        }
        cluster
    }

    /// Starts a member whose log begins with these members.
    fn build(&mut self, member: MemberId, initial: &[ConfChange]) {
        let disk = SimDisk::new(self.seed + member.0);
        let (dir, identity) = (Path::new("/wal"), identity(member));
        let log = DurableLog::create(disk.clone(), dir, options(), identity, initial);
        drop(log.unwrap());
        let site = Site {
            disk,
            kept: Arc::default(),
            told: Arc::default(),
            running: None,
            hangs: false,
            lags: false,
            frozen: false,
            boots: 0,
        };
        self.sites.insert(member, site);
        self.start(member).unwrap();
    }

    /// Starts a member with an empty log, which will join the cluster.
    pub(super) fn join(&mut self, member: MemberId) {
        self.build(member, &[]);
    }

    /// Proposes a membership change, and waits until all members that are up know the result.
    pub(super) fn change(&mut self, kind: ConfChangeKind, member: MemberId) {
        let leader = self.propose_change(kind, member);
        let last = self.propose(leader);
        self.run_until(|cluster| cluster.has(leader, &last));
    }

    /// Proposes a change of the membership, and returns the leader.
    pub(super) fn propose_change(&mut self, kind: ConfChangeKind, member: MemberId) -> MemberId {
        let leader = self.elect();
        self.proposals += 1;
        let proposal = Proposal::conf_change(ProposalId(self.proposals), &change(kind, member));
        let running = self.sites[&leader].running.as_ref().unwrap();
        running.handle().propose(proposal).unwrap();
        leader
    }

    /// Flushes the state machines of all members now, and never again.
    pub(super) fn flush_once_and_never_again(&mut self) {
        for site in self.sites.values() {
            let mut kept = site.kept.lock().unwrap();
            kept.flushed = Some(kept.state.clone());
        }
    }

    /// Returns the voters and learners that this member has stored.
    pub(super) fn conf(&self, member: MemberId) -> ConfState {
        let kept = self.sites[&member].kept.lock().unwrap();
        kept.state.from.conf_state.clone()
    }

    /// Crashes all members at the same time, which lose everything that was not synced, and starts
    /// them again.
    pub(super) fn restart_all(&mut self) {
        let members: Vec<_> = self.sites.keys().copied().collect();
        for member in &members {
            self.kill(*member, Loss::Drop);
        }
        for member in members {
            self.start(member).unwrap();
        }
    }

    pub(super) fn site(&mut self, member: MemberId) -> &mut Site {
        self.sites.get_mut(&member).unwrap()
    }

    /// Starts a member with its durable data, like a server does.
    pub(super) fn start(&mut self, member: MemberId) -> Result<(), Error> {
        let (seed, limits) = (self.seed, self.limits);
        let (network, clock) = (self.network.clone(), self.clock.clone());
        let site = self.site(member);
        site.boots += 1;
        let opened = DurableLog::open(
            site.disk.clone(),
            Path::new("/wal"),
            options(),
            Some(identity(member)),
        );
        let (log, opened) = opened?;
        let from = {
            let mut kept = site.kept.lock().unwrap();
            match opened.recovered.snapshot() {
                Some(state) if state.index > kept.state.from.applied => kept.install(state),
                _ => {}
            }
            kept.received.clear();
            kept.state.from.clone()
        };
        let config = NodeConfig {
            limits,
            ..NodeConfig::new(member, seed, site.boots)
        };
        let told: Shared<Reports> = Arc::default();
        site.told = told.clone();
        let executor = Executor::new(NodeParts {
            config,
            // A state machine that lags must not delay the node.
            timing: Timing {
                apply_here_max: 0,
                ..Timing::default()
            },
            log,
            recovered: opened.recovered,
            from,
            machine: Machine {
                kept: site.kept.clone(),
                told: told.clone(),
            },
            transport: Net {
                network,
                told: told.clone(),
                kept: site.kept.clone(),
            },
            observer: told,
            clock,
        })?;
        site.running = Some(executor);
        Ok(())
    }

    /// Crashes a member, which may lose data that were not synced. The other members notice that
    /// its connections close.
    pub(super) fn kill(&mut self, member: MemberId, loss: Loss) {
        let site = self.site(member);
        site.running = None;
        site.disk.restart(loss);
        let mut kept = site.kept.lock().unwrap();
        kept.state = kept.flushed.clone().unwrap_or_else(|| kept.state.clone());
        drop(kept);
        for other in self.sites.values() {
            if let Some(running) = &other.running {
                running.handle().disconnected(member);
            }
        }
    }

    /// Lets all members take their steps, in order, until `duration` has passed.
    pub(super) fn run_for(&mut self, duration: Duration) {
        let mut left = duration;
        while left > Duration::ZERO {
            self.step();
            left = left.saturating_sub(STEP);
        }
    }

    /// Takes steps until `done` returns true, and returns the simulated time. Fails after some
    /// seconds.
    pub(super) fn run_until(&mut self, mut done: impl FnMut(&mut Cluster) -> bool) -> Duration {
        let mut took = Duration::ZERO;
        while !done(self) {
            self.step();
            took += STEP;
            assert!(took < Duration::from_secs(20), "never: {}", self.describe());
        }
        took
    }

    fn describe(&self) -> String {
        let status = |(member, site): (&MemberId, &Site)| {
            let status = site.running.as_ref().map(|it| it.handle().status());
            format!("{member}: {status:?}\n")
        };
        self.sites.iter().map(status).collect()
    }

    pub(super) fn step(&mut self) {
        self.clock.advance(STEP);
        for site in self.sites.values_mut() {
            site.step();
        }
        let envelopes = std::mem::take(&mut *self.network.lock().unwrap());
        for envelope in envelopes {
            if self.copies_wait && envelope.copy.is_some() {
                self.network.lock().unwrap().push_back(envelope);
            } else {
                self.deliver(envelope);
            }
        }
    }

    /// Returns whether a snapshot is being sent.
    pub(super) fn has_copy_under_way(&self) -> bool {
        let network = self.network.lock().unwrap();
        network.iter().any(|envelope| envelope.copy.is_some())
    }

    fn deliver(&mut self, envelope: Envelope) {
        let Envelope { message, copy } = envelope;
        let (from, to) = (message.from, message.to);
        let is_cut = self.cut_off.contains(&from)
            || self.cut_off.contains(&to)
            || self.cut_links.contains(&(from, to))
            || matches!(&message.body, PeerBody::Append { entries, .. }
                if entries.iter().any(|entry| Some(&entry.payload) == self.undeliverable.as_ref()));
        // A machine may not be started yet, or not exist any more, while its member is in the
        // cluster.
        let receiver = self.sites.get(&to);
        let receiver = receiver.and_then(|site| site.running.as_ref());
        let receiver = receiver.filter(|_| !is_cut);
        if let PeerBody::Snapshot(state) = &message.body {
            if receiver.is_some() {
                let copy = copy.expect("the copy travels with the message");
                let mut kept = self.sites[&to].kept.lock().unwrap();
                kept.received.insert(state.index, copy);
            }
            if let Some(sender) = self.sites.get(&from).and_then(|site| site.running.as_ref()) {
                let arrived = receiver.is_some();
                sender.handle().snapshot_sent(to, state.index, arrived);
            }
        }
        if let Some(receiver) = receiver {
            receiver.handle().receive(message);
        }
    }

    /// Proposes a payload at a member, and returns it.
    pub(super) fn propose(&mut self, at: MemberId) -> Bytes {
        self.proposals += 1;
        let payload = Bytes::from(format!("proposal {} {:0900}", self.proposals, 0));
        let proposal = Proposal::normal(ProposalId(self.proposals), payload.clone());
        let running = self.sites[&at].running.as_ref().unwrap();
        running.handle().propose(proposal).unwrap();
        payload
    }

    pub(super) fn has(&self, member: MemberId, payload: &Bytes) -> bool {
        let kept = self.sites[&member].kept.lock().unwrap();
        kept.state.payloads.contains(payload)
    }

    /// Returns the leader, if all running members know it.
    pub(super) fn leader(&self) -> Option<MemberId> {
        let soft = |member: &MemberId| {
            let running = self.sites[member].running.as_ref()?;
            Some(running.handle().status().soft)
        };
        let leads = |member: &&MemberId| soft(member).is_some_and(|it| it.role == Role::Leader);
        let leading = self.sites.keys().filter(leads);
        let leader = *leading.max_by_key(|member| soft(member).map(|it| it.term))?;
        let term = soft(&leader)?.term;
        let conf = self.conf(leader);
        let is_member =
            |member: &&MemberId| conf.voters.contains(member) || conf.learners.contains(member);
        let mut members = self.sites.keys().filter(is_member).filter_map(soft);
        let agreed = members.all(|it| (it.term, it.leader) == (term, leader));
        agreed.then_some(leader)
    }

    pub(super) fn elect(&mut self) -> MemberId {
        self.run_until(|cluster| cluster.leader().is_some());
        self.leader().unwrap()
    }

    /// Requests a read. The result comes later.
    pub(super) fn read(&self, at: MemberId) -> Shared<Option<Result<LogIndex, ReadFailure>>> {
        let answer = Arc::new(Mutex::new(None));
        let send = answer.clone();
        let callback = Box::new(move |result| *send.lock().unwrap() = Some(result));
        let running = self.sites[&at].running.as_ref().unwrap();
        running.handle().read_index(callback);
        answer
    }

    /// Waits until all members that are up have the same state.
    pub(super) fn settle(&mut self) {
        self.elect();
        let last = self.propose(ALL[0]);
        self.run_until(|cluster| {
            cluster
                .sites
                .keys()
                .all(|member| cluster.has(*member, &last))
        });
        let states: Vec<_> = self.sites.values().map(Site::payloads).collect();
        assert!(states.iter().all(|state| *state == states[0]));
    }

    /// Checks that all members have applied the same entries.
    pub(super) fn assert_agreement(&self) {
        let mut states: Vec<_> = self.sites.values().map(Site::payloads).collect();
        states.sort_by_key(Vec::len);
        let is_prefix = |pair: &[Vec<Bytes>]| pair[1].starts_with(&pair[0]);
        assert!(states.windows(2).all(is_prefix), "{}", self.describe());
    }
}

impl Site {
    pub(super) fn payloads(&self) -> Vec<Bytes> {
        self.kept.lock().unwrap().state.payloads.clone()
    }

    /// Takes a step of each of the member's threads. Its transport answers, too.
    fn step(&mut self) {
        let Some(running) = self.running.as_mut().filter(|_| !self.frozen) else {
            return;
        };
        let next = running.step_node();
        if !self.hangs && next.is_ok() {
            while running.step_writer() == StepResult::Done {}
        }
        let over = !self.lags && running.step_applier() == StepResult::Over;
        let asked = std::mem::take(&mut self.told.lock().unwrap().asked);
        for to in asked {
            let copy = self.kept.lock().unwrap().state.clone();
            let meta = SnapshotMeta {
                index: copy.from.applied,
                term: copy.from.applied_term,
                conf: copy.from.conf_state.clone(),
            };
            self.told.lock().unwrap().offered.insert(to, copy);
            running.handle().snapshot_prepared(to, Ok(meta));
        }
        if over || !matches!(next, Ok(Next::Again | Next::Wait(_))) {
            self.running = None;
        }
    }
}

fn change(kind: ConfChangeKind, member: MemberId) -> ConfChange {
    ConfChange {
        id: 0,
        kind,
        member,
        context: Bytes::new(),
    }
}

fn identity(member: MemberId) -> Identity {
    Identity {
        cluster: 1,
        member: member.0,
    }
}
