//! Raft's messages and actions, read barriers, and the questions for standings.

use std::collections::{BTreeSet, VecDeque};

use anyhow::{Result, bail};
use ferrod_node::{Action, Core, Entry, EntryKind, Input, MemberId, PeerBody, PeerMessage, ReadId};
use ferrod_replica::internal::autopilot::{Backups, Standing, StartCheck, Survey};

use super::machine::{Fault, Process, place};
use super::{MACHINES, Site};

/// A message, and the machine that has sent it.
pub(super) type Packet = (usize, PeerMessage);

/// What a survey is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Asking {
    Step,
    Join,
    Start,
    Command,
}

impl Site {
    pub(super) fn input(&mut self, at: usize, input: Input) -> Result<()> {
        self.drive(at, |core, actions| core.handle(input, actions))
    }

    /// Calls the core, if it runs, and carries out all that follows on its own machine.
    pub(super) fn drive(
        &mut self,
        at: usize,
        call: impl FnOnce(&mut Core, &mut Vec<Action>),
    ) -> Result<()> {
        let Some((member, disk)) = self.machines[at].running_mut() else {
            return Ok(());
        };
        let (mut actions, mut inputs) = (Vec::new(), VecDeque::new());
        call(&mut member.core, &mut actions);
        loop {
            for action in actions.drain(..) {
                match action {
                    Action::Send(messages) => self
                        .packets
                        .extend(messages.into_iter().map(|message| (at, message))),
                    Action::Persist(batch) => {
                        inputs.extend(batch.sync.then_some(Input::Persisted(batch.number)));
                        disk.write(batch)?;
                    }
                    Action::Apply(entries) => {
                        entries.iter().for_each(|entry| disk.store.apply(entry));
                        inputs.push_back(Input::Applied(disk.store.point.applied));
                    }
                    Action::CheckChange(committed) => inputs.push_back(Input::ChangeChecked {
                        index: committed.index,
                        accepted: disk.store.roster_after(&committed.change).is_some(),
                    }),
                    Action::ApplyChange(applied) => {
                        let committed = applied.committed;
                        self.truth.check_change(&committed, &disk.store.roster)?;
                        disk.store.apply(&Entry {
                            index: committed.index,
                            term: committed.term,
                            kind: EntryKind::ConfChange,
                            payload: committed.change.encode(),
                        });
                        self.truth.note_applied(disk);
                        inputs.push_back(Input::Applied(committed.index));
                    }
                    Action::ReadReady { reads, index } => {
                        member.last_read = reads.last().map(|read| (*read, index))
                    }
                    Action::Contradicted(_)
                    | Action::LostEntries(_)
                    | Action::Fetch(_)
                    | Action::PrepareSnapshot { .. } => {
                        bail!("m{at}: {action:?}")
                    }
                    _ => {}
                }
            }
            match inputs.pop_front() {
                Some(input) => member.core.handle(input, &mut actions),
                None => return Ok(()),
            }
        }
    }

    /// Delivers messages until there are none. Some are lost or late, and some are the last that their
    /// receiver gets.
    pub(super) fn deliver(&mut self) -> Result<()> {
        while let Some((from, message)) = self.packets.pop_front() {
            let Some(to) = self.connection(from, message.to) else {
                continue;
            };
            let receiver = &self.machines[to];
            let is_refused = receiver
                .disk
                .iter()
                .any(|disk| disk.store.roster.removed.contains(&message.from));
            let is_starved =
                receiver.has(Fault::Starved) && matches!(message.body, PeerBody::Append { .. });
            if is_refused {
                if self.find_running(message.from).is_some() {
                    self.note(from, "refused as removed");
                    self.machines[from].process = Process::Starting(StartCheck::default(), None);
                }
            } else if self.strikes(self.plan.loss_once_in) {
                self.late_packets.push((from, message));
            } else if !is_starved && !self.strikes(self.plan.loss_once_in) {
                self.inherit_era(from, to);
                self.input(to, Input::Peer(message))?;
                if self.strikes(self.plan.crash_once_in) {
                    self.crash(to);
                }
            }
        }
        Ok(())
    }

