//! Fills the [`AppliedLog`].

use std::sync::Arc;

use bytes::Bytes;
use ferrod_node::{Entry, EntryKind};
use ferrod_store::ClusterLevel;

use super::{BatchResults, Replica};
use crate::{AppliedEntry, AppliedLog};

/// Limit of the entries from before the start, which must fit into one file of a backup.
const RECOVERED_BYTES_MAX: usize = 16 << 20;

impl Replica {
    /// Keeps applied entries in about so much memory from now on. `recovered` is the log on disk,
    /// whose last applied entries may not have been shipped before the member stopped.
    pub fn keep_applied_log(&mut self, bytes_max: usize, recovered: &[Entry]) -> Arc<AppliedLog> {
        let applied = self.parts.store.applied().index;
        let mut room = Some(bytes_max.min(RECOVERED_BYTES_MAX));
        let before = recovered
            .iter()
            .rev()
            .skip_while(|entry| entry.index.0 > applied);
        let fitting = before
            .zip((1..=applied).rev())
            .take_while(|(entry, index)| {
                room = room.and_then(|room| room.checked_sub(AppliedLog::bytes_of(entry)));
                room.is_some() && entry.index.0 == *index
            });
        let mut entries: Vec<AppliedEntry> =
            fitting.map(|(entry, _)| self.noted(entry, None)).collect();
        entries
            .iter_mut()
            .skip(1)
            .for_each(|kept| kept.after = None);
        entries.reverse();
        let log = Arc::new(AppliedLog::new(bytes_max, applied - entries.len() as u64));
        log.push(entries);
        self.applied_log = Some(log.clone());
        log
    }

    /// Notes the entry that was just applied by the rules of this level.
    pub(super) fn keep(&self, entry: &Entry, level: ClusterLevel, batch: &mut BatchResults) {
        if self.applied_log.is_some() {
            batch.kept.push(self.noted(entry, Some(level)));
        }
    }

    fn noted(&self, entry: &Entry, level: Option<ClusterLevel>) -> AppliedEntry {
        let payload = match entry.kind {
            EntryKind::Normal => entry.payload.clone(),
            EntryKind::ConfChange => Bytes::new(),
        };
        let store = &self.parts.store;
        AppliedEntry {
            entry: Entry { payload, ..*entry },
            time: self.parts.clock.wall(),
            level,
            after: Some((store.revision(), store.state_hash())),
        }
    }
}
