//! What must hold whenever a client is served, and whenever a process decides.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use ferrod_node::{CommittedChange, LogIndex, MemberId};
use ferrod_recovery::internal::{MemberCondition, Purpose};
use ferrod_replica::internal::autopilot::{
    Decision, Leadership, RecoveryPlan, Roster, Standing, Step, StepKind, Survey,
};

use super::disk::Disk;
use super::machine::{Fault, LeaderRecord, Process, listed, name, place};
use super::{Site, TICK, Truth};

impl Truth {
    pub(super) fn begin_era(&mut self, disk: &Disk) {
        (self.era, self.cluster, self.survivor) = (disk.era, disk.cluster, None);
        self.acknowledged = disk.store.writes.clone();
        self.newest = disk.store.clone();
    }

    pub(super) fn note_applied(&mut self, disk: &Disk) {
        if disk.era == self.era && disk.store.point.applied > self.newest.point.applied {
            self.newest = disk.store.clone();
        }
    }

    pub(super) fn check_change(
        &mut self,
        committed: &CommittedChange,
        roster: &Roster,
    ) -> Result<()> {
        if let Some((term, seen)) = self.decided.remove(&committed.change.id) {
            ensure!(term == committed.term, "a step is proposed in another term");
            ensure!(
                seen == *roster,
                "a step changes a membership that it was not decided for"
            );
        }
        Ok(())
    }
}

impl Site {
    /// A client sees this store. What it has seen counts as acknowledged.
    pub(super) fn check_read(&mut self, at: usize) -> Result<()> {
        let machine = &self.machines[at];
        let Some(disk) = machine
            .disk
            .as_ref()
            .filter(|_| machine.condition().may(Purpose::Serve))
        else {
            return Ok(());
        };
        ensure!(
            disk.era == self.truth.era,
            "m{at} serves for a second cluster"
        );
        ensure!(
            disk.store.writes.starts_with(&self.truth.acknowledged),
            "m{at} serves without an acknowledged write"
        );
        self.truth.acknowledged.clone_from(&disk.store.writes);
        Ok(())
    }

    /// Returns the era that the process joins.
    pub(super) fn check_admitted(&self, id: MemberId, witness: usize) -> Result<u64> {
        let disk = self.machines[witness].disk.as_ref();
        let disk = disk.filter(|disk| disk.store.roster.present.contains_key(&id));
        Ok(disk
            .context("a process starts that nobody has admitted")?
            .era)
    }

    pub(super) fn check_started(&self, at: usize) -> Result<()> {
        let is_late = |disk: &Disk| disk.has_marker && self.is_given_up(disk);
        ensure!(
            !self.machines[at].disk.iter().any(is_late),
            "m{at} forces a second cluster"
        );
        Ok(())
    }

    pub(super) fn check_set_aside(&self, at: usize, leader: MemberId) -> Result<()> {
        let disk = self.machines[at]
            .disk
            .as_ref()
            .context("nothing to set aside")?;
        if disk.has_marker {
            return Ok(());
        }
        ensure!(
            self.is_given_up(disk) || self.truth.newest.roster.removed.contains(&disk.id),
            "m{at} sets the data of a member aside"
        );
        ensure!(
            !disk.store.roster.removed.contains(&leader),
            "m{at} gives way to a member that it has removed"
        );
        Ok(())
    }

    pub(super) fn check_founding(&self, at: usize, ignores_backups: bool) -> Result<()> {
        ensure!(
            ignores_backups || !self.has_backups(),
            "m{at} founds an empty cluster beside backups"
        );
        let file = &self.machines[at].file;
        let others = listed(file).into_iter().map(|other| &self.machines[other]);
        let mut reached = others.filter(|other| other.is_up() && other.fault.is_none());
        ensure!(
            reached.all(|other| other.file == *file),
            "m{at} founds by a file that others do not have"
        );
        Ok(())
    }

    pub(super) fn check_recovering(&self, survey: &Survey, lost: &BTreeSet<String>) -> Result<()> {
        for (at, machine) in self.machines.iter().enumerate() {
            let Some(disk) = machine.disk.as_ref().filter(|_| machine.is_up()) else {
                continue;
            };
            let is_held =
                disk.has_marker && matches!(machine.process, Process::Starting(_, Some(_)));
            ensure!(
                !machine.is_acting() || is_held,
                "two members recover at once"
            );
            let has_answered = right_answers(survey).any(|answer| answer.id == disk.id);
            ensure!(
                has_answered || lost.contains(&name(at)),
                "m{at} runs, but is given up without the operator's word"
            );
        }
        Ok(())
    }

    pub(super) fn check_decision(
        &mut self,
        at: usize,
        survey: &Survey,
        leadership: &Leadership,
        decision: &Decision,
    ) -> Result<()> {
        let (member, disk) = self.machines[at].running_mut().expect("the leader runs");
        let record = &mut member.record;
        if record.term != leadership.term {
            *record = LeaderRecord {
                term: leadership.term,
                ..LeaderRecord::default()
            };
        }
        for id in disk.store.roster.present.keys() {
            if leadership.connected.contains(id) || !record.heard_at.contains_key(id) {
                record.heard_at.insert(*id, self.tick);
            }
        }
        let applied_before = std::mem::replace(&mut record.applied, disk.store.point.applied);
        let Decision::Take(step) = decision else {
            return Ok(());
        };
        self.check_any_step(at, survey, step)
            .and_then(|()| self.check_kind_of_step(at, survey, step, applied_before))
            .map_err(|error| anyhow::anyhow!("{} {}: {error}", step.label(), step.name))
    }

