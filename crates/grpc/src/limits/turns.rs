//! A request in a fair queue: its flow, when it is refused, and where its wait is counted.

use std::net::IpAddr;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_metrics::Histogram;
use ferrod_proto::{ApiError, Code};
use ferrod_queue::{Evicted, Flow, Queue, Queues, Turn, Waiting};
use ferrod_requests::RequestError;

use crate::callers::{Callers, Cost, octets};

/// Limit of the memory of the requests in all queues.
const QUEUED_BYTES_MAX: u64 = 256 << 20;
/// They may also take only one of so many parts of the memory.
const MEMORY_PARTS: u64 = 8;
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

/// Why a request gets no turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoTurn {
    Deadline,
    QueueFull,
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
    /// `too many requests`.
    pub(crate) async fn list_turn(&self, queue: &Queue) -> Result<Turn, RequestError> {
        let mut waiting = self.join(queue, 1);
        if let Some(turn) = waiting.take_turn() {
            return Ok(turn);
        }
        let _timer = self.time_wait(&self.engine.metrics.queue.list_wait_seconds);
        let turn = self.wait_until(&mut waiting, self.halfway()).await;
        turn.map_err(|reason| self.refuse(reason))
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

    /// When a wait that begins now must end, so that as much time is left to execute the request.
    pub(crate) fn halfway(&self) -> Option<Duration> {
        Some((self.engine.clock.now() + self.deadline?) / 2)
    }

    /// After [`NoTurn::Deadline`] the request still has its place.
    pub(crate) async fn wait_until(
        &self,
        waiting: &mut Waiting,
        until: Option<Duration>,
    ) -> Result<Turn, NoTurn> {
        let turn = match until.map(|until| until.saturating_sub(self.engine.clock.now())) {
            Some(left) => tokio::time::timeout(left, waiting).await,
            None => Ok(waiting.await),
        };
        let turn = turn.map_err(|_| NoTurn::Deadline)?;
        turn.map_err(|Evicted| NoTurn::QueueFull)
    }

    /// Counts a refusal, and returns its error.
    pub(crate) fn refuse(&self, reason: NoTurn) -> RequestError {
        let metrics = &self.engine.metrics.queue;
        match reason {
            NoTurn::Deadline => metrics.refused_at_deadline.inc(),
            NoTurn::QueueFull => metrics.refused_when_full.inc(),
        }
        // etcd defines this code for the error, although it sends it as `Unknown`.
        RequestError::peer(Code::ResourceExhausted, ApiError::TooManyRequests.text())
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

/// The queues of a member that may use so many bytes of memory.
pub(crate) fn queues(memory: Option<u64>) -> Queues {
    let part = memory.map_or(u64::MAX, |bytes| bytes / MEMORY_PARTS);
    Queues::new(part.min(QUEUED_BYTES_MAX))
}

/// A caller with a name is the same from each address.
fn flow(name: &str, address: Option<IpAddr>, prefix: &[u8]) -> Flow {
    match name {
        "" => Flow::new(&octets(address), prefix),
        name => Flow::new(name.as_bytes(), prefix),
    }
}
