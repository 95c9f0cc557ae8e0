//! Opens connections to peers.

use std::pin::Pin;
use std::task::{self, Poll};
use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_tls::ALPN_HTTP2;
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tonic::codegen::{Service, StdError};
use tonic::transport::{Channel, Endpoint};

use super::context::PeerContext;
use super::directory::Peer;
use super::encryption::{PeerDialer, PeerStream};
use super::fetch;
use super::link_error::LinkError;
use super::received::{CountingStream, ReceivedBytes};
use super::resolver::Resolver;

/// HTTP/2 flow-control window. It is larger than the receive buffer of the system, which therefore
/// sets the limit.
pub(crate) const WINDOW_BYTES: u32 = 8 << 20;

/// A connection for calls to a peer.
pub(crate) struct PeerChannel {
    pub(crate) channel: Channel,
    /// Counts the bytes that arrive on the connection.
    pub(crate) received: ReceivedBytes,
}

/// Connects to a peer. Each call tries the next one of its URLs.
///
/// # Errors
/// If the peer has no URL, or the connection fails.
pub(crate) async fn dial(context: &PeerContext, peer: &Peer) -> Result<PeerChannel, LinkError> {
    let url = peer.next_url().ok_or(LinkError::NoUrl)?;
    dial_url(context, &url).await
}

/// As [`dial`], with this URL.
pub(crate) async fn dial_url(context: &PeerContext, url: &str) -> Result<PeerChannel, LinkError> {
    let received = ReceivedBytes::default();
    let (endpoint, connector) = context
        .dialer
        .endpoint(url, received.clone())
        .map_err(LinkError::Uri)?;
    let endpoint = endpoint
        .connect_timeout(context.timeouts.dial)
        .http2_keep_alive_interval(context.timeouts.read_timeout)
        .keep_alive_timeout(context.timeouts.read_timeout)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES);
    let channel = endpoint.connect_with_connector(connector).await;
    let channel = channel.map_err(|error| LinkError::Connect(url.to_owned(), error.into()))?;
    Ok(PeerChannel { channel, received })
}

/// As [`dial_url`], without HTTP/2.
pub(crate) async fn dial_bare(
    context: &PeerContext,
    url: &str,
    received: ReceivedBytes,
) -> Result<CountingStream<PeerStream>, LinkError> {
    // A peer with a slow disk takes no bytes, but gives signs of life. Only their absence counts.
    let dialer = context.dialer.clone().close_after(Duration::MAX);
    let (endpoint, mut connector) = dialer.endpoint(url, received).map_err(LinkError::Uri)?;
    let connecting = async {
        std::future::poll_fn(|cx| connector.poll_ready(cx)).await?;
        let stream = connector.call(endpoint.uri().clone());
        tokio::time::timeout(context.timeouts.dial, stream).await?
    };
    let stream = connecting.await.map(TokioIo::into_inner);
    stream.map_err(|error| LinkError::Connect(url.to_owned(), error))
}

impl PeerDialer {
    /// The endpoint for the calls to a URL, and the connector that opens its connections.
    ///
    /// # Errors
    /// If the URL is malformed.
    pub(crate) fn endpoint(
        &self,
        url: &str,
        received: ReceivedBytes,
    ) -> Result<(Endpoint, Connector), String> {
        let url = MemberUrl::parse(url).map_err(|error| error.to_string())?;
        // TLS and unix sockets are the business of the connector.
        let endpoint = Endpoint::from_shared(format!("http://{}", fetch::host(&url)));
        let endpoint = endpoint.map_err(|error| format!("{url}: {error}"))?;
        let mut tcp = HttpConnector::new_with_resolver(self.resolver().clone());
        tcp.set_local_address(self.local_address());
        let connector = Connector {
            tcp,
            url,
            dialer: self.clone(),
            received,
        };
        Ok((endpoint, connector))
    }
}

/// Sets the options of a connection for low latency.
///
/// On Linux this also keeps the send buffer short. Data in this buffer can be neither dropped nor
/// overtaken, and on a slow link it would otherwise hold megabytes.
pub(crate) fn set_options(stream: &TcpStream) {
    // With Nagle's algorithm, a heartbeat would wait for the acknowledgement of the previous one.
    stream.set_nodelay(true).ok();
    limit_unsent(stream);
}

#[cfg(target_os = "linux")]
fn limit_unsent(stream: &TcpStream) {
    const UNSENT_BYTES: u32 = 128 << 10;
    let socket = socket2::SockRef::from(stream);
    socket.set_tcp_notsent_lowat(UNSENT_BYTES).ok();
}

#[cfg(not(target_os = "linux"))]
fn limit_unsent(_: &TcpStream) {}

/// Lets the system end a connection whose data are not acknowledged in time. Heartbeats would take many
/// minutes to fill the buffer of a dead stream to an etcd, which sends nothing on it.
#[cfg(target_os = "linux")]
pub(crate) fn limit_unacknowledged(stream: &TcpStream, timeout: Duration) {
    let socket = socket2::SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(timeout)).ok();
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn limit_unacknowledged(_: &TcpStream, _: Duration) {}

/// Opens connections to a URL, and counts the bytes that arrive on them.
pub(crate) struct Connector {
    tcp: HttpConnector<Resolver>,
    url: MemberUrl,
    dialer: PeerDialer,
    received: ReceivedBytes,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<CountingStream<PeerStream>>;
    type Error = StdError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, StdError>> + Send>>;

    fn poll_ready(&mut self, cx: &mut task::Context<'_>) -> Poll<Result<(), StdError>> {
        self.tcp.poll_ready(cx).map_err(StdError::from)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let (url, dialer, received) =
            (self.url.clone(), self.dialer.clone(), self.received.clone());
        let over_tcp = !url.scheme().is_unix();
        let connecting = over_tcp.then(|| self.tcp.call(uri));
        Box::pin(async move {
            let stream = match connecting {
                Some(connecting) => {
                    let stream = connecting.await?.into_inner();
                    set_options(&stream);
                    stream
                }
                None => dialer.connect(&url).await?,
            };
            let stream = dialer.encrypt(&url, ALPN_HTTP2, stream).await?;
            let timeout = dialer.write_timeout();
            Ok(TokioIo::new(CountingStream::new(stream, received, timeout)))
        })
    }
}
