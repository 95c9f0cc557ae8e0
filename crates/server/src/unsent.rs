//! Limits the memory of responses that a client requests but does not read.
//!
//! A response stays in memory until its connection has sent all of it, which depends on the client.
//! So a connection with too many such bytes must read some of them before it gets further responses
//! to reads. Other connections are not affected.
//!
//! The rows that writes return have an account of their own. They are read when the entry is
//! applied, which cannot wait, so a write loses its response if there is no room then. That must
//! not happen only because the same client is receiving a long list.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ferrod_replica::ResponseMeter;
use tokio::sync::Notify;

/// Limit of unsent bytes of one connection. Above it, the connection gets no further responses to
/// reads.
const BYTES_MAX: usize = 256 << 20;
/// The same for responses to writes.
const OF_WRITES_BYTES_MAX: usize = 128 << 20;
/// Smaller responses are not counted, because the number of concurrent calls is limited.
pub(crate) const COUNTED_BYTES_MIN: usize = 16 << 10;

/// The responses of one connection that are not sent yet.
pub(crate) struct UnsentResponses {
    bytes: AtomicUsize,
    bytes_max: usize,
    sent: Notify,
}

/// Counts a response until it is sent, or its call is cancelled.
pub(crate) struct UnsentResponse {
    of: Arc<UnsentResponses>,
    bytes: AtomicUsize,
}

impl UnsentResponses {
    /// For the responses to reads.
    pub(crate) fn of_reads() -> Arc<UnsentResponses> {
        UnsentResponses::new(BYTES_MAX)
    }

    /// For the responses to writes.
    pub(crate) fn of_writes() -> Arc<UnsentResponses> {
        UnsentResponses::new(OF_WRITES_BYTES_MAX)
    }

    fn new(bytes_max: usize) -> Arc<UnsentResponses> {
        Arc::new(UnsentResponses {
            bytes: AtomicUsize::new(0),
            bytes_max,
            sent: Notify::new(),
        })
    }

    /// Waits until the client has read enough of earlier responses.
    pub(crate) async fn room(&self) {
        while !self.has_room() {
            // This is created first, so that no notification is missed.
            let sent = self.sent.notified();
            if self.has_room() {
                return;
            }
            sent.await;
        }
    }

    /// Whether the client may get another response of any size.
    pub(crate) fn has_room(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) < self.bytes_max
    }

    /// Counts a response of `bytes` until the returned value is dropped.
    pub(crate) fn add(self: &Arc<Self>, bytes: usize) -> Option<UnsentResponse> {
        (bytes >= COUNTED_BYTES_MIN).then(|| {
            let response = self.begin();
            response.add(bytes);
            response
        })
    }

    /// Begins to count a response whose size is not known yet.
    pub(crate) fn begin(self: &Arc<Self>) -> UnsentResponse {
        UnsentResponse {
            of: self.clone(),
            bytes: AtomicUsize::new(0),
        }
    }
}

impl ResponseMeter for UnsentResponse {
    fn has_room(&self) -> bool {
        self.of.has_room()
    }

    fn add(&self, bytes: usize) {
        if bytes >= COUNTED_BYTES_MIN {
            self.bytes.fetch_add(bytes, Ordering::Relaxed);
            self.of.bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}

impl Drop for UnsentResponse {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        if bytes > 0 {
            self.of.bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.of.sent.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn a_client_that_does_not_read_gets_no_further_responses() {
        let unsent = UnsentResponses::of_reads();
        assert!(unsent.add(100).is_none());
        let first = unsent.add(BYTES_MAX / 2);
        assert!(unsent.room().now_or_never().is_some());
        let second = unsent.add(BYTES_MAX);
        let mut room = Box::pin(unsent.room());
        assert!((&mut room).now_or_never().is_none());
        drop(first);
        assert!((&mut room).now_or_never().is_none());
        drop(second);
        assert!((&mut room).now_or_never().is_some());
    }
}
