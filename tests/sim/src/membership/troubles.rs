//! What goes wrong, and how the file is edited. Each seed has only some kinds of trouble, so that rare
//! sequences of them occur.

use anyhow::{Result, ensure};
use fastrand::Rng;
use ferrod_node::Input;
use ferrod_replica::internal::autopilot::{Fate, Listing, Standing, StartCheck, Survey};

use super::disk::Disk;
use super::machine::{Fault, Machine, Process, name, place, url};
use super::network::Asking;
use super::{MACHINES, Site, TICK};

#[derive(Debug)]
pub(super) struct Plan {
    troubles: Vec<Trouble>,
    first_tick: u32,
    trouble_once_in: u32,
    command_once_in: u32,
    /// Of messages and answers.
    pub(super) loss_once_in: u32,
    /// Of messages.
    pub(super) crash_once_in: u32,
    has_backups: bool,
    /// From this tick on, clients must authenticate and peers are not verified.
    unverified_from: u32,
}

#[derive(Debug, Clone, Copy)]
enum Trouble {
    Crash,
    LoseDisk,
    ReturnDisk,
    CopyDisk,
    Fault(Fault),
    EditFile,
    CutFile,
    Restore,
    StepDown,
    RemoveLearner,
}

impl Plan {
    pub(super) fn draw(random: &mut Rng) -> Plan {
        use {
            Fault::*,
            Trouble::{
                CopyDisk, Crash, CutFile, EditFile, LoseDisk, RemoveLearner, Restore, ReturnDisk,
            },
        };
        let misdirected = Misdirected(random.usize(MACHINES));
        let faults = [
            Mute,
            Disconnected,
            misdirected,
            Twin,
            Starved,
            Differs,
            DiskTrouble,
            Unmanaged,
            Forgetful,
        ];
        let mut troubles = [
            Crash,
            LoseDisk,
            ReturnDisk,
            EditFile,
            Trouble::Fault(Partitioned),
        ]
        .repeat(3);
        troubles.extend([
            CopyDisk,
            CutFile,
            Restore,
            RemoveLearner,
            Trouble::StepDown,
            Trouble::StepDown,
        ]);
        troubles.extend(faults.map(Trouble::Fault));
        random.shuffle(&mut troubles);
        troubles.truncate(random.usize(3..12));
        Plan {
            troubles,
            first_tick: pick(random, [0, 20, 40]),
            trouble_once_in: pick(random, [4, 10, 25]),
            command_once_in: pick(random, [3, 20, 1000]),
            loss_once_in: pick(random, [30, 300, u32::MAX]),
            crash_once_in: pick(random, [500, 5000, u32::MAX]),
            has_backups: random.bool(),
            unverified_from: random.u32(40..2000),
        }
    }
}

impl Site {
    pub(super) fn make_trouble(&mut self) -> Result<()> {
        let at = self.random.usize(MACHINES);
        if self.machines.iter().all(|machine| machine.disk.is_none())
            || self.strikes(self.plan.command_once_in)
        {
            self.init(at)?;
        }
        if self.strikes(self.plan.command_once_in) {
            self.recover(at)?;
        }
        // A second operator, with a file of their own.
        if self.is_command_running() && self.strikes(10) {
            self.edit_file(at);
            self.recover(at)?;
        }
        if self.strikes(8) {
            self.give_up_recovery();
        }
        if self.tick < self.plan.first_tick || !self.strikes(self.plan.trouble_once_in) {
            return Ok(());
        }
        let trouble = self.plan.troubles[self.random.usize(..self.plan.troubles.len())];
        for _ in 0..pick(&mut self.random, [1, 1, 2, 4]) {
            let leader = self
                .machines
                .iter()
                .position(Machine::leads)
                .filter(|_| self.strikes(5));
            let at = leader.unwrap_or_else(|| self.random.usize(MACHINES));
            self.strike(at, trouble)?;
        }
        Ok(())
    }

    fn strike(&mut self, at: usize, trouble: Trouble) -> Result<()> {
        let until = self.later();
        self.say(format_args!("m{at}: {trouble:?} until {:?}", TICK * until));
        let is_command_running = self.is_command_running();
        let machine = &mut self.machines[at];
        match trouble {
            Trouble::Crash => machine.stop(until),
            Trouble::LoseDisk => machine.lose_disk(until),
            Trouble::ReturnDisk if is_command_running || machine.lost_disk.is_none() => {}
            Trouble::ReturnDisk => {
                machine.stop(0);
                std::mem::swap(&mut machine.disk, &mut machine.lost_disk);
            }
            Trouble::Fault(fault) => {
                (machine.fault, machine.fault_ends_at) = (Some(fault), until + 8)
            }
            Trouble::CopyDisk => self.start_with_copy(at)?,
            Trouble::EditFile => self.edit_file(at),
            // One that is not valid any more is ignored.
            Trouble::CutFile if machine.file.members.len() <= machine.file.voters => {}
            Trouble::CutFile => {
                machine.file.members.pop_last();
                machine.file.digest += 1 << 32;
                machine.file_due_at = until;
            }
            Trouble::StepDown => self.input(at, Input::StepDown)?,
            Trouble::Restore => self.restore(at)?,
            Trouble::RemoveLearner => self.remove_learner(at)?,
        }
        Ok(())
    }

