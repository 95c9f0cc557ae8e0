//! The members of the cluster, and an operator who changes them.
//!
//! Changes go through the log as in production, one at a time, through any member. The operator is
//! careful: a machine is started once it is a member, and stopped once any member reports that it
//! was removed. A learner is promoted only when it has caught up. No change removes the majority
//! from members that have lost data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ferrod_node::{Proposal, ProposalId};
use ferrod_replica::to_conf_change;
use ferrod_store::{Member, MemberChange, Members};

use super::{Event, Judged, World};
use crate::host::Host;
use crate::host::process;
use crate::plan::Trouble;

/// Machines that are on, or soon may be.
const HOSTS_MAX: usize = 6;

/// The present members, and those that the operator wants to add.
#[derive(Default)]
pub(super) struct Roster {
    /// The last change that anyone has applied.
    index: u64,
    /// The members after it.
    members: Members,
    /// Machines that were to be added and may still be.
    wanted: BTreeSet<u64>,
    /// Members that were to be removed and may still be.
    unwanted: BTreeSet<u64>,
    /// Machines that are about to be turned off for ever.
    leaving: BTreeSet<u64>,
    /// The number of removals that each member has applied.
    removals_known: BTreeMap<u64, usize>,
    /// Learners that never start.
    absent: Vec<u64>,
    /// Ids that were given out to machines that came later, and to such learners.
    machines: u64,
    strangers: u64,
}

/// Ids of learners that never start are above this.
const STRANGERS: u64 = 100;

/// A member as the operator adds it.
pub(super) fn member(id: u64, is_learner: bool) -> Member {
    Member {
        id,
        peer_urls: vec![format!("http://member-{id}:2380")],
        is_learner,
        ..Member::default()
    }
}

impl Roster {
    fn is_voter(&self, id: u64) -> bool {
        let member = self.members.present.get(&id);
        member.is_some_and(|member| !member.is_learner)
    }

    fn is_learner(&self, id: u64) -> bool {
        let member = self.members.present.get(&id);
        member.is_some_and(|member| member.is_learner)
    }

    /// Voters if everything happens that was asked for.
    fn staying(&self) -> usize {
        let present = self.members.present.values();
        let staying = |id: &u64| !self.unwanted.contains(id);
        let voters = present.filter(|member| !member.is_learner);
        voters.map(|member| member.id).filter(staying).count()
    }
}

impl World {
    /// Voters that there are at least, whatever becomes of what was asked for.
    pub(super) fn voters_at_least(&self) -> usize {
        self.roster.staying()
    }

    /// Whether a sound voter other than `id` knows of all removals. If none does, they still wait for
    /// the vote of a machine that is gone.
    pub(super) fn others_know_removals(&self, id: u64) -> bool {
        let roster = &self.roster;
        self.hosts.values().any(|host| {
            let known = roster.removals_known.get(&host.id).copied().unwrap_or(0);
            let is_sound_voter = roster.is_voter(host.id) && !host.is_doubted();
            host.id != id && is_sound_voter && known == roster.members.removed.len()
        })
    }

    /// The operator wants something.
    ///
    /// covers: M-01, M-10
    pub(super) fn operate(&mut self) -> Judged {
        let Some(every) = self.plan.operates_every.filter(|_| self.troubled) else {
            return Ok(());
        };
        let ids: Vec<u64> = self.hosts.keys().copied().collect();
        let by = ids[self.rng.usize(0..ids.len())];
        let wish = match self.rng.u8(0..9) {
            0 => Some(self.change_strangers()),
            1 => Some(MemberChange::Update(member(by, false))),
            2..4 => self.add_machine(),
            4..7 => self.promote(),
            _ => self.remove(),
        };
        if let Some(change) = wish {
            self.propose_change(by, &change);
        }
        let next = self.draw_around(every);
        self.plan_at(next, Event::Operate);
        Ok(())
    }

    fn propose_change(&mut self, by: u64, change: &MemberChange) {
        let now = self.now;
        self.trace
            .note(now, [25, by, 0], || format!("{by} is asked for {change:?}"));
        let Some(process) = self.running(by) else {
            return;
        };
        let name = process.new_request();
        let change = to_conf_change(name, change);
        let proposal = Proposal::conf_change(ProposalId(name), &change);
        // A member that has stopped does not respond.
        let _stopped = process.executor.handle().propose(proposal);
        self.wake_node(by, now);
    }

    /// A learner that never starts comes or goes.
    fn change_strangers(&mut self) -> MemberChange {
        match self.roster.absent.pop() {
            Some(learner) => MemberChange::Remove(learner),
            None => {
                self.roster.strangers += 1;
                let learner = STRANGERS + self.roster.strangers;
                self.roster.absent.push(learner);
                MemberChange::Add(member(learner, true))
            }
        }
    }

