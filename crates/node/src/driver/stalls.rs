//! Detects a disk that hangs, and a state machine that makes no progress while there are committed
//! entries.
//!
//! A full disk has the second effect: the other members commit entries that this one cannot store,
//! and so cannot apply.
//!
//! A state machine that computes is not stalled. All members have the same work, so another leader
//! would be no faster.

use std::sync::Arc;
use std::time::Duration;

use crate::LogIndex;
use crate::machine::Monitor;

/// An entry that is computed for longer is taken for an endless loop.
const COMPUTING_MAX: Duration = Duration::from_secs(60);
/// Time between two attempts to write to a full disk.
const ROOM_PERIOD: Duration = Duration::from_millis(500);

/// Times since which there was no progress.
#[derive(Default)]
pub(super) struct Stalls {
    /// The beginning of the current write.
    writing_since: Option<Duration>,
    /// The time since which there are entries after `committed`.
    committing_since: Option<Duration>,
    committed: LogIndex,
    /// The time since which there are committed entries, but none was begun or applied.
    applying_since: Option<Duration>,
    /// The same, while the state machine has not used the processor either.
    still_since: Option<Duration>,
    /// The applied index, and the number of entries that were begun.
    position: (LogIndex, u64),
    processor_time: Option<Duration>,
    monitor: Option<Arc<dyn Monitor>>,
    /// What the core was told last: whether the state machine is stalled.
    told: bool,
    looked_for_room: Option<Duration>,
}

impl Stalls {
    pub(super) fn new(monitor: Option<Arc<dyn Monitor>>) -> Stalls {
        Stalls {
            monitor,
            ..Stalls::default()
        }
    }

    /// A write is done.
    pub(super) fn written(&mut self) {
        self.writing_since = None;
    }

    /// The duration of the current write so far.
    pub(super) fn writing(&mut self, now: Duration, is_writing: bool) -> Duration {
        duration_of(&mut self.writing_since, now, is_writing)
    }

    /// For how long entries have waited while none was committed.
    pub(super) fn committing(
        &mut self,
        now: Duration,
        committed: LogIndex,
        last: LogIndex,
    ) -> Duration {
        if std::mem::replace(&mut self.committed, committed) != committed {
            self.committing_since = None;
        }
        duration_of(&mut self.committing_since, now, committed < last)
    }

    /// For how long committed entries have waited while the state machine stood still.
    pub(super) fn applying(
        &mut self,
        now: Duration,
        applied: LogIndex,
        committed: LogIndex,
    ) -> Duration {
        let begun = self.monitor.as_deref().map_or(0, Monitor::entries_begun);
        if std::mem::replace(&mut self.position, (applied, begun)) != self.position {
            self.applying_since = None;
        }
        let waited = duration_of(&mut self.applying_since, now, applied < committed);
        if waited.is_zero() || (waited < COMPUTING_MAX && self.has_computed()) {
            self.still_since = None;
        }
        duration_of(&mut self.still_since, now, applied < committed)
    }

    fn has_computed(&mut self) -> bool {
        let time = self.monitor.as_deref().and_then(Monitor::processor_time);
        std::mem::replace(&mut self.processor_time, time) != time
    }

    /// Records whether the state machine is stalled; returns whether that has changed.
    pub(super) fn has_changed(&mut self, stalled: bool) -> bool {
        std::mem::replace(&mut self.told, stalled) != stalled
    }

    /// Whether it is time to check if a full disk has space again.
    pub(super) fn looks_for_room(&mut self, now: Duration) -> bool {
        let due = self
            .looked_for_room
            .is_none_or(|last| now >= last + ROOM_PERIOD);
        if due {
            self.looked_for_room = Some(now);
        }
        due
    }
}

fn duration_of(since: &mut Option<Duration>, now: Duration, goes_on: bool) -> Duration {
    if goes_on {
        now.saturating_sub(*since.get_or_insert(now))
    } else {
        *since = None;
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use super::*;
    use crate::Entry;

    #[derive(Default)]
    struct Counters {
        entries: AtomicU64,
        seconds: AtomicU64,
    }

    impl Monitor for Counters {
        fn appending(&self, _: &[Entry]) {}

        fn entries_begun(&self) -> u64 {
            self.entries.load(Relaxed)
        }

        fn processor_time(&self) -> Option<Duration> {
            Some(Duration::from_secs(self.seconds.load(Relaxed)))
        }
    }

    /// The first second in which a stall of three is found, while the applied index stays.
    fn stalled_at(each_second: impl Fn(&Counters) -> u64) -> Option<u64> {
        let counters = Arc::new(Counters::default());
        let mut stalls = Stalls::new(Some(counters.clone()));
        (0..200).find(|second| {
            each_second(&counters);
            let now = Duration::from_secs(*second);
            stalls.applying(now, LogIndex(1), LogIndex(500)).as_secs() >= 3
        })
    }

    #[test]
    fn work_is_no_stall_unless_it_is_endless() {
        assert_eq!(stalled_at(|_| 0), Some(4));
        assert_eq!(stalled_at(|of| of.entries.fetch_add(1, Relaxed)), None);
        assert_eq!(stalled_at(|of| of.seconds.fetch_add(1, Relaxed)), Some(62));
    }
}
