//! Simulates the life of a cluster that has a members file.
//!
//! Each process runs the production decisions over the production raft core. A store is just a list
//! of writes here, and a disk never tears or delays one: the main simulation does that. `process.rs`
//! stands in for the server, `operator.rs` gives the commands and keeps the assumptions of
//! `docs/internals/autopilot.md`, and `promises.rs` judges by what only the simulation knows.

mod disk;
mod healing;
mod machine;
mod network;
mod operator;
mod process;
mod promises;
mod starts;
mod troubles;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use anyhow::Result;
use ferrod_node::{MemberId, Term};
use ferrod_replica::internal::autopilot::{Listing, Roster};

use machine::Machine;
use network::Packet;
use troubles::Plan;

/// Raft's tick. It is long, because the rules count in seconds and each tick costs messages.
const TICK: Duration = Duration::from_millis(500);
const TROUBLED_TICKS: u32 = 240;
const MACHINES: Range<usize> = 0..6;

/// How often each thing has happened.
pub(crate) type Events = BTreeMap<&'static str, u64>;

/// A bug on purpose in how a step is proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MandateMutant {
    /// A step is proposed like a client's change, under whichever leader.
    StepInAnyTerm,
    /// A step is proposed although the membership has changed since it was decided.
    StepAfterOtherChange,
}

impl MandateMutant {
    pub(crate) const ALL: [MandateMutant; 2] = [
        MandateMutant::StepInAnyTerm,
        MandateMutant::StepAfterOtherChange,
    ];
}

/// Runs one seed, and prints what happens if `aloud`.
///
/// # Errors
/// The first broken promise.
pub(crate) fn run(seed: u64, mutant: Option<MandateMutant>, aloud: bool) -> Result<Events> {
    starts::search(seed)?;
    let mut random = fastrand::Rng::with_seed(seed);
    let file = troubles::draw_file(&mut random);
    let mut site = Site {
        plan: Plan::draw(&mut random),
        machines: MACHINES.map(|_| Machine::new(file.clone())).collect(),
        file,
        random,
        mutant,
        aloud,
        tick: 0,
        last_number: 0,
        packets: VecDeque::new(),
        late_packets: Vec::new(),
        truth: Truth::default(),
        events: Events::new(),
    };
    site.say(format_args!("{:?} {:?}", site.plan, site.file));
    while site.is_troubled() {
        site.make_trouble()?;
        site.advance()?;
    }
    site.heal()?;
    Ok(site.events)
}

/// All machines, the network between them, and their operator.
struct Site {
    plan: Plan,
    machines: Vec<Machine>,
    /// The operator's newest file, which reaches each machine in its own time.
    file: Listing,
    random: fastrand::Rng,
    mutant: Option<MandateMutant>,
    aloud: bool,
    tick: u32,
    last_number: u64,
    packets: VecDeque<Packet>,
    late_packets: Vec<Packet>,
    truth: Truth,
    events: Events,
}

/// What no process knows.
#[derive(Default)]
struct Truth {
    /// The era and the standing of the last leader that was the only voter.
    sole_voter: Option<(u64, ferrod_replica::internal::autopilot::Standing)>,
    /// Names the history that may serve. Each `init`, `recover` and restore begins a new one.
    era: u64,
    /// The id of its cluster.
    cluster: u64,
    /// The writes that were acknowledged in it, or with which it began.
    acknowledged: Vec<u64>,
    /// The newest state that any member has applied in it.
    newest: disk::Store,
    /// The survivor of the `recover` for which the operator waits.
    survivor: Option<MemberId>,
    /// The term and the roster in which each step was decided, by the id of its entry.
    decided: BTreeMap<u64, (Term, Roster)>,
}

impl Site {
    fn advance(&mut self) -> Result<()> {
        self.tick += 1;
        self.packets.extend(self.late_packets.drain(..));
        for at in MACHINES {
            self.supervise(at)?;
            self.run_process(at)?;
            self.deliver()?;
        }
        Ok(())
    }

    fn is_troubled(&self) -> bool {
        self.tick < TROUBLED_TICKS
    }

    /// True about once in so many times, while the troubles last.
    fn strikes(&mut self, once_in: u32) -> bool {
        self.is_troubled() && self.random.u32(..once_in) == 0
    }

    /// For ids, digests and writes.
    fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn note(&mut self, at: usize, event: &'static str) {
        *self.events.entry(event).or_default() += 1;
        self.say(format_args!("m{at}: {event}"));
    }

    fn say(&self, text: fmt::Arguments<'_>) {
        if self.aloud {
            println!("{:?} {text}", TICK * self.tick);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_promises_hold() {
        let mut events = Events::new();
        for seed in 0..30 {
            events.extend(
                run(seed, None, false).unwrap_or_else(|error| panic!("seed {seed}: {error}")),
            );
        }
        let steps = ferrod_replica::internal::autopilot::Step::LABELS;
        for event in steps.iter().filter(|step| **step != "update-url").chain(&[
            "init",
            "recover",
            "set aside",
            "healed by itself",
        ]) {
            assert!(events.contains_key(event), "never happens: {event}");
        }
    }
}
