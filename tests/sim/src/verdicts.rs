//! Simulates the comparison of members, with diverged, restored and silent ones.
//!
//! Each ferrod member runs the production referee, and its directory is judged by the production
//! [`MemberCondition`]. A state is just two numbers here: the other simulation checks after each step that
//! all members are equal, so it cannot hold one that differs. Only the simulation knows which state is right.

mod member;
mod plan;
mod promises;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use ferrod_node::{LogIndex, MemberId};
use ferrod_recovery::internal::{Doubt, MemberCondition, Purpose};
use ferrod_replica::internal::referee::{
    Action, Check, Evidence, HashPoint, Input, Question, RunsEtcd, Situation, Witness,
};

use member::Member;
use plan::Plan;

const STEP: Duration = Duration::from_millis(500);
const TROUBLED_STEPS: u32 = 160;
const CALM_STEPS: u32 = 240;
const STEPS_PER_COMPACTION: u32 = 40;
const STEPS_PER_LEADER: u32 = 50;

/// A bug on purpose in the table of [`MemberCondition`]: this doubt does not count for this purpose.
pub(crate) type TableMutant = (Doubt, Purpose);

pub(crate) const TABLE_MUTANTS: [TableMutant; 5] = [
    (Doubt::Differs, Purpose::BackUp),
    (Doubt::Replacing, Purpose::Serve),
    (Doubt::Replacing, Purpose::Convert),
    (Doubt::Replacing, Purpose::ForceNewCluster),
    (Doubt::Unconfirmed, Purpose::ForceNewCluster),
];

/// Runs one seed, and prints each action if `aloud`.
///
/// covers: D-23, D-25, M-11
///
/// # Errors
/// The first broken promise.
pub(crate) fn run(seed: u64, mutant: Option<TableMutant>, aloud: bool) -> Result<()> {
    let mut random = fastrand::Rng::with_seed(seed);
    let (plan, members) = Plan::draw(&mut random);
    if aloud {
        println!("{plan:?}");
        members.iter().for_each(|member| println!("{member:?}"));
    }
    let mut cluster = Cluster {
        plan,
        members,
        random,
        keeps_leader: seed.is_multiple_of(3),
        mutant,
        aloud,
        step: 0,
        log: Log::default(),
    };
    while cluster.step < TROUBLED_STEPS + CALM_STEPS {
        cluster.advance()?;
    }
    cluster.check_end()
}

struct Cluster {
    plan: Plan,
    members: BTreeMap<MemberId, Member>,
    random: fastrand::Rng,
    /// Whether a leader stays for as long as it runs, so that no check can wait for the next one.
    keeps_leader: bool,
    mutant: Option<TableMutant>,
    aloud: bool,
    step: u32,
    log: Log,
}

/// What raft has agreed on.
#[derive(Debug, Clone, Copy, Default)]
struct Log {
    leader: MemberId,
    starts: u64,
    compactions: i64,
    has_alarm: bool,
}

impl Cluster {
    fn advance(&mut self) -> Result<()> {
        self.step += 1;
        self.elect();
        if self.step.is_multiple_of(STEPS_PER_COMPACTION) && self.log.leader != MemberId::NONE {
            self.log.compactions += 1;
        }
        for id in self.members.keys().copied().collect::<Vec<_>>() {
            if self.is_troubled() && self.random.u32(..100) == 0 {
                let back_at = (self.step + self.random.u32(1..90)).min(TROUBLED_STEPS);
                self.member(id).end(back_at);
            }
            self.supervise(id);
            self.run_process(id)?;
            self.check_member(id)?;
        }
        Ok(())
    }

    fn elect(&mut self) {
        let voters = self.members.iter().filter(|(_, member)| !member.is_learner);
        let running: Vec<_> = voters
            .clone()
            .filter(|(_, member)| member.process.is_some())
            .map(|(id, _)| *id)
            .collect();
        let leader = self.log.leader;
        if running.len() <= voters.count() / 2 {
            self.log.leader = MemberId::NONE;
        } else if !running.contains(&leader)
            || (!self.keeps_leader && self.step.is_multiple_of(STEPS_PER_LEADER))
        {
            self.log.leader = running
                .iter()
                .copied()
                .find(|id| *id > leader)
                .unwrap_or(running[0]);
        }
    }

