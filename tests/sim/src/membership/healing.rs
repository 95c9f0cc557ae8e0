//! After the troubles, the cluster must become what the file says: by itself if a majority has kept its
//! data, and otherwise by the commands that the refusals advise.

use anyhow::{Result, bail};
use ferrod_node::EntryKind;
use ferrod_replica::internal::autopilot::{Hold, RecoverRefusal, Roster};

use super::disk::Disk;
use super::machine::{Fault, Machine, Process, listed, name, place, url};
use super::promises::has_majority;
use super::{MACHINES, Site};

/// Longer than any back-off that the troubles can cause, and a stuck transfer.
const CALM_TICKS_MAX: u32 = 800;
const TICKS_PER_COMMAND: u32 = 30;

impl Site {
    pub(super) fn heal(&mut self) -> Result<()> {
        self.end_troubles()?;
        let heals_by_itself = self.keeps_majority(None);
        let casualty = Some(self.random.usize(MACHINES))
            .filter(|at| self.random.bool() && self.keeps_majority(Some(*at)));
        if let Some(at) = casualty {
            self.disable(at);
        }
        self.settle_file(heals_by_itself, casualty);
        self.say(format_args!(
            "calm; by itself: {heals_by_itself}, without {casualty:?}, {:?}",
            self.file
        ));
        for tick in 1..CALM_TICKS_MAX {
            self.remove_rivals();
            self.advance()?;
            let leader = self.machines.iter().position(Machine::leads);
            if let Some(at) = leader.filter(|at| self.is_as_listed(*at, casualty))
                && self.write(at)?
            {
                self.note(
                    at,
                    if heals_by_itself {
                        "healed by itself"
                    } else {
                        "healed with help"
                    },
                );
                return Ok(());
            }
            if !heals_by_itself && tick.is_multiple_of(TICKS_PER_COMMAND) {
                self.intervene()?;
            }
        }
        for (at, machine) in self.machines.iter().enumerate() {
            self.say(format_args!("m{at}: {machine}"));
        }
        match heals_by_itself {
            true => bail!("a majority has its data, but the cluster does not heal"),
            false => bail!("no command heals the cluster"),
        }
    }

    fn end_troubles(&mut self) -> Result<()> {
        for machine in &mut self.machines {
            (machine.fault, machine.back_at, machine.file_due_at) = (None, 0, 0);
            if let Some((member, _)) = machine.running_mut() {
                member.intent = None;
            }
        }
        self.packets.extend(self.late_packets.drain(..));
        self.deliver()
    }

    /// This machine stays dead, or never gets its first entry.
    fn disable(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        match machine.disk {
            Some(_) => machine.stop(u32::MAX),
            None => (machine.fault, machine.fault_ends_at) = (Some(Fault::Starved), u32::MAX),
        }
    }

    /// Lists a member that works. Unlike the server, a process here does not call an unlisted leader back.
    fn settle_file(&mut self, heals_by_itself: bool, casualty: Option<usize>) {
        let works = |at: &usize| {
            let is_voter = |disk: &Disk| {
                !self.is_given_up(disk)
                    && self
                        .possible_rosters()
                        .iter()
                        .all(|roster| roster.votes(disk.id))
            };
            Some(*at) != casualty && self.machines[*at].disk.iter().any(is_voter)
        };
        let anchor = listed(&self.file)
            .into_iter()
            .chain(MACHINES)
            .find(works)
            .filter(|_| heals_by_itself);
        let added = MACHINES.filter(|at| anchor.is_none_or(|anchor| anchor == *at));
        self.file
            .members
            .extend(added.map(|at| (name(at), url(at))));
        self.file.paused = false;
        self.file.digest = self.new_number();
    }

    /// Whether a majority has its data, both before and after a change that is under way.
    fn keeps_majority(&self, without: Option<usize>) -> bool {
        let kept = || {
            self.machines
                .iter()
                .enumerate()
                .filter(|(at, _)| Some(*at) != without)
                .filter_map(|(_, machine)| machine.disk.as_ref())
                .filter(|disk| !self.is_given_up(disk))
        };
        let keeps = |roster: &Roster| has_majority(roster, |id| kept().any(|disk| disk.id == id));
        let newest = &self.truth.newest.roster;
        let known = kept()
            .filter(|disk| newest.votes(disk.id))
            .max_by_key(|disk| disk.store.point.applied);
        !self.is_command_running()
            && !self
                .machines
                .iter()
                .any(|machine| self.is_held_by_command(machine))
            && known.is_some_and(|disk| keeps(&disk.store.roster))
            && self.possible_rosters().iter().all(keeps)
    }

