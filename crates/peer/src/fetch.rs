//! Requests pages from the peer port of another member, before there is a connection with it.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use ferrod_config::MemberUrl;
use ferrod_http::listener::connect_unix;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::{HeaderMap, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpSocket, TcpStream};
use tonic::body::Body;

use super::encryption::PeerDialer;
use super::received::{CountingStream, ReceivedBytes};
use super::resolver::DNS_TIMEOUT;

/// Limit of the size of a page.
pub(crate) const PAGE_BYTES_MAX: usize = 4 << 20;
/// Enough for a resolver to pass over two dead name servers.
const CERTIFICATE_CHECK_TIMEOUT: Duration = Duration::from_secs(12);
/// The name of HTTP/1.1 in the TLS handshake.
const ALPN_HTTP1: &[u8] = b"http/1.1";

/// A page of another member.
#[derive(Debug)]
pub struct FetchedPage {
    /// The headers of the response.
    pub headers: HeaderMap,
    /// The body of the response.
    pub body: Bytes,
}

/// A page could not be read.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The connection failed.
    #[error("connect to {0}")]
    Connect(MemberUrl, #[source] io::Error),
    /// The request failed.
    #[error("read {url}{path}: {reason}")]
    Read {
        /// The URL of the member.
        url: MemberUrl,
        /// The path of the page.
        path: &'static str,
        /// The error text.
        reason: String,
    },
    /// The timeout has passed.
    #[error("no response from {0} within {1:?}")]
    Silent(MemberUrl, Duration),
}

/// The host for requests. The path of a unix socket is not a valid one.
pub(crate) fn host(url: &MemberUrl) -> &str {
    if url.scheme().is_unix() {
        "localhost"
    } else {
        url.address()
    }
}

impl PeerDialer {
    /// Looks up the hosts of these URLs, so that slow DNS does not use up the timeout of a request that
    /// is sent only once. That request reports a failure.
    #[doc(hidden)]
    pub async fn look_up(&self, urls: &[MemberUrl]) {
        let mut look_ups = Vec::new();
        for url in urls.iter().filter(|url| !url.scheme().is_unix()) {
            look_ups.push(self.resolver().resolve(url.host()));
        }
        let _late =
            tokio::time::timeout(DNS_TIMEOUT, futures_util::future::join_all(look_ups)).await;
    }

    /// Connects to a member over TCP or a unix socket.
    ///
    /// # Errors
    /// If the connection fails.
    pub(crate) async fn connect(&self, url: &MemberUrl) -> io::Result<TcpStream> {
        if url.scheme().is_unix() {
            return connect_unix(url.address()).await;
        }
        let local_address = self.local_address();
        let mut failed = io::Error::other("the member has no address of the same kind as this one");
        for mut address in self.resolver().resolve(url.host()).await? {
            address.set_port(url.port().unwrap_or_default());
            let socket = match (address, local_address) {
                (SocketAddr::V4(_), None | Some(IpAddr::V4(_))) => TcpSocket::new_v4(),
                (SocketAddr::V6(_), None | Some(IpAddr::V6(_))) => TcpSocket::new_v6(),
                _ => continue,
            };
            // The system may lack one of the two kinds of address.
            let connecting = async move {
                let socket = socket?;
                if let Some(local_address) = local_address {
                    socket.bind(SocketAddr::new(local_address, 0))?;
                }
                socket.connect(address).await
            };
            match connecting.await {
                Ok(stream) => return Ok(stream),
                Err(error) => failed = error,
            }
        }
        Err(failed)
    }

