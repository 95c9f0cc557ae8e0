//! How a member that has lost its log may start again. The answers of the other members decide
//! that.
//!
//! `docs/internals/recovery.md` explains why all undamaged voters must answer, and in this order.

use std::collections::BTreeSet;

use ferrod_env::{Mutant, mutated};

use crate::{LogIndex, MemberId, Term};

/// Minimum number of voters for a recovery. With fewer, there is no quorum without the member that
/// has lost its log.
pub const RECOVERY_VOTERS_MIN: usize = ferrod_raftlog::RECOVERY_VOTERS_MIN;

/// A voter's answer to a recovering member. Term and removals never decrease, so an old answer is
/// still a lower limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterStatus {
    /// The voter.
    pub member: MemberId,
    /// Its term.
    pub term: Term,
    /// Number of removed members that it knew when it read its term. It ignores the messages of all
    /// of them.
    pub removals: u64,
    /// Set if it leads.
    pub confirmed: Option<ConfirmedLeader>,
}

/// The answer of a leader, which a majority has confirmed after the request arrived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfirmedLeader {
    /// The end of its log.
    pub last: LogIndex,
    /// The voters, as far as the leader has applied the log.
    pub voters: Vec<MemberId>,
}

/// The term in which a member without its log may start again, and the index up to which it
/// recovers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecoveryPlan {
    /// The term of its new log. It has neither voted nor acknowledged entries in a higher one.
    pub floor: Term,
    /// When it has applied this index, it may vote again: it has not acknowledged any committed
    /// entry above.
    pub until: LogIndex,
}

/// Why a member without its log cannot start again yet.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CannotRecover {
    /// There is no leader, or no majority confirms it.
    #[error("there is no leader that a majority confirms")]
    NoLeader,
    /// There are so few voters that the others are no quorum.
    #[error("a cluster of {0} voters has no quorum without this member")]
    TooFew(usize),
    /// So many voters have lost their logs that the others are no quorum.
    #[error("a cluster of {voters} voters has no quorum without the damaged ones: {}", list(.waiting))]
    TooManyWait {
        /// The damaged voters, including this one.
        waiting: Vec<MemberId>,
        /// Number of all voters.
        voters: usize,
    },
    /// These voters have not answered. One of them may be a candidate that has the forgotten vote.
    #[error("voters do not answer: {}", list(.0))]
    Silent(Vec<MemberId>),
    /// These voters do not know all removals yet, so they accept messages of removed members. One
    /// of those may be a candidate that has the forgotten vote.
    #[error("voters do not know all removals yet: {}", list(.0))]
    Behind(Vec<MemberId>),
}

fn list(members: &[MemberId]) -> String {
    let names: Vec<_> = members.iter().map(MemberId::to_string).collect();
    names.join(", ")
}

impl RecoveryPlan {
    /// Makes the plan for `member` from the answers of the others.
    ///
    /// `waiting` are other damaged members, which do not run a core either. They must have
    /// confirmed this after the last run of `member` had ended, and the other members must have
    /// given their `answers` after that.
    ///
    /// # Errors
    /// [`CannotRecover`]. Try again later.
    pub fn from_answers(
        member: MemberId,
        waiting: &[MemberId],
        answers: &[VoterStatus],
    ) -> Result<RecoveryPlan, CannotRecover> {
        let leaders = answers
            .iter()
            .filter_map(|status| Some((status, status.confirmed.as_ref()?)));
        let (of_leader, leader) = leaders
            .max_by_key(|(status, _)| status.term)
            .ok_or(CannotRecover::NoLeader)?;
        let voters: BTreeSet<_> = leader.voters.iter().copied().collect();
        let answered: BTreeSet<_> = answers.iter().map(|status| status.member).collect();
        let is_damaged = |id: &MemberId| *id == member || waiting.contains(id);
        let missing = voters.difference(&answered).copied();
        let (damaged, silent): (Vec<_>, Vec<_>) = missing.partition(is_damaged);
        check_quorum(voters.len(), damaged)?;
        if !silent.is_empty() {
            return Err(CannotRecover::Silent(silent));
        }
        let is_behind = |status: &&VoterStatus| {
            voters.contains(&status.member) && status.removals < of_leader.removals
        };
        let behind: Vec<_> = answers.iter().filter(is_behind).map(|s| s.member).collect();
        if !behind.is_empty() {
            return Err(CannotRecover::Behind(behind));
        }
        let floor = answers.iter().map(|status| status.term).max();
        Ok(RecoveryPlan {
            floor: floor
                .filter(|_| !mutated(Mutant::RecoveryWithoutTermFloor))
                .unwrap_or_default(),
            until: if mutated(Mutant::RecoveryEndsAtOnce) {
                LogIndex::ZERO
            } else {
                leader.last
            },
        })
    }
}

