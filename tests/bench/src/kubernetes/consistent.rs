//! Consistent reads that an apiserver serves from its cache.
//!
//! Each asks the store for its revision, and waits until the watch has reached that. While any
//! waits, the apiserver requests progress: at once, but at most every 100 ms.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(3);

/// The unfinished reads of one cache.
#[derive(Debug, Default)]
pub(super) struct ConsistentReads {
    /// When those began that have no revision yet.
    asking: VecDeque<Duration>,
    waiting: VecDeque<Waiting>,
    progress_allowed: Duration,
}

#[derive(Debug)]
struct Waiting {
    revision: i64,
    began: Duration,
    deadline: Duration,
}

impl ConsistentReads {
    pub(super) fn begin(&mut self, now: Duration) {
        self.asking.push_back(now);
    }

    pub(super) fn on_revision(&mut self, revision: i64, now: Duration) -> Result<()> {
        let began = self.asking.pop_front().context("two responses")?;
        self.waiting.push_back(Waiting {
            revision,
            began,
            deadline: now + TIMEOUT,
        });
        Ok(())
    }

    /// Ends a read that a cache at this revision can serve, and returns when it began.
    pub(super) fn pop_served(&mut self, cached: i64) -> Option<Duration> {
        self.waiting
            .front()
            .filter(|read| read.revision <= cached)?;
        self.waiting.pop_front().map(|read| read.began)
    }

    /// An apiserver that restarts serves nobody.
    pub(super) fn abandon(&mut self) {
        self.waiting.clear();
    }

    pub(super) fn progress_due(&self) -> Option<Duration> {
        self.waiting.front().map(|_| self.progress_allowed)
    }

    /// Returns whether to request progress now. Fails if a read has timed out.
    pub(super) fn take_progress(&mut self, now: Duration) -> Result<bool> {
        let Some(oldest) = self
            .waiting
            .front()
            .filter(|_| self.progress_allowed <= now)
        else {
            return Ok(false);
        };
        ensure!(now < oldest.deadline, "a consistent read timed out");
        self.progress_allowed = now + PROGRESS_INTERVAL;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_asks_for_progress_until_the_cache_has_its_revision() {
        let (mut reads, ms) = (ConsistentReads::default(), Duration::from_millis);
        reads.begin(ms(1));
        assert!(!reads.take_progress(ms(1)).unwrap());
        reads.on_revision(7, ms(2)).unwrap();
        let asks = [2, 101, 102].map(|at| reads.take_progress(ms(at)).unwrap());
        assert_eq!(asks, [true, false, true]);
        assert!(reads.take_progress(ms(3002)).is_err());
        assert_eq!(reads.pop_served(6), None);
        assert_eq!(reads.pop_served(7), Some(ms(1)));
        assert_eq!(reads.progress_due(), None);
    }
}
