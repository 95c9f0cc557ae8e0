//! Small clusters under random faults, each run repeatable from its seed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::rig::Rig;
use crate::{
    Action, DropReason, Input, LogIndex, PeerBody, Proposal, ProposalId, ReadId, Role, Term,
};

/// Messages that may wait for one member once the faults have ended.
const BACKLOG_MAX: usize = 50;

/// SplitMix64, which is good enough to choose the next operation.
pub(super) struct Dice(u64);

impl Dice {
    pub(super) fn new(seed: u64) -> Dice {
        Dice(seed)
    }

    pub(super) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let word = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }

    pub(super) fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }
}

/// Facts that must stay true once a member has seen them.
#[derive(Default)]
struct History {
    /// The committed entry of each index.
    entries: BTreeMap<LogIndex, (Term, Bytes)>,
    /// Current reads, with the highest index that any member had applied when the read was
    /// requested.
    reads: BTreeMap<ReadId, LogIndex>,
    asked: u64,
    answered: usize,
    proposed: u64,
    /// Proposals that a member has reported as dropped.
    dropped: BTreeSet<u64>,
    /// Number of proposals that were lost with a leader and proposed again.
    repeated: usize,
    installs: usize,
    /// Whether disks are lost.
    damages: bool,
    healed: usize,
}

impl History {
    /// Checks that members with equal applied indexes have equal states, also after restarts.
    fn check_applied(&mut self, rig: &Rig) {
        for member in rig.members.values() {
            let Some((index, term, payload)) = member.applied.last() else {
                continue;
            };
            let known = self
                .entries
                .entry(*index)
                .or_insert((*term, payload.clone()));
            assert_eq!(
                known,
                &(*term, payload.clone()),
                "members differ at {index}"
            );
        }
    }

    /// Checks that a dropped proposal was not applied anywhere. If it was lost with its leader,
    /// proposes it again.
    fn check_dropped(&mut self, rig: &mut Rig, id: u64, actions: &[Action]) {
        for action in actions {
            let Action::Dropped { ids, reason } = action else {
                continue;
            };
            self.dropped.extend(ids.iter().map(|id| id.0));
            self.check_proposals(rig);
            if *reason == DropReason::TermEnded {
                self.repeated += ids.len();
                self.dropped
                    .retain(|number| !ids.contains(&ProposalId(*number)));
                let again = ids.iter().map(|id| proposal(id.0)).collect();
                let actions = rig.input(id, Input::Propose(again));
                self.check_dropped(rig, id, &actions);
            }
        }
    }

    /// Checks that each proposal was applied at most once, and no dropped one.
    fn check_proposals(&self, rig: &Rig) {
        for member in rig.members.values() {
            let text = |payload: &Bytes| String::from_utf8(payload.to_vec()).ok()?.parse().ok();
            let applied = member.applied.iter().filter_map(|entry| text(&entry.2));
            let mut seen = BTreeSet::new();
            for number in applied {
                assert!(seen.insert(number), "{number} was applied twice");
                assert!(!self.dropped.contains(&number), "{number} was dropped");
            }
        }
    }

    fn highest(&self) -> LogIndex {
        self.entries.keys().next_back().copied().unwrap_or_default()
    }

    /// Checks that a read index is never below the highest index that was applied anywhere when the
    /// read was requested.
    fn check_reads(&mut self, actions: &[Action]) {
        for action in actions {
            if let Action::ReadReady { reads, index } = action {
                for read in reads {
                    let asked = self.reads.remove(read).expect("each read is answered once");
                    assert!(
                        *index >= asked,
                        "read {read:?} got {index}, but {asked} was applied before"
                    );
                    self.answered += 1;
                }
            }
        }
    }
}

fn proposal(number: u64) -> Proposal {
    Proposal::normal(ProposalId(number), number.to_string().into())
}

