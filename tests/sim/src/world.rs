//! The simulated world: machines, network, clients and time, and the order of events.
//!
//! There is one thread and one random number generator. The next event in time is executed, and its
//! consequences are scheduled with random delays. Members run in the three steps of their executor,
//! so any event can occur between two steps, as it could between threads.

mod act;
mod administrator;
mod calls;
mod damage;
mod etcd_links;
mod finish;
mod heal;
mod members;
mod membership;
mod restore;
mod states;
mod subscribers;
mod troubles;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use fastrand::Rng;
use ferrod_env::Clock;
use ferrod_env::sim::{SimClock, SimNetwork};
use ferrod_harness::check::Violation;
use ferrod_harness::check::history::Operation;
use ferrod_harness::check::lease::LeaseLog;
use ferrod_node::{ConfChange, PeerMessage};
use ferrod_replica::to_conf_change;
use ferrod_store::MemberChange;

use super::host::Host;
use super::host::process;
use super::invariants::Invariants;
use super::plan::Plan;
use super::trace::Trace;
use super::users::Users;
use super::workload::Client;
use calls::{Call, Reply};
use etcd_links::EtcdLinks;
use heal::Question;
use membership::Roster;
use states::Transfer;
use subscribers::Subscriber;
use troubles::Cure;

/// Something that is due at a time. Numbers are those of members, clients, calls and subscribers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Node(u64),
    Writer(u64),
    Applier(u64),
    Flusher(u64),
    Lessor(u64),
    /// A message waited for a member that stood still.
    Held(u64, u64),
    LeaderGone(u64, u64),
    /// A member that cannot be called calls the others.
    Dial(u64),
    Offer(u64, u64),
    Transfer(u64),
    Restart(u64),
    Operate,
    TurnOff(u64),
    /// A question of a member that may have forgotten something arrives.
    Asked(u64),
    /// The answer arrives.
    Told(u64),
    Arrive(u64),
    Reply(u64, usize),
    GiveUp(u64),
    Think(usize),
    Subscriber(usize),
    Trouble,
    Cure(usize),
    Administer,
}

/// An event on the agenda: when, in which order of planning, for which life of its member, what.
type Due = Reverse<(Duration, u64, u64, Event)>;

/// The world.
pub(super) struct World {
    plan: Plan,
    rng: Rng,
    clock: Arc<SimClock>,
    now: Duration,
    agenda: BinaryHeap<Due>,
    planned: u64,
    network: SimNetwork<PeerMessage>,
    etcd_links: EtcdLinks,
    held: BTreeMap<u64, PeerMessage>,
    /// Members that the one which cannot be called is connected with.
    dialled: BTreeSet<u64>,
    hosts: BTreeMap<u64, Host>,
    clients: Vec<Client>,
    calls: BTreeMap<u64, Call>,
    replies: BTreeMap<usize, Reply>,
    next_call: u64,
    next_reply: usize,
    subscribers: Vec<Subscriber>,
    /// Set if clients have users.
    users: Option<Users>,
    cures: Vec<Cure>,
    /// Clients ask for nothing new any more.
    quiet: bool,
    troubled: bool,
    ended_leases: BTreeSet<i64>,
    roster: Roster,
    transfers: BTreeMap<u64, Transfer>,
    next_transfer: u64,
    questions: BTreeMap<u64, Question>,
    next_question: u64,
    pub(super) invariants: Invariants,
    pub(super) operations: Vec<Operation>,
    pub(super) leases: LeaseLog,
    pub(super) trace: Trace,
    pub(super) counts: Counts,
}

/// Counters of events.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) crashes: u64,
    pub(super) troubles: u64,
    pub(super) renewals: u64,
    pub(super) expired: usize,
    pub(super) watch_events: usize,
    pub(super) flushes: u64,
    pub(super) shrinks: u64,
    pub(super) states: u64,
    /// Hashes of compactions that were compared.
    pub(super) hashes: u64,
    pub(super) damages: u64,
    pub(super) healed: u64,
    /// Members that began again while others waited for an answer too.
    pub(super) healed_together: u64,
    /// Requests that got lost with a leader, and were offered again.
    pub(super) offered_again: u64,
    /// Changes of the membership that took effect.
    pub(super) changes: u64,
    /// Decisions about what a user may do, and refusals among them.
    pub(super) decisions: usize,
    pub(super) denials: usize,
}

