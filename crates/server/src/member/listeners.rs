//! The listening sockets of a member.

use std::io;
use std::sync::Arc;

use ferrod_config::{Config, MemberUrl};
use ferrod_http::descriptors;
use ferrod_http::listener::{
    Acceptor, Address, BoundListener, ConnectionLimit, SocketOptions, bind_all,
};
use ferrod_http::{Access, Handshakes, Pages};
use ferrod_peer::internal::{AutopilotHandler, Waiter, wait_as};
use ferrod_peer::{PeerDialer, PeerHandshakes};
use ferrod_tls::ServerTls;
use futures_util::FutureExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::recovery::unavailable::{self, Notice};
use super::security::{self, PeerTls};
use crate::error::Error;
use crate::http_api::HttpState;
use crate::probe::{MemberProbe, Outages};
use crate::serve::{ConnectionServer, ListenerKind, Runtimes, StartGate, accept_all};
use ferrod_engine::Engine;
use ferrod_grpc::internal::CallServices;

/// Limit of connections to each address that only serves metrics and health.
const METRICS_CONNECTIONS_MAX: usize = 20;

/// A socket for other members, with its TLS.
type PeerSocket = (Acceptor, Option<Arc<PeerHandshakes>>);

/// Bound sockets, which do not accept connections yet.
pub(super) struct Listeners {
    client: Vec<BoundListener>,
    /// Only for HTTP pages for clients.
    client_pages: Vec<BoundListener>,
    /// Only for metrics and health.
    metrics: Vec<BoundListener>,
    peer: Vec<BoundListener>,
    /// For clients, if a URL needs it.
    tls: Option<Arc<ServerTls>>,
    /// For other members.
    peer_tls: PeerTls,
    /// Answers on the sockets for other members in each state, if there is a members file.
    pub(super) autopilot: Option<AutopilotHandler>,
}

impl Listeners {
    /// Binds all sockets and reads the certificates. Call this before anything on disk is changed.
    ///
    /// # Errors
    /// If an address cannot be bound, or a certificate cannot be used.
    pub(super) fn bind(config: &Config) -> Result<Listeners, Error> {
        let options = SocketOptions {
            reuse_port: config.listen.reuse_port,
        };
        let bind_all = |urls: &[MemberUrl]| {
            bind_all(urls, options).map_err(|source| Error::system("listen", source))
        };
        let mut peer_tls = security::for_peers(config)?;
        let dialer = peer_tls.dialer.bind_to(config.local_address());
        peer_tls.dialer = dialer.close_after(config.raft.write_timeout);
        let tls = security::for_clients(config)?;
        let peer = bind_all(&config.listen.peer_urls)?;
        let client = bind_all(&config.listen.client_urls)?;
        let client_pages = bind_all(&config.listen.client_http_urls)?;
        let metrics = bind_all(&config.listen.metrics_urls)?;
        Ok(Listeners {
            client,
            client_pages,
            metrics,
            peer,
            tls,
            peer_tls,
            autopilot: None,
        })
    }

    /// Opens connections to other members.
    pub(super) fn dialer(&self) -> &PeerDialer {
        &self.peer_tls.dialer
    }

    /// For the connections that other members open to sockets with TLS.
    pub(super) fn peer_handshakes(&self) -> Option<Arc<PeerHandshakes>> {
        self.peer_tls.handshakes.clone()
    }

    /// TLS of all sockets, for clients and for other members.
    pub(super) fn server_tls(&self) -> Vec<Arc<ServerTls>> {
        let all = self.tls.iter().chain(&self.peer_tls.server);
        all.cloned().collect()
    }

    /// Takes the sockets for other members, which accept connections first.
    pub(super) fn take_peer(&mut self) -> Vec<BoundListener> {
        std::mem::take(&mut self.peer)
    }

    /// Tells clients why this member is not available, until the returned tasks are dropped.
    ///
    /// # Errors
    /// If a socket cannot be duplicated.
    pub(super) fn serve_notice(&self, notice: &Notice) -> Result<JoinSet<()>, Error> {
        let mut serving = JoinSet::new();
        let all = [&self.client, &self.client_pages, &self.metrics];
        for listener in all.into_iter().flatten() {
            let tls = self.tls.clone().filter(|_| listener.is_secure);
            let listener = listener.try_clone();
            let listener = listener.map_err(|source| Error::system("listen", source))?;
            serving.spawn(unavailable::serve(listener, tls, notice.clone()).boxed());
        }
        Ok(serving)
    }

    /// Tells other members that this one waits, until the returned tasks are dropped.
    ///
    /// # Errors
    /// As [`Listeners::serve_notice`].
    pub(super) fn answer_as(&self, waiter: Waiter) -> Result<JoinSet<()>, Error> {
        let mut waiting = JoinSet::new();
        for (listener, handshakes) in self.peer_sockets()? {
            waiting.spawn(wait_as(listener, handshakes, waiter, self.autopilot.clone()).boxed());
        }
        Ok(waiting)
    }

    /// The sockets for other members, for a member that has no log.
    ///
    /// # Errors
    /// If a socket cannot be duplicated.
    pub(super) fn peer_sockets(&self) -> Result<Vec<PeerSocket>, Error> {
        let socket = |listener: &BoundListener| {
            let handshakes = self.peer_handshakes().filter(|_| listener.is_secure);
            Ok((listener.try_clone()?, handshakes))
        };
        let sockets: io::Result<_> = self.peer.iter().map(socket).collect();
        sockets.map_err(|source| Error::system("listen", source))
    }
}

