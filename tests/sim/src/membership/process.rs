//! What the server does with the decisions: it waits, starts, serves and leads.

use anyhow::Result;
use ferrod_node::internal::Mandate;
use ferrod_node::{Core, Input, LogIndex, MemberId, NodeConfig, Proposal, ProposalId};
use ferrod_replica::internal::autopilot::{
    Autopilot, Decision, Fate, Hold, Joining, Leadership, StartCheck, Survey, check_join,
};
use ferrod_replica::to_conf_change;

use super::disk::Disk;
use super::machine::{Fault, Intent, LeaderRecord, Member, Process, listed, place};
use super::network::Asking;
use super::{MandateMutant, Site, TICK};

impl Site {
    /// Brings a machine its file, ends its fault, and starts its process, each when it is due.
    pub(super) fn supervise(&mut self, at: usize) -> Result<()> {
        let machine = &mut self.machines[at];
        if self.tick >= machine.file_due_at && machine.file.digest != self.file.digest {
            machine.file = self.file.clone();
        }
        machine
            .fault
            .take_if(|_| self.tick >= machine.fault_ends_at);
        if machine
            .running()
            .is_some_and(|(_, disk)| disk.store.roster.removed.contains(&disk.id))
        {
            machine.process = Process::Starting(StartCheck::default(), None);
        }
        if machine.is_up() || self.tick < machine.back_at {
            return Ok(());
        }
        if machine.disk.is_none() {
            if listed(&machine.file).contains(&at) {
                self.wait(at);
            }
            return Ok(());
        }
        machine.process = Process::Starting(StartCheck::default(), None);
        match self.survey(at, Asking::Start)? {
            Some(survey) if self.may_return(at, &survey) => self.check_start(at, &survey)?,
            _ => self.machines[at].stop(self.tick + 3),
        }
        Ok(())
    }

    pub(super) fn run_process(&mut self, at: usize) -> Result<()> {
        self.input(at, Input::Tick)?;
        self.deliver()?;
        self.propose_step(at)?;
        if self.machines[at].acts_at.is_some() {
            return self.act(at);
        }
        if self.tick as usize % 2 != at % 2 {
            return Ok(());
        }
        match &self.machines[at].process {
            Process::Down => Ok(()),
            Process::Waiting(_) => self.try_to_join(at),
            Process::Running(_) if self.machines[at].is_acting() => {
                self.finish_recovery(at);
                Ok(())
            }
            Process::Running(member)
                if member.core.soft_state().leader != MemberId::NONE
                    && !self.is_out_of_touch(at) =>
            {
                self.serve(at)
            }
            Process::Running(_) | Process::Starting(..) => match self.survey(at, Asking::Start)? {
                Some(survey) => self.check_start(at, &survey),
                None => Ok(()),
            },
        }
    }

    /// A learner never campaigns, so it never forgets a leader that has forgotten it.
    fn is_out_of_touch(&self, at: usize) -> bool {
        self.machines[at].running().is_some_and(|(member, disk)| {
            let leader = self.connection(at, member.core.soft_state().leader);
            let leader = leader.and_then(|leader| self.machines[leader].disk.as_ref());
            leader.is_none_or(|leader| !leader.store.roster.present.contains_key(&disk.id))
        })
    }

    fn wait(&mut self, at: usize) {
        self.machines[at].process = Process::Waiting(MemberId(self.new_number()));
    }

    fn try_to_join(&mut self, at: usize) -> Result<()> {
        let Some(survey) = self.survey(at, Asking::Join)? else {
            return Ok(());
        };
        match check_join(&survey) {
            Joining::Wait => {}
            Joining::DrawAgain => self.wait(at),
            Joining::Start { url, cluster } => {
                let id = survey.own.id;
                let era = self.check_admitted(id, place(&survey.answers[&url].name))?;
                self.machines[at].disk = Some(Disk {
                    era,
                    cluster,
                    id,
                    is_unconfirmed: true,
                    ..Disk::default()
                });
                self.note(at, "join");
                self.start_raft(at)?;
                if self.machines[at].has(Fault::Forgetful) {
                    self.machines[at].lose_disk(0);
                }
            }
        }
        Ok(())
    }

    /// Whether these data were given up for a cluster that has since lost all of its own.
    fn is_abandoned(&self, at: usize) -> bool {
        self.machines[at].disk.is_some()
            && self.machines.iter().flat_map(|it| &it.disk).all(|disk| {
                self.is_given_up(disk) || self.truth.newest.roster.removed.contains(&disk.id)
            })
    }

    fn check_start(&mut self, at: usize, survey: &Survey) -> Result<()> {
        self.meet_older_copy(at, survey)?;
        let is_abandoned = self.is_abandoned(at);
        let process = &mut self.machines[at].process;
        let fate = match process {
            Process::Starting(check, _) => check.decide(survey),
            _ => StartCheck::default().decide(survey),
        };
        match (fate, process) {
            (Fate::SetAside { leader }, _) => {
                self.check_set_aside(at, leader)?;
                self.note(at, "set aside");
                self.machines[at].lose_disk(0);
            }
            // Whoever empties the other cluster chooses this one. This operator has not meant that.
            (Fate::Run, Process::Starting(_, Some(Hold::Rival(_) | Hold::Outnumbered(_))))
                if is_abandoned =>
            {
                self.machines[at].stop(self.tick + 3)
            }
            (Fate::Run, Process::Starting(..)) => self.start_raft(at)?,
            (Fate::Hold(hold), process @ Process::Running(_)) if hold.ends_run() => {
                *process = Process::Starting(StartCheck::default(), None);
            }
            (Fate::Hold(hold), Process::Starting(_, held)) if held.as_ref() != Some(&hold) => {
                *held = Some(hold);
                self.note(at, "hold");
            }
            _ => {}
        }
        Ok(())
    }

