//! Serves one connection, with HTTP/1 or HTTP/2. The content type distinguishes gRPC calls from
//! HTTP pages.

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_engine::internal::Availability;
use ferrod_http::reply::not_found;
use ferrod_http::{
    Activity, ClientConnections, ConnectionEnd, DrainedBody, EvictingLimit, FlushingConnection,
    Handshakes, InlineExecutor, OpenCall, PageSet, Pages, PingLimit, Socket, WriteBuffer, is_grpc,
};
use ferrod_tls::client_common_name;
use futures_util::FutureExt;
use futures_util::future::Either;
use http::{HeaderValue, Request, Response, StatusCode, header};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::server::conn::auto;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::counted_page::counted;
use super::front_page;
use super::send_on::{SentOn, refuse_stream, repeats_refused_streams};
use super::start_gate::{StartGate, TLS_HANDSHAKE, speaks_grpc};
use crate::http_api::web_socket::{self, SessionSlot};
use crate::http_api::{self, ByDefault, HttpState, Interfaces, Origins};
use crate::probe::MemberProbe;
use ferrod_grpc::internal::ConnectionLimits;
use ferrod_grpc::internal::Headroom;
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::Worker;
use ferrod_grpc::internal::dispatch;
use ferrod_grpc::internal::reply::{self, ReplyBody};

/// HTTP/2 flow-control window of a connection. Uploads and large values need a large one.
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;
/// Time for the client to read why its connection ends. Closing the socket earlier could make its
/// system drop the reason.
const LINGER: Duration = Duration::from_secs(1);
/// The few connections for metrics are not kept for long.
const METRICS_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit for the first byte of a client that may use TLS or not.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(10);

/// What a listening socket serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListenerKind {
    /// gRPC calls and HTTP pages.
    Clients,
    /// Only gRPC calls.
    ClientCalls,
    /// Only the HTTP pages for clients.
    ClientPages,
    /// Metrics and health, for monitoring.
    Metrics,
}

/// What the requests of one connection have in common.
#[derive(Clone)]
struct ClientConnection {
    limits: Arc<ConnectionLimits>,
    /// Whether it uses TLS.
    is_secure: bool,
    /// The name of its user, if certificates name users.
    common_name: Option<Arc<str>>,
    /// Set when it becomes a WebSocket.
    session: SessionSlot,
}

/// A connection after its TLS handshake, if it has one.
struct AcceptedSocket {
    socket: Socket,
    buffer: WriteBuffer,
    remote: Option<SocketAddr>,
    is_secure: bool,
    common_name: Option<Arc<str>>,
}

/// Serves the connections of one kind of listening socket.
pub(crate) struct ConnectionServer {
    http: auto::Builder<InlineExecutor>,
    pages: Arc<Pages<MemberProbe>>,
    state: Arc<HttpState>,
    kind: ListenerKind,
    interfaces: Interfaces,
    origins: Origins,
    /// With TLS.
    handshakes: Option<Handshakes>,
    /// Whether clients may also connect without TLS.
    is_mixed: bool,
    /// If there are more connections, the oldest one is closed.
    evicting_limit: Option<EvictingLimit>,
    /// Whether the common name in a client's certificate is the name of its user.
    names_users: bool,
    /// Minimum interval of pings from a client.
    ping_interval_min: Duration,
    /// Time for running calls when the member stops.
    grace: Duration,
    /// Present if the socket may accept connections before the member is ready.
    gate: Option<StartGate>,
    sent_on: SentOn,
}

