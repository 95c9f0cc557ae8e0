//! Periodic timers that fire together. This only connects the crates of ferrod, and any release may
//! change it.
//!
//! Waking a thread costs far more than the checks of an idle member. So their timers all count from
//! one instant, and those whose periods divide each other share their wake-ups.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::{Instant, Interval, MissedTickBehavior};

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The next beat, which is at most `period` away.
#[must_use]
pub fn next(period: Duration) -> Instant {
    latest(period) + period
}

/// Waits for the next beat.
pub async fn wait(period: Duration) {
    tokio::time::sleep_until(next(period)).await;
}

/// Ticks at once, and then with each beat. Missed ones are skipped.
///
/// # Panics
/// If `period` is zero.
#[must_use]
pub fn interval(period: Duration) -> Interval {
    let mut ticks = tokio::time::interval_at(latest(period), period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

fn latest(period: Duration) -> Instant {
    let (origin, now) = (*ORIGIN, Instant::now());
    let since = now.saturating_duration_since(origin).as_nanos() % period.as_nanos().max(1);
    now - Duration::from_nanos(since as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn timers_that_begin_at_different_times_share_their_beats() {
        const PERIOD: Duration = Duration::from_millis(10);
        let first = next(PERIOD);
        assert!(first <= Instant::now() + PERIOD);
        wait(PERIOD).await;
        let mut ticks = interval(2 * PERIOD);
        ticks.tick().await;
        let later = ticks.tick().await;
        assert!(later > first);
        assert_eq!((later - first).as_nanos() % PERIOD.as_nanos(), 0);
    }
}
