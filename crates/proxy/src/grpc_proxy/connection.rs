//! Serves the connections of clients.

use std::convert::Infallible;
use std::sync::Arc;

use ferrod_http::{
    ClientConnections, FlushingConnection, Handshakes, InlineExecutor, Socket, is_grpc,
};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::server::conn::auto;
use tokio::net::TcpStream;
use tonic::body::Body;

use super::Proxy;
use super::calls::Calls;
use super::own_connections::CallerConnections;
use super::pages::Pages;
use super::upstream::Upstream;

/// HTTP/2 flow-control window of a connection. It is so large that calls which a member refuses to
/// read never stop the others.
const CONNECTION_WINDOW_BYTES: u32 = i32::MAX as u32;

/// What a listening socket serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Serves {
    /// gRPC calls and HTTP pages.
    Calls,
    /// Only the pages.
    Pages,
}

/// Serves the connections of one listening socket.
pub(super) struct ConnectionServer {
    http: auto::Builder<InlineExecutor>,
    /// `None` without TLS.
    handshakes: Option<Arc<Handshakes>>,
    upstream: Upstream,
    calls: Option<Calls>,
    pages: Pages,
}

impl ConnectionServer {
    pub(super) fn new(
        proxy: &Arc<Proxy>,
        upstream: Upstream,
        serves: Serves,
        handshakes: Option<Arc<Handshakes>>,
    ) -> ConnectionServer {
        let calls = Calls::new(proxy, upstream.clone());
        let connections = ClientConnections {
            window_bytes: CONNECTION_WINDOW_BYTES,
            streams_max: proxy.limits.streams,
            keepalive_interval: proxy.limits.keepalive_interval,
            keepalive_timeout: proxy.limits.keepalive_timeout,
            http1_idle_timeout: ClientConnections::HTTP1_IDLE_TIMEOUT,
        };
        ConnectionServer {
            http: connections.http(),
            handshakes,
            calls: (serves == Serves::Calls).then_some(calls),
            pages: Pages::new(proxy.metrics.clone(), upstream.clone()),
            upstream,
        }
    }

    /// Serves a connection until it ends.
    pub(super) async fn connection(self: Arc<ConnectionServer>, stream: TcpStream) {
        let members = Arc::new(CallerConnections::new(self.upstream.clone()));
        let answer = service_fn(|request| {
            let (server, members) = (self.clone(), members.clone());
            async move { Ok::<_, Infallible>(server.answer(request, &members).await) }
        });
        let (socket, buffer) = match &self.handshakes {
            Some(handshakes) => match handshakes.accept(stream).await {
                Some(stream) => Socket::encrypted(stream),
                None => return,
            },
            None => Socket::split(stream),
        };
        let connection = std::pin::pin!(self.http.serve_connection(socket, answer));
        FlushingConnection { connection, buffer }.await;
    }

    async fn answer(
        &self,
        request: Request<Incoming>,
        members: &CallerConnections,
    ) -> Response<Body> {
        match &self.calls {
            Some(calls) if is_grpc(&request) => calls.answer(request, members).await,
            _ => self.pages.answer(&request).await.map(Body::new),
        }
    }
}
