//! When an attempt is given up, and whether another one follows.

use std::time::Duration;

use super::failure::FailureKind;

/// How long most requests may move no bytes, at their first attempt.
pub(super) const SILENCE: Duration = Duration::from_secs(3);
/// The same for parts, and for requests that are much work for the server.
pub(super) const LONG_SILENCE: Duration = Duration::from_secs(30);
/// The limit doubles after each stall, because the bucket may only be slow.
const DOUBLINGS_MAX: u32 = 3;

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(4);
const BRIEF_TRIES: u32 = 5;
const BRIEF_TIME: Duration = Duration::from_secs(8);
const LONG_TIME: Duration = Duration::from_secs(5 * 60);

/// How long a request is repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Patience {
    /// A few times.
    Brief,
    /// For some seconds.
    Hurried,
    /// For minutes.
    Long,
}

/// The failures of a request so far.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    failures: u32,
    stalls: u32,
}

impl Backoff {
    pub(super) fn has_stalled(&self) -> bool {
        self.stalls > 0
    }

    /// How long the next attempt may move no bytes.
    pub(super) fn silence_limit(&self, first: Duration) -> Duration {
        first * (1 << self.stalls.min(DOUBLINGS_MAX))
    }

    /// The longest pause before the next attempt, or `None` to give up. `failing_for` is the time
    /// since the first failure.
    pub(super) fn after(
        &mut self,
        failure: FailureKind,
        failing_for: Duration,
        patience: Patience,
    ) -> Option<Duration> {
        use FailureKind::{Busy, Denied, Disconnected, Missing, Refused, Stalled, TooShort};
        let pause = PAUSE_MIN.saturating_mul(2_u32.saturating_pow(self.failures));
        self.failures += 1;
        self.stalls += u32::from(failure == Stalled);
        let goes_on = match (failure, patience) {
            (Denied | Missing | TooShort | Refused, _) => false,
            (Stalled | Disconnected | Busy, Patience::Long) => failing_for < LONG_TIME,
            (Stalled | Disconnected | Busy, Patience::Hurried) => failing_for < BRIEF_TIME,
            // Otherwise a slow bucket would never get the longest limit.
            (Stalled, Patience::Brief) => self.stalls <= DOUBLINGS_MAX,
            (Disconnected | Busy, Patience::Brief) => {
                self.failures < BRIEF_TRIES && failing_for < BRIEF_TIME
            }
        };
        goes_on.then_some(pause.min(PAUSE_MAX))
    }
}

/// The first limit for an upload. Buffers of the kernel and of proxies take megabytes at once, and
/// nothing shows how they drain.
pub(super) fn silence_of_upload(bytes: usize) -> Duration {
    match bytes >> 20 {
        // A log file, which must be sent again soon.
        mebibytes @ ..5 => SILENCE + Duration::from_secs(mebibytes as u64),
        _ => LONG_SILENCE,
    }
}
