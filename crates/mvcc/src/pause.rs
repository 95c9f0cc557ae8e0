//! Pauses physical deletes while an export reads the rows.
//!
//! An export reads the rows in revision order, in several read transactions. Without a pause it
//! could read a row and then miss the tombstone that follows it. Waiting deletes take disk space
//! and memory, so each pause has a maximum number of rows that may wait. If there are more, the
//! deletes continue and the export fails. A pause without waiting deletes may last forever.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// All pauses of one key space.
#[derive(Debug, Default)]
pub(crate) struct Pauses {
    active: Mutex<Active>,
}

#[derive(Debug, Default)]
struct Active {
    next: u64,
    /// How many rows may wait for each pause.
    limits: BTreeMap<PauseId, usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PauseId(u64);

impl Pauses {
    /// Begins a pause, during which at most `rows_max` rows may wait. No commit may be running.
    pub(crate) fn begin(&self, rows_max: usize) -> PauseId {
        let mut active = self.active.lock();
        active.next += 1;
        let id = PauseId(active.next);
        active.limits.insert(id, rows_max);
        id
    }

    pub(crate) fn end(&self, id: PauseId) {
        self.active.lock().limits.remove(&id);
    }

    /// Ends all pauses, because a snapshot will replace the rows.
    pub(crate) fn revoke_all(&self) {
        self.active.lock().limits.clear();
    }

    /// Lets no row wait for the pauses that have no limit.
    pub(crate) fn limit_unlimited(&self) {
        let mut active = self.active.lock();
        let unlimited = active.limits.values_mut().filter(|max| **max == usize::MAX);
        unlimited.for_each(|rows_max| *rows_max = 1);
    }

    /// Returns whether deletes must wait, given that `pending` rows are already waiting. Ends the
    /// pauses with a lower limit.
    pub(crate) fn hold(&self, pending: usize) -> bool {
        let mut active = self.active.lock();
        active.limits.retain(|_, rows_max| pending < *rows_max);
        !active.limits.is_empty()
    }

    /// Returns whether the pause is still active, so that no row was deleted since it began. If
    /// this is called after a read transaction has begun, all rows are in that transaction.
    pub(crate) fn is_active(&self, id: PauseId) -> bool {
        self.active.lock().limits.contains_key(&id)
    }
}
