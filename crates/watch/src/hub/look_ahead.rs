//! Tells what a delivery will read, for an owner whose thread must not wait for the disk.

use std::sync::Arc;

use super::Hub;
use crate::{Event, EventBatch, EventKind, PreviousRows};

impl Hub {
    /// Returns the events of these batches that would be delivered with a previous row which is not
    /// read yet.
    pub fn previous_rows(&self, batches: &[Arc<EventBatch>]) -> PreviousRows {
        let mut rows = PreviousRows::default();
        for batch in batches {
            let events = batch.events().iter().enumerate();
            let wanted = events.filter(|(_, event)| self.wants_previous(event));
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

    fn wants_previous(&self, event: &Event) -> bool {
        if event.kind() == EventKind::Create || event.with_previous.get().is_some() {
            return false;
        }
        let mut is_wanted = false;
        self.live.for_each(event.key(), event.kind(), |_, group| {
            is_wanted |= group.prev_kv()
        });
        self.catch_up.by_range.for_each(event.key(), |key| {
            is_wanted |= self.watchers[key].options.prev_kv
        });
        is_wanted
    }
}
