//! The same directories without a members file. A restore then keeps all IDs, and only the refusals of its peers
//! can stop a member. A refusal counts whenever it comes, so each set of running machines stands for all orders.

use anyhow::{Result, ensure};
use ferrod_recovery::internal::Accusation;

use super::{Kind, SPARE};

pub(super) fn play(kinds: [Kind; 4], rule: fn(Accusation) -> bool) -> Result<()> {
    let kinds = kinds.map(|kind| match kind {
        Kind::Late | Kind::Half => Kind::Current,
        Kind::RestoredWithBump => Kind::Restored,
        kind => kind,
    });
    for (running, is_restored_alone) in (0..16).flat_map(|set| [(set, false), (set, true)]) {
        let running = Vec::from_iter((0..4).filter(|at| running & (1 << at) != 0));
        for &at in &running {
            let own = kinds[at];
            let is_alone = own == Kind::Recovered || (own == Kind::Restored && is_restored_alone);
            let knows = |peer: usize| !is_alone && (own != Kind::Restored || peer != SPARE);
            let accusers = Vec::from_iter(
                running
                    .iter()
                    .copied()
                    .filter(|peer| *peer != at && accuses(kinds[*peer], own)),
            );
            let stops = accusers.iter().any(|peer| {
                // A caller of which no start is known passes for one of the same history.
                rule(Accusation {
                    is_by_stranger: !knows(*peer),
                    may_cross_restore: own == Kind::Restored && knows(*peer),
                    accusers: accusers
                        .iter()
                        .filter(|it| knows(**it) && **it != SPARE)
                        .count(),
                    voters: if is_alone { 1 } else { 3 },
                })
            });
            let voters_with = |kind| {
                running
                    .iter()
                    .filter(|it| **it != SPARE && kinds[**it] == kind)
                    .count()
            };
            let is_given_up = own == Kind::Current && kinds.contains(&Kind::Recovered);
            let has_majority = is_alone
                || (matches!(own, Kind::Current | Kind::Restored) && voters_with(own) >= 2);
            ensure!(
                !stops || !has_majority || is_given_up,
                "m{at} of a majority is stopped while {running:?} run"
            );
            let may_lose_writes = !is_alone
                && matches!(own, Kind::OldCopy | Kind::Empty | Kind::Restored)
                && voters_with(Kind::Current) >= 2;
            ensure!(
                stops || !may_lose_writes,
                "m{at} votes without its writes while {running:?} run"
            );
        }
    }
    Ok(())
}

/// Whether a member with one kind of directory calls the other removed, wiped or rolled back.
fn accuses(peer: Kind, own: Kind) -> bool {
    match peer {
        Kind::Recovered => own != Kind::Stray,
        Kind::Current => matches!(own, Kind::OldCopy | Kind::Empty | Kind::Restored),
        Kind::OldCopy => matches!(own, Kind::Empty | Kind::Restored),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_that_believes_a_stranger_is_found() {
        let kinds = [Kind::Restored, Kind::Current, Kind::Empty, Kind::Empty];
        assert!(play(kinds, Accusation::stops).is_ok());
        assert!(
            play(kinds, |it| Accusation {
                is_by_stranger: false,
                ..it
            }
            .stops())
            .is_err()
        );
    }
}
