//! `grpc-proxy start`: passes gRPC calls on to the members of a cluster.
//!
//! Almost each call goes to a member as it is, with the token of its caller. So responses are those
//! of the members, and no cache can be out of date. With a namespace, messages are decoded, to add
//! and remove the prefix of the keys. Clients share connections to the members, but one that does
//! not read must not delay the others ([`own_connections`]).
//!
//! Calls that last, for watches and keep-alives, end at the proxy ([`streamed_call`]). It asks the
//! members once for what several clients want.

mod calls;
mod connection;
mod directory;
mod interests;
mod lease;
mod limits;
mod member_page;
mod member_stream;
mod messages;
mod namespace;
mod own_connections;
mod pages;
mod security;
mod streamed_call;
#[cfg(test)]
mod test_streams;
mod upstream;
mod watch;

use std::sync::Arc;

use ferrod_http::Handshakes;
use ferrod_http::listener::{BoundListener, ConnectionLimit};
use ferrod_metrics::{Metrics, MetricsOptions};
use futures_util::FutureExt as _;
use tokio::task::JoinSet;

use crate::error::Error;
use crate::flags::GrpcProxyFlags;
use crate::{discovery, listen};
use connection::{ConnectionServer, Serves};
use directory::Directory;
use lease::RenewedLeases;
use limits::Limits;
use namespace::Namespace;
use upstream::{Upstream, UpstreamConfig};
use watch::Watches;

/// The data that all threads share.
struct Proxy {
    upstream: UpstreamConfig,
    namespace: Option<Arc<Namespace>>,
    directory: Directory,
    metrics: Arc<Metrics>,
    watches: Arc<Watches>,
    renewed_leases: Arc<RenewedLeases>,
    limits: Limits,
    handshakes: Option<Arc<Handshakes>>,
    connections: ConnectionLimit,
}

/// Runs the proxy until it fails.
pub(crate) fn run(flags: &GrpcProxyFlags) -> Error {
    listen::run_until_error(start(flags))
}

async fn start(flags: &GrpcProxyFlags) -> Result<JoinSet<Error>, Error> {
    for flag in flags.ignored.given() {
        tracing::warn!(flag, "flag has no effect in this version of ferrod");
    }
    let directory = Directory::new(&flags.address)?;
    let found = discovery::members(&flags.members, &flags.connection.cacert).await?;
    let endpoints = match found.is_empty() {
        true => flags.members.endpoints.clone(),
        false => found.iter().map(discovery::FoundMember::url).collect(),
    };
    let tls = security::for_clients(&flags.security, &flags.listen_addr, &flags.data_dir)?;
    // Each client may need a connection to each member.
    let connections = listen::connection_limit(1 + endpoints.len() as u64);
    let handshakes = tls.map(|tls| Arc::new(Handshakes::new(tls, connections.size(), "client")));
    let clients = listen::bind_address(&flags.listen_addr, handshakes.is_some())?;
    for endpoint in &endpoints {
        listen::refuse_loop(endpoint, &clients).await?;
    }
    let upstream = UpstreamConfig::new(endpoints, &flags.connection)?;
    let metrics = match flags.metrics_addr.as_str() {
        "" => Vec::new(),
        url => listen::bind_url("metrics-addr", url)?,
    };
    if let (Some(secure), None) = (metrics.iter().find(|one| one.is_secure), &handshakes) {
        let address = secure.address.to_string();
        return Err(security::no_certificate(&address, "metrics-addr"));
    }
    let namespace = Namespace::new(flags);
    let own_metrics = Arc::new(Metrics::new(MetricsOptions::default()));
    let proxy = Arc::new(Proxy {
        upstream,
        watches: Arc::new(Watches::new(namespace.clone(), own_metrics.clone())),
        renewed_leases: Arc::default(),
        namespace,
        directory,
        metrics: own_metrics,
        limits: Limits::new(flags),
        handshakes,
        connections,
    });
    let mut tasks = JoinSet::new();
    if proxy.directory.is_shared() {
        let (proxy, upstream) = (proxy.clone(), Upstream::connect(&proxy.upstream).await?);
        tasks.spawn(async move { proxy.directory.register(&upstream).await }.boxed());
    }
    tracing::info!(address = flags.listen_addr, "started gRPC proxy");
    let listeners = Arc::new(Listeners { clients, metrics });
    for number in 0..std::thread::available_parallelism().map_or(1, usize::from) {
        tasks.spawn(serve_on_thread(number, proxy.clone(), listeners.clone())?.boxed());
    }
    listen::notify_ready();
    Ok(tasks)
}

/// The listening sockets. Each thread accepts connections from all of them.
struct Listeners {
    clients: Vec<BoundListener>,
    metrics: Vec<BoundListener>,
}

/// Starts a thread that serves clients. The returned future waits for its end.
fn serve_on_thread(
    number: usize,
    proxy: Arc<Proxy>,
    listeners: Arc<Listeners>,
) -> Result<impl Future<Output = Error> + Send + 'static, Error> {
    let (ended, end) = tokio::sync::oneshot::channel();
    let serve = move || {
        let error = listen::run_until_error(serve(proxy, listeners));
        // Without a receiver, the process ends already.
        let _ = ended.send(error);
    };
    let thread = std::thread::Builder::new().name(format!("proxy-{number}"));
    let started = thread.spawn(serve);
    started.map_err(|error| Error::system("start a thread", error))?;
    Ok(async move { end.await.unwrap_or(Error::Stopped) })
}

async fn serve(proxy: Arc<Proxy>, listeners: Arc<Listeners>) -> Result<JoinSet<Error>, Error> {
    let upstream = Upstream::connect(&proxy.upstream).await?;
    let mut tasks = JoinSet::new();
    let clients = listeners.clients.iter().map(|one| (one, Serves::Calls));
    let metrics = listeners.metrics.iter().map(|one| (one, Serves::Pages));
    for (listener, serves) in clients.chain(metrics) {
        let acceptor = listener.try_clone();
        let acceptor = acceptor.map_err(|error| Error::system("listen", error))?;
        let handshakes = proxy.handshakes.clone().filter(|_| listener.is_secure);
        let server = ConnectionServer::new(&proxy, upstream.clone(), serves, handshakes);
        let server = Arc::new(server);
        let serve = move |stream| server.clone().connection(stream);
        tasks.spawn(listen::accept_all(acceptor, proxy.connections.clone(), serve).boxed());
    }
    let own = upstream.clone();
    tasks.spawn(async move { own.close_unneeded().await }.boxed());
    if let Some(interval) = upstream.sync_interval() {
        tasks.spawn(async move { upstream.follow_members(interval).await }.boxed());
    }
    Ok(tasks)
}
