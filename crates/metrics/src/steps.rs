//! The longest step of the threads that serve clients.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use prometheus::Gauge;

use crate::registrar::Registrar;

/// A step is shown for so long, so that each scraper sees it.
const WINDOW: Duration = Duration::from_secs(60);

/// The longest step of the last minute.
#[derive(Debug)]
pub struct LongestStep {
    seconds: Gauge,
    /// The end and the length of each step that no later one has equalled.
    steps: Mutex<VecDeque<(Duration, Duration)>>,
}

impl LongestStep {
    pub(crate) fn new(r: &Registrar<'_>) -> LongestStep {
        LongestStep {
            seconds: r.gauge_f64(
                "ferrod_server_longest_step_seconds",
                "Longest time in the last minute for which one task kept a thread that serves clients; 0 if below 1 ms.",
            ),
            steps: Mutex::default(),
        }
    }

    /// Notes a step that has just ended.
    pub fn observe(&self, now: Duration, took: Duration) {
        let mut steps = self.steps.lock().unwrap_or_else(PoisonError::into_inner);
        steps.retain(|(end, length)| *length > took && now < *end + WINDOW);
        steps.push_back((now, took));
        self.seconds.set(steps[0].1.as_secs_f64());
    }

    /// Forgets old steps.
    pub fn refresh(&self, now: Duration) {
        self.observe(now, Duration::ZERO);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_is_shown_for_a_minute() {
        let longest = LongestStep::new(&Registrar(&|_| Ok(())));
        let shown = [(0, 2), (10, 5), (20, 3), (69, 0), (70, 0), (80, 0)].map(|(now, took)| {
            longest.observe(Duration::from_secs(now), Duration::from_secs(took));
            longest.seconds.get()
        });
        assert_eq!(shown, [2.0, 5.0, 5.0, 5.0, 3.0, 0.0]);
    }
}
