//! Delays a process that loses its data again and again: each admission costs a copy of the store.

use std::collections::BTreeMap;
use std::time::Duration;

const DELAY_MIN: Duration = Duration::from_secs(5);
const DELAY_MAX: Duration = Duration::from_secs(600);
/// A name that was not replaced for this long begins anew.
const FORGET_AFTER: Duration = DELAY_MAX.saturating_mul(2);

/// The recent replacements, by name.
#[derive(Debug, Default)]
pub(super) struct BackOff(BTreeMap<String, Replacement>);

#[derive(Debug)]
struct Replacement {
    at: Duration,
    /// The least time between the last admission and the next.
    delay: Duration,
    admit_at: Duration,
}

impl BackOff {
    pub(super) fn note_replaced(&mut self, name: &str, now: Duration) {
        self.0.retain(|_, last| now < last.at + FORGET_AFTER);
        let (delay, from) = self.0.get(name).map_or((Duration::ZERO, now), |last| {
            ((last.delay * 2).clamp(DELAY_MIN, DELAY_MAX), last.admit_at)
        });
        let admit_at = (from + delay).clamp(now, now + DELAY_MAX);
        self.0.insert(
            name.to_owned(),
            Replacement {
                at: now,
                delay,
                admit_at,
            },
        );
    }

    pub(super) fn delays(&self, name: &str, now: Duration) -> bool {
        self.0.get(name).is_some_and(|last| now < last.admit_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_a_limit_and_is_forgotten() {
        let (mut back_off, mut now) = (BackOff::default(), 0);
        let delays = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 500, 1200, 0].map(|lifetime| {
            now += lifetime;
            back_off.note_replaced("m1", Duration::from_secs(now));
            assert!(!back_off.delays("m2", Duration::from_secs(now)));
            let is_over = |delay: &u64| !back_off.delays("m1", Duration::from_secs(now + delay));
            let delay = (0..1000).find(is_over).unwrap();
            now += delay;
            delay
        });
        assert_eq!(
            delays,
            [0, 5, 10, 20, 40, 80, 160, 320, 600, 600, 100, 0, 5]
        );
    }
}
