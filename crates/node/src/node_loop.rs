//! The loop of the node thread.

use std::sync::Arc;

use ferrod_env::Clock;

use crate::driver::{Driver, Next};
use crate::events::NodeEvent;
use crate::queue::QueueReceiver;
use crate::{Error, Observer, StateMachine, Transport};

/// Limit of the events of one step. Further ones wait for the next step.
const EVENTS_MAX: usize = 64 << 10;

/// The loop of the node thread.
pub(crate) struct NodeLoop<S, T> {
    driver: Driver<S, T>,
    inbox: QueueReceiver<NodeEvent>,
    clock: Arc<dyn Clock>,
    observer: Arc<dyn Observer>,
    /// Kept to reuse its memory.
    events: Vec<NodeEvent>,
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
        }
    }

    /// Takes steps until the member has stopped, and sleeps while there are no events.
    pub(crate) fn run(&mut self) -> Result<(), Error> {
        loop {
            match self.step()? {
                Next::Again => {}
                Next::Wait(deadline) => {
                    self.inbox.wait(deadline.saturating_sub(self.clock.now()));
                }
                Next::Stopped => return Ok(()),
            }
        }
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
        let more = || !inbox.is_empty();
        let result = self.driver.step(self.clock.now(), &mut self.events, &more);
        if !matches!(result, Ok(Next::Again | Next::Wait(_))) {
            self.driver.close();
        }
        if let Err(error) = &result {
            self.observer.failed(error);
        }
        result
    }
}