/// Accepts the connections of clients.
pub(super) struct ClientListeners<'m> {
    config: &'m Config,
    listeners: Listeners,
    pages: Arc<Pages<MemberProbe>>,
    outages: Arc<Outages>,
    /// Follows the outages until it is dropped.
    _following: JoinSet<()>,
    state: Arc<HttpState>,
    runtimes: Arc<Runtimes>,
    stopping: watch::Receiver<bool>,
    accepting: JoinSet<io::Result<()>>,
    /// Limit of connections of clients.
    limit: ConnectionLimit,
    gate: StartGate,
    /// Sockets that accept connections, and of which the log has not said so.
    unannounced: Vec<OpenListener>,
}

/// What the log says about a socket.
struct OpenListener {
    kind: ListenerKind,
    address: Address,
    is_secure: bool,
    is_mixed: bool,
}

impl<'m> ClientListeners<'m> {
    /// Accepts nothing yet.
    pub(super) fn new(
        config: &'m Config,
        listeners: Listeners,
        engine: &Arc<Engine>,
        services: Arc<CallServices>,
        state: Arc<HttpState>,
        runtimes: Arc<Runtimes>,
        stopping: watch::Receiver<bool>,
    ) -> ClientListeners<'m> {
        let tls = listeners.server_tls();
        let outages = Arc::new(Outages::new(engine.clone()));
        let mut following = JoinSet::new();
        following.spawn(outages.clone().follow(services).boxed());
        let probe = MemberProbe::new(engine.clone(), outages.clone(), runtimes.workers(), tls);
        let access = Access::new(&config.web);
        let pages = Pages::new(probe, engine.metrics.clone(), access, config.web.profiles);
        ClientListeners {
            config,
            listeners,
            pages: Arc::new(pages),
            outages,
            _following: following,
            state,
            runtimes,
            stopping,
            accepting: JoinSet::new(),
            limit: ConnectionLimit::for_clients(descriptors::limit(), descriptors::open()),
            gate: StartGate::new(config.members_file.is_some()),
            unannounced: Vec::new(),
        }
    }

    /// Serves metrics and health, also while the member does not serve clients yet.
    pub(super) fn open_for_metrics(&mut self) {
        let listeners = std::mem::take(&mut self.listeners.metrics);
        self.open(ListenerKind::Metrics, listeners);
        self.unannounced.drain(..).for_each(log_serving);
    }

    /// Serves clients, unless it does already.
    pub(super) fn open_for_clients(&mut self) {
        self.outages.show();
        self.gate.open();
        self.accept_clients();
        self.unannounced.drain(..).for_each(log_serving);
    }

    /// Accepts clients without the lines in the log that tools take for readiness.
    pub(super) fn open_for_backups(&mut self) {
        self.gate.open();
        self.accept_clients();
    }

    /// Accepts connections. Until clients or backups are served, they only get the state of the member.
    pub(super) fn accept_clients(&mut self) {
        let listeners = std::mem::take(&mut self.listeners.client);
        let kind = match self.config.listen.client_http_urls[..] {
            [] => ListenerKind::Clients,
            _ => ListenerKind::ClientCalls,
        };
        self.open(kind, listeners);
        let listeners = std::mem::take(&mut self.listeners.client_pages);
        self.open(ListenerKind::ClientPages, listeners);
    }

    fn open(&mut self, kind: ListenerKind, listeners: Vec<BoundListener>) {
        for listener in listeners {
            let limit = match kind {
                ListenerKind::Clients | ListenerKind::ClientCalls | ListenerKind::ClientPages => {
                    self.limit.clone()
                }
                // Administrators can connect even if clients use all connections.
                ListenerKind::Metrics => ConnectionLimit::new(METRICS_CONNECTIONS_MAX),
            };
            self.unannounced.push(OpenListener {
                kind,
                address: listener.address.clone(),
                is_secure: listener.is_secure,
                is_mixed: listener.is_mixed,
            });
            let tls = self.listeners.tls.clone().filter(|_| listener.is_secure);
            // The other connections are for clients that have finished their handshake.
            let handshakes = tls.map(|tls| Handshakes::new(tls, limit.size() / 2, "client"));
            let (pages, state) = (self.pages.clone(), self.state.clone());
            let serving = ConnectionServer::new(self.config, pages, state, kind, handshakes);
            let serving = match listener.is_mixed {
                true => serving.or_plain(),
                false => serving,
            };
            let serving = match kind {
                // Otherwise silent connections would keep out monitoring, whose failure can make
                // Kubernetes restart the member. The rest of the limit is for those that are closing.
                ListenerKind::Metrics => serving.evicting_above(limit.size() * 3 / 4),
                _ => serving.behind(self.gate.clone()),
            };
            let (runtimes, stopping) = (self.runtimes.clone(), self.stopping.clone());
            let task = accept_all(listener, Arc::new(serving), runtimes, limit, stopping);
            self.accepting.spawn(task.boxed());
        }
    }

    /// Waits until a listening socket fails.
    pub(super) async fn failed(&mut self) -> Error {
        match self.accepting.join_next().await {
            Some(Ok(Err(source))) => Error::system("listener failed", source),
            Some(Ok(Ok(()))) => Error::Fatal("listener ended".to_owned()),
            Some(Err(source)) => Error::system("listener failed", source),
            None => std::future::pending().await,
        }
    }
}

fn log_serving(listener: OpenListener) {
    let address = &listener.address;
    let traffic = match listener.kind {
        ListenerKind::Clients => "grpc+http",
        ListenerKind::ClientCalls => "grpc",
        ListenerKind::ClientPages => "http",
        ListenerKind::Metrics => {
            tracing::info!(%address, "serving metrics");
            return;
        }
    };
    if listener.is_secure {
        tracing::info!(traffic, %address, "serving client traffic securely");
        if !listener.is_mixed {
            return;
        }
    }
    tracing::info!(
        traffic,
        %address,
        "serving client traffic insecurely; this is strongly discouraged!"
    );
}