    /// The newest roster, and those that entries in any log may still make of it.
    fn possible_rosters(&self) -> Vec<Roster> {
        let newest = &self.truth.newest;
        let mut rosters = vec![newest.roster.clone()];
        let disks = self.machines.iter().flat_map(|machine| &machine.disk);
        for disk in disks.filter(|disk| !self.is_given_up(disk)) {
            let mut entries = disk.unapplied().iter();
            if entries.any(|entry| {
                entry.kind == EntryKind::ConfChange && entry.index > newest.point.applied
            }) {
                rosters.push(disk.store_at_end().roster);
            }
        }
        rosters
    }

    /// Whether a member waits for a person, because it has met what an earlier command has left.
    fn is_held_by_command(&self, machine: &Machine) -> bool {
        let is_member = |disk: &Disk| self.truth.newest.roster.present.contains_key(&disk.id);
        matches!(machine.process, Process::Starting(_, Some(_)))
            && machine.disk.iter().any(is_member)
    }

    /// Only a person gives up the data of another cluster, or of a branch that has removed a member of this.
    fn remove_rivals(&mut self) {
        for at in MACHINES {
            let machine = &self.machines[at];
            let is_rival = |disk: &Disk| {
                let mut members = self.truth.newest.roster.present.keys();
                let is_branch = members.any(|id| disk.store.roster.removed.contains(id));
                let is_held = matches!(
                    machine.process,
                    Process::Starting(_, Some(Hold::Rival(_) | Hold::Outnumbered(_)))
                );
                self.is_given_up(disk)
                    && (disk.cluster != self.truth.cluster
                        || (is_branch && machine.is_up())
                        || is_held)
            };
            if machine.disk.iter().any(is_rival) {
                let back_at = machine.back_at;
                self.machines[at].lose_disk(back_at);
                self.note(at, "second cluster removed");
            }
        }
    }

    fn intervene(&mut self) -> Result<()> {
        self.give_up_recovery();
        let at = self
            .machines
            .iter()
            .position(|machine| machine.is_up() && !machine.is_acting());
        let refusal = match at {
            Some(at) => self.recover(at)?,
            None => Some(RecoverRefusal::NoSurvivor),
        };
        self.say(format_args!("recover: {refusal:?}"));
        match refusal {
            Some(RecoverRefusal::NoSurvivor) => {
                self.machines
                    .iter_mut()
                    .for_each(|machine| machine.lose_disk(0));
                self.give_up_recovery();
                let at = self.random.usize(MACHINES);
                self.restore(at)?;
            }
            None | Some(RecoverRefusal::HasLeader(_)) => {}
            Some(_) => {
                let held = self
                    .machines
                    .iter_mut()
                    .filter(|machine| matches!(machine.process, Process::Starting(..)));
                held.for_each(|machine| machine.stop(0));
            }
        }
        Ok(())
    }

    fn is_as_listed(&self, leader: usize, casualty: Option<usize>) -> bool {
        let (file, roster) = (&self.file, &self.truth.newest.roster);
        let mut working = listed(file);
        working.retain(|at| Some(*at) != casualty);
        let has_joined = |at: &usize| {
            self.machines[*at].running().is_some_and(|(_, disk)| {
                !disk.is_unconfirmed
                    && disk.store.roster == *roster
                    && roster.present.contains_key(&disk.id)
            })
        };
        let voters: Vec<_> = roster
            .voters()
            .map(|id| place(&roster.present[&id].name))
            .collect();
        let stays = |at: &&usize| {
            working.contains(at) || (file.replace_after.is_none() && listed(file).contains(at))
        };
        let has_only_listed = roster
            .present
            .values()
            .all(|entry| file.members.contains_key(&entry.name));
        let avoids = |at: &usize| file.avoid_leader.contains(&name(*at));
        !self.is_command_running()
            && working.iter().all(has_joined)
            && voters.iter().filter(stays).count() >= file.voters.min(working.len())
            && (has_only_listed || working.len() < file.members.len())
            && (!avoids(&leader) || voters.iter().filter(|at| working.contains(at)).all(avoids))
    }
}
