//! One connection to one endpoint.

use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use ferrod_tls::ClientTls;
use http::header::USER_AGENT;
use http::uri::Scheme;
use http::{HeaderValue, Request, Response, Uri};
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::io::InspectReader;
use tonic::ConnectError;
use tonic::body::Body;
use tower_service::Service;

use crate::Config;
use crate::encryption::encrypt;
use crate::endpoint::{Endpoint, EndpointAddress};
use crate::http_proxy::{open_tunnel, proxy_for};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// How long a server may be silent after accepting the connection. A busy one may need seconds, and
/// a new attempt would only join the end of its queue. Other endpoints are used in the meantime.
const GREETING_TIMEOUT: Duration = Duration::from_secs(20);

const SILENT: &str = "the server accepts connections, but does not respond";

/// Flow control window: bytes that the server may send before the client has read them.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// Window of all streams together. It is as large as possible, because otherwise a few streams
/// whose callers do not read would stop all others.
const CONNECTION_WINDOW_BYTES: u32 = i32::MAX as u32;

/// Cancelled calls that are remembered for a second, so that what the server has already sent for
/// them is ignored. For others, the HTTP/2 library counts it as errors of the server, and after
/// 1,024 of them it closes the connection with all its calls.
const CANCELED_CALLS_MAX: usize = 1 << 16;

/// Type of the first frame that every HTTP/2 server sends, and the position of the type in the
/// frame.
const SETTINGS: u8 = 4;
const FRAME_TYPE_AT: usize = 3;

const AGENT: HeaderValue =
    HeaderValue::from_static(concat!("ferrod-client/", env!("CARGO_PKG_VERSION")));

/// A connection over TCP or a unix socket, with or without TLS. The HTTP libraries are compiled
/// once for all of them.
pub(crate) trait AsyncReadWrite: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> AsyncReadWrite for S {}

/// An attempt to connect.
type Dialing<'d> = Pin<Box<dyn Future<Output = Result<Connection, ConnectError>> + Send + 'd>>;

/// Makes connections to one endpoint.
#[derive(Clone)]
pub(crate) struct Dialer {
    address: EndpointAddress,
    http2: Builder<TokioExecutor>,
    /// Limit for the TCP connection or the unix socket alone.
    connect_timeout: Duration,
    proxy: Option<Intercept>,
    tls: Option<ClientTls>,
}

/// A connection on which the server has sent its HTTP/2 settings. Clones share it.
#[derive(Clone)]
pub(crate) struct Connection {
    requests: SendRequest<Body>,
    origin: Uri,
    /// Number of reads that returned data from the server.
    heard: watch::Receiver<u64>,
}

impl Dialer {
    pub(crate) fn new(endpoint: &Endpoint, config: &Config, tls: Option<ClientTls>) -> Dialer {
        let mut http2 = Builder::new(TokioExecutor::new());
        http2
            .timer(TokioTimer::new())
            .keep_alive_interval(config.ping_interval())
            .keep_alive_timeout(config.ping_timeout())
            .keep_alive_while_idle(false)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_concurrent_reset_streams(CANCELED_CALLS_MAX);
        let proxy = match endpoint.address() {
            EndpointAddress::Tcp(uri) => proxy_for(uri, |name| std::env::var(name).ok()),
            EndpointAddress::Unix(_) => None,
        };
        Dialer {
            address: endpoint.address().clone(),
            http2,
            // Otherwise the system would wait for minutes, where a new attempt may succeed.
            connect_timeout: config.dial_limit().unwrap_or(GREETING_TIMEOUT),
            proxy,
            tls,
        }
    }

    /// Returns one whose connections have another flow control window for all streams together.
    pub(crate) fn with_window(&self, bytes: u32) -> Dialer {
        let mut dialer = self.clone();
        dialer.http2.initial_connection_window_size(bytes);
        dialer
    }

