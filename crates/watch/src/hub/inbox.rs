//! Published revisions that wait for their delivery.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::pace::Pace;
use crate::{EventBatch, Revision};

/// The revisions after those of the ring.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// The revisions up to this one have no batches. They come before those that have.
    gap: Option<Revision>,
    batches: VecDeque<Arc<EventBatch>>,
    bytes: usize,
    newest: Revision,
}

impl Inbox {
    pub(super) fn after(newest: Revision) -> Inbox {
        Inbox {
            newest,
            ..Inbox::default()
        }
    }

    /// The last revision that has arrived.
    pub(super) fn newest(&self) -> Revision {
        self.newest
    }

    pub(super) fn is_empty(&self) -> bool {
        self.gap.is_none() && self.batches.is_empty()
    }

    pub(super) fn push(&mut self, batch: Arc<EventBatch>, pace: &Pace) {
        assert_eq!(
            batch.revision(),
            self.newest.next(),
            "revisions have no holes"
        );
        if self.bytes > pace.inbox_bytes_max {
            self.skip_to(self.newest, pace);
        }
        self.newest = batch.revision();
        self.bytes += weight(&batch, pace);
        self.batches.push_back(batch);
    }

    /// Makes a gap of all revisions up to this one.
    pub(super) fn skip_to(&mut self, revision: Revision, pace: &Pace) {
        if !self.batches.is_empty() {
            (pace.dispose)(Box::new(std::mem::take(&mut self.batches)));
        }
        (self.gap, self.newest, self.bytes) = (Some(revision), revision, 0);
    }

    pub(super) fn take_gap(&mut self) -> Option<Revision> {
        self.gap.take()
    }

    /// Returns the next batch, unless a gap comes first.
    pub(super) fn pop(&mut self, pace: &Pace) -> Option<Arc<EventBatch>> {
        if self.gap.is_some() {
            return None;
        }
        let batch = self.batches.pop_front()?;
        self.bytes -= weight(&batch, pace);
        Some(batch)
    }
}

/// One revision does not fill the inbox, however large it is.
fn weight(batch: &EventBatch, pace: &Pace) -> usize {
    batch.bytes().min(pace.inbox_bytes_max / 2)
}