impl ConnectionServer {
    pub(crate) fn new(
        config: &Config,
        pages: Arc<Pages<MemberProbe>>,
        state: Arc<HttpState>,
        kind: ListenerKind,
        handshakes: Option<Handshakes>,
    ) -> ConnectionServer {
        let connections = ClientConnections {
            window_bytes: CONNECTION_WINDOW_BYTES,
            streams_max: config.limits.concurrent_streams_max,
            keepalive_interval: config.limits.keepalive_interval,
            keepalive_timeout: config.limits.keepalive_timeout,
            http1_idle_timeout: match kind {
                ListenerKind::Metrics => METRICS_IDLE_TIMEOUT,
                _ => ClientConnections::HTTP1_IDLE_TIMEOUT,
            },
        };
        ConnectionServer {
            http: connections.http(),
            pages,
            state,
            kind,
            interfaces: Interfaces::new(config),
            origins: Origins::new(config.named_origins()),
            handshakes,
            is_mixed: false,
            evicting_limit: None,
            names_users: config.security.clients.names_users,
            ping_interval_min: config.limits.keepalive_min_time,
            grace: config.request_timeout(),
            gate: None,
            sent_on: SentOn::default(),
        }
    }

    /// Also accepts connections without TLS.
    pub(crate) fn or_plain(self) -> ConnectionServer {
        ConnectionServer {
            is_mixed: true,
            ..self
        }
    }

    /// Serves only the pages about the state of the member until the gate opens.
    pub(crate) fn behind(self, gate: StartGate) -> ConnectionServer {
        ConnectionServer {
            gate: Some(gate),
            ..self
        }
    }

    /// Closes the oldest connection when there are more than `max`.
    pub(crate) fn evicting_above(self, max: usize) -> ConnectionServer {
        ConnectionServer {
            evicting_limit: Some(EvictingLimit::new(max)),
            ..self
        }
    }

    /// Waits until there are too many newer connections than this one, which counts while this
    /// future exists.
    pub(crate) async fn evicted(&self) {
        match &self.evicting_limit {
            Some(limit) => limit.enter().evicted().await,
            None => std::future::pending().await,
        }
    }

