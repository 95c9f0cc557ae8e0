//! The rate of requests and the size of the database in the last hour, in the slots of the latencies.

use std::collections::VecDeque;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_metrics::SLOT_SECONDS;

const READINGS_MAX: usize = 3600 / SLOT_SECONDS as usize;

/// The counters of a member at one time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    slot: u64,
    at: Duration,
    requests: u64,
    used_bytes: u64,
}

/// A reading from the beginning of each slot.
#[derive(Debug, Default)]
pub(super) struct Activity(VecDeque<Reading>);

impl Reading {
    pub(super) fn of(engine: &Engine) -> Reading {
        Reading {
            slot: engine.unix_seconds().cast_unsigned() / SLOT_SECONDS,
            at: engine.clock.now(),
            requests: engine.metrics.grpc.started_total(),
            used_bytes: engine.backend_sizes().map_or(0, |sizes| sizes.used_bytes),
        }
    }
}

impl Activity {
    pub(super) fn begin_slot(&mut self, reading: Reading) {
        if self.0.len() >= READINGS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(reading);
    }

    /// Number, requests per second and final size of the slots after this one. The last ends `now`.
    pub(super) fn slots_after(&self, slot: u64, now: Reading) -> Vec<(u64, f64, u64)> {
        let ends = self.0.iter().skip(1).chain([&now]);
        let slots = self
            .0
            .iter()
            .zip(ends)
            .filter(|(start, _)| start.slot > slot);
        slots
            .map(|(start, end)| {
                // A slot that has just begun would turn one request into a peak.
                let seconds = end.at.saturating_sub(start.at).as_secs_f64().max(1.0);
                let requests = end.requests.saturating_sub(start.requests);
                (start.slot, requests as f64 / seconds, end.used_bytes)
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_kept_for_an_hour() {
        let reading = |second| Reading {
            slot: second / SLOT_SECONDS,
            at: Duration::from_secs(second),
            requests: 3 * second,
            used_bytes: second,
        };
        let mut activity = Activity::default();
        (1..=200).for_each(|slot| activity.begin_slot(reading(slot * SLOT_SECONDS)));
        assert_eq!(activity.slots_after(0, reading(4005)).len(), 180);
        assert_eq!(
            activity.slots_after(198, reading(4005)),
            [(199, 3.0, 4000), (200, 3.0, 4005)]
        );
    }
}
