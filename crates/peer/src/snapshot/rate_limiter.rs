//! Limits the rate of outgoing snapshots while clients write. The fewer they write, the higher
//! is the limit, and without writes there is none.

use std::time::Duration;

/// Interval of measuring how much clients write.
const WINDOW: Duration = Duration::from_millis(50);
/// Minimum of applied entries in a window that counts as load. An idle cluster applies up to about
/// 80 entries a second, for leases and elections of its clients.
const ENTRIES_MIN: u64 = 5;
/// Number of windows over which the growth of the log is averaged.
const GROWTH_WINDOWS: f64 = 20.0;
/// A snapshot is sent at least this many times as fast as the log grows. The entries that must be
/// kept in the log for the receiver then need at most half as much space as the snapshot.
const GROWTH_FACTOR: f64 = 2.0;
/// Entries in a second from which on the lowest limit holds. Below, it grows in proportion.
const FULL_LOAD: f64 = 5000.0;
/// A timer would make a shorter wait much longer, so it is added to the next one.
const WAIT_MIN: Duration = Duration::from_millis(4);

/// Counters of the work of this member.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct WorkCounters {
    /// Index of the last entry applied.
    pub(super) applied: u64,
    /// Number of bytes written to the log.
    pub(super) logged: u64,
}

/// Distributes bytes evenly over time while clients write. Unused time is not made up for.
#[derive(Debug)]
pub(super) struct RateLimiter {
    /// The limit while clients write.
    bytes_per_second: f64,
    due: Duration,
    /// The counters at the beginning of the current window.
    window: Option<(Duration, WorkCounters)>,
    busy: bool,
    /// The growth of the log in bytes per second.
    growth: f64,
    /// Entries in a second, in the last window.
    load: f64,
}

impl RateLimiter {
    pub(super) fn new(bytes_per_second: u64) -> RateLimiter {
        RateLimiter {
            bytes_per_second: bytes_per_second as f64,
            due: Duration::ZERO,
            window: None,
            busy: true,
            growth: 0.0,
            load: FULL_LOAD,
        }
    }

    /// Returns how long to wait before sending `bytes` more.
    pub(super) fn wait(&mut self, bytes: usize, work: WorkCounters, now: Duration) -> Duration {
        self.measure(work, now);
        if !self.busy {
            self.due = now;
            return Duration::ZERO;
        }
        let wait = self.due.saturating_sub(now);
        let allowed = self.bytes_per_second * (FULL_LOAD / self.load).max(1.0);
        let rate = allowed.max(GROWTH_FACTOR * self.growth);
        self.due = self.due.max(now) + Duration::from_secs_f64(bytes as f64 / rate);
        if wait < WAIT_MIN {
            Duration::ZERO
        } else {
            wait
        }
    }

    /// At the end of each window, decides whether clients write, and updates the growth of the log.
    fn measure(&mut self, work: WorkCounters, now: Duration) {
        let (began, before) = *self.window.get_or_insert((now, work));
        let passed = now.saturating_sub(began);
        if passed < WINDOW {
            return;
        }
        let entries = work.applied.saturating_sub(before.applied);
        self.busy = entries >= ENTRIES_MIN;
        self.load = entries as f64 / passed.as_secs_f64();
        let logged = work.logged.saturating_sub(before.logged) as f64;
        let windows = passed.as_secs_f64() / WINDOW.as_secs_f64();
        let part = (windows / GROWTH_WINDOWS).min(1.0);
        self.growth += part * (logged / passed.as_secs_f64() - self.growth);
        self.window = Some((now, work));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn applied(applied: u64) -> WorkCounters {
        WorkCounters { applied, logged: 0 }
    }

    #[test]
    fn a_light_load_allows_more() {
        let mut limiter = RateLimiter::new(100);
        limiter.wait(0, applied(0), Duration::ZERO);
        limiter.wait(1000, applied(500), SECOND);
        assert_eq!(limiter.wait(0, applied(500), SECOND), SECOND);
    }

    #[test]
    fn bytes_are_distributed_while_clients_write() {
        let mut limiter = RateLimiter::new(100);
        assert_eq!(limiter.wait(50, applied(0), SECOND), Duration::ZERO);
        assert_eq!(limiter.wait(100, applied(10_000), SECOND), SECOND / 2);
        assert_eq!(limiter.wait(1, applied(20_000), SECOND * 2), SECOND / 2);
        // An unused minute is not made up for.
        assert_eq!(
            limiter.wait(100, applied(500_000), SECOND * 60),
            Duration::ZERO
        );
        assert_eq!(limiter.wait(100, applied(500_000), SECOND * 60), SECOND);
    }

    #[test]
    fn short_waits_add_up() {
        let mut limiter = RateLimiter::new(1000);
        let waits = [(); 6].map(|()| limiter.wait(1, applied(0), SECOND).as_millis());
        assert_eq!(waits, [0, 0, 0, 0, 4, 5]);
    }

    #[test]
    fn there_is_no_limit_without_writes() {
        let mut limiter = RateLimiter::new(100);
        assert_eq!(limiter.wait(100, applied(7), SECOND), Duration::ZERO);
        let unknown = limiter.wait(100, applied(7), SECOND);
        assert_eq!(unknown, SECOND, "nothing is known yet");
        assert_eq!(limiter.wait(100, applied(11), SECOND * 2), Duration::ZERO);
        assert_eq!(limiter.wait(100, applied(11), SECOND * 2), Duration::ZERO);
        // Clients begin to write: from the end of the window on, bytes wait again.
        assert_eq!(
            limiter.wait(100, applied(16_000), SECOND * 3),
            Duration::ZERO
        );
        assert_eq!(limiter.wait(100, applied(16_000), SECOND * 3), SECOND);
    }

    #[test]
    fn a_snapshot_is_faster_than_the_log_grows() {
        let mut limiter = RateLimiter::new(100);
        let work = |second: u64| WorkCounters {
            applied: 10_000 * second,
            logged: 1000 * second,
        };
        limiter.wait(0, work(0), Duration::ZERO);
        limiter.wait(0, work(1), SECOND);
        // The log grows by 1000 bytes per second, so the snapshot may use 2000.
        assert_eq!(limiter.wait(4000, work(2), SECOND * 2), Duration::ZERO);
        assert_eq!(limiter.wait(0, work(2), SECOND * 2), SECOND * 2);
    }
}
