//! Leases that end at a time of day, whichever member leads by then.
//!
//! An ordinary lease begins anew with each leader. For a dated one, the leader notes in the log
//! when it was last granted or renewed, and later leaders count from there. The note is a
//! checkpoint, so every member can apply it:
//!
//! ```text
//! id:    0 | 22 bits that follow from the others | 1 bit for the caller | 40 bits: number
//! stamp: ttl + (time of the renewal - number) mod period
//! ```
//!
//! An ordinary checkpoint is below the time to live, and a stamp never is. A leader that does not
//! know stamps takes one for the remaining time, so it ends the lease late, but never early. It
//! also clears the stamp when it renews the lease. To keep the delay short, the number of a new
//! lease makes its first stamp small, and the period limits all later ones.
//!
//! A stamp stands for the latest time that fits it. After an outage of more than a period this is
//! not the true one, and the lease lives for at most one more time to live.
//!
//! Times are seconds since 1970.

use crate::{LeaseId, Ttl};

const NUMBER_BITS: u32 = 40;
const FLAG: u64 = 1 << NUMBER_BITS;
const CHECK_SHIFT: u32 = NUMBER_BITS + 1;

/// How far the clock of a leader may be behind that of the leader before it.
const BEHIND_MAX: i64 = 60;
/// The shortest outage after the end of a lease that a stamp can tell.
const OUTAGE_MIN: i64 = 300;
/// The clock of the leader may be a little behind that of the member which makes an id.
const HEAD_START: i64 = 1;

/// Returns the id for a dated lease that begins `now`. [`is_flagged`] returns `flag` for it.
#[must_use]
pub fn new_id(random: u64, ttl: Ttl, now: i64, flag: bool) -> LeaseId {
    let period = period(ttl).cast_unsigned();
    let phase = (now - HEAD_START).rem_euclid(period.cast_signed());
    let number = random % (FLAG / period) * period + phase.cast_unsigned();
    with_check(number | if flag { FLAG } else { 0 })
}

/// Whether an id is that of a dated lease. One in four million random ids is, too.
#[must_use]
pub fn is_dated(id: LeaseId) -> bool {
    with_check(id.0.cast_unsigned() % (1 << CHECK_SHIFT)) == id
}

/// Whether this is a dated lease whose id was made with the flag.
#[must_use]
pub fn is_flagged(id: LeaseId) -> bool {
    is_dated(id) && id.0.cast_unsigned() & FLAG != 0
}

/// The checkpoint which says that a lease ends at `end`; `None` if its time to live is centuries.
#[must_use]
pub fn stamp(id: LeaseId, ttl: Ttl, end: i64) -> Option<Ttl> {
    let phase = (end - ttl.seconds() - number(id)).rem_euclid(period(ttl));
    Ttl::new(ttl.seconds() + phase, 0).ok()
}

/// The time that a lease has left at `now` by its checkpoint; `None` if that is no stamp.
#[must_use]
pub fn remaining(id: LeaseId, ttl: Ttl, checkpoint: Ttl, now: i64) -> Option<Ttl> {
    let phase = checkpoint.seconds() - ttl.seconds();
    if !is_dated(id) || !(0..period(ttl)).contains(&phase) {
        return None;
    }
    let age = (now + BEHIND_MAX - number(id) - phase).rem_euclid(period(ttl)) - BEHIND_MAX;
    Ttl::new(ttl.seconds() - age.max(0), 0).ok()
}

fn period(ttl: Ttl) -> i64 {
    2 * ttl.seconds() + BEHIND_MAX + OUTAGE_MIN
}

fn number(id: LeaseId) -> i64 {
    id.0.rem_euclid(FLAG.cast_signed())
}

/// The highest bit of the check is set, so that no small id that a client chooses is dated.
fn with_check(low: u64) -> LeaseId {
    let check = (low + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (CHECK_SHIFT + 2);
    LeaseId((1 << 62 | check << CHECK_SHIFT | low).cast_signed())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NOW: i64 = 1_800_000_000;

    fn ttl(seconds: i64) -> Ttl {
        Ttl::new(seconds, 0).unwrap()
    }

    proptest! {
        /// covers: P-L-01
        #[test]
        fn a_stamp_gives_the_remaining_time_and_never_less(
            random: u64,
            flag: bool,
            seconds in 1..100_000i64,
            renewed in 0..1_000_000i64,
            passed in prop_oneof![-BEHIND_MAX..OUTAGE_MIN, 0..1_000_000i64],
        ) {
            let id = new_id(random, ttl(seconds), NOW, flag);
            prop_assert!(is_dated(id) && is_flagged(id) == flag);
            let stamp = stamp(id, ttl(seconds), NOW + renewed + seconds).unwrap();
            prop_assert!((0..=renewed + HEAD_START).contains(&(stamp.seconds() - seconds)));
            let left = remaining(id, ttl(seconds), stamp, NOW + renewed + passed).unwrap();
            let truly = (seconds - passed).clamp(0, seconds);
            match passed < 2 * seconds + OUTAGE_MIN {
                true => prop_assert_eq!(left.seconds(), truly),
                false => prop_assert!((truly..=seconds).contains(&left.seconds())),
            }
        }
    }

    #[test]
    fn other_leases_and_checkpoints_are_not_dated() {
        let dated = new_id(7, ttl(20), NOW, false);
        assert_eq!(remaining(dated, ttl(20), ttl(19), NOW), None);
        assert_eq!(remaining(LeaseId(7), ttl(20), ttl(21), NOW), None);
        let others = (-100_000..100_000).chain([i64::MIN, i64::MAX, dated.0 + 1]);
        assert_eq!(others.filter(|id| is_dated(LeaseId(*id))).count(), 0);
        let longest = new_id(u64::MAX, Ttl::MAX, NOW, false);
        assert!(is_dated(longest));
        assert_eq!(stamp(longest, Ttl::MAX, NOW + Ttl::MAX.seconds()), None);
    }
}