    /// Connects and waits for the server's settings, because the system accepts connections even if
    /// the process hangs.
    pub(crate) fn dial(&self) -> Dialing<'_> {
        Box::pin(async {
            let connected = match &self.address {
                EndpointAddress::Tcp(uri) => self.dial_tcp(uri).await,
                EndpointAddress::Unix(path) => self.dial_unix(path).await,
            };
            connected.map_err(ConnectError)
        })
    }

    async fn dial_tcp(&self, uri: &Uri) -> Result<Connection, BoxError> {
        // The dial timeout is for the TCP connection alone. A name server or a proxy may be as slow
        // as a busy server.
        let limit = self.connect_timeout.max(GREETING_TIMEOUT);
        let stream = timeout(limit, self.connect_tcp(uri)).await??;
        let host = uri.host().unwrap_or_default();
        self.open(stream, host, uri).await
    }

    /// Looks up the name and connects, through the proxy if there is one.
    async fn connect_tcp(&self, uri: &Uri) -> Result<TcpStream, BoxError> {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        // As in grpc-go, the connection to the proxy has no TLS, whatever the scheme of its URL is.
        connector.enforce_http(false);
        // One limit for all addresses of the name.
        connector.set_connect_timeout(Some(self.connect_timeout));
        let Some(proxy) = &self.proxy else {
            return Ok(connector.call(uri.clone()).await?.into_inner());
        };
        let stream = connector.call(proxy.uri().clone()).await?.into_inner();
        Ok(open_tunnel(stream, uri, proxy).await?)
    }

    async fn dial_unix(&self, path: &Path) -> Result<Connection, BoxError> {
        let stream = self.connect_unix(path).await?;
        let local = Uri::from_static("http://localhost");
        self.open(stream, "localhost", &local).await
    }

    #[cfg(unix)]
    async fn connect_unix(&self, path: &Path) -> Result<Box<dyn AsyncReadWrite>, BoxError> {
        let stream = timeout(self.connect_timeout, tokio::net::UnixStream::connect(path)).await??;
        Ok(Box::new(stream))
    }

    #[cfg(not(unix))]
    async fn connect_unix(&self, _: &Path) -> Result<Box<dyn AsyncReadWrite>, BoxError> {
        Err("there are no unix sockets here".into())
    }

    /// Only connects, for another protocol. Also returns the name of the host.
    pub(crate) async fn socket(&self) -> Result<(Box<dyn AsyncReadWrite>, &str), BoxError> {
        match &self.address {
            EndpointAddress::Tcp(uri) => Ok((
                Box::new(self.connect_tcp(uri).await?),
                uri.host().unwrap_or_default(),
            )),
            EndpointAddress::Unix(path) => Ok((self.connect_unix(path).await?, "localhost")),
        }
    }

    /// Encrypts the connection if it must be, and begins with HTTP/2.
    async fn open<S>(&self, stream: S, host: &str, origin: &Uri) -> Result<Connection, BoxError>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let Some(tls) = &self.tls else {
            return self.greet(Box::new(stream), origin.clone()).await;
        };
        let stream = timeout(GREETING_TIMEOUT, encrypt(tls, host, stream));
        let stream = stream.await.map_err(|_| SILENT)??;
        let failure = stream.failure();
        let greeted = self.greet(Box::new(stream), with_https(origin)?).await;
        greeted.map_err(|error| failure.get().map_or(error, |text| text.as_str().into()))
    }

    async fn greet(
        &self,
        stream: Box<dyn AsyncReadWrite>,
        origin: Uri,
    ) -> Result<Connection, BoxError> {
        let (hear, mut heard) = watch::channel(0);
        let stream = InspectReader::new(stream, listen(hear));
        let (requests, driver) = self.http2.handshake(TokioIo::new(stream)).await?;
        // This task ends with the last request after `requests` is dropped. Its errors reach the
        // calls.
        let driver = tokio::spawn(driver);
        let settings = timeout(GREETING_TIMEOUT, heard.wait_for(|times| *times > 0)).await;
        if settings.map_err(|_| SILENT)?.is_err() {
            // The connection has ended. A server that refuses the client's certificate reports it
            // only now.
            return Err(match driver.await {
                Ok(Err(error)) if self.tls.is_some() => innermost(&error).into(),
                _ => "the server does not speak HTTP/2, or only with TLS".into(),
            });
        }
        Ok(Connection {
            requests,
            origin,
            heard,
        })
    }
}

