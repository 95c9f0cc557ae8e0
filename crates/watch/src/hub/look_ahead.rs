//! Tells what a delivery will read, for an owner whose thread must not wait for the disk.

use std::sync::Arc;

use super::groups::WatcherGroups;
use super::{Hub, Place};
use crate::{Event, EventBatch, EventKind, PreviousRows};

impl Hub {
    /// Returns the events of these batches that would be delivered with a previous row which is not
    /// read yet. This visits all watchers if some catch up.
    pub fn previous_rows(&self, batches: &[Arc<EventBatch>]) -> PreviousRows {
        let mut rows = PreviousRows::default();
        let mut behind = WatcherGroups::default();
        if self.is_behind() {
            for (key, watcher) in &self.watchers {
                if watcher.place == Place::CatchingUp {
                    behind.insert(&watcher.range, &watcher.options, key);
                }
            }
        }
        for batch in batches {
            let events = batch.events().iter().enumerate();
            let wanted = events.filter(|(_, event)| self.wants_previous(event, &behind));
            rows.events
                .extend(wanted.map(|(at, _)| (batch.clone(), at)));
        }
        rows
    }

    /// The same for the next step of catching up, if its revisions are in memory.
    pub fn previous_rows_to_catch_up(&mut self) -> PreviousRows {
        let first = self.catch_up.next_first(self.revision());
        let window = first.and_then(|first| self.ring.window(self.history_read(first)));
        window.map_or_else(PreviousRows::default, |window| {
            self.previous_rows(&window.batches)
        })
    }

    fn wants_previous(&self, event: &Event, behind: &WatcherGroups) -> bool {
        if event.kind() == EventKind::Create || event.with_previous.get().is_some() {
            return false;
        }
        let mut is_wanted = false;
        for groups in [&self.live, behind] {
            groups.visit(event.key(), None, |_, filter| {
                is_wanted |= filter.prev_kv && filter.wants(event.kind());
                !is_wanted
            });
        }
        is_wanted
    }
}
