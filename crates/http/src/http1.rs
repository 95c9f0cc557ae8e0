//! Serves pages over HTTP/1 only, on ports without gRPC.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::client_connections::HTTP1_HEADERS_MAX;
use crate::reply::Reply;

/// Time for the headers of a request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// A reply that may take time.
pub type PendingReply = Pin<Box<dyn Future<Output = Reply> + Send>>;

/// Answers a request.
pub type PageHandler = dyn Fn(Request<Incoming>) -> PendingReply + Send + Sync;

/// A connection, with or without TLS.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for S {}

/// Answers one request of a connection, and closes it. It is also closed, without an answer, if the
/// client uses another protocol, or takes longer than 5 seconds for the headers.
pub fn serve_http1(
    stream: Box<dyn ByteStream>,
    answer: Arc<PageHandler>,
) -> Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(async move {
        let service = service_fn(|request| {
            let reply = answer(request);
            async move { Ok::<_, Infallible>(reply.await) }
        });
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new())
            .header_read_timeout(HEADER_TIMEOUT)
            .max_headers(HTTP1_HEADERS_MAX)
            .keep_alive(false);
        // An error concerns only this connection.
        let _ended = http.serve_connection(TokioIo::new(stream), service).await;
    })
}