fn step(rig: &mut Rig, dice: &mut Dice, history: &mut History, faults: bool) {
    let ids = rig.ids();
    let id = ids[usize::try_from(dice.below(ids.len() as u64)).unwrap()];
    if !rig.is_up(id) {
        if rig.members[&id].is_damaged {
            recover(rig, dice, history, id);
        } else if dice.below(4) == 0 {
            rig.start(id);
        }
        return;
    }
    if rig.members[&id].core().is_recovering() && dice.below(20) == 0 {
        rig.tell_log_lost(id);
    }
    let inbox = rig.network.iter().filter(|message| message.to.0 == id);
    let actions = match dice.below(if faults { 40 } else { 36 }) {
        // Random steps send more than they deliver, and a growing delay would depose each leader.
        _ if !faults && inbox.count() > BACKLOG_MAX => deliver_one(rig, dice, id, faults),
        0..8 => rig.persist(id),
        8..14 => rig.apply(id),
        14..16 => rig.input(id, Input::Tick),
        16..19 => {
            history.proposed += 1;
            rig.input(id, Input::Propose(vec![proposal(history.proposed)]))
        }
        19 => {
            history.asked += 1;
            let read = ReadId(history.asked);
            history.reads.insert(read, history.highest());
            rig.input(id, Input::Read(read))
        }
        20 if dice.below(3) > 0 => {
            let mut actions = rig.fetch(id);
            actions.extend(rig.offer(id));
            actions
        }
        20 => rig.input(id, Input::Idle),
        21..36 => deliver_one(rig, dice, id, faults),
        36 => rig.input(
            id,
            Input::TransferLeader(Some(crate::MemberId(1 + dice.below(3)))),
        ),
        37 => match dice.below(5) {
            0 => rig.input(id, Input::TransferLeader(None)),
            1 => rig.input(id, Input::StepDown),
            2 => rig.input(id, Input::CampaignDue),
            3 => rig.input(id, Input::Connected(crate::MemberId(1 + dice.below(3)))),
            _ => rig.input(id, Input::Disconnected(crate::MemberId(1 + dice.below(3)))),
        },
        38 if dice.below(10) == 0 => {
            rig.crash(id);
            Vec::new()
        }
        38 if history.damages && dice.below(8) == 0 => {
            let doubted = |id: &u64| {
                let member = &rig.members[id];
                member.is_damaged || member.recovery_target.is_some()
            };
            if !ids.iter().any(doubted) {
                rig.damage(id);
            }
            Vec::new()
        }
        _ => {
            let lost = rig.messages_to(id);
            rig.report(&lost, false)
        }
    };
    let is_install = |action: &&Action| matches!(action, Action::InstallSnapshot(_));
    history.installs += actions.iter().filter(is_install).count();
    history.check_reads(&actions);
    history.check_dropped(rig, id, &actions);
    history.check_applied(rig);
}

/// Lets a damaged member ask the others, and start over once they have answered.
fn recover(rig: &mut Rig, dice: &mut Dice, history: &mut History, id: u64) {
    // Its earlier messages, and the responses to its requests, may still arrive much later.
    if let Some((term, until)) = rig.ask_others_for(id)
        && dice.below(4) == 0
    {
        rig.start_over_as_recovering(id, term, until);
        rig.tell_log_lost(id);
        history.healed += 1;
    }
}

/// Delivers any of the messages to the member, once, twice or not at all.
fn deliver_one(rig: &mut Rig, dice: &mut Dice, id: u64, faults: bool) -> Vec<Action> {
    let waiting: Vec<_> = (0..rig.network.len())
        .filter(|n| rig.network[*n].to == crate::MemberId(id))
        .collect();
    if waiting.is_empty() {
        return Vec::new();
    }
    let pick = if faults {
        dice.below(waiting.len() as u64)
    } else {
        0
    };
    let n = waiting[usize::try_from(pick).unwrap()];
    // A snapshot is a stream, so it arrives once or not at all.
    let is_state = matches!(rig.network[n].body, PeerBody::Snapshot(_));
    let message = if faults && dice.below(8) == 0 && !is_state {
        rig.network[n].clone()
    } else {
        rig.network.remove(n)
    };
    if faults && dice.below(12) == 0 {
        return rig.report(&[message], false);
    }
    let mut actions = rig.input(id, Input::Peer(message.clone()));
    actions.extend(rig.report(&[message], true));
    actions
}

/// Runs a cluster with faults. `cached_entry_bytes_max` limits the memory for the log of each
/// member.
fn run(seed: u64, members: &[u64], cached_entry_bytes_max: Option<u64>) -> History {
    run_with(History::default(), seed, members, cached_entry_bytes_max)
}

fn run_with(
    mut history: History,
    seed: u64,
    members: &[u64],
    cached_entry_bytes_max: Option<u64>,
) -> History {
    let mut dice = Dice::new(seed);
    let mut rig = Rig::default();
    rig.bootstrap(members, members);
    for id in members {
        rig.crash(*id);
        rig.member(*id).cached_entry_bytes_max = cached_entry_bytes_max;
        rig.member(*id).keeps_log = seed % 4 == 3;
        rig.start(*id);
    }
    for _ in 0..4000 {
        step(&mut rig, &mut dice, &mut history, true);
    }
    // The faults end, and all members must reach the same state.
    let lost = std::mem::take(&mut rig.network);
    rig.report(&lost, false);
    for id in rig.ids() {
        if !rig.is_up(id) && !rig.members[&id].is_damaged {
            rig.start(id);
        }
    }
    let before = history.highest();
    for _ in 0..12_000 {
        step(&mut rig, &mut dice, &mut history, false);
    }
    history.check_proposals(&rig);
    assert!(
        history.highest() > before,
        "seed {seed}: no progress after the faults"
    );
    let leads = |id: &u64| rig.members[id].core().soft_state().role == Role::Leader;
    assert!(members.iter().any(leads), "seed {seed}: no member leads");
    let recovering = |id: &&u64| rig.members[id].core().is_recovering();
    assert_eq!(
        members.iter().find(recovering),
        None,
        "seed {seed}: not healed"
    );
    history
}

