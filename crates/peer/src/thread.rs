//! The peer thread: a runtime of its own, so that messages between members never wait for client
//! requests.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use ferrod_http::listener::{Acceptor, BoundListener, ConnectionLimit, is_temporary};
use ferrod_http::reply::{self, Reply};
use ferrod_http::{is_grpc, tolerate_resets};
use ferrod_metrics::Rpc;
use ferrod_node::MemberId;
use ferrod_proto::peer::peer_server::{Peer, PeerServer};
use futures_util::FutureExt as _;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, StdError};

use super::autopilot::{self, AutopilotHandler};
use super::context::PeerContext;
use super::dial::{WINDOW_BYTES, limit_unacknowledged, set_options};
use super::directory::{self, DirectoryChanges};
use super::encryption::{self, PeerHandshakes, PeerStream};
use super::lane::Lane;
use super::link::PeerLink;
use super::received::{CountingStream, ReceivedBytes};
use super::service::PeerService;
use super::snapshot::{self, SchedulerCommand, SnapshotScheduler};
use super::{bare, etcd, pages, sizes};

/// With the usual 16 KiB, each such part of entries or of a snapshot would be a system call.
const FRAME_BYTES_MAX: u32 = 256 << 10;
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(100);
/// Number of heartbeats within which a removed leader learns that the others know about its
/// removal.
const HEARTBEATS_AFTER_REMOVAL: u32 = 3;
/// Limit of incoming connections. Each member has three, and may open more. The limit is
/// below the number of file descriptors that are reserved besides clients.
const CONNECTIONS_MAX: usize = 100;

/// The thread that has the connections with other members.
pub struct PeerThread {
    thread: JoinHandle<()>,
    stop: watch::Sender<bool>,
}

impl PeerThread {
    /// Starts the thread, which accepts connections and opens its own. `handshakes` are for
    /// listening sockets with TLS.
    ///
    /// # Errors
    /// If the thread or its runtime cannot be created.
    pub fn start(
        context: Arc<PeerContext>,
        commands: mpsc::UnboundedReceiver<SchedulerCommand>,
        listeners: Vec<BoundListener>,
        handshakes: Option<Arc<PeerHandshakes>>,
    ) -> io::Result<PeerThread> {
        PeerThread::start_with(context, commands, listeners, handshakes, None)
    }

    /// As [`PeerThread::start`], for a member that may have a members file.
    #[doc(hidden)]
    pub fn start_with(
        context: Arc<PeerContext>,
        commands: mpsc::UnboundedReceiver<SchedulerCommand>,
        listeners: Vec<BoundListener>,
        handshakes: Option<Arc<PeerHandshakes>>,
        autopilot: Option<AutopilotHandler>,
    ) -> io::Result<PeerThread> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let (stop, stopping) = watch::channel(false);
        let thread = std::thread::Builder::new()
            .name("peer".to_owned())
            .spawn(move || {
                // This is boxed so that it is compiled once, and not for each function of the
                // runtime that polls it.
                let run = run(
                    context, commands, listeners, handshakes, autopilot, stopping,
                );
                let run: Pin<Box<dyn Future<Output = ()>>> = Box::pin(run);
                runtime.block_on(run);
                // An incomplete snapshot is removed at the next start.
                runtime.shutdown_background();
            })?;
        Ok(PeerThread { thread, stop })
    }

    /// Closes all connections and ends the thread.
    pub fn stop(self) {
        self.stop.send_replace(true);
        // A panic of the thread is already logged.
        let _panicked = self.thread.join();
    }
}

async fn run(
    context: Arc<PeerContext>,
    commands: mpsc::UnboundedReceiver<SchedulerCommand>,
    listeners: Vec<BoundListener>,
    handshakes: Option<Arc<PeerHandshakes>>,
    autopilot: Option<AutopilotHandler>,
    mut stopping: watch::Receiver<bool>,
) {
    for listener in listeners {
        tracing::info!(address = %listener.address, "serving peer traffic");
        let handshakes = handshakes.clone().filter(|_| listener.is_secure);
        tokio::spawn(accept_all(context.clone(), listener, handshakes, autopilot.clone()).boxed());
    }
    tokio::spawn(connect_all(context.clone()).boxed());
    tokio::spawn(report_losses(context.clone()).boxed());
    tokio::spawn(
        SnapshotScheduler::new(context.clone(), commands)
            .run()
            .boxed(),
    );
    tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => {}
        () = follow_members(&context) => {}
    }
    // All tasks and connections end with the runtime.
}

/// Updates the directory whenever the membership changes.
async fn follow_members(context: &Arc<PeerContext>) {
    loop {
        let cluster = context.cluster.load();
        let changes = context.directory.update(context.local, &cluster.members);
        // A member that has connected before this one learned of it is in the directory already.
        for id in cluster.members.present.keys() {
            set_known(context, MemberId(*id), true);
        }
        log_changes(context, &changes);
        for removed in changes.removed {
            tokio::spawn(disconnect(context.clone(), removed).boxed());
        }
        if cluster.members.removed.contains(&context.local.0) {
            tokio::time::sleep(context.timeouts.removed()).await;
            context.removed.send_replace(true);
        }
        context.members_changed.notified().await;
    }
}

