//! The commands. The operator gives them at any time and may get them wrong, but keeps the assumptions
//! that no rule can check.

use anyhow::{Result, ensure};
use ferrod_node::{Input, Proposal, ProposalId};
use ferrod_replica::internal::autopilot::{
    Founding, RecoverRefusal, Survey, check_init, check_recovery, plan_recovery,
};
use ferrod_replica::to_conf_change;
use ferrod_store::MemberChange;

use super::disk::Disk;
use super::machine::{Machine, listed, place, url};
use super::network::Asking;
use super::promises::{check_plan, right_answers};
use super::{MACHINES, Site};

impl Site {
    pub(super) fn init(&mut self, at: usize) -> Result<()> {
        let ignores_backups = self.strikes(4);
        let Some(survey) = self.survey_for_command(at)? else {
            return Ok(());
        };
        match check_init(&survey, ignores_backups) {
            Ok(Founding::Here) if !self.has_unlisted_data(at) => {
                self.check_founding(at, ignores_backups)?;
                self.accept(at);
            }
            Ok(Founding::Elsewhere { name, .. }) if place(&name) < at => self.init(place(&name))?,
            _ => {}
        }
        Ok(())
    }

    /// Asks for the plan, switches the lost members off, and confirms it. Returns why there is no plan.
    pub(super) fn recover(&mut self, at: usize) -> Result<Option<RecoverRefusal>> {
        let Some(survey) = self.survey_for_command(at)? else {
            return Ok(None);
        };
        let mut plan = match plan_recovery(&survey) {
            Ok(plan) => plan,
            Err(refusal) => return Ok(Some(refusal)),
        };
        check_plan(&survey, &plan)?;
        if self.strikes(6) {
            plan.lost.pop_first();
        }
        for name in &plan.lost {
            self.crash(place(name));
        }
        let at = place(&plan.survivor);
        if let Some(survey) = self.survey_for_command(at)?
            && check_recovery(&survey, &plan.lost).is_ok()
            && !self.has_unknown_member(at, &survey)
        {
            self.check_recovering(&survey, &plan.lost)?;
            self.truth.survivor = Some(survey.own.id);
            self.accept(at);
        }
        Ok(None)
    }

    /// Restores a backup on one machine. Beside a cluster that has data, that is a mistake.
    pub(super) fn restore(&mut self, at: usize) -> Result<()> {
        if self.is_command_running() || self.machines[at].disk.is_some() {
            return Ok(());
        }
        let is_needed = self.machines.iter().all(|machine| machine.disk.is_none());
        let disk = Disk::found(at, self.new_number(), &self.truth.acknowledged)?;
        if is_needed {
            self.truth.begin_era(&disk);
        }
        self.machines[at].disk = Some(disk);
        self.machines[at].stop(0);
        self.note(
            at,
            if is_needed {
                "restore"
            } else {
                "restore by mistake"
            },
        );
        Ok(())
    }

    /// `member remove`, of the learner that was added last.
    pub(super) fn remove_learner(&mut self, at: usize) -> Result<()> {
        let Some(learner) = self.truth.newest.point.conf_state.learners.last().copied() else {
            return Ok(());
        };
        let entry = to_conf_change(0, &MemberChange::Remove(learner.0));
        let proposal = Proposal::conf_change(ProposalId(self.new_number()), &entry);
        self.input(at, Input::Propose(vec![proposal]))
    }

    /// Carries out the command that a process has accepted, when it gets to it.
    pub(super) fn act(&mut self, at: usize) -> Result<()> {
        if self.machines[at].acts_at > Some(self.tick) {
            return Ok(());
        }
        if let Some(disk) = &mut self.machines[at].disk {
            disk.has_marker = true;
        } else {
            ensure!(
                self.machines.iter().all(|machine| machine.disk.is_none()),
                "m{at} founds an empty cluster beside data"
            );
            let disk = Disk::found(at, self.new_number(), &[])?;
            self.truth.begin_era(&disk);
            self.machines[at].disk = Some(disk);
            self.note(at, "init");
        }
        self.machines[at].stop(0);
        if self.strikes(5) {
            self.crash(at);
        }
        Ok(())
    }