    /// Both sides of a recovery may admit one process. It belongs to the one whose entries it gets.
    fn inherit_era(&mut self, from: usize, to: usize) {
        if let Some(era) = self.machines[from].disk.as_ref().map(|disk| disk.era)
            && let Some(disk) = &mut self.machines[to].disk
            && disk.log.entries().is_empty()
        {
            disk.era = era;
        }
    }

    pub(super) fn find_running(&self, id: MemberId) -> Option<usize> {
        self.machines
            .iter()
            .position(|machine| machine.running().is_some_and(|(_, disk)| disk.id == id))
    }

    /// The machine on which this member runs, if raft reaches it.
    pub(super) fn connection(&self, from: usize, id: MemberId) -> Option<usize> {
        let to = self.find_running(id)?;
        let is_cut = [from, to]
            .iter()
            .any(|at| self.machines[*at].has(Fault::Disconnected));
        let cluster = |at: usize| self.machines[at].disk.as_ref().map(|disk| disk.cluster);
        let is_cut = is_cut || cluster(from) != cluster(to);
        (from == to || (self.are_on_one_side(from, to) && !is_cut)).then_some(to)
    }

    fn are_on_one_side(&self, one: usize, other: usize) -> bool {
        self.machines[one].has(Fault::Partitioned) == self.machines[other].has(Fault::Partitioned)
    }

    /// Returns the leader, if a read barrier passes at once. A client might read then.
    pub(super) fn barrier(&mut self, at: usize) -> Result<Option<MemberId>> {
        let running = self.machines[at]
            .running()
            .filter(|(_, disk)| !disk.has_marker);
        let Some(leader) = running.and_then(|(member, _)| member.core.soft_state().leader.known())
        else {
            return Ok(None);
        };
        let read = ReadId(self.new_number());
        self.input(at, Input::Read(read))?;
        self.deliver()?;
        let has_passed = self.machines[at].running().is_some_and(|(member, disk)| {
            member
                .last_read
                .is_some_and(|(last, index)| last == read && index <= disk.store.point.applied)
        });
        if has_passed {
            self.check_read(at)?;
        }
        Ok(has_passed.then_some(leader))
    }

    /// `None` if the process is down.
    pub(super) fn survey(&mut self, at: usize, asking: Asking) -> Result<Option<Survey>> {
        let Some(own) = self.standing(at, asking)? else {
            return Ok(None);
        };
        let mut survey = Survey::new(self.machines[at].file.clone(), own);
        let mut asked = BTreeSet::new();
        for _ in MACHINES {
            let urls = &survey.urls() - &asked;
            for url in &urls {
                self.ask(at, url, asking, &mut survey)?;
            }
            if urls.is_empty() || asking != Asking::Command {
                break;
            }
            asked.extend(urls);
        }
        Ok(self.machines[at].is_up().then_some(survey))
    }

    fn ask(&mut self, from: usize, url: &str, asking: Asking, survey: &mut Survey) -> Result<()> {
        let fault = self.machines[place(url)].fault;
        let to = match fault {
            Some(Fault::Mute) => return Ok(()),
            Some(Fault::Misdirected(other)) => other,
            _ => place(url),
        };
        if !self.are_on_one_side(from, to) || self.strikes(self.plan.loss_once_in) {
            return Ok(());
        }
        if self.machines[to].is_unmanaged() {
            survey.unmanaged.insert(url.to_owned());
        } else if let Some(mut standing) = self.standing(to, asking)? {
            if fault == Some(Fault::Twin)
                && asking == Asking::Step
                && standing.data.take().is_some()
            {
                standing.id = MemberId(u64::MAX - standing.id.0);
            }
            survey.answers.insert(url.to_owned(), standing);
        }
        Ok(())
    }

    fn standing(&mut self, at: usize, asking: Asking) -> Result<Option<Standing>> {
        let leader = match asking {
            Asking::Step | Asking::Join => None,
            Asking::Start | Asking::Command => self.barrier(at)?,
        };
        let backups = match self.has_backups() {
            false => Backups::Absent,
            true if self.random.bool() => Backups::Present,
            true => Backups::Unreadable,
        };
        let standing = self.machines[at].standing(at, leader);
        Ok(standing.map(|standing| Standing {
            backups,
            ..standing
        }))
    }
}
