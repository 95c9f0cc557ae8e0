//! Which revision the cluster had at which time, as far as this member has seen it.
//!
//! The log has no times. So each member notes its revision once a second, in memory. It notes nothing
//! while it may be behind the others, because an undo to such a revision would go back too far.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;

use crate::engine::Engine;

const INTERVAL: Duration = Duration::from_secs(1);
/// After a longer time between two notes, the process has stood still.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// 18 hours of writes. Thinning out old notes would make their answers too early, unnoticed.
const NOTES_MAX: usize = 1 << 16;

/// The revisions of a member by its wall clock.
#[derive(Debug, Default)]
pub struct RevisionTimes {
    /// Sorted by time. Each holds until the next.
    notes: Mutex<VecDeque<Note>>,
}

#[derive(Debug, Clone, Copy)]
struct Note {
    time: SystemTime,
    /// `None` begins a gap.
    revision: Option<i64>,
}

impl RevisionTimes {
    /// Takes notes until the future is dropped.
    pub async fn keep(&self, engine: &Engine) {
        // When this member was last known to follow the cluster, by both of its clocks.
        let mut followed: Option<(Duration, SystemTime)> = None;
        loop {
            let has_leader = engine.node.status().soft.leader.known().is_some();
            let has_paused = |since| engine.clock.now().saturating_sub(since) > PAUSE_MAX;
            if let Some((_, time)) = followed.take_if(|last| !has_leader || has_paused(last.0)) {
                self.note(time + INTERVAL, None);
            }
            if followed.is_some() || (has_leader && engine.barrier(None).await.is_ok()) {
                // In this order, the revision was not written after the time.
                let (revision, time) = (engine.views.load().revision(), engine.clock.wall());
                self.note(time, Some(revision));
                followed = Some((engine.clock.now(), time));
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    fn note(&self, time: SystemTime, revision: Option<i64>) {
        let mut notes = self.notes.lock();
        // The clock has been set back.
        while notes.back().is_some_and(|last| last.time > time) {
            notes.pop_back();
        }
        // Nothing was missed in a gap that has the same revision on both sides.
        if let Some(before) = notes.len().checked_sub(2)
            && notes[before + 1].revision.is_none()
            && notes[before].revision == revision
        {
            notes.pop_back();
        }
        if notes.back().and_then(|last| last.revision) != revision {
            if notes.len() == NOTES_MAX {
                notes.pop_front();
            }
            notes.push_back(Note { time, revision });
        }
    }

    /// The last revision that was noted at or before a time.
    ///
    /// # Errors
    /// If the member does not know the revision of that time: the next time of which it does, if any.
    pub fn at(&self, time: SystemTime) -> Result<i64, Option<SystemTime>> {
        let notes = self.notes.lock();
        let later = notes.partition_point(|note| note.time <= time);
        let revision = later.checked_sub(1).and_then(|last| notes[last].revision);
        revision.ok_or_else(|| {
            let next = notes.range(later..).find(|note| note.revision.is_some());
            next.map(|note| note.time)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(number: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(number)
    }

    fn noted(notes: &[(u64, Option<i64>)]) -> RevisionTimes {
        let times = RevisionTimes::default();
        for (time, revision) in notes {
            times.note(second(*time), *revision);
        }
        times
    }

    #[test]
    fn a_time_has_no_revision_that_was_noted_later() {
        let times = noted(&[(10, Some(1)), (11, Some(1)), (12, Some(7))]);
        let found = [9, 10, 11, 12, 99].map(|time| times.at(second(time)));
        assert_eq!(found, [Err(Some(second(10))), Ok(1), Ok(1), Ok(7), Ok(7)]);
        assert_eq!(noted(&[]).at(second(1)), Err(None));
    }

    #[test]
    fn a_gap_is_unknown_unless_nothing_was_written_in_it() {
        let times = noted(&[(10, Some(1)), (11, None), (20, Some(7)), (21, None)]);
        let found = [10, 15, 20, 25].map(|time| times.at(second(time)));
        assert_eq!(found, [Ok(1), Err(Some(second(20))), Ok(7), Err(None)]);
        times.note(second(30), Some(7));
        assert_eq!(times.at(second(25)), Ok(7));
    }

    #[test]
    fn a_clock_that_is_set_back_replaces_later_notes() {
        let times = noted(&[(10, Some(1)), (50, Some(2)), (20, Some(3))]);
        let found = [19, 20, 50].map(|time| times.at(second(time)));
        assert_eq!(found, [Ok(1), Ok(3), Ok(3)]);
    }

    #[test]
    fn the_oldest_notes_are_forgotten() {
        let times = RevisionTimes::default();
        for number in 1..=NOTES_MAX as u64 + 1 {
            times.note(second(number), Some(number as i64));
        }
        assert_eq!(times.at(second(1)), Err(Some(second(2))));
        assert_eq!(times.notes.lock().len(), NOTES_MAX);
    }
}
