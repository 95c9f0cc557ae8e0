//! Lets tasks wait in fair queues. Dropping a value undoes it, so a task may be cancelled at any point.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::capacity::Capacity;
use crate::fair_queue::{FairQueue, Grant, Needs, Ticket};
use crate::flow::Flow;

/// Queues with one limit for the memory of their waiting requests.
#[derive(Debug, Clone)]
pub struct Queues(Arc<Budget>);

/// A handle to a fair queue.
#[derive(Debug, Clone)]
pub struct Queue(Arc<Shared>);

/// Room in a queue, which returns when this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Turn {
    queue: Queue,
    /// `None` only while it is dropped.
    grant: Option<Grant>,
}

/// The future of a turn. The request leaves the queue when this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Waiting {
    queue: Queue,
    /// `None` once the request is known to have left the queue.
    ticket: Option<Ticket>,
    turn: oneshot::Receiver<Turn>,
}

/// The queues were full, and this was the newest request of the largest caller's largest flow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the queues are full")]
pub struct Evicted;

#[derive(Debug)]
struct Budget {
    bytes_max: u64,
    /// Changes only under the lock of the queue that causes it.
    bytes: AtomicU64,
    /// Locked before any of them.
    queues: Mutex<Vec<Weak<Shared>>>,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    budget: Arc<Budget>,
}

type State = FairQueue<oneshot::Sender<Turn>>;

impl Queues {
    /// Without any queue.
    pub fn new(bytes_max: u64) -> Queues {
        Queues(Arc::new(Budget {
            bytes_max,
            bytes: AtomicU64::new(0),
            queues: Mutex::default(),
        }))
    }

    /// Adds an empty queue.
    pub fn add(&self, capacity: Capacity) -> Queue {
        let shared = Arc::new(Shared {
            state: Mutex::new(FairQueue::new(capacity)),
            budget: self.0.clone(),
        });
        let mut queues = self.0.queues.lock();
        queues.retain(|queue| queue.strong_count() > 0);
        queues.push(Arc::downgrade(&shared));
        Queue(shared)
    }

    /// The memory of the waiting requests.
    pub fn bytes(&self) -> u64 {
        self.0.bytes.load(Ordering::Relaxed)
    }
}

impl Queue {
    /// A turn, if there is room and nobody waits. This allocates nothing, so the turn belongs to no
    /// flow: it does not count for [`Capacity::per_flow`], and nobody is charged for it.
    pub fn try_turn(&self, size: u64) -> Option<Turn> {
        let grant = self.0.state.lock().take_free(size)?;
        Some(self.turn(grant))
    }

    /// Adds a request that needs `size` of the room, at least 1, and costs its flow as much. It takes
    /// `bytes` of memory while it waits; with 0 it is never evicted.
    pub fn join(&self, flow: Flow, size: u64, bytes: u64) -> Waiting {
        let (size, (sender, turn)) = (size.max(1), oneshot::channel());
        let ticket = self.change(|state| match state.take_reserved(&flow, size) {
            Some(grant) => {
                sender.send(self.turn(grant)).expect("the receiver is here");
                None
            }
            None => Some(state.push(flow, Needs { size, bytes }, sender)),
        });
        self.0.budget.evict_excess();
        Waiting {
            queue: self.clone(),
            ticket,
            turn,
        }
    }

    /// Changes the room for all turns together.
    #[doc(hidden)]
    pub fn resize(&self, total: u64) {
        self.change(|state| state.resize(total));
    }

    /// The room of all turns, without those in the reserve.
    #[doc(hidden)]
    pub fn used(&self) -> u64 {
        self.0.state.lock().used()
    }

    /// Whether a request waits.
    pub fn has_waiting(&self) -> bool {
        self.0.state.lock().has_waiting()
    }

    /// Changes the state, and hands out the turns that this makes possible.
    fn change<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        let mut state = self.0.state.lock();
        let bytes_before = state.bytes();
        let result = change(&mut state);
        let granted: Vec<_> = std::iter::from_fn(|| state.pop()).collect();
        self.0.budget.replace(bytes_before, state.bytes());
        drop(state);
        for (grant, sender) in granted {
            // The turn of a request that is just leaving ends here.
            drop(sender.send(self.turn(grant)));
        }
        result
    }

    fn turn(&self, grant: Grant) -> Turn {
        Turn {
            queue: self.clone(),
            grant: Some(grant),
        }
    }
}

impl Turn {
    /// Charges its flow with a cost that was not known before. The flow's later requests wait until the
    /// others have had as much.
    pub fn charge(&self, cost: u64) {
        if let Some(grant) = &self.grant {
            self.queue.change(|state| state.charge(grant, cost));
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(grant) = self.grant.take() {
            self.queue.change(|state| state.release(grant));
        }
    }
}

impl Waiting {
    /// The turn, if it has come. Do not poll the future after that.
    pub fn take_turn(&mut self) -> Option<Turn> {
        // `try_recv` would also consume the news of an eviction.
        if self.turn.is_empty() {
            return None;
        }
        self.ticket = None;
        self.turn.try_recv().ok()
    }
}

impl Future for Waiting {
    type Output = Result<Turn, Evicted>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let turn = ready!(Pin::new(&mut self.turn).poll(cx));
        self.ticket = None;
        Poll::Ready(turn.map_err(|_| Evicted))
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket {
            self.queue.change(|state| state.remove(ticket));
        }
    }
}

impl Budget {
    fn replace(&self, bytes_before: u64, bytes: u64) {
        if bytes > bytes_before {
            self.bytes
                .fetch_add(bytes - bytes_before, Ordering::Relaxed);
        } else if bytes < bytes_before {
            self.bytes
                .fetch_sub(bytes_before - bytes, Ordering::Relaxed);
        }
    }

    fn is_exceeded(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) > self.bytes_max
    }

    fn evict_excess(&self) {
        if !self.is_exceeded() {
            return;
        }
        let queues = self.queues.lock();
        let candidate = |queue: &Weak<Shared>| {
            let queue = Queue(queue.upgrade()?);
            let (bytes, ticket) = queue.0.state.lock().next_to_evict()?;
            Some((bytes, queue, ticket))
        };
        let candidates = || queues.iter().filter_map(candidate);
        while self.is_exceeded()
            && let Some((_, queue, ticket)) = candidates().max_by_key(|(bytes, ..)| *bytes)
        {
            queue.change(|state| state.remove(ticket));
        }
    }
}

#[cfg(test)]
mod tests;
