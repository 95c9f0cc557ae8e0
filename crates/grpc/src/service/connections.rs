//! The connections of the caller's server, which the service knows only by their addresses.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::limits::connection::ConnectionLimits;
use crate::worker::Worker;

/// A runtime of the member.
#[derive(Clone)]
pub struct WorkerRuntime {
    /// Its state, which is dropped when its thread ends.
    pub worker: Weak<Worker>,
    /// Spawns tasks on it.
    pub handle: Handle,
    /// The number of its connections. A member that stops waits until there are none.
    pub open: Arc<AtomicUsize>,
}

/// The connections that have running calls.
pub(super) struct Connections {
    runtimes: Vec<WorkerRuntime>,
    by_address: Mutex<HashMap<Option<SocketAddr>, Weak<Connection>>>,
}

/// Ready when the client hardly reads, and others need the memory.
pub(super) type Stalled = Shared<BoxFuture<'static, ()>>;

/// What the running calls of one connection share.
pub(super) struct Connection {
    pub(super) worker: Arc<Worker>,
    pub(super) handle: Handle,
    pub(super) limits: Arc<ConnectionLimits>,
    pub(super) stalled: Stalled,
    open: Arc<AtomicUsize>,
}

impl Connections {
    pub(super) fn new(runtimes: Vec<WorkerRuntime>) -> Connections {
        Connections {
            runtimes,
            by_address: Mutex::default(),
        }
    }

    /// The connection from this address; `None` if the member has stopped.
    pub(super) fn of(&self, remote: Option<SocketAddr>) -> Option<Arc<Connection>> {
        let mut known = self.by_address.lock();
        if let Some(connection) = known.get(&remote).and_then(Weak::upgrade) {
            return Some(connection);
        }
        if known.len() == known.capacity() {
            known.retain(|_, connection| connection.strong_count() > 0);
        }
        let open = |runtime: &&WorkerRuntime| runtime.open.load(Ordering::Relaxed);
        let runtime = self.runtimes.iter().min_by_key(open)?;
        let connection = Arc::new(Connection::new(runtime, remote)?);
        known.insert(remote, Arc::downgrade(&connection));
        Some(connection)
    }
}

impl Connection {
    fn new(runtime: &WorkerRuntime, remote: Option<SocketAddr>) -> Option<Connection> {
        let worker = runtime.worker.upgrade()?;
        // A socket for both families reports IPv4 addresses as IPv6 addresses.
        let remote =
            remote.map(|remote| SocketAddr::new(remote.ip().to_canonical(), remote.port()));
        let limits = Arc::new(worker.connection_limits(remote));
        let watched = limits.clone();
        runtime.open.fetch_add(1, Ordering::Relaxed);
        Some(Connection {
            worker,
            handle: runtime.handle.clone(),
            limits,
            stalled: async move { watched.stalled().await }.boxed().shared(),
            open: runtime.open.clone(),
        })
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.open.fetch_sub(1, Ordering::Relaxed);
    }
}