/// Whether the voters that are not damaged are a quorum.
fn check_quorum(voters: usize, damaged: Vec<MemberId>) -> Result<(), CannotRecover> {
    if voters - damaged.len() > voters / 2 {
        return Ok(());
    }
    Err(match damaged.len() {
        1 => CannotRecover::TooFew(voters),
        _ => CannotRecover::TooManyWait {
            waiting: damaged,
            voters,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follower(member: u64, term: u64) -> VoterStatus {
        VoterStatus {
            member: MemberId(member),
            term: Term(term),
            removals: 0,
            confirmed: None,
        }
    }

    fn leader(member: u64, term: u64, last: u64, voters: &[u64]) -> VoterStatus {
        let voters = voters.iter().copied().map(MemberId).collect();
        let last = LogIndex(last);
        VoterStatus {
            confirmed: Some(ConfirmedLeader { last, voters }),
            ..follower(member, term)
        }
    }

    fn plan(answers: &[VoterStatus]) -> Result<(u64, u64), CannotRecover> {
        plan_while_waiting(&[], answers)
    }

    /// Makes a plan while other members wait, too.
    fn plan_while_waiting(
        waiting: &[u64],
        answers: &[VoterStatus],
    ) -> Result<(u64, u64), CannotRecover> {
        let waiting: Vec<_> = waiting.iter().copied().map(MemberId).collect();
        let recovery = RecoveryPlan::from_answers(MemberId(1), &waiting, answers)?;
        Ok((recovery.floor.0, recovery.until.0))
    }

    /// covers: D-02, P-M-02
    #[test]
    fn a_leader_and_all_other_voters_are_needed() {
        let voters = [1, 2, 3, 4, 5];
        let all = [
            leader(2, 7, 40, &voters),
            follower(3, 7),
            follower(4, 7),
            follower(5, 7),
        ];
        assert_eq!(plan(&all), Ok((7, 40)));
        // A majority without this member is not enough, because the missing voter may have its
        // vote.
        let silent = plan(&all[..3]);
        assert_eq!(silent, Err(CannotRecover::Silent(vec![MemberId(5)])));
        assert_eq!(silent.unwrap_err().to_string(), "voters do not answer: 5");
        assert_eq!(plan(&all[1..]), Err(CannotRecover::NoLeader));
        assert_eq!(plan(&[]), Err(CannotRecover::NoLeader));
        // A learner need not answer, and its damage does not matter.
        let answers = [leader(2, 7, 40, &[2, 3]), follower(3, 7)];
        assert_eq!(plan(&answers), Ok((7, 40)));
    }

    /// covers: D-02, Q-20
    #[test]
    fn the_highest_term_counts_and_the_latest_leader() {
        let voters = [1, 2, 3];
        assert_eq!(
            plan(&[leader(2, 7, 40, &voters), follower(3, 9)]),
            Ok((9, 40))
        );
        let answers = [leader(2, 7, 99, &voters), leader(3, 8, 41, &voters)];
        assert_eq!(plan(&answers), Ok((8, 41)));
    }

    /// covers: D-02
    #[test]
    fn two_voters_cannot_recover() {
        let answers = [leader(2, 7, 40, &[1, 2])];
        assert_eq!(plan(&answers), Err(CannotRecover::TooFew(2)));
    }

    /// covers: D-02, P-M-02
    #[test]
    fn damaged_members_do_not_wait_for_each_other() {
        let voters = [1, 2, 3, 4, 5];
        let sound = [leader(2, 7, 40, &voters), follower(3, 8), follower(4, 7)];
        assert_eq!(plan_while_waiting(&[5], &sound), Ok((8, 40)));
        // All members that do not wait must still answer.
        let silent = Err(CannotRecover::Silent(vec![MemberId(4)]));
        assert_eq!(plan_while_waiting(&[5], &sound[..2]), silent);
        let without_leader = plan_while_waiting(&[2, 5], &sound[1..]);
        assert_eq!(without_leader, Err(CannotRecover::NoLeader));
        // A member that has started over since then must answer like any other.
        let mut begun = sound.to_vec();
        begun.push(follower(5, 9));
        assert_eq!(plan_while_waiting(&[5], &begun), Ok((9, 40)));
        // A recovering learner delays no voter.
        let answers = [leader(2, 7, 40, &[1, 2, 3]), follower(3, 7)];
        assert_eq!(plan_while_waiting(&[6], &answers), Ok((7, 40)));
    }

    /// covers: D-02, P-M-02
    #[test]
    fn a_voter_that_accepts_removed_members_must_answer_again() {
        let removals = |status: VoterStatus, removals| VoterStatus { removals, ..status };
        let voters = [1, 2, 3];
        let mut answers = [
            removals(leader(2, 7, 40, &voters), 2),
            removals(follower(3, 7), 1),
            // A learner has no vote.
            follower(4, 7),
        ];
        let error = plan(&answers).unwrap_err();
        assert_eq!(error, CannotRecover::Behind(vec![MemberId(3)]));
        let text = "voters do not know all removals yet: 3";
        assert_eq!(error.to_string(), text);
        // A voter may know a removal that the leader has not applied yet.
        answers[1].removals = 3;
        assert_eq!(plan(&answers), Ok((7, 40)));
    }

    /// covers: D-02, P-M-02
    #[test]
    fn more_than_a_minority_cannot_be_missing() {
        let four = [leader(2, 7, 40, &[1, 2, 3, 4]), follower(3, 7)];
        let error = plan_while_waiting(&[4], &four).unwrap_err();
        let waiting = vec![MemberId(1), MemberId(4)];
        assert_eq!(error, CannotRecover::TooManyWait { waiting, voters: 4 });
        let text = "a cluster of 4 voters has no quorum without the damaged ones: 1, 4";
        assert_eq!(error.to_string(), text);
        // A learner may be damaged in addition to these.
        let answers = [leader(2, 7, 40, &[2, 3, 4]), follower(3, 7)];
        assert_eq!(plan_while_waiting(&[4], &answers), Ok((7, 40)));
    }
}