    /// The machine starts once with a copy of the disk of another listed member.
    fn start_with_copy(&mut self, at: usize) -> Result<()> {
        let owner = self.random.usize(MACHINES);
        let is_member = |disk: &Disk| disk.store.roster.present.contains_key(&disk.id);
        let copy = self.machines[owner].disk.clone().filter(is_member);
        let machine = &mut self.machines[at];
        if copy.is_none() || owner == at || !machine.file.members.contains_key(&name(owner)) {
            return Ok(());
        }
        let own = std::mem::replace(&mut machine.disk, copy);
        machine.process = Process::Starting(StartCheck::default(), None);
        let survey = self.survey(at, Asking::Start)?;
        ensure!(
            survey.is_none_or(|survey| StartCheck::default().decide(&survey) != Fate::Run),
            "one id has two disks"
        );
        self.machines[at].disk = own;
        self.crash(at);
        Ok(())
    }

    /// Somebody takes a snapshot of the volume of a leader that needs no other member.
    pub(super) fn copy_sole_voter(&mut self, at: usize) {
        let machine = &self.machines[at];
        let is_alone = |disk: &&Disk| {
            disk.store.roster.voters().eq([disk.id])
                && disk.unapplied().is_empty()
                && !disk.has_marker
        };
        if let Some(disk) = machine.disk.as_ref().filter(is_alone) {
            self.truth.sole_voter = machine.standing(at, None).map(|copy| (disk.era, copy));
        }
    }

    /// A later voter and that snapshot, put back, hear only of each other for one round.
    pub(super) fn meet_older_copy(&self, at: usize, survey: &Survey) -> Result<()> {
        let (Some((era, mut copy)), Some(disk)) =
            (self.truth.sole_voter.clone(), &self.machines[at].disk)
        else {
            return Ok(());
        };
        // The disk may have moved on during the survey, so only what the standing tells counts.
        let mut both = copy.data.iter().zip(&survey.own.data);
        let is_later_voter =
            both.any(|(old, own)| old.applied < own.applied && own.roster.votes(disk.id));
        if era != disk.era || disk.id == copy.id || survey.own.is_acting || !is_later_voter {
            return Ok(());
        }
        let fate = |own: &Standing, other: &Standing| {
            let mut survey = Survey::new(survey.listing.clone(), own.clone());
            survey
                .answers
                .insert(url(place(&other.name)), other.clone());
            StartCheck::default().decide(&survey)
        };
        ensure!(
            copy.name == survey.own.name || fate(&copy, &survey.own) != Fate::Run,
            "an older copy serves alone"
        );
        copy.data
            .iter_mut()
            .for_each(|data| data.leader = Some(copy.id));
        ensure!(
            fate(&survey.own, &copy) != Fate::SetAside { leader: copy.id },
            "an older copy displaces newer data"
        );
        Ok(())
    }

    fn edit_file(&mut self, at: usize) {
        if self.random.bool() {
            self.file = draw_file(&mut self.random);
        } else if self.file.members.insert(name(at), url(at)).is_some()
            && self.file.members.len() > 1
        {
            self.file.members.remove(&name(at));
            self.file.voters = self.file.voters.min(self.file.members.len());
        }
        self.file.paused = self.strikes(10);
        self.file.digest = self.new_number();
        self.say(format_args!("{:?}", self.file));
        let delay_max = pick(&mut self.random, [1, 6, 30]);
        for machine in &mut self.machines {
            machine.file_due_at = self.tick + self.random.u32(..delay_max);
        }
    }

    pub(super) fn crash(&mut self, at: usize) {
        let back_at = self.later();
        self.machines[at].stop(back_at);
        self.say(format_args!("m{at}: down until {:?}", TICK * back_at));
    }

    pub(super) fn has_backups(&self) -> bool {
        self.plan.has_backups && !self.truth.acknowledged.is_empty()
    }

    pub(super) fn may_admit(&self) -> bool {
        self.tick < self.plan.unverified_from || !self.is_troubled()
    }

    fn later(&mut self) -> u32 {
        let longest = pick(&mut self.random, [4, 20, 80]);
        self.tick + self.random.u32(1..longest)
    }
}

pub(super) fn draw_file(random: &mut Rng) -> Listing {
    let voters = pick(random, [1, 2, 3, 3, 3, 3, 4, 5, 5]);
    let mut places = Vec::from_iter(MACHINES);
    random.shuffle(&mut places);
    places.truncate(voters + pick(random, [0, 0, 1, 2]));
    Listing {
        voters,
        replace_after: pick(random, [None, Some(TICK * 8), Some(TICK * 24)]),
        avoid_leader: places
            .iter()
            .copied()
            .filter(|_| random.u32(..5) == 0)
            .map(name)
            .collect(),
        members: places.into_iter().map(|at| (name(at), url(at))).collect(),
        ..Listing::default()
    }
}

fn pick<T: Copy, const N: usize>(random: &mut Rng, choices: [T; N]) -> T {
    choices[random.usize(..N)]
}
