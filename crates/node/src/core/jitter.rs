//! Election timeouts, computed from seed, member and term, so that runs can be repeated.
//!
//! raft-rs draws a new timeout from a thread-local generator whenever the role or the term changes.
//! The core overwrites it after each call.

/// Returns the number of ticks until an election, in `[election_ticks, 2 * election_ticks)`.
pub(super) fn election_timeout(
    seed: u64,
    member: u64,
    term: u64,
    campaigns: u64,
    election_ticks: u32,
) -> usize {
    let ticks = u64::from(election_ticks);
    let timeout = ticks + hash(seed, [member, term, campaigns]) % ticks;
    usize::try_from(timeout).expect("twice a u32 fits")
}

/// Time between the first tries of two members, in thousandths: enough for an election.
const TURN: u32 = 400;

/// Delay before the first attempt to replace the leader of `term`, in thousandths below 1500. All
/// candidates compute the same order and take turns, so that no vote is split.
pub(super) fn first_campaign_delay(
    seed: u64,
    member: u64,
    term: u64,
    others: impl Iterator<Item = u64>,
    is_avoided: impl Fn(u64) -> bool,
) -> u32 {
    // The seed is not used here, because it differs between members. The order differs between
    // terms, because the first member may be the slowest.
    let place = |member| (is_avoided(member), hash(term, [member, 0, 0]));
    let before = others.filter(|other| place(*other) < place(member));
    let turn = u32::try_from(before.count()).unwrap_or(u32::MAX).min(3);
    // The other members must also have noticed that the leader is gone.
    turn * TURN + 50 + draw(seed, [member, term, 0], 100)
}

/// Delay before attempt number `tries` to replace a lost leader, in thousandths: `[500, 1500)`,
/// because a response may still arrive.
pub(super) fn next_campaign_delay(seed: u64, member: u64, term: u64, tries: u32) -> u32 {
    500 + draw(seed, [member, term, u64::from(tries)], 1000)
}

/// Makes the result differ from the timeouts of the same term.
fn draw(seed: u64, words: [u64; 3], below: u32) -> u32 {
    let draw = hash(!seed, words) % u64::from(below);
    u32::try_from(draw).expect("below a u32")
}

fn hash(seed: u64, words: [u64; 3]) -> u64 {
    words.into_iter().fold(seed, |hash, word| mix(hash ^ word))
}

/// The finalizer of SplitMix64: every input bit changes about half of the output.
fn mix(word: u64) -> u64 {
    let word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn covers_the_range_and_repeats() {
        let draw = |member, campaigns| election_timeout(7, member, 5, campaigns, 10);
        let seen: BTreeSet<_> = (0..1000).map(|campaigns| draw(1, campaigns)).collect();
        assert_eq!(seen, (10..20).collect());
        assert_eq!(draw(1, 3), draw(1, 3));
        assert!((0..20).any(|campaigns| draw(1, campaigns) != draw(2, campaigns)));
    }

    #[test]
    fn each_member_has_its_turn_to_replace_a_leader() {
        let mut first = BTreeSet::new();
        for term in 0..100 {
            let delay = |member| {
                let others = (1..=4).filter(|other| *other != member);
                (
                    first_campaign_delay(member, member, term, others, |_| false),
                    member,
                )
            };
            let mut delays = [1, 2, 3, 4].map(delay);
            delays.sort_unstable();
            let apart = |pair: &[(u32, u64)]| pair[1].0 - pair[0].0 > TURN / 2;
            assert!(delays.windows(2).all(apart), "{delays:?}");
            assert!(delays[0].0 < 150 && delays[3].0 < 1500, "{delays:?}");
            first.insert(delays[0].1);
        }
        assert_eq!(first.len(), 4, "not always the same");
    }
}
