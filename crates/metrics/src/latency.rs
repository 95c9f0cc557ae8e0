//! Latencies and leaders of the last hour, for the dashboard.
//!
//! A scrape has histograms since the start, but no past. This remembers the last hour in slots of
//! 20 seconds, so that the dashboard can show what happened before it was opened. Its memory is
//! limited: about 35 KB for each series.

use std::array;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Length of a slot in seconds.
pub const SLOT_SECONDS: u64 = 20;
/// Slots with observations that are kept.
const SLOTS_MAX: usize = 180;

/// Buckets of a slot. The bounds of two neighbours differ by a third or a half.
const BUCKETS: usize = 44;
/// Upper bound of the first bucket, in microseconds.
const FIRST_MICROS: u32 = 16;

/// Limit of members with a series.
const MEMBERS_MAX: usize = 32;
/// Leaders that are kept.
const LEADERS_MAX: usize = 100;

/// Latencies and leaders of the last hour.
#[derive(Debug, Default)]
pub struct LatencyHistory {
    /// From when a leader appends an entry until it is committed. A member that is alone commits
    /// with [`LatencyHistory::sync`].
    pub commit: Arc<LatencySeries>,
    /// Each sync of the log.
    pub sync: Arc<LatencySeries>,
    /// Each batch of entries that is applied.
    pub apply: Arc<LatencySeries>,
    /// The waits of requests in the fair queues.
    pub queued: Arc<LatencySeries>,
    /// The durations of the calls that were refused to protect other clients.
    pub refused: Arc<LatencySeries>,
    /// From when a leader appends an entry until another member has it on disk, by the id of that
    /// member.
    replicate: Mutex<BTreeMap<u64, Arc<LatencySeries>>>,
    leaders: Mutex<VecDeque<LeaderChange>>,
    /// The number of the running slot: seconds since 1970 by the length of a slot.
    running: AtomicU64,
}

/// A leader that was elected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderChange {
    /// When this member learned of it, in seconds since 1970.
    pub time: u64,
    /// The id of the leader.
    pub leader: u64,
    /// Its term.
    pub term: u64,
}

impl LatencyHistory {
    /// Sets the time, which ends the running slot if it is over.
    pub fn set_time(&self, unix_seconds: u64) {
        let number = unix_seconds / SLOT_SECONDS;
        let ended = self.running.swap(number, Ordering::Relaxed);
        if ended == number {
            return;
        }
        for (_, series) in self.series() {
            series.end_slot(ended);
        }
    }

    /// Adds the time that an entry took to reach another member.
    pub fn replicated(&self, member: u64, took: Duration) {
        let mut all = lock(&self.replicate);
        if all.len() >= MEMBERS_MAX && !all.contains_key(&member) {
            return;
        }
        all.entry(member).or_default().observe(took);
    }

    /// Remembers a new leader.
    pub fn leader_changed(&self, change: LeaderChange) {
        let mut leaders = lock(&self.leaders);
        if leaders.len() >= LEADERS_MAX {
            leaders.pop_front();
        }
        leaders.push_back(change);
    }

    /// The latest leaders, oldest first.
    #[must_use]
    pub fn leaders(&self) -> Vec<LeaderChange> {
        lock(&self.leaders).iter().copied().collect()
    }

    /// The slots after the one with this number, by the name of the series: `commit`, `sync`,
    /// `apply`, `queued`, `refused`, and `replicate ID` for other members. Slots without observations
    /// are left out. The last one may still be running.
    #[must_use]
    pub fn slots_after(&self, number: u64) -> BTreeMap<String, Vec<LatencySlot>> {
        let running = self.running.load(Ordering::Relaxed);
        let named = self.series().into_iter().map(|(name, series)| {
            let slots = series.slots_after(number, running);
            (name, slots)
        });
        named.filter(|(_, slots)| !slots.is_empty()).collect()
    }

    fn series(&self) -> Vec<(String, Arc<LatencySeries>)> {
        let own = [
            ("commit", &self.commit),
            ("sync", &self.sync),
            ("apply", &self.apply),
            ("queued", &self.queued),
            ("refused", &self.refused),
        ];
        let own = own.map(|(name, series)| (name.to_owned(), series.clone()));
        let replicate = lock(&self.replicate);
        let of_members = replicate
            .iter()
            .map(|(id, series)| (format!("replicate {id:x}"), series.clone()));
        own.into_iter().chain(of_members).collect()
    }
}

/// The durations of one kind of work. An observation is two atomic operations.
#[derive(Debug)]
pub struct LatencySeries {
    counts: [AtomicU32; BUCKETS],
    max_micros: AtomicU32,
    ended: Mutex<VecDeque<LatencySlot>>,
}

/// The durations in one slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LatencySlot {
    /// The number of the slot.
    pub number: u64,
    /// The longest duration, in microseconds.
    pub max_micros: u32,
    counts: [u32; BUCKETS],
}

