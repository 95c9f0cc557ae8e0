//! One machine, with its file, its disk, its process and its fault.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ferrod_node::internal::Mandate;
use ferrod_node::{Core, LogIndex, MemberId, ReadId, Role, Term};
use ferrod_recovery::internal::{Doubt, MemberCondition};
use ferrod_replica::internal::autopilot::{
    Autopilot, Hold, Holdings, Listing, Phase, RECOVERY_BUMP, Roster, Standing, StartCheck, Step,
};

use super::disk::Disk;

#[derive(Default)]
pub(super) struct Machine {
    pub(super) file: Listing,
    pub(super) file_due_at: u32,
    pub(super) disk: Option<Disk>,
    /// The disk that it has lost last, which may return.
    pub(super) lost_disk: Option<Disk>,
    pub(super) process: Process,
    pub(super) back_at: u32,
    /// The tick at which the process will act on a command that has passed its checks.
    pub(super) acts_at: Option<u32>,
    pub(super) fault: Option<Fault>,
    pub(super) fault_ends_at: u32,
}

#[derive(Default)]
pub(super) enum Process {
    #[default]
    Down,
    Waiting(MemberId),
    Starting(StartCheck, Option<Hold>),
    Running(Box<Member>),
}

pub(super) struct Member {
    pub(super) core: Core,
    pub(super) autopilot: Autopilot,
    pub(super) last_read: Option<(ReadId, LogIndex)>,
    pub(super) intent: Option<Intent>,
    pub(super) record: LeaderRecord,
}

/// A step between its decision and its proposal.
pub(super) struct Intent {
    pub(super) step: Step,
    pub(super) mandate: Mandate,
    pub(super) roster: Roster,
    pub(super) due_at: u32,
}

/// The simulation's own notes on one term of a leader, to judge its steps by.
#[derive(Default)]
pub(super) struct LeaderRecord {
    pub(super) term: Term,
    /// What it had applied in its last round.
    pub(super) applied: LogIndex,
    /// When each member was last connected, or first seen.
    pub(super) heard_at: BTreeMap<MemberId, u32>,
    /// The steps that have taken effect, with their ticks.
    pub(super) steps: Vec<(u32, Step)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// It reaches only the other machines with this fault.
    Partitioned,
    /// Raft works, but questions do not reach it.
    Mute,
    /// Questions reach it, but raft does not.
    Disconnected,
    /// Questions for it reach this machine.
    Misdirected(usize),
    /// The leader's questions for it reach an empty process with its name.
    Twin,
    /// It gets heartbeats, but no entries.
    Starved,
    /// Its state is wrong. It votes, but does not serve.
    Differs,
    DiskTrouble,
    /// It runs without the file.
    Unmanaged,
    /// It loses its disk each time it has joined.
    Forgetful,
}

impl Machine {
    pub(super) fn new(file: Listing) -> Machine {
        Machine {
            file,
            ..Machine::default()
        }
    }

    pub(super) fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    pub(super) fn is_up(&self) -> bool {
        !matches!(self.process, Process::Down)
    }

    pub(super) fn running(&self) -> Option<(&Member, &Disk)> {
        match (&self.process, &self.disk) {
            (Process::Running(member), Some(disk)) => Some((member, disk)),
            _ => None,
        }
    }

    pub(super) fn running_mut(&mut self) -> Option<(&mut Member, &mut Disk)> {
        match (&mut self.process, &mut self.disk) {
            (Process::Running(member), Some(disk)) => Some((member, disk)),
            _ => None,
        }
    }

    pub(super) fn leads(&self) -> bool {
        self.running()
            .is_some_and(|(member, _)| member.core.soft_state().role == Role::Leader)
    }

    pub(super) fn is_unmanaged(&self) -> bool {
        self.has(Fault::Unmanaged) && self.running().is_some()
    }

    pub(super) fn is_acting(&self) -> bool {
        self.acts_at.is_some() || self.disk.as_ref().is_some_and(|disk| disk.has_marker)
    }

    pub(super) fn stop(&mut self, back_at: u32) {
        (self.process, self.acts_at, self.back_at) = (Process::Down, None, back_at);
    }

    pub(super) fn lose_disk(&mut self, back_at: u32) {
        self.stop(back_at);
        self.lost_disk = self.disk.take().or(self.lost_disk.take());
    }

    pub(super) fn condition(&self) -> MemberCondition {
        let sound = MemberCondition::default();
        match &self.disk {
            Some(disk) if disk.is_unconfirmed => sound.with(Doubt::Unconfirmed),
            _ if self.has(Fault::Differs) => sound.with(Doubt::Differs),
            _ => sound,
        }
    }

    pub(super) fn standing(&self, at: usize, leader: Option<MemberId>) -> Option<Standing> {
        let id = match &self.process {
            Process::Down => return None,
            Process::Waiting(id) => *id,
            Process::Starting(..) | Process::Running(_) => self.disk.as_ref()?.id,
        };
        let holdings = |disk: &Disk| Holdings {
            cluster: disk.cluster,
            condition: self.condition(),
            has_disk_trouble: self.has(Fault::DiskTrouble),
            leader,
            last_term: disk.log.entries().last().map_or(Term(0), |last| last.term),
            last_index: disk.log.last(),
            applied: disk.store.point.applied,
            roster: disk.store.roster.clone(),
            // The others answer as 0.1.1 does.
            since: at.is_multiple_of(2).then_some(disk.era),
            revision: disk.era.cast_signed() * RECOVERY_BUMP,
        };
        Some(Standing {
            name: name(at),
            digest: self.file.digest,
            id,
            is_acting: self.is_acting(),
            phase: match self.process {
                Process::Starting(_, Some(_)) => Phase::Held,
                Process::Starting(_, None) => Phase::Checking,
                _ => Phase::Running,
            },
            data: self.disk.as_ref().map(holdings),
            ..Standing::default()
        })
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.process {
            Process::Down => write!(f, "down")?,
            Process::Waiting(id) => write!(f, "waits as {id:?}")?,
            Process::Starting(_, hold) => write!(f, "held by {hold:?}")?,
            Process::Running(member) => write!(f, "{:?}", member.core.soft_state())?,
        }
        self.disk.iter().try_for_each(|disk| {
            let (id, era, last, point) = (disk.id, disk.era, disk.log.last(), &disk.store.point);
            write!(
                f,
                ", {id:?} of era {era}, applied {} of {last}, {:?}",
                point.applied, point.conf_state
            )
        })
    }
}

pub(super) fn name(at: usize) -> String {
    format!("m{at}")
}

pub(super) fn url(at: usize) -> String {
    format!("u{at}")
}

/// The machine with this name or URL.
pub(super) fn place(text: &str) -> usize {
    text[1..].parse().expect("a letter and a number")
}

pub(super) fn listed(file: &Listing) -> BTreeSet<usize> {
    file.members.keys().map(|name| place(name)).collect()
}
