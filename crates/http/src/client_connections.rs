//! HTTP settings for the connections of clients, and how to recognize their gRPC calls.

use std::time::Duration;

use http::{Request, Version, header};
use hyper_util::rt::TokioTimer;
use hyper_util::server::conn::auto;

use crate::{InlineExecutor, tolerate_resets};

/// Limit of the size of headers. Go's clients send up to this much, and hyper's default is lower.
const HEADER_BYTES_MAX: u32 = 256 << 10;
/// Limit of the number of headers with HTTP/1. Go has none, and hyper's default is 100.
pub(crate) const HTTP1_HEADERS_MAX: usize = 1024;
/// HTTP/2 flow-control window of a stream. Uploads and large values need a large one.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// Limit of data that wait in one stream for a slow client.
const SEND_BUFFER_BYTES: usize = 1 << 20;

/// The settings that differ between servers.
#[derive(Debug, Clone, Copy)]
pub struct ClientConnections {
    /// HTTP/2 flow-control window of all streams of a connection together, in bytes.
    pub window_bytes: u32,
    /// Limit of calls at the same time on one connection.
    pub streams_max: u32,
    /// Time without data after which the client is pinged.
    pub keepalive_interval: Duration,
    /// Time for the answer to a ping. Without one, the connection is closed.
    pub keepalive_timeout: Duration,
    /// With HTTP/1, time from one request until the headers of the next one are complete. Programs
    /// keep connections for their next request, and may not repeat one that meets the end.
    pub http1_idle_timeout: Duration,
}

impl ClientConnections {
    /// The usual [`ClientConnections::http1_idle_timeout`], as in etcd.
    pub const HTTP1_IDLE_TIMEOUT: Duration = Duration::from_secs(5 * 60);

    /// Serves connections with HTTP/1 or HTTP/2, as the client wishes.
    #[must_use]
    pub fn http(self) -> auto::Builder<InlineExecutor> {
        let mut http = auto::Builder::new(InlineExecutor);
        http.http1()
            .timer(TokioTimer::new())
            .max_headers(HTTP1_HEADERS_MAX)
            .header_read_timeout(self.http1_idle_timeout);
        tolerate_resets(&mut http.http2());
        http.http2()
            .timer(TokioTimer::new())
            .auto_date_header(false)
            .max_concurrent_streams(self.streams_max)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(self.window_bytes)
            .max_header_list_size(HEADER_BYTES_MAX)
            .max_send_buf_size(SEND_BUFFER_BYTES)
            .keep_alive_interval(Some(self.keepalive_interval))
            .keep_alive_timeout(self.keepalive_timeout);
        http
    }
}

/// Whether a request is a gRPC call. All others are for pages.
pub fn is_grpc<B>(request: &Request<B>) -> bool {
    let content_type = request.headers().get(header::CONTENT_TYPE);
    request.version() == Version::HTTP_2
        && content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"))
}

#[cfg(test)]
mod tests;