    fn check_any_step(&self, at: usize, survey: &Survey, step: &Step) -> Result<()> {
        let (_, disk) = self.machines[at].running().expect("the leader runs");
        let roster = &disk.store.roster;
        ensure!(!survey.listing.paused, "the file says paused");
        for url in &survey.unmanaged {
            let is_connected = roster
                .present
                .keys()
                .any(|id| self.connection(at, *id) == Some(place(url)));
            ensure!(!is_connected, "a member does not follow the file");
        }
        for answer in right_answers(survey) {
            let agrees = self.machines[place(&answer.name)].file == survey.listing;
            ensure!(
                agrees || !roster.votes(answer.id),
                "a voter has another file"
            );
            let is_foreign = answer.data.iter().any(|data| data.cluster != disk.cluster);
            ensure!(!agrees || !is_foreign, "there is a second cluster");
        }
        let answers = |id| right_answers(survey).any(|answer| answer.id == id);
        ensure!(
            has_majority(roster, answers),
            "most voters have not confirmed the file"
        );
        if let Some(change) = step.change() {
            let after = disk
                .store
                .roster_after(&ferrod_replica::to_conf_change(0, &change));
            let after = after.context("the store would refuse it")?;
            ensure!(
                has_majority(&after, |id| self.connection(at, id).is_some()),
                "the quorum is lost"
            );
        }
        Ok(())
    }

    fn check_kind_of_step(
        &self,
        at: usize,
        survey: &Survey,
        step: &Step,
        applied_before: LogIndex,
    ) -> Result<()> {
        let (member, disk) = self.machines[at].running().expect("the leader runs");
        let (file, conf) = (&survey.listing, &disk.store.point.conf_state);
        let target = &self.machines[place(&step.name)];
        let is_listed = file.members.contains_key(&step.name);
        if let StepKind::Add(_) | StepKind::RemoveReplaced = step.kind {
            ensure!(self.may_admit(), "the process is not verified");
            ensure!(
                target.disk.is_none() || target.has(Fault::Twin),
                "another machine has answered"
            );
            ensure!(target.file == *file, "the process has another file");
            ensure!(
                self.connection(at, step.id).is_none(),
                "the member is connected"
            );
        }
        match step.kind {
            StepKind::Add(_) => self.check_pace(&member.record, &disk.store.roster, step)?,
            StepKind::RemoveReplaced => {}
            StepKind::UpdateUrl(_) => anyhow::bail!("no machine changes its URL"),
            StepKind::RemoveUnlisted => ensure!(!is_listed, "it is listed"),
            StepKind::RemoveSilent => {
                let silence = TICK * (self.tick - member.record.heard_at[&step.id]);
                ensure!(
                    !is_listed || file.replace_after.is_some_and(|limit| silence >= limit),
                    "it was silent for only {silence:?}"
                );
                ensure!(
                    !conf.learners.is_empty() || conf.voters.len() > file.voters,
                    "there is no spare"
                );
            }
            StepKind::Promote | StepKind::HandOver => {
                let (_, its) = target.running().context("it is down")?;
                ensure!(its.store.point.applied >= applied_before, "it lags");
                ensure!(
                    target.condition().may(Purpose::Serve) && !target.has(Fault::DiskTrouble),
                    "it is not well"
                );
            }
        }
        Ok(())
    }

    /// Looks at the steps of the last 4 s before an admission.
    fn check_pace(&self, record: &LeaderRecord, roster: &Roster, add: &Step) -> Result<()> {
        let mut replacements = 0;
        for (_, step) in record
            .steps
            .iter()
            .filter(|(tick, _)| tick + 8 >= self.tick)
        {
            replacements +=
                u32::from(step.kind == StepKind::RemoveReplaced && step.name == add.name);
            let machine = &self.machines[place(&step.name)];
            let has_nothing = machine
                .disk
                .iter()
                .any(|disk| disk.id == step.id && disk.log.last() == LogIndex::ZERO);
            ensure!(
                !has_nothing || !roster.present.contains_key(&step.id),
                "another transfer has just begun"
            );
        }
        ensure!(replacements < 2, "it was replaced twice just now");
        Ok(())
    }
}

pub(super) fn has_majority(roster: &Roster, counts: impl Fn(MemberId) -> bool) -> bool {
    2 * roster.voters().filter(|id| counts(*id)).count() > roster.voters().count()
}

/// The answers in a survey, but for those that a wrong address has brought under a listed name.
pub(super) fn right_answers(survey: &Survey) -> impl Iterator<Item = &Standing> {
    let listed = listed(&survey.listing);
    let answers = survey.answers.iter();
    let right = answers.filter(move |(url, answer)| {
        place(url) == place(&answer.name) || !listed.contains(&place(url))
    });
    right.map(|(_, answer)| answer).chain([&survey.own])
}

pub(super) fn check_plan(survey: &Survey, plan: &RecoveryPlan) -> Result<()> {
    let holders =
        || right_answers(survey).filter_map(|answer| Some((answer.id, answer.data.as_ref()?)));
    let Some((_, chosen)) = holders().find(|(id, _)| *id == plan.id) else {
        return Ok(());
    };
    let is_removed = |id| holders().any(|(_, data)| data.roster.removed.contains(&id));
    ensure!(!is_removed(plan.id), "a removed member would survive");
    ensure!(
        chosen.condition == MemberCondition::default(),
        "doubtful data would survive"
    );
    for (id, data) in holders().filter(|(_, data)| data.cluster == chosen.cluster) {
        ensure!(
            data.leader.is_none(),
            "a cluster that has a leader would be recovered"
        );
        let is_newer = (data.last_term, data.last_index) > (chosen.last_term, chosen.last_index);
        ensure!(
            !is_newer || !data.is_sound() || is_removed(id),
            "recover would lose more than it must"
        );
    }
    Ok(())
}