/// Members lose their disks, one at a time, and recover with the same id.
fn run_damaged(seed: u64, members: &[u64], cached_entry_bytes_max: Option<u64>) -> usize {
    let history = History {
        damages: true,
        ..History::default()
    };
    run_with(history, seed, members, cached_entry_bytes_max).healed
}

/// covers: D-02, D-05, P-M-02, P-M-05, Q-20, P-KV-03, P-KV-09
#[test]
fn damaged_members_recover_and_nothing_is_lost() {
    let three: usize = (0..15)
        .map(|seed| run_damaged(seed, &[1, 2, 3], None))
        .sum();
    let forgetful = (0..15).map(|seed| run_damaged(seed, &[1, 2, 3], Some(300)));
    let five = (0..15).map(|seed| run_damaged(seed, &[1, 2, 3, 4, 5], None));
    let healed = [three, forgetful.sum(), five.sum()];
    assert!(healed.iter().all(|count| *count > 15), "{healed:?}");
}

#[test]
#[ignore = "more seeds: minutes"]
fn many_seeds_of_damage() {
    for seed in 100..500 {
        run_damaged(seed, &[1, 2, 3], None);
        run_damaged(seed, &[1, 2, 3], Some(300));
        run_damaged(seed, &[1, 2, 3, 4, 5], None);
    }
}

/// covers, P-KV-05, P-KV-08, P-KV-09, N-07
#[test]
fn three_members_agree_under_faults() {
    let histories: Vec<_> = (0..15).map(|seed| run(seed, &[1, 2, 3], None)).collect();
    assert!(histories.iter().all(|history| history.answered > 0));
    let repeated: usize = histories.iter().map(|history| history.repeated).sum();
    assert!(repeated > 50, "{repeated}");
}

#[test]
fn one_member_agrees_with_itself() {
    (0..10).for_each(|seed| drop(run(seed, &[1], None)));
}

#[test]
#[ignore = "1200 more seeds: seven minutes of one core without optimisation"]
fn many_seeds() {
    (100..700).for_each(|seed| drop(run(seed, &[1, 2, 3], None)));
    (100..700).for_each(|seed| drop(run(seed, &[1, 2, 3], Some(300))));
}

/// Members keep no entries in memory. So a member that misses a message needs a snapshot.
///
/// covers, N-09, P-KV-09
#[test]
fn members_without_entries_in_memory_agree_under_faults() {
    let histories: Vec<_> = (0..24)
        .map(|seed| run(seed, &[1, 2, 3], Some(300)))
        .collect();
    let installs: usize = histories.iter().map(|history| history.installs).sum();
    assert!(installs > 66, "{installs}");
}

///
#[test]
fn without_syncs_nothing_is_acknowledged() {
    for seed in 0..20 {
        let mut dice = Dice::new(seed);
        let mut rig = Rig::default();
        rig.bootstrap(&[1, 2, 3], &[1, 2, 3]);
        for _ in 0..6 {
            rig.ids().into_iter().for_each(|id| drop(rig.apply(id)));
        }
        let asked = 1 + dice.below(3);
        for _ in 0..2000 {
            let id = 1 + dice.below(3);
            let actions = match dice.below(5) {
                0 => rig.input(id, Input::Tick),
                1 if id != asked => rig.persist(id),
                2 => rig.apply(id),
                _ => deliver_one(&mut rig, &mut dice, id, false),
            };
            let promises = |action: &Action| match action {
                Action::Send(messages) => messages.iter().any(|message| {
                    use crate::PeerBody::{Accepted, Append, Vote, VoteResponse};
                    matches!(
                        message.body,
                        Vote { pre: false, .. }
                            | VoteResponse {
                                pre: false,
                                granted: true,
                                ..
                            }
                            | Append { .. }
                            | Accepted { .. }
                    )
                }),
                _ => false,
            };
            assert!(
                id != asked || !actions.iter().any(promises),
                "seed {seed}: {actions:?}"
            );
        }
    }
}