    /// Starts a member that has ended. One that must replace its database needs a source for that.
    fn supervise(&mut self, id: MemberId) {
        let member = &self.members[&id];
        if member.process.is_some() || self.step < member.back_at {
            return;
        }
        if member.condition.has(Doubt::Replacing) {
            let mut sources = member.sources.iter().map(|source| &self.members[source]);
            let Some(source) =
                sources.find(|source| source.process.is_some() && !source.is_condemned)
            else {
                return;
            };
            let state = source.state;
            self.member(id).replace(state);
        }
        let (log, wants_alarms) = (self.log, self.plan.wants_alarms);
        self.member(id).begin(id, log, wants_alarms);
    }

    fn run_process(&mut self, id: MemberId) -> Result<()> {
        let (step, has_leader) = (self.step, self.log.leader != MemberId::NONE);
        for input in self.member(id).take_inputs(step, has_leader) {
            self.log.starts += u64::from(matches!(input, Input::Start(_)));
            let situation = self.situation(id);
            let Some(process) = &mut self.member(id).process else {
                break;
            };
            for action in process.referee.handle(input, &situation) {
                if self.aloud {
                    println!("{:?} member {id}: {action:?}", situation.now);
                }
                self.check_action(id, &action)?;
                self.carry_out(id, action);
            }
        }
        Ok(())
    }

    fn carry_out(&mut self, id: MemberId, action: Action) {
        let soon = self.step + self.random.u32(1..3);
        match action {
            Action::Ask(check, asked, question) => {
                let evidence = self.answer(id, asked, check, question);
                self.member(id)
                    .deliver(soon, Input::Answer(check, asked, evidence));
            }
            Action::Accuse(accused, hash, _) => {
                if !self.is_lost() {
                    self.member(accused).deliver(soon, Input::Accused(hash));
                }
            }
            Action::HandOver(successor) => self.log.leader = successor,
            Action::Alarm(_) => self.log.has_alarm |= self.log.leader != MemberId::NONE,
            Action::Stop(_) => self.member(id).end(soon),
            local => self.member(id).store(local),
        }
    }

    fn answer(
        &mut self,
        id: MemberId,
        asked: MemberId,
        check: Check,
        question: Question,
    ) -> Evidence {
        if asked != id && self.is_lost() {
            return Evidence::Silent;
        }
        let member = &self.members[&asked];
        let evidence = member
            .answer(question, asked == id)
            .unwrap_or_else(|| Evidence::Members(self.situation(asked).roles()));
        // An etcd that is in the middle of a compaction, once for each member.
        if check == Check::Etcd
            && member.is_etcd
            && std::mem::take(&mut self.member(id).meets_false_hash)
        {
            return Evidence::Hash(u32::MAX);
        }
        evidence
    }

    fn situation(&self, id: MemberId) -> Situation {
        let witness = |member: &Member| Witness {
            is_learner: member.is_learner,
            runs_etcd: if member.is_etcd {
                RunsEtcd::Yes
            } else {
                RunsEtcd::No
            },
            is_connected: member.process.is_some(),
        };
        let (log, process) = (self.log, self.members[&id].process.as_ref());
        let began = process.map_or(log, |process| process.began_at);
        let point = |revision| HashPoint {
            revision,
            compacted: revision - 1,
        };
        Situation {
            now: STEP * self.step,
            leader: log.leader,
            members: self
                .members
                .iter()
                .map(|(id, member)| (*id, witness(member)))
                .collect(),
            summarised: (log.starts > began.starts).then_some(LogIndex(log.starts)),
            newest: point(log.compactions + 1),
            compactions: (began.compactions + 1..=log.compactions)
                .rev()
                .map(point)
                .collect(),
            bytes: self.plan.bytes,
            has_alarm: log.has_alarm,
            ..Situation::default()
        }
    }

    fn may(&self, condition: MemberCondition, purpose: Purpose) -> bool {
        let ignored = self.mutant.filter(|(_, of)| *of == purpose);
        ignored
            .map_or(condition, |(doubt, _)| condition.without(doubt))
            .may(purpose)
    }

    fn is_troubled(&self) -> bool {
        self.plan.has_troubles && self.step < TROUBLED_STEPS
    }

    fn is_lost(&mut self) -> bool {
        self.is_troubled() && self.random.u32(..8) == 0
    }

    fn member(&mut self, id: MemberId) -> &mut Member {
        self.members.get_mut(&id).expect("the members never change")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_promises_hold() {
        // The single seeds have found faults.
        for seed in (0..40).chain([367, 778, 1055, 2971, 3503]) {
            run(seed, None, false).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        }
    }
}
