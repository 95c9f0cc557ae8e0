//! The latencies of a run, second by second.

use std::cell::RefCell;
use std::ops::Range;
use std::time::{Duration, Instant};

use ferrod_harness::clock::now;
use hdrhistogram::Histogram;

/// Latencies by the second in which their operation was due.
#[derive(Debug, Default, Clone)]
pub(super) struct Latencies(Vec<Histogram<u32>>);

impl Latencies {
    fn record(&mut self, due: Duration, took: Duration) {
        let second = due.as_secs() as usize;
        if self.0.len() <= second {
            self.0.resize_with(second + 1, empty);
        }
        self.0[second].saturating_record(took.as_micros() as u64);
    }

    pub(super) fn seconds(&self) -> usize {
        self.0.len()
    }

    pub(super) fn count(&self) -> u64 {
        self.0.iter().map(Histogram::len).sum()
    }

    /// How many took longer than this.
    pub(super) fn count_above(&self, millis: f64) -> u64 {
        let above =
            |second: &Histogram<u32>| second.len() - second.count_between(0, (millis * 1e3) as u64);
        self.0.iter().map(above).sum()
    }

    /// A quantile of these seconds, in milliseconds.
    pub(super) fn within(&self, seconds: Range<usize>, quantile: f64) -> f64 {
        let mut sum = empty();
        for second in self.0.iter().take(seconds.end).skip(seconds.start) {
            sum += second;
        }
        sum.value_at_quantile(quantile) as f64 / 1e3
    }

    /// A quantile of the whole run, in milliseconds.
    pub(super) fn quantile(&self, quantile: f64) -> f64 {
        self.within(0..self.seconds(), quantile)
    }
}

fn empty() -> Histogram<u32> {
    Histogram::new_with_max(600_000_000, 2).expect("two digits are allowed")
}

/// What all connections of a run record. One thread drives them.
#[derive(Debug)]
pub(super) struct Timeline {
    pub(super) began: Instant,
    pub(super) writes: RefCell<Latencies>,
    /// From when a write was due until a watcher had its event.
    pub(super) lags: RefCell<Latencies>,
    /// Writes from when they were sent. The generator's timer is late by about a millisecond.
    pub(super) round_trips: RefCell<Latencies>,
    /// Consistent reads from when they asked for the revision.
    pub(super) reads: RefCell<Latencies>,
}

impl Timeline {
    pub(super) fn new() -> Self {
        Self {
            began: now(),
            writes: RefCell::default(),
            lags: RefCell::default(),
            round_trips: RefCell::default(),
            reads: RefCell::default(),
        }
    }

    pub(super) fn elapsed(&self) -> Duration {
        now() - self.began
    }

    pub(super) async fn sleep_until(&self, elapsed: Duration) {
        tokio::time::sleep_until((self.began + elapsed).into()).await;
    }

    pub(super) fn read(&self, began: Duration, at: Duration) {
        self.reads.borrow_mut().record(began, at - began);
    }

    pub(super) fn written(&self, due: Duration, sent: Duration, at: Duration) {
        self.round_trips.borrow_mut().record(due, at - sent);
        self.writes.borrow_mut().record(due, at.saturating_sub(due));
    }

    pub(super) fn watched(&self, due: Duration, at: Duration) {
        self.lags.borrow_mut().record(due, at.saturating_sub(due));
    }
}
