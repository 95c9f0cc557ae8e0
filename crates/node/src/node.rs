//! A running member, with a thread for each part of its [`Executor`].

use std::sync::{Arc, Mutex, mpsc};
use std::thread::JoinHandle;

use crate::combining::SharedLoop;
use crate::driver::Applier;
use crate::events::NodeEvent;
use crate::executor::into_machine;
use crate::{Error, Executor, NodeHandle, NodeParts, StateMachine, Transport};

/// A running member. Dropping it without [`Node::stop`] leaves its threads running.
pub struct Node<S> {
    handle: NodeHandle,
    machine: Arc<Mutex<Applier<S>>>,
    threads: Vec<JoinHandle<()>>,
    outcome: mpsc::Receiver<Result<(), Error>>,
}

impl<S: StateMachine> Node<S> {
    /// Starts a member on four threads.
    ///
    /// # Errors
    /// Those of [`Core::new`]; [`Error::Thread`].
    pub fn start<T: Transport>(parts: NodeParts<S, T>) -> Result<Node<S>, Error> {
        Self::start_threads(parts, false)
    }

    /// As [`Node::start`], with fewer wake-ups of threads for a member that has peers:
    /// [`NodeHandle::propose`], [`NodeHandle::read_index`] and [`NodeHandle::receive_all`] may do
    /// the work of the node thread within the call, and so may the member's other threads.
    ///
    /// That work includes calls of the transport, the observer and the callbacks of reads. So their
    /// locks must not be held during these three calls.
    ///
    /// # Errors
    /// Those of [`Node::start`].
    pub fn start_combining<T: Transport>(parts: NodeParts<S, T>) -> Result<Node<S>, Error> {
        Self::start_threads(parts, true)
    }

    fn start_threads<T: Transport>(
        parts: NodeParts<S, T>,
        combines: bool,
    ) -> Result<Node<S>, Error> {
        let Executor {
            handle,
            node,
            mut writer,
            mut applier,
            mut fetcher,
            machine,
        } = Executor::new(parts)?;
        let node = Arc::new(SharedLoop::new(node));
        if combines {
            let steps = Arc::downgrade(&node);
            handle.events().share_steps(steps);
        }
        let (report, outcome) = mpsc::sync_channel(1);
        let threads = vec![
            spawn("wal", move || writer.run())?,
            spawn("apply", move || applier.run())?,
            spawn("fetch", move || fetcher.run())?,
            spawn("node", move || {
                let result = node.run();
                // There is no receiver if the node was dropped instead of stopped.
                let _ = report.send(result);
            })?,
        ];
        Ok(Node {
            handle,
            machine,
            threads,
            outcome,
        })
    }

    /// Access from other threads.
    #[must_use]
    pub fn handle(&self) -> &NodeHandle {
        &self.handle
    }

    /// Stops the member. All earlier proposals are written, and applied if they are committed.
    /// Returns the state machine.
    ///
    /// # Errors
    /// The error that stopped the member earlier, if there was one.
    pub fn stop(self) -> Result<S, Error> {
        // A member that has stopped by itself ignores this.
        self.handle.send(NodeEvent::Stop);
        let outcome = self.outcome.recv().unwrap_or(Err(Error::Stopped));
        for thread in self.threads {
            // A panic is already logged.
            let _ = thread.join();
        }
        outcome?;
        into_machine(self.machine).ok_or(Error::Stopped)
    }
}

fn spawn(
    name: &'static str,
    body: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, Error> {
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(body)
        .map_err(|source| Error::Thread { name, source })
}

#[cfg(test)]
mod tests;
