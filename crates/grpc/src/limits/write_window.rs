//! Limits the writes of clients that this member has proposed and not applied yet. Inside raft they
//! wait in order of arrival, so all that exceeds the window waits in a fair queue instead.
//!
//! A proposal may go on when its caller has left, so its room does not return then. Nor can it wait for
//! the outcome, because nothing reports a withdrawn proposal as lost. But the proposals of a member
//! keep their order: once a later one is applied, the abandoned ones are applied or gone.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::AlarmRequest;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_queue::{Capacity, Queue, Queues, Turn};
use ferrod_requests::RequestError;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::turns::TurnRequest;
use super::window_size::{SAMPLE_INTERVAL, WindowSize};
use super::write_cost::WriteCost;

/// One of so many parts of the window is kept for flows that write little. A batch is applied as a
/// whole, so without it they would wait for one window to get room, and for another in the log.
const RESERVE_PARTS: u64 = 16;

/// The room for writes, and the queue before it.
pub(crate) struct WriteWindow {
    queue: Queue,
    /// A queue whose only turn is taken. It counts the writes that wait for something else first.
    parked: (Queue, Option<Turn>),
    size: Mutex<WindowSize>,
    /// The number of the last interval in which a write was timed.
    sampled: AtomicU64,
    /// The turns of proposals whose outcome is unknown.
    abandoned: Mutex<Vec<Turn>>,
    /// Notified when a write may be waiting for their room.
    room_is_needed: Notify,
}

/// The room of a proposal. It counts as abandoned if this is dropped.
pub(crate) struct WriteTurn<'w> {
    window: &'w WriteWindow,
    turn: Option<Turn>,
}

impl WriteWindow {
    /// With `bytes_max`, the window may grow up to that.
    pub(crate) fn new(queues: &Queues, bytes: u64, bytes_max: Option<u64>) -> WriteWindow {
        let capacity = Capacity::of(bytes).with_reserve(bytes / RESERVE_PARTS);
        let parked = queues.add(Capacity::of(1));
        WriteWindow {
            parked: (parked.clone(), parked.try_turn(1)),
            queue: queues.add(capacity.overshooting()),
            size: Mutex::new(WindowSize::new(bytes, bytes_max)),
            sampled: AtomicU64::new(0),
            abandoned: Mutex::default(),
            room_is_needed: Notify::new(),
        }
    }

    /// For a proposal that takes no room.
    pub(crate) fn bypass(&self) -> WriteTurn<'_> {
        WriteTurn {
            window: self,
            turn: None,
        }
    }

    /// A turn, if there is room and nobody waits.
    pub(crate) fn try_turn(&self, cost: WriteCost) -> Option<WriteTurn<'_>> {
        Some(self.hold(self.queue.try_turn(cost.size)?))
    }

    /// Whether a write that has found room at this time should be timed.
    pub(crate) fn wants_sample(&self, now: Duration) -> bool {
        let interval = 1 + now.as_secs() / SAMPLE_INTERVAL.as_secs();
        self.sampled.load(Ordering::Relaxed) < interval
            && self.sampled.fetch_max(interval, Ordering::Relaxed) < interval
    }

    /// The room that is taken.
    pub(crate) fn used(&self) -> u64 {
        self.queue.used()
    }

    /// Adapts the size to the latency of a write, which had so many bytes `ahead`. `queued` is its cost if it had to wait.
    pub(crate) fn note_latency(&self, latency: Duration, ahead: u64, queued: Option<WriteCost>) {
        let mut size = self.size.lock();
        match queued {
            Some(cost) => size.note_queued(cost, latency),
            None => size.note_sample(latency, ahead),
        }
        self.queue.resize(size.bytes);
    }

    /// Waits for the turn of a write.
    ///
    /// # Errors
    /// `request timed out` at its deadline. `too many requests` if the queues are full, or `no leader`
    /// if that is why, which makes clients try another member.
    pub(crate) async fn turn(
        &self,
        mut request: TurnRequest<'_>,
        cost: WriteCost,
    ) -> Result<WriteTurn<'_>, RequestError> {
        request.bytes += cost.decoded_bytes;
        let prefix = cost.flow.map_or(request.prefix, str::as_bytes);
        let join = || TurnRequest { prefix, ..request }.join(&self.queue, cost.size);
        let mut waiting = join();
        if let Some(turn) = waiting.take_turn() {
            return Ok(self.hold(turn));
        }
        if !self.abandoned.lock().is_empty() {
            self.room_is_needed.notify_one();
        }
        let engine = request.engine;
        let _timer = request.time_wait(&engine.metrics.queue.write_wait_seconds);
        let (began, term) = (engine.clock.now(), engine.node.status().soft.term);
        match request.wait(waiting, join).await {
            Ok(turn) => Ok(self.hold(turn)),
            Err(RequestError::Deadline) => Err(engine.timeout_with_cause(began, term).into()),
            Err(_) if engine.node.status().soft.leader.known().is_none() => {
                Err(ApiError::NoLeader.into())
            }
            Err(refused) => Err(refused),
        }
    }

    /// Waits for something other than a turn, with the request counted as queued.
    ///
    /// # Errors
    /// `too many requests` if the queues are full.
    pub(crate) async fn park<T>(
        &self,
        request: TurnRequest<'_>,
        until: impl Future<Output = T>,
    ) -> Result<T, RequestError> {
        tokio::select! {
            biased;
            ready = until => Ok(ready),
            Err(_) = async { request.join(&self.parked.0, 1).await } => Err(request.evicted()),
        }
    }

    /// Returns the room of abandoned proposals whenever writes wait. Never returns.
    pub(crate) async fn reclaim(&self, engine: &Engine) {
        let completions = Arc::default();
        loop {
            self.room_is_needed.notified().await;
            if !self.queue.has_waiting() {
                continue;
            }
            let turns = std::mem::take(&mut *self.abandoned.lock());
            if !turns.is_empty() {
                // Listing the alarms changes nothing, and works in each state and beside etcd. If it
                // fails, the room returns too: better too many writes in the log than none for ever.
                let marker = Request::Alarm(AlarmRequest::default());
                drop(engine.propose_as_member(marker, &completions, None).await);
            }
        }
    }

    fn hold(&self, turn: Turn) -> WriteTurn<'_> {
        WriteTurn {
            window: self,
            turn: Some(turn),
        }
    }
}

impl WriteTurn<'_> {
    /// Returns the room, unless the proposal has failed in a way that lets it go on.
    pub(crate) fn end(mut self, error: Option<&RequestError>) {
        use ApiError::{Timeout, TimeoutConnectionLost, TimeoutLeaderFailure};
        match error {
            Some(RequestError::Api(Timeout | TimeoutConnectionLost | TimeoutLeaderFailure)) => {}
            _ => self.turn = None,
        }
    }
}

impl Drop for WriteTurn<'_> {
    fn drop(&mut self) {
        if let Some(turn) = self.turn.take() {
            self.window.abandoned.lock().push(turn);
            self.window.room_is_needed.notify_one();
        }
    }
}