    pub(super) fn finish_recovery(&mut self, at: usize) {
        let era = self.new_number();
        let disk = self.machines[at]
            .disk
            .as_mut()
            .expect("a survivor has a disk");
        (disk.era, disk.has_marker) = (era, false);
        self.truth.begin_era(disk);
        self.note(at, "recover");
    }

    /// The operator stops waiting for a survivor that is down, and lets the others return.
    pub(super) fn give_up_recovery(&mut self) {
        if !self
            .machines
            .iter()
            .any(|machine| machine.is_up() && machine.is_acting())
        {
            self.truth.survivor = None;
        }
    }

    pub(super) fn is_command_running(&self) -> bool {
        self.truth.survivor.is_some()
            || self
                .machines
                .iter()
                .any(|machine| machine.acts_at.is_some())
    }

    /// Whether the operator has given up these data, by a command or by not waiting for one.
    pub(super) fn is_given_up(&self, disk: &Disk) -> bool {
        self.truth.survivor != Some(disk.id) && (disk.era != self.truth.era || disk.has_marker)
    }

    /// Assumption: members stay off while `recover` runs, and data that were given up return only where
    /// they reach the cluster that has gone on.
    pub(super) fn may_return(&self, at: usize, survey: &Survey) -> bool {
        let own = self.machines[at].disk.as_ref().expect("data return");
        if let Some(survivor) = self.truth.survivor {
            return survivor == own.id;
        }
        let mut answers = survey
            .answers
            .iter()
            .filter(|(url, answer)| place(url) == place(&answer.name));
        !self.is_given_up(own)
            || answers.any(|(url, answer)| {
                let disk = self.machines[place(url)].disk.as_ref();
                let data = answer
                    .data
                    .as_ref()
                    .filter(|_| disk.is_some_and(|disk| !self.is_given_up(disk)));
                data.is_some_and(|data| {
                    let is_ours = data.cluster == own.cluster || answer.digest == survey.own.digest;
                    let has_removed = data.roster.removed.contains(&own.id)
                        && !own.store.roster.removed.contains(&answer.id);
                    is_ours && (data.leader.is_some() || has_removed)
                })
            })
    }

    /// Assumption: `init` is not given with a file that leaves out a machine with data, or a founder.
    fn has_unlisted_data(&self, at: usize) -> bool {
        let listed = listed(&self.machines[at].file);
        let has_data = |machine: &Machine| machine.disk.is_some() || machine.is_acting();
        MACHINES
            .into_iter()
            .any(|other| !listed.contains(&other) && has_data(&self.machines[other]))
    }

    /// Assumption: `recover` is not given while a member runs that neither the file nor any answer names.
    fn has_unknown_member(&self, at: usize, survey: &Survey) -> bool {
        let listed = listed(&survey.listing);
        let rosters = || {
            right_answers(survey)
                .filter_map(|answer| answer.data.as_ref())
                .map(|data| &data.roster)
        };
        let is_named = |disk: &Disk| {
            rosters().any(|roster| roster.present.contains_key(&disk.id))
                && !rosters().any(|roster| roster.removed.contains(&disk.id))
        };
        let cluster = survey.own.data.as_ref().map(|data| data.cluster);
        self.machines.iter().enumerate().any(|(other, machine)| {
            let has_answered = survey
                .answers
                .get(&url(other))
                .is_some_and(|answer| place(&answer.name) == other);
            let is_known = |disk: &Disk| {
                listed.contains(&other)
                    || (Some(disk.cluster) == cluster && (has_answered || is_named(disk)))
            };
            other != at
                && machine.is_up()
                && machine.disk.as_ref().is_some_and(|disk| !is_known(disk))
        })
    }

    /// A process takes one command at a time.
    fn survey_for_command(&mut self, at: usize) -> Result<Option<Survey>> {
        match self.machines[at].is_acting() {
            true => Ok(None),
            false => self.survey(at, Asking::Command),
        }
    }

    fn accept(&mut self, at: usize) {
        self.machines[at].acts_at = Some(self.tick + self.random.u32(..8));
        self.note(at, "command accepted");
    }
}
