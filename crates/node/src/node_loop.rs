//! The loop of the node thread.

use std::sync::Arc;
use std::time::Duration;

use crossbeam_utils::sync::Parker;
use ferrod_env::Clock;

use crate::driver::{Driver, Next};
use crate::events::NodeEvent;
use crate::queue::QueueReceiver;
use crate::{Error, Observer, StateMachine, Transport};

/// Limit of the events of one step. Further ones wait for the next step.
const EVENTS_MAX: usize = 64 << 10;

/// Requests that are closer together than this go to the node thread, which takes them in batches.
const REQUESTS_APART: Duration = Duration::from_micros(200);

/// The loop of the node thread.
pub(crate) struct NodeLoop<S, T> {
    driver: Driver<S, T>,
    inbox: QueueReceiver<NodeEvent>,
    clock: Arc<dyn Clock>,
    observer: Arc<dyn Observer>,
    /// Kept to reuse its memory.
    events: Vec<NodeEvent>,
    /// From this time on, the latest requests count as far enough apart from the next one.
    calm_from: Duration,
}

impl<S: StateMachine, T: Transport> NodeLoop<S, T> {
    pub(crate) fn new(
        driver: Driver<S, T>,
        inbox: QueueReceiver<NodeEvent>,
        clock: Arc<dyn Clock>,
        observer: Arc<dyn Observer>,
    ) -> NodeLoop<S, T> {
        NodeLoop {
            driver,
            inbox,
            clock,
            observer,
            events: Vec::new(),
            calm_from: Duration::ZERO,
        }
    }

    pub(crate) fn take_parker(&mut self) -> Parker {
        self.inbox.take_parker()
    }

    pub(crate) fn now(&self) -> Duration {
        self.clock.now()
    }

    /// Takes a step on another thread than that of the node, unless it is better left to that.
    pub(crate) fn step_elsewhere(&mut self, is_request: bool) -> Option<Result<Next, Error>> {
        if !self.driver.shares_steps() || (is_request && self.now() < self.calm_from) {
            return None;
        }
        self.driver.is_elsewhere = true;
        let next = self.step();
        self.driver.is_elsewhere = false;
        Some(next)
    }

    pub(crate) fn has_events(&self) -> bool {
        !self.inbox.is_empty()
    }

    /// Passes all events that have arrived to the driver.
    pub(crate) fn step(&mut self) -> Result<Next, Error> {
        let inbox = &self.inbox;
        let arrived = std::iter::from_fn(|| inbox.try_recv()).take(EVENTS_MAX);
        self.events.extend(arrived);
        if self.events.is_empty() && inbox.is_abandoned() && inbox.is_empty() {
            self.events.push(NodeEvent::Stop);
        }
        let now = self.clock.now();
        let requests = self.events.iter().filter(|event| event.is_request());
        self.calm_from = (now + REQUESTS_APART * requests.count() as u32).max(self.calm_from);
        let more = || !inbox.is_empty();
        let result = self.driver.step(now, &mut self.events, &more);
        if !matches!(result, Ok(Next::Again | Next::Wait(_))) {
            self.driver.close();
        }
        if let Err(error) = &result {
            self.observer.failed(error);
        }
        result
    }
}