    fn start_raft(&mut self, at: usize) -> Result<()> {
        let nonce = self.new_number();
        let machine = &mut self.machines[at];
        let disk = machine.disk.as_mut().expect("raft starts on a disk");
        if disk.has_marker && disk.store_at_end().roster.removed.contains(&disk.id) {
            // It would commit its own removal, so it refuses, and the operator gives it up too.
            machine.lose_disk(0);
            self.give_up_recovery();
            return Ok(());
        }
        if disk.has_marker {
            disk.force(at)?;
        }
        let config = NodeConfig {
            election_ticks: 4,
            read_retry_ticks: 1,
            ..NodeConfig::new(disk.id, nonce, nonce)
        };
        machine.process = Process::Running(Box::new(Member {
            core: Core::new(config, disk.log.clone(), &disk.store.point)?,
            autopilot: Autopilot::default(),
            last_read: None,
            intent: None,
            record: LeaderRecord::default(),
        }));
        self.note(at, "start");
        self.check_started(at)
    }

    fn serve(&mut self, at: usize) -> Result<()> {
        let machine = &mut self.machines[at];
        let (Process::Running(member), Some(disk)) = (&mut machine.process, &machine.disk) else {
            return Ok(());
        };
        member
            .core
            .avoid_leaders(machine.file.avoided(&disk.store.roster));
        let reads = disk.is_unconfirmed || machine.leads() || self.random.u32(..16) == 0;
        if !reads || self.barrier(at)?.is_none() {
            return Ok(());
        }
        let machine = &mut self.machines[at];
        machine
            .disk
            .iter_mut()
            .for_each(|disk| disk.is_unconfirmed = false);
        if machine.leads() && !machine.is_unmanaged() {
            self.copy_sole_voter(at);
            self.decide_step(at)?;
            self.propose_step(at)?;
        }
        if self.strikes(3) {
            self.write(at)?;
        }
        Ok(())
    }

    /// Returns whether the write was acknowledged.
    pub(super) fn write(&mut self, at: usize) -> Result<bool> {
        let write = self.new_number();
        let proposal = Proposal::normal(ProposalId(write), write.to_be_bytes().to_vec().into());
        self.input(at, Input::Propose(vec![proposal]))?;
        self.deliver()?;
        let is_applied = self.machines[at]
            .running()
            .is_some_and(|(_, disk)| disk.store.writes.contains(&write));
        if is_applied {
            self.check_read(at)?;
        }
        Ok(is_applied)
    }

    fn decide_step(&mut self, at: usize) -> Result<()> {
        let survey = self.survey(at, Asking::Step)?.expect("the leader runs");
        let own = survey.own.data.as_ref().expect("the leader has data");
        let ids = own.roster.present.keys().copied();
        let connected = ids
            .filter(|id| self.connection(at, *id).is_some())
            .collect();
        let delay = if self.strikes(4) {
            self.random.u32(..12)
        } else {
            0
        };
        let may_admit = self.may_admit();
        let Some((member, _)) = self.machines[at]
            .running_mut()
            .filter(|(member, _)| member.intent.is_none())
        else {
            return Ok(());
        };
        let term = member.core.soft_state().term;
        let leadership = Leadership {
            term,
            now: TICK * self.tick,
            connected,
            may_admit,
        };
        let decision = member.autopilot.decide(&survey, &leadership);
        if let Decision::Take(step) = &decision {
            member.intent = Some(Intent {
                step: step.clone(),
                mandate: Mandate::new(term, own.applied),
                roster: own.roster.clone(),
                due_at: self.tick + delay,
            });
        }
        if !matches!(decision, Decision::Settled | Decision::Waiting) {
            self.say(format_args!("m{at}: {decision:?}"));
        }
        self.check_decision(at, &survey, &leadership, &decision)?;
        if matches!(decision, Decision::Take(_)) && self.strikes(20) {
            self.input(at, Input::TransferLeader(None))?;
        }
        Ok(())
    }

    fn propose_step(&mut self, at: usize) -> Result<()> {
        let running = self.machines[at].running_mut();
        let due = running
            .and_then(|(member, _)| member.intent.take_if(|intent| intent.due_at <= self.tick));
        let Some(Intent {
            step,
            mandate,
            roster,
            ..
        }) = due
        else {
            return Ok(());
        };
        self.note(at, step.label());
        let Some(change) = step.change() else {
            return self.drive(at, |core, actions| {
                core.transfer_under(mandate, step.id, actions)
            });
        };
        let (id, mutant) = (self.new_number(), self.mutant);
        self.truth.decided.insert(id, (mandate.term(), roster));
        let proposal = Proposal::conf_change(ProposalId(id), &to_conf_change(id, &change));
        self.drive(at, |core, actions| match mutant {
            Some(MandateMutant::StepInAnyTerm) if core.soft_state().term != mandate.term() => {
                core.handle(Input::Propose(vec![proposal]), actions);
            }
            Some(MandateMutant::StepAfterOtherChange) => {
                core.propose_under(
                    Mandate::new(mandate.term(), LogIndex(u64::MAX)),
                    proposal,
                    actions,
                );
            }
            _ => core.propose_under(mandate, proposal, actions),
        })?;
        if self.strikes(30) {
            self.crash(at);
        }
        self.deliver()?;
        if let Some((member, _)) = self.machines[at].running_mut()
            && !self.truth.decided.contains_key(&id)
        {
            member.autopilot.note_taken(&step, TICK * self.tick);
            member.record.steps.push((self.tick, step));
        }
        Ok(())
    }
}