/// Closes the connections with a removed member after a few heartbeats.
///
/// A removed leader needs them: it can answer the client that requested the removal only when it
/// knows that a majority has the entry.
async fn disconnect(context: Arc<PeerContext>, removed: MemberId) {
    tokio::time::sleep(context.timeouts.heartbeat * HEARTBEATS_AFTER_REMOVAL).await;
    context.directory.remove(removed);
    context.node.disconnected(removed);
}

/// Shows in the metrics whether a member belongs to the cluster. The local one counts too.
fn set_known(context: &PeerContext, id: MemberId, is_known: bool) {
    let known = &context.metrics.network.known_peers;
    let labels = [&context.local.to_string(), &id.to_string()];
    known.with_label_values(&labels).set(i64::from(is_known));
}

fn log_changes(context: &PeerContext, changes: &DirectoryChanges) {
    let local = context.local.to_string();
    for id in &changes.added {
        tracing::info!("local-member-id" = local, "remote-peer-id" = %id, "added remote peer");
    }
    for id in &changes.removed {
        set_known(context, *id, false);
        tracing::info!("local-member-id" = local, "removed-remote-peer-id" = %id, "removed remote peer");
    }
    for id in &changes.moved {
        tracing::info!("local-member-id" = local, "remote-peer-id" = %id, "updated remote peer");
    }
}

/// Opens connections to all members in the directory.
async fn connect_all(context: Arc<PeerContext>) {
    let mut linked: Vec<std::sync::Weak<directory::Peer>> = Vec::new();
    loop {
        linked.retain(|peer| peer.strong_count() > 0);
        for peer in context.directory.all() {
            if linked
                .iter()
                .any(|known| known.as_ptr() == Arc::as_ptr(&peer))
            {
                continue;
            }
            tracing::info!("remote-peer-id" = %peer.id, "starting remote peer");
            linked.push(Arc::downgrade(&peer));
            for lane in Lane::ALL {
                let link = PeerLink::new(context.clone(), peer.clone(), lane);
                tokio::spawn(link.run().boxed());
            }
            tracing::info!("remote-peer-id" = %peer.id, "started remote peer");
        }
        context.directory.changed().await;
    }
}

/// Reports lost entries and proposals to the node, at most once per heartbeat for each peer. Raft
/// then probes the peer instead of sending more entries.
async fn report_losses(context: Arc<PeerContext>) {
    let mut ticks = ferrod_env::beat::interval(context.timeouts.heartbeat);
    loop {
        ticks.tick().await;
        for peer in context.directory.all() {
            if peer.take_lost() {
                context.node.unreachable(peer.id);
            }
            let dropped = peer.take_dropped_forwards();
            if !dropped.is_empty() {
                context.node.forwards_dropped(dropped);
            }
            let lost = peer.take_lost_count();
            if lost > 0 {
                let failures = &context.metrics.network.peer_sent_failures_total;
                failures.get(&peer.id.to_string()).inc_by(lost);
            }
        }
    }
}

async fn accept_all(
    context: Arc<PeerContext>,
    listener: BoundListener,
    handshakes: Option<Arc<PeerHandshakes>>,
    autopilot: Option<AutopilotHandler>,
) {
    let listener = match listener.into_tokio() {
        Ok(listener) => listener,
        Err(error) => return stop_member(&context, &error),
    };
    let (limit, mut warned) = (ConnectionLimit::new(CONNECTIONS_MAX), None);
    let open = Arc::new(());
    loop {
        let permit = limit.acquire(&mut warned).await;
        match accept(&listener).await {
            Ok((stream, remote)) => {
                limit_unacknowledged(&stream, context.timeouts.write_timeout);
                let (context, handshakes, open) =
                    (context.clone(), handshakes.clone(), open.clone());
                let autopilot = autopilot.clone();
                let task = async move {
                    let accepted = encryption::accept(handshakes.as_deref(), stream, remote).await;
                    if let Some(stream) = accepted {
                        serve(context, stream, remote, open, autopilot).await;
                    }
                    drop(permit);
                };
                tokio::spawn(task.boxed());
            }
            Err(error) => return stop_member(&context, &error),
        }
    }
}

/// Stops the member, because peers could not connect to it any more, and it would only look alive.
fn stop_member(context: &PeerContext, error: &io::Error) {
    tracing::error!(%error, "stopped serving peer traffic");
    let reason = format!("the listener for peers has failed: {error}");
    context.recovery.stop(reason);
}