impl LatencySlot {
    /// The buckets that are not empty, with their counts. [`bucket_bounds`] has their upper bounds.
    pub fn counts(&self) -> impl Iterator<Item = (usize, u32)> + '_ {
        let all = self.counts.iter().copied().enumerate();
        all.filter(|(_, count)| *count > 0)
    }
}

impl Default for LatencySeries {
    fn default() -> LatencySeries {
        LatencySeries {
            counts: array::from_fn(|_| AtomicU32::new(0)),
            max_micros: AtomicU32::new(0),
            ended: Mutex::default(),
        }
    }
}

impl LatencySeries {
    /// Adds one duration.
    pub fn observe(&self, took: Duration) {
        let micros = u32::try_from(took.as_micros()).unwrap_or(u32::MAX);
        self.counts[bucket(micros)].fetch_add(1, Ordering::Relaxed);
        self.max_micros.fetch_max(micros, Ordering::Relaxed);
    }

    fn end_slot(&self, number: u64) {
        let slot = LatencySlot {
            number,
            max_micros: self.max_micros.swap(0, Ordering::Relaxed),
            counts: array::from_fn(|at| self.counts[at].swap(0, Ordering::Relaxed)),
        };
        if slot.counts().next().is_none() {
            return;
        }
        let mut ended = lock(&self.ended);
        if ended.len() >= SLOTS_MAX {
            ended.pop_front();
        }
        ended.push_back(slot);
    }

    fn slots_after(&self, number: u64, running: u64) -> Vec<LatencySlot> {
        let ended = lock(&self.ended);
        let mut slots: Vec<LatencySlot> = ended
            .iter()
            .filter(|slot| slot.number > number)
            .cloned()
            .collect();
        let now = LatencySlot {
            number: running,
            max_micros: self.max_micros.load(Ordering::Relaxed),
            counts: array::from_fn(|at| self.counts[at].load(Ordering::Relaxed)),
        };
        if now.counts().next().is_some() {
            slots.push(now);
        }
        slots
    }
}

/// The bucket of a duration.
fn bucket(micros: u32) -> usize {
    if micros < FIRST_MICROS {
        return 0;
    }
    let doublings = micros.ilog2();
    // The bit below the highest one says in which half of the doubling the duration is.
    let half = (micros >> (doublings - 1)) & 1;
    let bucket = 2 * (doublings - FIRST_MICROS.ilog2()) + half + 1;
    (bucket as usize).min(BUCKETS - 1)
}

/// The upper bounds of the buckets, in microseconds. Longer durations are in the last one.
pub fn bucket_bounds() -> impl Iterator<Item = u32> {
    let upper = |bucket: u32| {
        let base = FIRST_MICROS << ((bucket - 1) / 2);
        base + base / 2 * (2 - bucket % 2)
    };
    std::iter::once(FIRST_MICROS).chain((1..BUCKETS as u32).map(upper))
}

/// A thread that panicked while it held a lock has left a usable value.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_below_the_bound_of_their_bucket() {
        let bounds: Vec<u32> = bucket_bounds().collect();
        assert_eq!(bounds[..6], [16, 24, 32, 48, 64, 96]);
        assert!(bounds.is_sorted());
        for micros in [
            0, 1, 15, 16, 23, 24, 31, 32, 47, 48, 1000, 1_000_000, 30_000_000,
        ] {
            let bucket = bucket(micros);
            assert!(micros < bounds[bucket], "{micros} in {bucket}");
            assert!(bucket == 0 || micros >= bounds[bucket - 1], "{micros}");
        }
        assert_eq!(bucket(u32::MAX), BUCKETS - 1);
    }

    #[test]
    fn a_slot_is_kept_for_an_hour() {
        let history = LatencyHistory::default();
        history.set_time(1000 * SLOT_SECONDS);
        for number in 1000..1200 {
            history.sync.observe(Duration::from_millis(number));
            history.replicated(0xab, Duration::from_micros(20));
            history.set_time((number + 1) * SLOT_SECONDS);
        }
        history.sync.observe(Duration::ZERO);

        let all = history.slots_after(0);
        let names: Vec<&str> = all.keys().map(String::as_str).collect();
        assert_eq!(names, ["replicate ab", "sync"]);
        let sync = &all["sync"];
        assert_eq!((sync[0].number, sync.len()), (1020, SLOTS_MAX + 1));
        assert_eq!(sync[0].max_micros, 1_020_000);
        assert_eq!(
            all["replicate ab"][0].counts().collect::<Vec<_>>(),
            [(1, 1)]
        );

        let latest = history.slots_after(1199);
        assert_eq!(latest["sync"][0].number, 1200);
        assert_eq!(latest.len(), 1);
    }

    #[test]
    fn memory_is_limited() {
        let history = LatencyHistory::default();
        for id in 0..1000 {
            history.replicated(id, Duration::ZERO);
            history.leader_changed(LeaderChange {
                time: id,
                leader: 1,
                term: id,
            });
        }
        assert_eq!(lock(&history.replicate).len(), MEMBERS_MAX);
        assert_eq!(history.leaders().len(), LEADERS_MAX);
        assert_eq!(history.leaders()[0].time, 900);
    }
}
