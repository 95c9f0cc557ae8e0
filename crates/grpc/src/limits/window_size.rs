//! How large the write window is.
//!
//! A fixed window would cap the throughput of distant members at its size per round trip. So it grows
//! while that does not slow writes down, and shrinks once they queue up inside raft.

use std::collections::VecDeque;
use std::time::Duration;

use super::write_cost::WriteCost;

/// One write that need not wait is timed at this interval.
pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const SAMPLES: usize = 8;
/// A window counts as idle up to one of so many parts.
const IDLE_PARTS: u64 = 8;
/// The cost of ranges takes no memory, so this many of them fit beyond the largest size.
const RANGES_MAX: u64 = 64;

#[derive(Debug)]
pub(super) struct WindowSize {
    pub(super) bytes: u64,
    bytes_min: u64,
    /// `None` for a fixed size.
    bytes_max: Option<u64>,
    /// The latencies of the latest writes that found the window idle.
    samples: VecDeque<Duration>,
    /// Whether a write has waited since the last of them.
    was_full: bool,
}

impl WindowSize {
    pub(super) fn new(bytes: u64, bytes_max: Option<u64>) -> WindowSize {
        WindowSize {
            bytes,
            bytes_min: bytes,
            bytes_max,
            samples: VecDeque::new(),
            was_full: false,
        }
    }

    /// Learns from a write that has found room at once, behind so many bytes.
    pub(super) fn note_sample(&mut self, latency: Duration, ahead: u64) {
        if ahead <= self.bytes_min / IDLE_PARTS {
            self.samples.push_front(latency);
            self.samples.truncate(SAMPLES);
        }
        if !std::mem::take(&mut self.was_full) {
            self.bytes = (self.bytes / 2).max(self.bytes_min);
        }
    }

    /// Learns from a write that had to wait. A whole window of these doubles or halves it.
    pub(super) fn note_queued(&mut self, cost: WriteCost, latency: Duration) {
        self.was_full = true;
        let (Some(bytes_max), Some(shortest)) = (self.bytes_max, self.samples.iter().min()) else {
            return;
        };
        let bytes = match latency < 2 * *shortest {
            true => self.bytes.saturating_add(cost.size),
            false => self.bytes.saturating_sub(cost.size / 2),
        };
        self.bytes = bytes
            .min(bytes_max + RANGES_MAX * cost.of_ranges)
            .max(self.bytes_min);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The size in MB during a flood on a link with this round trip and so many MB/s.
    fn settled(bytes_max: Option<u64>, millis: u64, speed: u64) -> u64 {
        let (mut size, round_trip) = (
            WindowSize::new(4_000_000, bytes_max),
            Duration::from_millis(millis),
        );
        size.note_sample(round_trip, 0);
        (0..SAMPLES).for_each(|_| size.note_sample(Duration::from_secs(1), 3_000_000));
        let cost = WriteCost {
            size: 100_000,
            ..WriteCost::default()
        };
        for _ in 0..1000 {
            size.note_queued(
                cost,
                round_trip.max(Duration::from_micros(size.bytes / speed)),
            );
        }
        let flooded = (size.bytes + 500_000) / 1_000_000;
        (0..SAMPLES).for_each(|_| size.note_sample(round_trip, 0));
        assert_eq!(size.bytes, 4_000_000);
        flooded
    }

    #[test]
    fn it_grows_with_the_distance_and_not_on_a_slow_link() {
        const MAX: Option<u64> = Some(64_000_000);
        assert_eq!(settled(MAX, 1, 1000), 4);
        assert_eq!(settled(MAX, 100, 8), 4);
        assert_eq!(settled(MAX, 100, 100), 20);
        assert_eq!(settled(MAX, 200, 1000), 64);
        assert_eq!(settled(None, 200, 1000), 4);
    }
}