/// Accepts the next connection.
///
/// # Errors
/// If the listening socket fails.
pub(crate) async fn accept(listener: &Acceptor) -> io::Result<(TcpStream, SocketAddr)> {
    loop {
        match listener.accept().await {
            Ok((stream, remote)) => {
                set_options(&stream);
                return Ok((stream, remote));
            }
            Err(error) if is_temporary(&error) => tokio::time::sleep(EXHAUSTED_PAUSE).await,
            Err(error) => return Err(error),
        }
    }
}

async fn serve(
    context: Arc<PeerContext>,
    mut stream: PeerStream,
    remote: SocketAddr,
    open: Arc<()>,
    autopilot: Option<AutopilotHandler>,
) {
    let Ok(is_bare) = bare::is_bare(&mut stream).await else {
        return;
    };
    let received = ReceivedBytes::default();
    let stream = CountingStream::new(stream, received.clone(), context.timeouts.write_timeout);
    let service = PeerService {
        context: context.clone(),
        remote,
        received,
    };
    if is_bare {
        return service.talk_bare(stream).await;
    }
    let calls = PeerServer::new(service).max_decoding_message_size(context.envelope_bytes_max);
    let page = move |request| {
        let (context, open) = (context.clone(), open.clone());
        async move { answer_http(&context, request, &open).await }
    };
    let answer = with_autopilot(answer_by(calls, page), autopilot);
    if let Err(error) = serve_connection(stream, answer).await {
        tracing::debug!("remote-addr" = %remote, %error, "rejected connection on peer endpoint");
    }
}

/// Answers a request that is no gRPC call. `open` has a reference for each connection.
async fn answer_http(
    context: &Arc<PeerContext>,
    request: Request<Incoming>,
    open: &Arc<()>,
) -> Response<Body> {
    let whole = |reply: Reply| reply.map(Body::new);
    if let Some(caller) = etcd::caller(request.headers())
        && context.yields_to(caller).boxed().await
    {
        return whole(reply::text(
            StatusCode::SERVICE_UNAVAILABLE,
            "the member is stopping\n",
        ));
    }
    let of_etcd = match request.uri().path() {
        "/raft" => etcd::post(context, request).await.map(whole),
        "/raft/snapshot" => snapshot::receive_from_etcd(context, request)
            .await
            .map(whole),
        path if path.starts_with("/raft/stream/") => etcd::stream(context, request).await,
        _ => {
            let mut page = pages::answer(context, request).await;
            // An etcd opens a connection for each renewal that it forwards at the same time, and keeps
            // them all. The streams must find room.
            if Arc::strong_count(open) > CONNECTIONS_MAX / 2 {
                page.headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
            }
            return whole(page);
        }
    };
    etcd::named(context, of_etcd.unwrap_or_else(whole))
}

/// Answers one request of another member.
pub(crate) type PeerRequestHandler =
    dyn Fn(Request<Incoming>) -> BoxFuture<Response<Body>, Infallible> + Send + Sync;

/// Answers gRPC calls by `calls`, and all other requests by `page`.
pub(crate) fn answer_by<H, P, R>(calls: PeerServer<H>, page: P) -> Arc<PeerRequestHandler>
where
    H: Peer,
    P: Fn(Request<Incoming>) -> R + Send + Sync + 'static,
    R: Future<Output = Response<Body>> + Send + 'static,
{
    Arc::new(move |request| {
        if is_grpc(&request) {
            if Rpc::from_path(request.uri().path()).is_some() {
                let text = "this is a peer URL; connect to a client URL, by default on port 2379";
                return Box::pin(async move { Ok(Status::unimplemented(text).into_http()) });
            }
            return calls.clone().call(request.map(sizes::limit_first_message));
        }
        let page = page(request);
        Box::pin(async move { Ok(page.await) })
    })
}

/// Adds the requests of processes that have a members file, if this one has.
pub(crate) fn with_autopilot(
    others: Arc<PeerRequestHandler>,
    handler: Option<AutopilotHandler>,
) -> Arc<PeerRequestHandler> {
    let Some(handler) = handler else {
        return others;
    };
    Arc::new(move |request| match autopilot::name(&request) {
        Some(name) => {
            let page = autopilot::answer(handler.clone(), name, request);
            Box::pin(async move { Ok(page.await.map(Body::new)) })
        }
        None => others(request),
    })
}

/// Serves one connection until it ends.
///
/// # Errors
/// If the client violates the HTTP protocol, or the connection breaks.
pub(crate) fn serve_connection(
    stream: CountingStream<PeerStream>,
    answer: Arc<PeerRequestHandler>,
) -> BoxFuture<(), StdError> {
    let mut http = auto::Builder::new(TokioExecutor::new());
    http.http1()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT);
    tolerate_resets(&mut http.http2());
    http.http2()
        .timer(TokioTimer::new())
        .max_frame_size(FRAME_BYTES_MAX)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES);
    let answer = service_fn(move |request| answer(request));
    Box::pin(async move { http.serve_connection(TokioIo::new(stream), answer).await })
}