    /// Opens a connection for requests of HTTP/1.1. It ends when the result and the body of the last
    /// response are dropped.
    ///
    /// # Errors
    /// If the connection fails.
    pub(crate) fn connect_http1<'a>(
        &'a self,
        url: &'a MemberUrl,
    ) -> BoxFuture<'a, io::Result<SendRequest<Body>>> {
        Box::pin(async move {
            let stream = self.connect(url).await?;
            // A unix socket has no such option.
            stream.set_nodelay(true).ok();
            let stream = self.encrypt(url, ALPN_HTTP1, stream).await?;
            let stream =
                CountingStream::new(stream, ReceivedBytes::default(), self.write_timeout());
            let (sender, connection) = http1::handshake(TokioIo::new(stream))
                .await
                .map_err(io::Error::other)?;
            // The sender reports its errors.
            tokio::spawn(connection.boxed());
            Ok(sender)
        })
    }

    /// Requests `path` at `url`, within `timeout`.
    ///
    /// # Errors
    /// [`FetchError`]; also for any status but 200.
    pub async fn page(
        &self,
        url: &MemberUrl,
        path: &'static str,
        timeout: Duration,
    ) -> Result<FetchedPage, FetchError> {
        let fetching = async { read_page(url, path, self.get(url, path).await?).await };
        let fetched = tokio::time::timeout(timeout, fetching).await;
        fetched.unwrap_or_else(|_| Err(FetchError::Silent(url.clone(), timeout)))
    }

    /// As [`PeerDialer::page`], but waits longer for a member that has completed the TLS handshake. That
    /// one runs, and may be checking this member's certificate in DNS.
    ///
    /// # Errors
    /// As [`PeerDialer::page`].
    #[doc(hidden)]
    pub async fn page_if_running(
        &self,
        url: &MemberUrl,
        path: &'static str,
        timeout: Duration,
    ) -> Result<FetchedPage, FetchError> {
        if !url.scheme().is_secure() {
            return self.page(url, path, timeout).await;
        }
        let sender = tokio::time::timeout(timeout, self.connect_http1(url)).await;
        let sender = sender.map_err(|_| FetchError::Silent(url.clone(), timeout))?;
        let sender = sender.map_err(|source| FetchError::Connect(url.clone(), source))?;
        let fetching = async { read_page(url, path, send_get(sender, url, path).await?).await };
        let timeout = timeout.max(CERTIFICATE_CHECK_TIMEOUT);
        let fetched = tokio::time::timeout(timeout, fetching).await;
        fetched.unwrap_or_else(|_| Err(FetchError::Silent(url.clone(), timeout)))
    }

    /// Sends a request, and returns the response with any status.
    ///
    /// # Errors
    /// [`FetchError`].
    pub(crate) fn get<'a>(
        &'a self,
        url: &'a MemberUrl,
        path: &'static str,
    ) -> BoxFuture<'a, Result<Response<Incoming>, FetchError>> {
        let responding = async move {
            let sender = self.connect_http1(url).await;
            let sender = sender.map_err(|source| FetchError::Connect(url.clone(), source))?;
            send_get(sender, url, path).await
        };
        responding.boxed()
    }
}

async fn send_get(
    mut sender: SendRequest<Body>,
    url: &MemberUrl,
    path: &'static str,
) -> Result<Response<Incoming>, FetchError> {
    let request = Request::get(path)
        .header(header::HOST, host(url))
        .body(Body::empty())
        .map_err(|error| unread(url, path, error.to_string()))?;
    let response = sender.send_request(request).await;
    response.map_err(|error| unread(url, path, ferrod_tls::describe_chain(&error)))
}

async fn read_page(
    url: &MemberUrl,
    path: &'static str,
    response: Response<Incoming>,
) -> Result<FetchedPage, FetchError> {
    let (parts, body) = response.into_parts();
    if parts.status != StatusCode::OK {
        return Err(unread(url, path, format!("status {}", parts.status)));
    }
    let body = Limited::new(body, PAGE_BYTES_MAX).collect().await;
    let body = body.map_err(|error| unread(url, path, error.to_string()))?;
    Ok(FetchedPage {
        headers: parts.headers,
        body: body.to_bytes(),
    })
}

fn unread(url: &MemberUrl, path: &'static str, reason: String) -> FetchError {
    let url = url.clone();
    FetchError::Read { url, path, reason }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ferrod_tls::sets::{Set, make};
    use ferrod_tls::{ClientOptions, ClientTls, Protocol, ServerOptions, ServerTls};
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpListener;

    use super::*;
    use crate::encryption::{self, PeerHandshakes};

    #[tokio::test]
    async fn a_member_may_be_slow_after_its_handshake() {
        const TIMEOUT: Duration = Duration::from_secs(2);
        let folder = tempfile::tempdir().unwrap();
        let files = make(Set::Cfssl, folder.path()).unwrap();
        let server = ServerTls::new(ServerOptions {
            certificate: files.server,
            client_certificates: None,
            protocol: Protocol::default(),
        });
        let handshakes = PeerHandshakes::new(Arc::new(server.unwrap()), false);
        let client = ClientTls::new(ClientOptions {
            trusted_ca_file: Some(files.ca),
            ..ClientOptions::default()
        });
        let dialer = PeerDialer::new(Some(client.unwrap()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = MemberUrl::parse(&format!("https://{}", listener.local_addr().unwrap())).unwrap();
        let answering = async {
            let (stream, remote) = listener.accept().await.unwrap();
            let mut stream = encryption::accept(Some(&handshakes), stream, remote)
                .await
                .unwrap();
            tokio::time::sleep(TIMEOUT + TIMEOUT / 10).await;
            stream
                .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]")
                .await
                .unwrap();
            stream.flush().await.unwrap();
            stream
        };
        let (page, _open) =
            tokio::join!(dialer.page_if_running(&url, "/members", TIMEOUT), answering);
        assert_eq!(page.unwrap().body, "[]");
    }
}
