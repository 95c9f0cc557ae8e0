//! Superseded rows that must be deleted from the backend.
//!
//! Deletes are sorted, because neighbouring rows share pages, and the oldest rows are deleted
//! first. If a tombstone were deleted before the earlier records of its key, a crash between the
//! two deletes would bring the key back.

use std::collections::VecDeque;

use crate::RecordKey;
use crate::memory_shares::SHARES;

/// Superseded rows that were dropped from the index and are still in the backend.
#[derive(Debug, Default)]
pub(super) struct Deletes {
    /// Rows from the compaction that is currently walking over the index.
    collecting: Vec<RecordKey>,
    /// Sorted rows, which are deleted one run after the other.
    runs: VecDeque<Run>,
}

#[derive(Debug)]
struct Run {
    compacted: i64,
    keys: Vec<RecordKey>,
    /// Number of `keys` that were already deleted.
    taken: usize,
    /// Whether this run is the last one of the compaction.
    last: bool,
}

/// Rows to delete in one commit.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) compacted: i64,
    pub(super) keys: Vec<RecordKey>,
    /// Whether this step finishes the compaction.
    pub(super) last: bool,
}

impl Deletes {
    pub(super) fn add(&mut self, compacted: i64, keys: Vec<RecordKey>, last: bool) {
        self.collecting.extend(keys);
        if last || self.collecting.len() >= SHARES.deletes_run {
            let mut keys = std::mem::take(&mut self.collecting);
            keys.sort_unstable();
            self.runs.push_back(Run {
                compacted,
                keys,
                taken: 0,
                last,
            });
        }
    }

    pub(super) fn has_work(&self) -> bool {
        !self.runs.is_empty()
    }

    /// Returns the next rows, at most `rows_max`. They stay the next until [`Deletes::advance`].
    pub(super) fn peek(&self, rows_max: usize) -> Option<Step> {
        let run = self.runs.front()?;
        let end = run.keys.len().min(run.taken + rows_max);
        Some(Step {
            compacted: run.compacted,
            keys: run.keys[run.taken..end].to_vec(),
            last: run.last && end == run.keys.len(),
        })
    }

    /// Forgets the step of so many rows, which is committed.
    pub(super) fn advance(&mut self, rows: usize) {
        let run = self.runs.front_mut().expect("the step came from a run");
        run.taken += rows;
        if run.taken == run.keys.len() {
            self.runs.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Revision;

    #[test]
    fn rows_leave_sorted_in_bounded_steps() {
        let key = |main| RecordKey {
            revision: Revision { main, sub: 0 },
            tombstone: false,
        };
        let mut deletes = Deletes::default();
        deletes.add(9, vec![key(5), key(7)], false);
        assert!(!deletes.has_work());
        deletes.add(9, vec![key(3)], true);
        deletes.add(12, vec![], true);
        let mut steps = Vec::new();
        while let Some(step) = deletes.peek(2) {
            deletes.advance(step.keys.len());
            steps.push((step.compacted, step.keys, step.last));
        }
        let expected = [
            (9, vec![key(3), key(5)], false),
            (9, vec![key(7)], true),
            (12, vec![], true),
        ];
        assert_eq!(steps, expected);
        assert!(!deletes.has_work());
    }
}
