//! The wait before something that has failed is tried again.

use std::time::Duration;

/// The first pause after a failure.
pub(super) const PAUSE_MIN: Duration = Duration::from_secs(1);

/// A pause that doubles each time.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Pause {
    length: Duration,
    until: Duration,
}

impl Pause {
    pub(super) fn begin(&mut self, now: Duration, max: Duration) {
        let was_long_ago = now > self.until + max;
        let doubled = if was_long_ago {
            PAUSE_MIN
        } else {
            self.length * 2
        };
        self.length = doubled.max(PAUSE_MIN).min(max);
        self.until = now + self.length;
    }

    pub(super) fn is_over(&self, now: Duration) -> bool {
        now >= self.until
    }
}