    /// The handshakes, if this client uses TLS. Of a mixed socket, the first byte tells; `None` if
    /// there is none.
    async fn handshakes(&self, stream: &tokio::net::TcpStream) -> Option<Option<&Handshakes>> {
        if !self.is_mixed {
            return Some(self.handshakes.as_ref());
        }
        let mut first = [0];
        let peeked = tokio::time::timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut first)).await;
        let count = peeked.ok()?.ok()?;
        let handshakes = self.handshakes.as_ref();
        (count > 0).then(|| handshakes.filter(|_| first[0] == TLS_HANDSHAKE))
    }

    /// Does the handshake, if this client uses TLS. Returns `None` if that fails, or the client has
    /// closed the connection already.
    async fn accept_tls(&self, stream: TcpStream) -> Option<AcceptedSocket> {
        let stream = tokio::net::TcpStream::from_std(stream).ok()?;
        // This fails for a unix socket.
        let remote = stream.peer_addr().ok().map(canonical);
        if self.sent_on.expects_any()
            && tokio::time::timeout(FIRST_BYTE_TIMEOUT, speaks_grpc(&stream)).await == Ok(true)
            && self.sent_on.take(remote.map(|it| it.ip()))
        {
            return None;
        }
        if let Some(gate) = &self.gate {
            gate.admit(&stream).await?;
        }
        let handshakes = self.handshakes(&stream).await?;
        let mut common_name = None;
        let (socket, buffer) = match handshakes {
            None => Socket::split(stream),
            Some(handshakes) => {
                let stream = handshakes.accept(stream).await?;
                if self.names_users {
                    common_name = client_common_name(stream.get_ref().1).map(Arc::from);
                }
                Socket::encrypted(stream)
            }
        };
        Some(AcceptedSocket {
            socket,
            buffer,
            remote,
            is_secure: handshakes.is_some(),
            common_name,
        })
    }

    /// Serves a connection until it ends, or the member stops.
    pub(crate) async fn connection(
        self: Arc<ConnectionServer>,
        worker: Arc<Worker>,
        stream: TcpStream,
        mut stop: watch::Receiver<bool>,
    ) {
        let accepted = tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return,
            accepted = self.accept_tls(stream) => accepted,
        };
        let Some(AcceptedSocket {
            socket,
            buffer,
            remote,
            is_secure,
            common_name,
        }) = accepted
        else {
            return;
        };
        let client = ClientConnection {
            limits: Arc::new(worker.connection_limits(remote)),
            is_secure,
            common_name,
            session: SessionSlot::default(),
        };
        let activity = Arc::new(Activity::default());
        let closed = self
            .gate
            .as_ref()
            .filter(|gate| !gate.is_open())
            .map(|gate| (gate, stop.clone()));
        let answer = service_fn(|request: Request<Incoming>| {
            let (serving, worker, client) = (self.clone(), worker.clone(), client.clone());
            let call = OpenCall::begin(&activity);
            let response = match &closed {
                Some((gate, stop))
                    if gate.holds(request.uri()) && !front_page::is_requested(&request) =>
                {
                    let answer = async move { serving.answer(worker, client, request).await };
                    Either::Right(
                        once_open(StartGate::clone(gate), stop.clone(), answer)
                            .map(Ok)
                            .boxed(),
                    )
                }
                _ if worker.engine.availability() != Availability::Serving
                    && repeats_refused_streams(request.headers()) =>
                {
                    Either::Right(
                        serving
                            .answer(worker, client, request)
                            .then(refuse_stream)
                            .boxed(),
                    )
                }
                _ => Either::Left(serving.answer(worker, client, request).map(Ok)),
            };
            response
                .map(|answered| answered.map(|response| response.map(|body| call.respond(body))))
        });
        let socket = match self.limits_pings(client.is_secure) {
            true => socket.limit_pings(PingLimit::new(self.ping_interval_min, activity.clone())),
            false => socket,
        };
        let socket = socket.let_others_run_if(client.limits.sends_backup.clone());
        let connection = self.http.serve_connection_with_upgrades(socket, answer);
        let mut connection = FlushingConnection {
            connection: std::pin::pin!(connection),
            buffer: buffer.clone(),
        };
        let mut end = runs_until(&mut connection, &client.limits, &mut stop).await;
        if end == End::SentOn {
            self.sent_on.note(remote.map(|it| it.ip()));
            connection.connection.as_mut().graceful_shutdown();
        }
        // Its other calls go on, such as a backup.
        while end == End::SentOn {
            end = runs_until(&mut connection, &client.limits, &mut stop).await;
        }
        if end == End::Stop {
            connection.connection.as_mut().graceful_shutdown();
            // A client may never finish its request, or not read the response.
            let _cut_off = tokio::time::timeout(self.grace, connection).await;
        } else if let Some(connection) = client.session.take() {
            let mut session = FlushingConnection { connection, buffer };
            if runs_until(&mut session, &client.limits, &mut stop).await == End::Stop {
                // The call ends by itself, but the client may not read the end.
                let _cut_off = tokio::time::timeout(self.grace, session).await;
            }
        }
    }

    /// etcd uses Go's HTTP server where pages and calls share a port with TLS, and that accepts all
    /// pings.
    fn limits_pings(&self, is_secure: bool) -> bool {
        match self.kind {
            ListenerKind::Clients => !is_secure,
            ListenerKind::ClientCalls => true,
            ListenerKind::ClientPages | ListenerKind::Metrics => false,
        }
    }

    fn answer(
        self: Arc<ConnectionServer>,
        worker: Arc<Worker>,
        client: ClientConnection,
        request: Request<Incoming>,
    ) -> impl Future<Output = Response<ReplyBody>> + Send + use<> {
        if !is_grpc(&request) {
            let (request, limits) = (request.map(DrainedBody::from), client.limits.clone());
            let page = async move {
                limits.unsent.room(Headroom::Little).await;
                let response = self.answer_page(worker, client, request).await;
                response.map(|body| counted(body, &limits))
            };
            return Either::Right(page.boxed());
        }
        match self.kind {
            ListenerKind::Clients | ListenerKind::ClientCalls => {
                let ClientConnection {
                    limits,
                    common_name,
                    ..
                } = client;
                Either::Left(dispatch::answer(
                    worker,
                    limits,
                    common_name.as_ref(),
                    request,
                ))
            }
            ListenerKind::ClientPages | ListenerKind::Metrics => {
                let refused = reply::http_status(StatusCode::NOT_FOUND);
                Either::Right(std::future::ready(refused).boxed())
            }
        }
    }

    async fn answer_page(
        self: Arc<ConnectionServer>,
        worker: Arc<Worker>,
        client: ClientConnection,
        request: Request<DrainedBody>,
    ) -> Response<ReplyBody> {
        let place = match self.kind {
            ListenerKind::Clients | ListenerKind::ClientPages if client.is_secure => {
                PageSet::ClientsWithTls
            }
            ListenerKind::Clients | ListenerKind::ClientPages => PageSet::Clients,
            ListenerKind::ClientCalls => return reply::page(not_found()),
            ListenerKind::Metrics => PageSet::Metrics,
        };
        if front_page::is_requested(&request) {
            return reply::page(front_page::redirect());
        }
        let path = request.uri().path();
        let is_for_api = match place {
            PageSet::Clients | PageSet::ClientsWithTls => self.interfaces.serve(path),
            PageSet::Metrics => http_api::serves_monitoring(path),
        };
        let foreign_pages = http_api::foreign_pages(&request);
        if let Some(refusal) = foreign_pages.and_then(|pages| self.origins.refuse(pages, &request))
        {
            return reply::page(refusal);
        }
        if !is_for_api {
            return reply::page(self.pages.answer(place, &request).await);
        }
        let cors = match self.pages.admit(place, &request) {
            Ok(cors) => cors,
            Err(answered) => return reply::page(*answered),
        };
        let calls = InProcessClient::new(worker, client.limits);
        if web_socket::is_requested(&request) {
            return web_socket::accept(calls, request, &client.session);
        }
        let version = request.version();
        let mut response = http_api::answer(calls, &self.state, request).await;
        if foreign_pages.is_none_or(|pages| self.origins.admits_any(pages)) {
            cors.add_to(&mut response);
        }
        if foreign_pages == Some(ByDefault::None) {
            // Without TLS, browsers do not say which page loads a value as a script or an image.
            let own = HeaderValue::from_static("same-origin");
            response
                .headers_mut()
                .insert("cross-origin-resource-policy", own);
        }
        if place == PageSet::Metrics && version != http::Version::HTTP_2 {
            // Browsers keep several connections open, and few are allowed here.
            let close = HeaderValue::from_static("close");
            response.headers_mut().insert(header::CONNECTION, close);
        }
        response
    }
}

