//! etcd's API as a tower service, for a server that the caller runs.

mod beside;
mod connections;
mod relay;

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use http::{Request, Response, StatusCode, header};
use tokio::sync::watch;
use tonic::body::Body;
use tonic::transport::server::TcpConnectInfo;
use tower_service::Service;

use crate::calls::dispatch;
pub use beside::Beside;
use connections::Connections;
pub use connections::WorkerRuntime;

/// All gRPC services of etcd, answered by a member that runs in this process.
///
/// Serve it with tonic or hyper, or give it to a generated client instead of a channel. Get one from
/// `ferrod_server::EmbeddedMember`. Clones are cheap, and can be used on any runtime.
///
/// Calls get the same checks of users and roles, limits, metrics and audit records as on the member's
/// own addresses. TLS is up to the caller's server, and a client's certificate names no user here.
/// The limits of a connection apply to the calls with the same [`TcpConnectInfo`], which tonic's
/// server adds to each request; calls without one count as a single connection.
#[derive(Clone)]
pub struct EtcdService {
    connections: Arc<Connections>,
    stopping: watch::Receiver<bool>,
}

/// The service of the member with these runtimes. `stopping` becomes true when the member stops.
pub fn service(runtimes: Vec<WorkerRuntime>, stopping: watch::Receiver<bool>) -> EtcdService {
    EtcdService {
        connections: Arc::new(Connections::new(runtimes)),
        stopping,
    }
}

impl EtcdService {
    /// Whether a path, such as `/etcdserverpb.KV/Put`, belongs to one of etcd's services. gRPC's
    /// health service is among them.
    pub fn serves(path: &str) -> bool {
        dispatch::is_known_service(path)
    }

    /// A service that answers etcd's calls, and passes all other requests to `other`.
    pub fn beside<S>(self, other: S) -> Beside<S> {
        Beside::new(self, other)
    }

    /// Waits until the member begins to stop: on request, after its removal from the cluster, or
    /// after an error. New calls then fail with `etcdserver: server stopped`.
    pub fn stopped(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut stopping = self.stopping.clone();
        async move {
            // Without a sender, the member has stopped.
            let _gone = stopping.wait_for(|stopping| *stopping).await;
        }
    }
}

impl std::fmt::Debug for EtcdService {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EtcdService").finish_non_exhaustive()
    }
}

impl<B> Service<Request<B>> for EtcdService
where
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    /// Always ready: each call waits for its own limits.
    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        // Any web page can make a browser post a body of another type.
        let content_type = request.headers().get(header::CONTENT_TYPE);
        if !content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
            let mut refused = Response::new(Body::empty());
            *refused.status_mut() = StatusCode::UNSUPPORTED_MEDIA_TYPE;
            return Box::pin(ready(Ok(refused)));
        }
        let info = request.extensions().get::<TcpConnectInfo>();
        let remote = info.and_then(TcpConnectInfo::remote_addr);
        let is_running = !*self.stopping.borrow();
        let connection = is_running.then(|| self.connections.of(remote)).flatten();
        let response = relay::call(connection, request.map(Body::new));
        Box::pin(async { Ok(response.await) })
    }
}
