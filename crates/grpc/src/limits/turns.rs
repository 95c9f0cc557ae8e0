//! A request in a fair queue: its flow, when it is refused, and where its wait is counted.

use std::net::IpAddr;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_metrics::Histogram;
use ferrod_proto::{ApiError, Code};
use ferrod_queue::{Evicted, Flow, Queue, Turn, Waiting};
use ferrod_requests::RequestError;
use tokio::time::timeout;

use crate::callers::{Callers, Cost, octets};

/// Limit of the memory of the requests in all queues.
const QUEUED_BYTES_MAX: u64 = 512 << 20;
/// They may also take only one of so many parts of the memory. etcd needs over five times the size of a burst.
const MEMORY_PARTS: u64 = 5;
/// The memory of a waiting call, without its headers and its message.
pub(crate) const CALL_BYTES: u64 = 4 << 10;

/// A request that needs a turn.
#[derive(Clone, Copy)]
pub(crate) struct TurnRequest<'c> {
    pub(crate) engine: &'c Engine,
    pub(crate) callers: &'c Callers,
    /// The user or the common name; may be empty.
    pub(crate) name: &'c str,
    pub(crate) address: Option<IpAddr>,
    pub(crate) prefix: &'c [u8],
    /// Its memory. With 0 it stays in a full queue.
    pub(crate) bytes: u64,
    /// When its timeout is over, by the clock of the engine.
    pub(crate) deadline: Option<Duration>,
}

/// Counts a wait when it is dropped, so also that of a cancelled call.
pub(crate) struct WaitTimer<'c> {
    request: &'c TurnRequest<'c>,
    histogram: &'c Histogram,
    since: Duration,
}

impl<'c> TurnRequest<'c> {
    /// For a request that has begun to respond.
    pub(crate) fn never_refused(self) -> TurnRequest<'c> {
        TurnRequest {
            bytes: 0,
            deadline: None,
            ..self
        }
    }

    /// Waits for one permit of a queue for lists.
    ///
    /// # Errors
    /// As [`TurnRequest::wait`].
    pub(crate) async fn list_turn(&self, queue: &Queue) -> Result<Turn, RequestError> {
        let mut waiting = self.join(queue, 1);
        if let Some(turn) = waiting.take_turn() {
            return Ok(turn);
        }
        let _timer = self.time_wait(&self.engine.metrics.queue.list_wait_seconds);
        self.wait(waiting, || self.join(queue, 1)).await
    }

    pub(crate) fn join(&self, queue: &Queue, size: u64) -> Waiting {
        let flow = flow(self.name, self.address, self.prefix);
        queue.join(flow, size, self.bytes)
    }

    pub(crate) fn time_wait(&'c self, histogram: &'c Histogram) -> WaitTimer<'c> {
        self.engine.metrics.queue.requests.inc();
        WaitTimer {
            request: self,
            histogram,
            since: self.engine.clock.now(),
        }
    }

    /// Waits in a queue that the request has joined.
    ///
    /// # Errors
    /// `context deadline exceeded`; `too many requests` if the queues are full.
    pub(crate) async fn wait(
        &self,
        waiting: Waiting,
        rejoin: impl FnOnce() -> Waiting,
    ) -> Result<Turn, RequestError> {
        let Some(left) = self.time_left() else {
            return waiting.await.map_err(|Evicted| self.evicted());
        };
        let mut turn = timeout(left - left / 3, waiting).await;
        if turn.is_err() {
            // Under a lasting overload, each request would get its turn just too late. So this one lets those
            // pass that have more time.
            turn = timeout(self.time_left().unwrap_or_default(), rejoin()).await;
        }
        let Ok(turn) = turn else {
            self.engine.metrics.queue.refused_at_deadline.inc();
            return Err(RequestError::Deadline);
        };
        turn.map_err(|Evicted| self.evicted())
    }

    /// Counts an eviction, and returns its error.
    pub(crate) fn evicted(&self) -> RequestError {
        self.engine.metrics.queue.refused_when_full.inc();
        // etcd defines this code for the error, although it sends it as `Unknown`.
        RequestError::peer(Code::ResourceExhausted, ApiError::TooManyRequests.text())
    }

    pub(crate) fn time_left(&self) -> Option<Duration> {
        Some(self.deadline?.saturating_sub(self.engine.clock.now()))
    }
}

impl Drop for WaitTimer<'_> {
    fn drop(&mut self) {
        let request = self.request;
        let cost = Cost {
            queued: request.engine.clock.now().saturating_sub(self.since),
            ..Cost::default()
        };
        self.histogram.observe(cost.queued.as_secs_f64());
        request.engine.metrics.latency.queued.observe(cost.queued);
        request.engine.metrics.queue.requests.dec();
        let callers = request.callers;
        callers.count(request.name, request.address, request.prefix, &cost);
    }
}

/// The limit of the queues of a member that may use so many bytes of memory.
pub(crate) fn queued_bytes_max(memory: Option<u64>) -> u64 {
    let part = memory.map_or(u64::MAX, |bytes| bytes / MEMORY_PARTS);
    part.min(QUEUED_BYTES_MAX)
}

/// A caller with a name is the same from each address.
fn flow(name: &str, address: Option<IpAddr>, prefix: &[u8]) -> Flow {
    match name {
        "" => Flow::new(&octets(address), prefix),
        name => Flow::new(name.as_bytes(), prefix),
    }
}