fn with_https(origin: &Uri) -> Result<Uri, http::Error> {
    let mut parts = origin.clone().into_parts();
    parts.scheme = Some(Scheme::HTTPS);
    Ok(Uri::from_parts(parts)?)
}

/// The text of the error that caused the others.
pub(crate) fn innermost(error: &dyn std::error::Error) -> String {
    match error.source() {
        Some(source) => innermost(source),
        None => error.to_string(),
    }
}

/// Counts the reads with data from the server, provided that it began with HTTP/2 settings.
fn listen(hear: watch::Sender<u64>) -> impl FnMut(&[u8]) {
    let (mut before, mut is_http2) = (0, false);
    move |bytes| {
        let frame_type = FRAME_TYPE_AT
            .checked_sub(before)
            .and_then(|at| bytes.get(at));
        if let Some(frame_type) = frame_type {
            is_http2 = *frame_type == SETTINGS;
        }
        before += bytes.len();
        if is_http2 && !bytes.is_empty() {
            hear.send_modify(|times| *times += 1);
        }
    }
}

impl Connection {
    /// Scheme and authority for requests.
    pub(crate) fn origin(&self) -> Uri {
        self.origin.clone()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.requests.is_closed()
    }

    /// Number of reads that returned data from the server.
    pub(crate) fn heard(&self) -> u64 {
        *self.heard.borrow()
    }

    pub(crate) fn is_same(&self, other: &Connection) -> bool {
        self.heard.same_channel(&other.heard)
    }
}

impl Service<Request<Body>> for Connection {
    type Response = Response<Incoming>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Incoming>, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        // The connection queues requests itself.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.headers_mut().insert(USER_AGENT, AGENT);
        let response = self.requests.send_request(request);
        Box::pin(async move {
            response.await.map_err(|error| {
                // The connection ended before the request was written.
                if error.is_canceled() {
                    return ConnectError(error.into()).into();
                }
                error.into()
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// The response of a proxy, and at once the server's settings.
    const RESPONSE: &[u8] = b"HTTP/1.1 200 OK\r\n\r\n\0\0\0\x04\0\0\0\0\0";

    /// The look-up of a name has the same limit, but a test cannot delay that.
    #[tokio::test]
    async fn a_slow_proxy_may_take_longer_than_the_dial_timeout() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let config = Config {
            dial_timeout: Duration::from_millis(100),
            ..Config::new(["m1:2379"])
        };
        let endpoint = Endpoint::parse("m1:2379").unwrap();
        let url = format!("http://me:secret@{address}");
        let variable = |name: &str| (name == "HTTPS_PROXY").then(|| url.clone());
        let dialer = Dialer {
            proxy: proxy_for(&Uri::from_static("http://m1:2379"), variable),
            ..Dialer::new(&endpoint, &config, None)
        };
        let proxy = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 1024];
            let len = stream.read(&mut request).await.unwrap();
            tokio::time::sleep(2 * config.dial_timeout).await;
            stream.write_all(RESPONSE).await.unwrap();
            let request = String::from_utf8_lossy(&request[..len]).into_owned();
            (stream, request)
        });
        dialer.dial().await.unwrap();
        let (_stream, request) = proxy.await.unwrap();
        let expected = "CONNECT m1:2379 HTTP/1.1\r\nHost: m1:2379\r\n\
            Proxy-Authorization: Basic bWU6c2VjcmV0\r\n\r\n";
        assert_eq!(request, expected);
    }
}