    /// A new machine as a learner or, less carefully, as a voter.
    fn add_machine(&mut self) -> Option<MemberChange> {
        let id = match self.roster.wanted.first() {
            // Perhaps the first attempt was lost.
            Some(id) => *id,
            None if self.hosts.len() >= HOSTS_MAX => return None,
            None => {
                self.roster.machines += 1;
                self.plan.members + self.roster.machines
            }
        };
        self.roster.wanted.insert(id);
        let is_learner = self.rng.u8(0..3) != 0;
        Some(MemberChange::Add(member(id, is_learner)))
    }

    /// A learner gets its vote.
    fn promote(&mut self) -> Option<MemberChange> {
        let committed = self.invariants.committed();
        let is_ready = |host: &&Host| {
            let process = host.running.as_ref();
            self.roster.is_learner(host.id)
                && !host.is_doubted()
                && process.is_some_and(|process| 10 * process.applied >= 9 * committed)
        };
        let learner = self.hosts.values().find(is_ready)?.id;
        let voters = self.hosts.keys().copied();
        let voters: Vec<u64> = voters.filter(|id| self.roster.is_voter(*id)).collect();
        if let [only] = voters[..] {
            // It has read without asking anyone so far.
            self.lag(only, 2_000);
        }
        Some(MemberChange::Promote(learner))
    }

    /// A member goes for ever, if the others are enough.
    fn remove(&mut self) -> Option<MemberChange> {
        let present = self.roster.members.present.keys();
        let ids: Vec<u64> = present.copied().filter(|id| *id < STRANGERS).collect();
        let id = *ids.get(self.rng.usize(0..ids.len().max(1)))?;
        let mut staying = self.roster.staying();
        if self.roster.is_voter(id) && !self.roster.unwanted.contains(&id) {
            staying -= 1;
        }
        let stay = |host: &&Host| host.id != id && host.is_doubted();
        let doubted = self.hosts.values().filter(stay).count();
        if staying == 0 || doubted > (staying - 1) / 2 {
            return None;
        }
        self.roster.unwanted.insert(id);
        let others = self.roster.members.present.keys().copied();
        if let [last] = others.filter(|other| *other != id).collect::<Vec<_>>()[..] {
            // It will read without asking anyone, so it must first apply what the other one has.
            self.lag(last, 2_000);
        }
        Some(MemberChange::Remove(id))
    }

    /// A member has applied a change.
    pub(super) fn members_changed(&mut self, index: u64, members: Members) {
        let roster = &mut self.roster;
        if index <= roster.index {
            return;
        }
        self.counts.changes += 1;
        roster.index = index;
        let is_new = |id: &u64| members.present.contains_key(id);
        let arrived: Vec<u64> = roster.wanted.iter().copied().filter(is_new).collect();
        roster.wanted.retain(|id| !is_new(id));
        roster.unwanted.retain(is_new);
        roster.members = members;
        for id in arrived {
            self.turn_on(id);
        }
    }

    /// A member has applied a removal, and answers it unless it only learns. Some operators turn
    /// the machine off at once.
    pub(super) fn removals_answered(&mut self, by: u64, members: &Members) {
        let known = self.roster.removals_known.entry(by).or_default();
        *known = members.removed.len().max(*known);
        let answers = members.present.get(&by).is_none_or(|by| !by.is_learner);
        let hosts = self.hosts.keys().copied().filter(|_| answers);
        let gone: Vec<u64> = hosts.filter(|id| members.removed.contains(id)).collect();
        for id in gone {
            if self.roster.leaving.insert(id) {
                let longest = if self.rng.bool() { 2 } else { 2_000 };
                let at = self.draw(0, longest);
                self.plan_at(at, Event::TurnOff(id));
            }
        }
    }

    fn turn_on(&mut self, id: u64) {
        let (seed, sync) = (self.rng.u64(..), self.plan.sync_takes.clone());
        let host = Host::new(id, seed, Arc::clone(&self.clock), sync);
        host.create_log(process::wal_options(&self.plan), &[], &mut self.rng);
        self.hosts.insert(id, host);
        let at = self.draw(0, 1_000);
        self.plan_for(id, at, Event::Restart(id));
    }

    /// A machine is turned off for ever once any member has answered that it was removed.
    pub(super) fn turn_off(&mut self, id: u64) -> Judged {
        if !self.hosts.contains_key(&id) {
            return Ok(());
        }
        self.trace
            .note(self.now, [26, id, 0], || format!("{id} is turned off"));
        self.hang_up(id);
        self.hosts.remove(&id);
        self.network.lose_inbound(id);
        self.tell_leader_gone(id);
        if self.troubled && self.rng.bool() {
            // The wrong plug was pulled too.
            self.cause(Trouble::PowerLossOfAll, id);
        }
        Ok(())
    }
}
