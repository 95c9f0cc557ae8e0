//! One runtime per processor, each on its own thread.
//!
//! Measured with tonic's echo: one runtime per thread costs half the CPU per call of one runtime
//! with two threads.

use std::io;
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use ferrod_env::steps::timed;
use ferrod_http::listener::ConnectionPermit;
use futures_util::FutureExt as _;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::watch;

use super::ConnectionServer;
use ferrod_grpc::EtcdService;
use ferrod_grpc::internal::{self, Worker, WorkerRuntime};

/// The runtimes that serve clients.
pub(crate) struct Runtimes {
    slots: Vec<RuntimeSlot>,
    is_abrupt: Arc<AtomicBool>,
    threads: parking_lot::Mutex<Vec<JoinHandle<()>>>,
}

/// One runtime, as the accept loop uses it.
struct RuntimeSlot {
    connections: UnboundedSender<NewConnection>,
    runtime: WorkerRuntime,
}

/// An accepted connection on its way to its runtime.
struct NewConnection {
    stream: TcpStream,
    serving: Arc<ConnectionServer>,
    guard: ConnectionGuard,
}

impl Runtimes {
    /// Starts a thread for each worker. They end when `stop` says so and all connections are
    /// closed.
    pub(crate) fn start(
        workers: Vec<Arc<Worker>>,
        stop: &watch::Receiver<bool>,
    ) -> io::Result<Runtimes> {
        let is_abrupt = Arc::new(AtomicBool::new(false));
        let mut slots = Vec::new();
        let mut threads = Vec::new();
        for (number, worker) in workers.into_iter().enumerate() {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                // The threads for blocking work, see `long_reads`.
                .thread_name("read")
                .build()?;
            let (connections, inbox) = unbounded_channel();
            let open = Arc::new(AtomicUsize::new(0));
            slots.push(RuntimeSlot {
                connections,
                runtime: WorkerRuntime {
                    worker: Arc::downgrade(&worker),
                    handle: runtime.handle().clone(),
                    open: open.clone(),
                },
            });
            let connection_loop = ConnectionLoop {
                worker,
                open,
                stop: stop.clone(),
                is_abrupt: is_abrupt.clone(),
            };
            let thread = std::thread::Builder::new()
                .name(format!("serve-{number}"))
                .spawn(move || {
                    runtime.block_on(connection_loop.run(inbox));
                    // A defragmentation or a hash can take minutes, and may be abandoned.
                    runtime.shutdown_background();
                })?;
            threads.push(thread);
        }
        Ok(Runtimes {
            slots,
            is_abrupt,
            threads: parking_lot::Mutex::new(threads),
        })
    }

    /// The workers, for metrics. They are dropped when their threads end.
    pub(crate) fn workers(&self) -> Vec<Weak<Worker>> {
        let slots = self.slots.iter();
        slots.map(|slot| slot.runtime.worker.clone()).collect()
    }

    /// The gRPC API on these runtimes, for connections that another server accepts.
    pub(crate) fn service(&self, stopping: watch::Receiver<bool>) -> EtcdService {
        let runtimes = self.slots.iter().map(|slot| slot.runtime.clone());
        internal::service(runtimes.collect(), stopping)
    }

    /// Assigns a connection to the runtime with the fewest connections: clients are few and their
    /// load is uneven.
    pub(crate) fn assign(
        &self,
        stream: TcpStream,
        serving: Arc<ConnectionServer>,
        permit: ConnectionPermit,
    ) {
        let fewest = self
            .slots
            .iter()
            .min_by_key(|slot| slot.runtime.open.load(Ordering::Relaxed));
        if let Some(slot) = fewest {
            let guard = ConnectionGuard::new(&slot.runtime.open, permit);
            // A runtime that has ended closes the connection by dropping it.
            let _ended = slot.connections.send(NewConnection {
                stream,
                serving,
                guard,
            });
        }
    }

    /// Lets the stop close all connections at once.
    pub(crate) fn abandon_requests(&self) {
        self.is_abrupt.store(true, Ordering::Relaxed);
    }

    /// Waits for the threads to end.
    pub(crate) fn join(&self) {
        for thread in self.threads.lock().drain(..) {
            // A panic is already logged.
            let _ = thread.join();
        }
    }
}

/// Serves the connections that are assigned to one runtime.
struct ConnectionLoop {
    worker: Arc<Worker>,
    open: Arc<AtomicUsize>,
    is_abrupt: Arc<AtomicBool>,
    stop: watch::Receiver<bool>,
}

impl ConnectionLoop {
    async fn run(mut self, mut inbox: UnboundedReceiver<NewConnection>) {
        self.worker.time_steps();
        tokio::spawn(timed(self.worker.clone().run_completions().boxed()));
        tokio::spawn(timed(self.worker.clone().run_upkeep().boxed()));
        tokio::spawn(timed(self.worker.clone().run_catch_up().boxed()));
        loop {
            let next = tokio::select! {
                biased;
                _ = self.stop.wait_for(|stop| *stop) => break,
                next = inbox.recv() => next,
            };
            let Some(NewConnection {
                stream,
                serving,
                guard,
            }) = next
            else {
                break;
            };
            let (worker, stop) = (self.worker.clone(), self.stop.clone());
            let served = serving.clone().connection(worker, stream, stop).boxed();
            let task = async move {
                tokio::select! {
                    biased;
                    () = served => {}
                    () = serving.evicted() => {}
                }
                drop(guard);
            };
            tokio::spawn(timed(task.boxed()));
        }
        // Connections that were not served yet are closed, or the loop below would wait for them.
        drop(inbox);
        while self.open.load(Ordering::Relaxed) > 0 && !self.is_abrupt.load(Ordering::Relaxed) {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    }
}

/// Counts a connection from when it is assigned to a runtime until it is closed.
struct ConnectionGuard {
    open: Arc<AtomicUsize>,
    _permit: ConnectionPermit,
}

impl ConnectionGuard {
    fn new(open: &Arc<AtomicUsize>, permit: ConnectionPermit) -> ConnectionGuard {
        open.fetch_add(1, Ordering::Relaxed);
        ConnectionGuard {
            open: open.clone(),
            _permit: permit,
        }
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.open.fetch_sub(1, Ordering::Relaxed);
    }
}
