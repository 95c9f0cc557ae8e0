//! A member without threads: a simulator calls the steps of its parts in any order.
//!
//! [`Node`](crate::Node) is the same with a thread for each part, so that the order of the steps
//! depends on chance.

use std::sync::{Arc, Mutex, PoisonError};

use crate::driver::{
    Applier, ApplyLoop, Driver, FetchLoop, LogWriter, Next, StepResult, Workers, WriteLoop,
};
use crate::events::{EventSender, NodeEvent};
use crate::node_loop::NodeLoop;
use crate::queue::queue;
use crate::status::SharedStatus;
use crate::{Core, Error, NodeHandle, NodeParts, StateMachine, Transport};

/// A member that does something only in its steps. Dropping it is like a crash: only the data on
/// its disk remain.
///
/// ```
/// # use std::sync::mpsc;
/// # use ferrod_node::*;
/// # struct Machine(mpsc::Sender<Entry>);
/// # impl StateMachine for Machine {
/// #     fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError> {
/// #         entries.into_iter().try_for_each(|entry| self.0.send(entry))?;
/// #         Ok(())
/// #     }
/// #     fn apply_change(&mut self, _: AppliedChange) -> Result<(), BoxError> {
/// #         Ok(())
/// #     }
/// # }
/// # fn main() -> Result<(), BoxError> {
/// # let scratch = tempfile::tempdir()?;
/// # let dir = scratch.path().join("wal");
/// # let (applied, results) = mpsc::channel();
/// # let voters = [MemberId(1)];
/// # let parts = NodeParts::new(&dir, voters[0], &voters, Machine(applied), NoPeers)?;
/// let mut member = Executor::new(parts)?; // The same parts as those of a `Node`.
/// member.handle().propose(Proposal::normal(ProposalId(1), "hello".into()))?;
/// while !results.try_iter().any(|entry| entry.payload == "hello") {
///     // A simulator draws which member takes which step, and sets the clock between them.
///     member.step_node()?;
///     member.step_writer();
///     member.step_applier();
/// }
/// # Ok(())
/// # }
/// ```
pub struct Executor<S, T> {
    pub(crate) handle: NodeHandle,
    pub(crate) node: NodeLoop<S, T>,
    pub(crate) writer: WriteLoop,
    pub(crate) applier: ApplyLoop<S>,
    pub(crate) fetcher: FetchLoop,
    pub(crate) machine: Arc<Mutex<Applier<S>>>,
}

impl<S: StateMachine, T: Transport> Executor<S, T> {
    /// Assembles a member. It does nothing before its first step.
    ///
    /// # Errors
    /// Those of [`Core::new`].
    pub fn new(parts: NodeParts<S, T>) -> Result<Executor<S, T>, Error> {
        let NodeParts {
            config,
            timing,
            log,
            recovered,
            from,
            machine,
            transport,
            observer,
            clock,
        } = parts;
        let limits = config.limits;
        let core = Core::new(config, recovered, &from)?;
        let status = Arc::new(SharedStatus::default());
        status.set_applied(from.applied);
        status.set_log(core.committed(), core.last_index(), core.last_term());
        status.set_soft(core.soft_state());
        status.set_recovering(core.is_recovering());

        let (events, inbox) = queue();
        let events = EventSender::new(events);
        let writer = LogWriter::new(log, clock.clone(), observer.clone(), status.clone());
        let machine = Arc::new(Mutex::new(Applier::new(machine, status.clone())));
        let (workers, writer, applier, fetcher) =
            Workers::new(writer, machine.clone(), &events, limits.batch_bytes_max);
        let driver = Driver::new(
            core,
            workers,
            transport,
            observer.clone(),
            status.clone(),
            timing,
            limits,
        );
        Ok(Executor {
            handle: NodeHandle::new(events, status),
            node: NodeLoop::new(driver, inbox, clock, observer),
            writer,
            applier,
            fetcher,
            machine,
        })
    }

    /// Access from other threads. Requests wait for the next step.
    #[must_use]
    pub fn handle(&self) -> &NodeHandle {
        &self.handle
    }

    /// Handles all events since the last step. The only voter also writes and applies here.
    ///
    /// If the last call was long ago, the time since then counts as one tick.
    ///
    /// # Errors
    /// The error that has stopped the member, which the observer already knows. No step may follow.
    pub fn step_node(&mut self) -> Result<Next, Error> {
        self.node.step()
    }

    /// Writes all queued batches to the log as one, and syncs them. If there are none, reads
    /// entries for a member that lags, for which [`Node`](crate::Node) has a thread of its own.
    pub fn step_writer(&mut self) -> StepResult {
        match self.writer.step() {
            StepResult::Nothing => self.fetcher.step(),
            work => work,
        }
    }

    /// Gives the state machine its next job, or a small step of idle work if there is none.
    pub fn step_applier(&mut self) -> StepResult {
        self.applier.step()
    }

    /// Whether there are events for [`Executor::step_node`], such as requests that arrived during
    /// the last step.
    #[must_use]
    pub fn has_events(&self) -> bool {
        self.node.has_events()
    }

    /// Whether [`Executor::step_writer`] has something to do.
    #[must_use]
    pub fn has_writes(&self) -> bool {
        self.writer.has_work() || self.fetcher.has_work()
    }

    /// Whether [`Executor::step_applier`] has a job. Idle work does not count.
    #[must_use]
    pub fn has_applies(&self) -> bool {
        self.applier.has_work()
    }

    /// Requests a stop, as [`Node::stop`](crate::Node::stop) does. It takes further steps until
    /// [`Executor::step_node`] returns [`Next::Stopped`].
    pub fn request_stop(&self) {
        self.handle.send(NodeEvent::Stop);
    }

    /// The state machine, of a member that has stopped or is to crash.
    #[must_use]
    pub fn into_machine(self) -> S {
        drop((self.node, self.writer, self.applier));
        into_machine(self.machine).expect("the others who share it are gone")
    }
}

/// Takes the state machine out, if this is the last reference.
pub(crate) fn into_machine<S: StateMachine>(machine: Arc<Mutex<Applier<S>>>) -> Option<S> {
    let applier = Arc::into_inner(machine)?;
    let applier = applier.into_inner().unwrap_or_else(PoisonError::into_inner);
    Some(applier.into_machine())
}

#[cfg(test)]
mod tests;