/// The result of anything that may break a promise.
pub(super) type Judged = Result<(), Violation>;

impl World {
    /// A cluster whose members have all just started for the first time.
    pub(super) fn new(plan: Plan, trace: Trace) -> World {
        let mut rng = Rng::with_seed(plan.seed);
        let clock = Arc::new(SimClock::new(
            SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000),
        ));
        let hosts = (1..=plan.members)
            .map(|id| {
                let sync = plan.sync_takes.clone();
                (id, Host::new(id, rng.u64(..), clock.clone(), sync))
            })
            .collect();
        let clients = (0..plan.clients as usize)
            .map(|number| Client::new(number, &plan, &mut rng))
            .collect();
        let subscribers = (0..rng.usize(1..4))
            .map(|number| Subscriber::new(number, &mut rng))
            .collect();
        let mut world = World {
            network: SimNetwork::new(rng.u64(..), plan.links.clone()),
            rng,
            clock,
            now: Duration::ZERO,
            agenda: BinaryHeap::new(),
            planned: 0,
            etcd_links: EtcdLinks::default(),
            held: BTreeMap::new(),
            dialled: BTreeSet::new(),
            hosts,
            clients,
            calls: BTreeMap::new(),
            replies: BTreeMap::new(),
            next_call: 1,
            next_reply: 0,
            subscribers,
            users: plan.has_users.then(|| Users::new(plan.seed)),
            cures: Vec::new(),
            quiet: false,
            troubled: true,
            ended_leases: BTreeSet::new(),
            roster: Roster::default(),
            transfers: BTreeMap::new(),
            next_transfer: 0,
            questions: BTreeMap::new(),
            next_question: 0,
            invariants: Invariants::default(),
            operations: Vec::new(),
            leases: LeaseLog::default(),
            trace,
            counts: Counts::default(),
            plan,
        };
        world.begin();
        world
    }

    fn begin(&mut self) {
        let initial: Vec<ConfChange> = (1..=self.plan.members)
            .map(|id| to_conf_change(0, &MemberChange::Add(membership::member(id, false))))
            .collect();
        let options = process::wal_options(&self.plan);
        if self.plan.is_restored {
            self.restore();
        }
        for id in 1..=self.plan.members {
            self.hosts[&id].create_log(options, &initial, &mut self.rng);
            let at = self.draw(0, 50);
            self.plan_for(id, at, Event::Restart(id));
        }
        for number in 0..self.clients.len() {
            let at = self.draw(0, 3_000);
            self.plan_at(at, Event::Think(number));
        }
        for number in 0..self.subscribers.len() {
            let at = self.draw(0, 5_000);
            self.plan_at(at, Event::Subscriber(number));
        }
        let at = self.draw(1_000, 5_000);
        self.plan_at(at, Event::Trouble);
        let at = self.draw(1_000, 3_000);
        self.plan_at(at, Event::Operate);
        if self.users.is_some() {
            self.plan_at(Duration::from_secs(1), Event::Administer);
        }
    }

    /// Runs until a time.
    pub(super) fn run_until(&mut self, end: Duration) -> Judged {
        loop {
            let planned = self.agenda.peek().map(|Reverse((at, ..))| *at);
            let arrival = self.network.next_arrival();
            let next = planned.into_iter().chain(arrival).min();
            let Some(next) = next.filter(|next| *next <= end) else {
                self.pass(end);
                return Ok(());
            };
            self.pass(next);
            if arrival.is_some_and(|arrival| arrival <= next) {
                self.receive()?;
            } else if let Some(Reverse((_, _, life, event))) = self.agenda.pop() {
                self.happen(life, event)?;
            }
        }
    }

    fn pass(&mut self, to: Duration) {
        self.clock.advance(to.saturating_sub(self.now));
        self.now = self.now.max(to);
        debug_assert_eq!(self.clock.now(), self.now);
    }

    fn receive(&mut self) -> Judged {
        let Some((from, to, message)) = self.network.receive(self.now) else {
            return Ok(());
        };
        self.trace.note(self.now, [1, from, to], || {
            format!("{from} > {to} {}", describe(&message))
        });
        let Some(host) = self.hosts.get(&to).filter(|host| !host.refuses(from)) else {
            return Ok(());
        };
        if host.paused_until > self.now {
            self.planned += 1;
            let (number, until) = (self.planned, host.paused_until);
            self.held.insert(number, message);
            self.plan_for(to, until, Event::Held(to, number));
            return Ok(());
        }
        self.hear(to, message);
        Ok(())
    }

    fn happen(&mut self, life: u64, event: Event) -> Judged {
        if let Some(id) = event.host() {
            let Some(host) = self.hosts.get(&id).filter(|host| host.life == life) else {
                return Ok(());
            };
            if host.paused_until > self.now {
                let (id, until) = (host.id, host.paused_until);
                self.plan_for(id, until, event);
                return Ok(());
            }
        }
        match event {
            Event::Node(id) => self.step_node(id),
            Event::Writer(id) => self.step_writer(id),
            Event::Applier(id) => self.step_applier(id),
            Event::Flusher(id) => self.step_flusher(id),
            Event::Lessor(id) => self.step_lessor(id),
            Event::Held(id, number) => {
                if let Some(message) = self.held.remove(&number) {
                    self.hear(id, message);
                }
                Ok(())
            }
            Event::LeaderGone(id, peer) => {
                self.leader_gone(id, peer);
                Ok(())
            }
            Event::Dial(id) => {
                self.dial(id);
                Ok(())
            }
            Event::Offer(id, to) => self.offer(id, to),
            Event::Transfer(number) => self.step_transfer(number),
            Event::Restart(id) => self.restart(id),
            Event::Operate => self.operate(),
            Event::TurnOff(id) => self.turn_off(id),
            Event::Asked(number) => self.asked(number),
            Event::Told(number) => self.told(number),
            Event::Arrive(call) => self.arrive(call),
            Event::Reply(call, reply) => self.reply(call, reply),
            Event::GiveUp(call) => self.give_up(call),
            Event::Think(client) => self.think(client),
            Event::Subscriber(number) => self.subscribe(number),
            Event::Trouble => self.trouble(),
            Event::Cure(number) => self.cure(number),
            Event::Administer => self.administer(),
        }
    }

    // The agenda.

    fn plan_at(&mut self, at: Duration, event: Event) {
        self.planned += 1;
        self.agenda.push(Reverse((at, self.planned, 0, event)));
    }

    /// Plans something that is void if the member's process is another one by then.
    fn plan_for(&mut self, id: u64, at: Duration, event: Event) {
        let life = self.hosts.get(&id).map_or(0, |host| host.life);
        self.planned += 1;
        self.agenda.push(Reverse((at, self.planned, life, event)));
    }

    /// A time from now, in milliseconds.
    fn draw(&mut self, low: u64, high: u64) -> Duration {
        let micros = self.rng.u64(low * 1000..high * 1000);
        self.now + Duration::from_micros(micros)
    }

    fn draw_in(&mut self, range: Range<Duration>) -> Duration {
        let (low, high) = (range.start.as_nanos() as u64, range.end.as_nanos() as u64);
        self.now + Duration::from_nanos(self.rng.u64(low..high.max(low + 1)))
    }

    /// A time from now, this long on average, and now and then much longer.
    fn draw_around(&mut self, mean: Duration) -> Duration {
        let stretch = -(1.0 - self.rng.f64()).ln();
        self.now + mean.mul_f64(stretch.min(10.0))
    }
}

impl Event {
    /// The member whose process it is for.
    fn host(&self) -> Option<u64> {
        match self {
            Event::Node(id)
            | Event::Writer(id)
            | Event::Applier(id)
            | Event::Flusher(id)
            | Event::Lessor(id)
            | Event::Held(id, _)
            | Event::LeaderGone(id, _)
            | Event::Dial(id)
            | Event::Offer(id, _)
            | Event::Restart(id) => Some(*id),
            _ => None,
        }
    }
}

fn describe(message: &PeerMessage) -> String {
    let mut text = format!("t{} {:?}", message.term, message.body);
    let end = text
        .char_indices()
        .nth(200)
        .map_or(text.len(), |(at, _)| at);
    text.truncate(end);
    text
}
