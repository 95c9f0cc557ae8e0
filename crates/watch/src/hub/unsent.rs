//! Counts the memory of past events until the last stream has sent them.
//!
//! Live watchers share their events. Those that catch up at different times do not, so the limit
//! of each queue does not bound the sum.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::Bytes;

/// The bytes of past events that are in use.
#[derive(Debug, Default)]
pub(super) struct UnsentEvents(Arc<AtomicUsize>);

struct Counted(Bytes, Arc<AtomicUsize>);

impl UnsentEvents {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(Relaxed)
    }

    /// Returns the same bytes, which count until their last clone is dropped.
    pub(super) fn count(&self, bytes: Bytes) -> Bytes {
        self.0.fetch_add(bytes.len(), Relaxed);
        Bytes::from_owner(Counted(bytes, self.0.clone()))
    }
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.1.fetch_sub(self.0.len(), Relaxed);
    }
}
