//! What a seed chooses: the members, and which of them are wrong.

use std::collections::BTreeMap;

use fastrand::Rng;
use ferrod_node::MemberId;
use ferrod_replica::internal::referee::Began;

use super::member::{Member, State};

/// So few bytes stall no leader.
pub(super) const TINY_BYTES: u64 = 1 << 10;

/// How members have come to differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    /// Any but one, each in its own way.
    Rot,
    /// A minority, in the same way.
    SameBug,
    /// Any but one have only the log of a restored cluster.
    Restore,
}

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) fault: Fault,
    /// Whether members crash and stay away, and messages are lost.
    pub(super) has_troubles: bool,
    /// Whether the right members are a majority, both of the voters and of all.
    pub(super) has_right_majority: bool,
    pub(super) wants_alarms: bool,
    pub(super) bytes: u64,
}

impl Plan {
    pub(super) fn draw(random: &mut Rng) -> (Plan, BTreeMap<MemberId, Member>) {
        let fault = pick(
            random,
            [Fault::None, Fault::Rot, Fault::SameBug, Fault::Restore],
        );
        let voters = pick(random, [1, 2, 3, 3, 3, 4, 5, 5]);
        let count = voters + pick(random, [0, 0, 1]);
        let is_mixed = fault != Fault::Restore && random.bool();
        // With the right revision, only a hash shows the difference.
        let revision = |random: &mut Rng| State::RIGHT.revision + random.i64(-1..=1);
        let (of_bug, surely_right) = (
            State {
                revision: revision(random),
                keys: 1,
            },
            random.u32(1..=count),
        );
        let mut members = BTreeMap::new();
        for number in 1..=count {
            let state = match fault {
                _ if number == surely_right => State::RIGHT,
                Fault::Rot if random.u32(..3) == 0 => State {
                    revision: revision(random),
                    keys: number,
                },
                Fault::SameBug if 2 * number < voters => of_bug,
                Fault::Restore if random.u32(..4) > 0 => State {
                    revision: 1,
                    keys: 1,
                },
                _ => State::RIGHT,
            };
            let known = if fault == Fault::Restore && state == State::RIGHT {
                Began::Restored
            } else {
                Began::Empty
            };
            let member = Member {
                is_learner: number > voters,
                is_etcd: is_mixed && random.bool(),
                began: pick(random, [known, known, Began::Unknown]),
                state,
                meets_false_hash: random.bool(),
                ..Member::default()
            };
            members.insert(MemberId(number.into()), member);
        }
        let right = || members.values().filter(|member| member.is_right());
        let right_voters = right().filter(|member| !member.is_learner).count();
        let plan = Plan {
            fault,
            has_troubles: random.u32(..4) > 0,
            has_right_majority: 2 * right().count() > members.len()
                && 2 * right_voters > voters as usize,
            wants_alarms: random.u32(..5) == 0,
            bytes: pick(random, [TINY_BYTES, 10 << 20, 100 << 20]),
        };
        (plan, members)
    }
}

fn pick<T: Copy, const N: usize>(random: &mut Rng, choices: [T; N]) -> T {
    choices[random.usize(..N)]
}
