//! Limits the writes of clients that this member has proposed and not applied yet. Inside raft they
//! wait in order of arrival, so all that exceeds the window waits in a fair queue instead.
//!
//! A proposal may go on when its caller has left, so its room does not return then. Nor can it wait for
//! the outcome, because nothing reports a withdrawn proposal as lost. But the proposals of a member
//! keep their order: once a later one is applied, the abandoned ones are applied or gone.

use std::sync::Arc;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::AlarmRequest;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_queue::{Capacity, Queue, Queues, Turn};
use ferrod_requests::RequestError;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::turns::{NoTurn, TurnRequest};
use super::write_cost::WriteCost;

/// One of so many parts of the window is kept for flows that write little. A batch is applied as a
/// whole, so without it they would wait for one window to get room, and for another in the log.
const RESERVE_PARTS: u64 = 16;

/// The room for writes, and the queue before it.
pub(crate) struct WriteWindow {
    queue: Queue,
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
    pub(crate) fn new(queues: &Queues, bytes_max: Option<u64>) -> WriteWindow {
        let bytes = bytes_max.unwrap_or(u64::MAX);
        WriteWindow {
            queue: queues.add(Capacity::of(bytes).with_reserve(bytes / RESERVE_PARTS)),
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

    /// Waits for the turn of a write that must be applied by `deadline`.
    ///
    /// # Errors
    /// `too many requests`. While the cluster is failing over, a timeout at the deadline instead, or
    /// `no leader` if the queues are full: those make clients try another member.
    pub(crate) async fn turn(
        &self,
        mut request: TurnRequest<'_>,
        cost: WriteCost,
        deadline: Duration,
    ) -> Result<WriteTurn<'_>, RequestError> {
        request.bytes += cost.decoded_bytes;
        request.deadline = Some(deadline);
        let prefix = cost.flow.map_or(request.prefix, str::as_bytes);
        let mut waiting = TurnRequest { prefix, ..request }.join(&self.queue, cost.size);
        if let Some(turn) = waiting.take_turn() {
            return Ok(self.hold(turn));
        }
        if !self.abandoned.lock().is_empty() {
            self.room_is_needed.notify_one();
        }
        let engine = request.engine;
        let _timer = request.time_wait(&engine.metrics.queue.write_wait_seconds);
        let (began, before) = (engine.clock.now(), engine.node.status().soft);
        let leader = || engine.node.status().soft.leader.known();
        let timeout = || engine.timeout_with_cause(began, before.term);
        let has_kept_leader =
            || before.leader.known().and(leader()).is_some() && timeout() == ApiError::Timeout;

        let mut turn = request.wait_until(&mut waiting, request.halfway()).await;
        let is_failover = matches!(turn, Err(NoTurn::Deadline)) && !has_kept_leader();
        if is_failover {
            turn = request.wait_until(&mut waiting, Some(deadline)).await;
        }
        match turn {
            Ok(turn) => Ok(self.hold(turn)),
            Err(NoTurn::Deadline) if is_failover => Err(timeout().into()),
            Err(NoTurn::QueueFull) if leader().is_none() => Err(ApiError::NoLeader.into()),
            Err(reason) => Err(request.refuse(reason)),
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
