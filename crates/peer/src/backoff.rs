//! Pauses between attempts to connect.

use std::time::Duration;

const FIRST: Duration = Duration::from_millis(20);
/// A founder listens for this long, also to earlier releases, so it must not change.
pub(crate) const LONGEST: Duration = Duration::from_secs(1);

/// Exponential backoff with a limit. Each pause is shortened at random by up to half, so that
/// members that lost their connections together do not reconnect together.
#[derive(Debug)]
pub(crate) struct Backoff {
    attempts: u32,
    random: u64,
}

impl Backoff {
    /// Begins with the shortest pause. Different seeds result in different pauses.
    pub(crate) fn new(seed: u64) -> Backoff {
        Backoff {
            attempts: 0,
            // Without the multiplication, small seeds would begin with equal pauses.
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
        }
    }

    /// Returns the next pause. The first one after a reset is very short.
    pub(crate) fn next(&mut self) -> Duration {
        let full = match self.attempts {
            0 => Duration::from_millis(2),
            attempts => LONGEST.min(FIRST * (1 << (attempts - 1).min(10))),
        };
        self.attempts = self.attempts.saturating_add(1);
        full / 2 + full.mul_f64(self.fraction() / 2.0)
    }

    /// Begins again with the shortest pause, after a connection that was accepted.
    pub(crate) fn reset(&mut self) {
        self.attempts = 0;
    }

    /// A random number from 0 to 1 by xorshift, which is good enough here.
    fn fraction(&mut self) -> f64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        (self.random >> 11) as f64 / (1u64 << 53) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_a_limit_and_begin_again() {
        let mut backoff = Backoff::new(7);
        assert!(backoff.next() <= Duration::from_millis(2));
        let pauses: Vec<Duration> = (0..20).map(|_| backoff.next()).collect();
        assert!(pauses.iter().all(|pause| *pause <= LONGEST));
        assert!(pauses[19] >= LONGEST / 2);
        assert!(pauses[0] <= FIRST);
        backoff.reset();
        assert!(backoff.next() <= Duration::from_millis(2));
        assert_ne!(Backoff::new(1).next(), Backoff::new(99).next());
    }
}
