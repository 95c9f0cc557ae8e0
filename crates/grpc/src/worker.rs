//! State of one runtime, used only by that runtime's connections.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrod_replica::{CompletionQueue, Completions, WatchStreams};
use ferrod_requests::RequestError;
use tokio::sync::watch;

use crate::call_services::CallServices;
use crate::callers::Callers;
use crate::client_versions::ClientVersions;
use crate::limits::connection::ConnectionLimits;
use crate::limits::long_reads::LongReads;
use crate::limits::reads::Reads;
use ferrod_engine::Engine;
use ferrod_env::{RealClock, steps};

/// How often a runtime releases its views of the backend.
const UPKEEP_INTERVAL: Duration = Duration::from_millis(500);

/// State of one runtime. Only its thread uses it, so its locks never block.
pub struct Worker {
    /// Shared by all runtimes.
    pub engine: Arc<Engine>,
    /// Shared by all runtimes.
    pub(crate) services: Arc<CallServices>,
    pub(crate) completions: Arc<CompletionQueue>,
    /// The watch streams of this runtime.
    pub watch_streams: WatchStreams,
    pub(crate) reads: Arc<Reads>,
    pub(crate) client_versions: ClientVersions,
    pub(crate) callers: Arc<Callers>,
    stopping: watch::Receiver<bool>,
}

impl Worker {
    /// `stopping` becomes true when the member stops.
    pub fn new(
        engine: Arc<Engine>,
        services: Arc<CallServices>,
        completions: Arc<CompletionQueue>,
        watch_streams: WatchStreams,
        long_reads: Arc<LongReads>,
        stopping: watch::Receiver<bool>,
    ) -> Worker {
        let reads = Reads::new(long_reads, &services.queues, engine.clock.clone());
        let callers = Arc::<Callers>::default();
        services.callers.lock().push(callers.clone());
        Worker {
            engine,
            services,
            completions,
            watch_streams,
            reads,
            client_versions: ClientVersions::default(),
            callers,
            stopping,
        }
    }

    /// Lets the metrics show the longest step of the calling thread.
    pub fn time_steps(&self) {
        let (metrics, clock) = (self.engine.metrics.clone(), self.engine.clock.clone());
        steps::report_long_steps(RealClock::new(), move |took| {
            metrics.longest_step.observe(clock.now(), took)
        });
    }

    /// The limits of a new connection from this address.
    pub fn connection_limits(&self, remote: Option<SocketAddr>) -> ConnectionLimits {
        self.reads.long.connection_limits(remote)
    }

    /// Waits until the member stops.
    pub(crate) fn stopped(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut stopping = self.stopping.clone();
        async move {
            // Without a sender, the member has stopped.
            let _gone = stopping.wait_for(|stopping| *stopping).await;
        }
    }

    /// Waits until a read on this member is linearizable.
    pub(crate) async fn barrier(&self, timeout: Option<Duration>) -> Result<(), RequestError> {
        self.engine
            .barrier_by(Some(&self.completions), timeout)
            .await
    }

    /// Completes the requests, reads and watches of this runtime. Never returns.
    pub async fn run_completions(self: Arc<Worker>) {
        loop {
            let completions = self.completions.take().await;
            self.complete(completions);
        }
    }

    /// Completes what is ready now, without waiting.
    pub(crate) fn run_ready_completions(&self) {
        self.complete(self.completions.take_ready());
    }

    fn complete(&self, completions: Completions) {
        // Watchers get the events first: a client that has received its response and then begins to
        // watch must not see its own write. But the watch streams are woken last, because sending
        // events can take much longer. The next requests of the clients are written to disk
        // meanwhile.
        let are_for_watchers = completions.are_for_watchers();
        if are_for_watchers {
            self.watch_streams.feed(&completions);
        }
        completions.deliver();
        if are_for_watchers {
            self.watch_streams.wake_ready();
        }
    }

    /// Sends missed events to slow watchers, and continues long deliveries. Both happen in steps, so
    /// that other tasks run in between. Never returns.
    pub async fn run_catch_up(self: Arc<Worker>) {
        let streams = &self.watch_streams;
        let catching_up = async {
            loop {
                streams.behind().await;
                streams.catch_up_without_blocking().await;
                tokio::task::yield_now().await;
            }
        };
        let delivering = async {
            loop {
                streams.busy().await;
                streams.step();
                tokio::task::yield_now().await;
            }
        };
        tokio::join!(catching_up, delivering);
    }

    /// Regularly releases the views of the backend, because each prevents that pages are reused,
    /// and the next read may come much later. Also lets watch streams check their rights when users
    /// or roles have changed. Never returns.
    pub async fn run_upkeep(self: Arc<Worker>) {
        let mut interval = tokio::time::interval(UPKEEP_INTERVAL);
        let mut auth = self.engine.cluster.auth_version();
        loop {
            interval.tick().await;
            let latest = self.engine.cluster.auth_version();
            if std::mem::replace(&mut auth, latest) != latest {
                self.watch_streams.wake_all();
            }
            self.reads.idle();
            self.watch_streams.release_view();
        }
    }
}
