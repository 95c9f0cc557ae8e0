//! TLS between members, for the connections that this one opens and for those that it accepts.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_http::{Eager, Handshakes};
use ferrod_tls::{ClientHosts, ClientTls, ServerTls, explain};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, TlsStream};
use tokio_util::either::Either;

use super::member_address::AddressChecks;
use super::received::WRITE_TIMEOUT;
use super::resolver::Resolver;

/// A connection with another member, with TLS or without.
pub(crate) type PeerStream = Either<TcpStream, Box<TlsStream<Eager>>>;

/// The error for `https` URLs if this member has no settings for them.
const NO_CA: &str = "it is not known which CA the other members have; set --peer-trusted-ca-file";

/// Limit of unfinished handshakes. It is half of the limit of connections, so that members with a
/// certificate always have room.
const UNFINISHED_MAX: usize = 50;

/// Opens connections to the URLs of other members. Clones share the certificates and known addresses.
#[derive(Debug, Clone)]
pub struct PeerDialer {
    tls: Option<ClientTls>,
    local_address: Option<IpAddr>,
    write_timeout: Duration,
    resolver: Resolver,
}

impl Default for PeerDialer {
    fn default() -> PeerDialer {
        PeerDialer::new(None)
    }
}

impl PeerDialer {
    /// Without `tls`, only URLs that need none can be reached.
    #[must_use]
    pub fn new(tls: Option<ClientTls>) -> PeerDialer {
        PeerDialer {
            tls,
            local_address: None,
            write_timeout: WRITE_TIMEOUT,
            resolver: Resolver::default(),
        }
    }

    /// Connects from this address. If it is `None`, the system chooses.
    #[must_use]
    pub fn bind_to(self, local_address: Option<IpAddr>) -> PeerDialer {
        PeerDialer {
            local_address,
            ..self
        }
    }

    /// Closes a connection on which no data can be sent for this time.
    #[must_use]
    pub fn close_after(self, write_timeout: Duration) -> PeerDialer {
        PeerDialer {
            write_timeout,
            ..self
        }
    }

    /// The time without progress after which a connection is closed.
    pub(crate) fn write_timeout(&self) -> Duration {
        self.write_timeout
    }

    pub(crate) fn resolver(&self) -> &Resolver {
        &self.resolver
    }

    /// The address from which to connect.
    pub(crate) fn local_address(&self) -> Option<IpAddr> {
        self.local_address
    }

    /// Does the TLS handshake, if the URL needs one. `application` is the protocol for which the
    /// connection will be used.
    ///
    /// # Errors
    /// If the handshake fails. The text says what to change.
    pub(crate) async fn encrypt(
        &self,
        url: &MemberUrl,
        application: &[u8],
        stream: TcpStream,
    ) -> io::Result<PeerStream> {
        if !url.scheme().is_secure() {
            return Ok(Either::Left(stream));
        }
        let tls = self.tls.as_ref().ok_or_else(|| io::Error::other(NO_CA))?;
        let host = match url.scheme().is_unix() {
            true => "localhost",
            false => url.host(),
        };
        let name = tls.server_name(host).map_err(io::Error::other)?;
        let mut config = (*tls.config()).clone();
        config.alpn_protocols = vec![application.to_vec()];
        let connector = TlsConnector::from(Arc::new(config));
        let stream = connector.connect(name, Eager::new(stream)).await;
        let stream = TlsStream::from(stream.map_err(explain)?);
        Ok(Either::Right(Box::new(stream)))
    }
}

/// TLS for the connections that other members open.
pub struct PeerHandshakes {
    handshakes: Handshakes,
    /// Present if the certificate of a member must be valid for the address from which it calls.
    address_checks: Option<AddressChecks>,
}

impl PeerHandshakes {
    /// `checks_address`: whether the certificate of a member must be valid for the address from
    /// which it calls.
    #[must_use]
    pub fn new(tls: Arc<ServerTls>, checks_address: bool) -> PeerHandshakes {
        PeerHandshakes {
            handshakes: Handshakes::new(tls, UNFINISHED_MAX, "peer"),
            address_checks: checks_address.then(AddressChecks::default),
        }
    }

    async fn accept(&self, stream: TcpStream, remote: SocketAddr) -> Option<PeerStream> {
        let stream = self.handshakes.accept(stream).await?;
        // A unix socket has no address.
        if let Some(checks) = &self.address_checks
            && !remote.ip().is_unspecified()
        {
            let hosts = ClientHosts::of(stream.get_ref().1);
            if let Err(error) = checks.check(&hosts, remote.ip()).await {
                tracing::warn!("remote-addr" = %remote, error, "rejected connection on peer endpoint");
                return None;
            }
        }
        Some(Either::Right(Box::new(TlsStream::from(stream))))
    }
}

/// Does the TLS handshake on an accepted connection, if its listening socket needs one. Returns
/// `None` if it fails, which is logged.
pub(crate) async fn accept(
    handshakes: Option<&PeerHandshakes>,
    stream: TcpStream,
    remote: SocketAddr,
) -> Option<PeerStream> {
    match handshakes {
        Some(handshakes) => handshakes.accept(stream, remote).await,
        None => Some(Either::Left(stream)),
    }
}
