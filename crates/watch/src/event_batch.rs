//! The events of one revision.

use crate::pace::Dispose;
use crate::{Event, Revision};

/// More events take about a millisecond to free.
const FEW_EVENTS: usize = 8192;

/// The events of one main revision, in the order of their sub-revisions. Threads share it, and it
/// never changes, except that events are encoded when this is first needed.
#[derive(Debug)]
pub struct EventBatch {
    revision: Revision,
    events: Box<[Event]>,
    bytes: usize,
    dispose: Dispose,
}

impl EventBatch {
    /// Creates a batch with all events of `revision`.
    pub fn new(revision: Revision, events: Vec<Event>) -> EventBatch {
        let bytes =
            std::mem::size_of::<EventBatch>() + events.iter().map(Event::bytes).sum::<usize>();
        EventBatch {
            revision,
            events: events.into_boxed_slice(),
            bytes,
            dispose: drop,
        }
    }

    /// Lets `dispose` free the events if they are many, whichever thread drops the batch.
    #[doc(hidden)]
    #[must_use]
    pub fn freed_by(mut self, dispose: Dispose) -> EventBatch {
        self.dispose = dispose;
        self
    }

    /// Returns the revision of the events.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Returns the events in the order of their sub-revisions.
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns about how much memory the batch and its events keep in use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Drop for EventBatch {
    fn drop(&mut self) {
        if self.events.len() > FEW_EVENTS {
            (self.dispose)(Box::new(std::mem::take(&mut self.events)));
        }
    }
}

/// Threads share batches.
const _: fn() = || {
    fn shared_between_threads<T: Send + Sync>() {}
    shared_between_threads::<EventBatch>();
};
