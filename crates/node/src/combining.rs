//! Shares the steps of the node between threads, which is known as flat combining.
//!
//! At a moderate rate, waking the node thread costs more than its step, and a write would wake it
//! about five times on each member. So a thread with an event takes the step itself if the node
//! thread sleeps. Such a step never waits for the disk or for the state machine. The node thread
//! keeps the ticks, bursts of requests, and whatever arrives during another thread's step.

use std::sync::Mutex;
use std::time::Duration;

use crate::driver::{Next, lock};
use crate::events::SharedSteps;
use crate::node_loop::NodeLoop;
use crate::{Error, StateMachine, Transport};

/// The loop of the node, behind a lock that other threads only try.
pub(crate) struct SharedLoop<S, T>(Mutex<State<S, T>>);

struct State<S, T> {
    /// `None` once the member has stopped.
    node: Option<NodeLoop<S, T>>,
    /// When the node thread wakes by itself; `None` if it has work.
    sleeps_until: Option<Duration>,
    /// The result of another thread's step after which no other may follow.
    last_step: Option<Result<Next, Error>>,
}

impl<S: StateMachine, T: Transport> SharedLoop<S, T> {
    pub(crate) fn new(node: NodeLoop<S, T>) -> SharedLoop<S, T> {
        SharedLoop(Mutex::new(State {
            node: Some(node),
            sleeps_until: None,
            last_step: None,
        }))
    }

    /// The node thread: takes steps until the member has stopped, and sleeps while there are no
    /// events.
    pub(crate) fn run(&self) -> Result<(), Error> {
        let parker = lock(&self.0).node.as_mut().map(NodeLoop::take_parker);
        let parker = parker.ok_or(Error::Stopped)?;
        loop {
            let mut guard = lock(&self.0);
            let state = &mut *guard;
            if self.0.is_poisoned() {
                // Another thread has panicked in the middle of a step.
                state.node = None;
            }
            let node = state.node.as_mut().ok_or(Error::Stopped)?;
            state.sleeps_until = None;
            match state.last_step.take().unwrap_or_else(|| node.step()) {
                Ok(Next::Wait(deadline)) if !node.has_events() => {
                    let timeout = deadline.saturating_sub(node.now());
                    state.sleeps_until = Some(deadline);
                    drop(guard);
                    parker.park_timeout(timeout);
                }
                Ok(Next::Again | Next::Wait(_)) => {}
                ended => {
                    // Requests that other threads send from now on are refused.
                    state.node = None;
                    return ended.map(drop);
                }
            }
        }
    }
}

impl<S: StateMachine, T: Transport> SharedSteps for SharedLoop<S, T> {
    fn try_step(&self, is_request: bool) -> bool {
        let Ok(mut state) = self.0.try_lock() else {
            return false;
        };
        let (Some(wakes_at), Some(node)) = (state.sleeps_until, &mut state.node) else {
            return false;
        };
        match node.step_elsewhere(is_request) {
            Some(Ok(Next::Wait(deadline))) if deadline >= wakes_at => return true,
            Some(Ok(Next::Again | Next::Wait(_))) | None => {}
            ended => state.last_step = ended,
        }
        state.sleeps_until = None;
        false
    }
}