/// Begins to answer when the gate opens, unless the member stops first.
async fn once_open(
    gate: StartGate,
    mut stop: watch::Receiver<bool>,
    answer: impl Future<Output = Response<ReplyBody>>,
) -> Response<ReplyBody> {
    tokio::select! {
        () = gate.opened() => {}
        _ = stop.wait_for(|stop| *stop) => return reply::http_status(StatusCode::SERVICE_UNAVAILABLE),
    }
    answer.await
}

/// Why a connection ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Closed,
    SentOn,
    /// The member stops.
    Stop,
}

/// Serves a connection until it is closed, or should be.
async fn runs_until(
    connection: &mut (impl Future<Output = ConnectionEnd> + Unpin),
    limits: &Arc<ConnectionLimits>,
    stop: &mut watch::Receiver<bool>,
) -> End {
    // A task of its own is not polled with each request. It is aborted with the set.
    let (mut watching, limits) = (JoinSet::new(), limits.clone());
    let ended = async move {
        tokio::select! {
            () = limits.stalled() => End::Closed,
            () = limits.sent_on.notified() => End::SentOn,
        }
    };
    watching.spawn(ended.boxed());
    let end = tokio::select! {
        biased;
        // After an error, the connection is closed.
        end = connection => end,
        Some(end) = watching.join_next() => return end.unwrap_or(End::Closed),
        _ = stop.wait_for(|stop| *stop) => return End::Stop,
    };
    if end == ConnectionEnd::TooManyPings {
        tracing::debug!("got too many pings from the client, closing the connection");
        tokio::time::sleep(LINGER).await;
    }
    End::Closed
}

/// A socket for both families reports IPv4 addresses as IPv6 addresses.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
