//! Reads the rows that events have replaced, on a thread that may wait for the disk.

use std::sync::Arc;

use crate::{EventBatch, History};

/// Rows that are announced together.
pub(crate) const READ_AHEAD_ROWS: usize = 64;

/// Events whose previous rows some watcher needs. See [`Hub::previous_rows`](crate::Hub::previous_rows).
#[derive(Debug, Default)]
pub struct PreviousRows {
    /// The batches, and the places of the events in them.
    pub(crate) events: Vec<(Arc<EventBatch>, usize)>,
}

impl PreviousRows {
    /// Returns whether there is nothing to read.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Reads the rows, and keeps them in their events. One that is much longer than its event is not
    /// kept; it is in the page cache then.
    pub fn read(&self, history: &(impl History + ?Sized)) {
        for part in self.events.chunks(READ_AHEAD_ROWS) {
            let events = part
                .iter()
                .map(|(batch, at)| (&batch.events()[*at], batch.revision()));
            for (event, revision) in events.clone() {
                history.expect_previous(event.key(), revision.previous());
            }
            for (event, revision) in events {
                event.encoder(revision, history).encode(true);
            }
        }
    }
}
