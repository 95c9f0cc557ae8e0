//! Ends streams that require a leader when there is none.

use std::task::Context;
use std::time::Duration;

use tokio::time::{Interval, MissedTickBehavior};

use ferrod_engine::Engine;

/// Number of checks during an election timeout. A stream ends after this many without a leader. A
/// normal election takes less time.
const LOOKS: u32 = 4;

/// Regularly checks for one stream whether there is a leader.
pub(super) struct LeaderCheck {
    look: Interval,
    missed: u32,
}

impl LeaderCheck {
    /// Starts with the assumption that there is a leader.
    pub(super) fn new(election_timeout: Duration) -> LeaderCheck {
        let period = (election_timeout / LOOKS).max(Duration::from_millis(1));
        let mut look = tokio::time::interval_at(tokio::time::Instant::now() + period, period);
        // After a pause of the process, the missed checks must not all run at once and find no
        // leader.
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        LeaderCheck { look, missed: 0 }
    }

    /// Whether there was no leader for too long. Registers the waker for the next check.
    pub(super) fn is_lost(&mut self, engine: &Engine, cx: &mut Context<'_>) -> bool {
        while self.look.poll_tick(cx).is_ready() {
            let leads = engine.node.status().soft.leader.known().is_some();
            self.missed = if leads { 0 } else { self.missed + 1 };
        }
        self.missed >= LOOKS
    }
}
