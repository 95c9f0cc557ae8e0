//! The side that accepts connections.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::UnixTime;
use rustls::server::ClientHello;
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use rustls::{HandshakeKind, ServerConfig, ServerConnection};

use crate::certificate::Certificate;
use crate::distrust::Distrust;
use crate::files::{KeyPair, RevokedSerials, roots};
use crate::protocol::Protocol;
use crate::reload::Reloaded;
use crate::tickets::UntilCaExpires;
use crate::verify::{Allowed, Trust, read};
use crate::{ALPN_HTTP2, Error, odd_name, provider};

const ALPN_HTTP1: &[u8] = b"http/1.1";

/// Settings of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerOptions {
    /// Certificate of the server.
    pub certificate: KeyPair,
    /// Conditions for the certificates of clients; `None` if they need none.
    pub client_certificates: Option<ClientCertificates>,
    /// Versions and cipher suites.
    pub protocol: Protocol,
}

/// Conditions for the certificates of clients.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientCertificates {
    /// File with the CAs that the certificates may come from. Without it, the CAs of the system are
    /// trusted.
    pub trusted_ca_file: Option<PathBuf>,
    /// File with revocation lists. They count even after their next update is due.
    pub crl_file: Option<PathBuf>,
    /// Further conditions.
    pub allowed: Allowed,
}

/// TLS for a server. It offers HTTP/2 and HTTP/1.1.
#[derive(Debug)]
pub struct ServerTls {
    loaded: Reloaded<Loaded>,
}

/// What the files are made into.
struct Loaded {
    usual: Configs,
    /// For clients whose server name a [`HelloFilter`](crate::HelloFilter) has hidden.
    for_odd_names: Configs,
    /// When the certificate of the server expires, in seconds since 1970.
    not_after: i64,
}

struct Configs {
    /// For clients that support one of the fast key exchanges. rustls would prefer others to them.
    fast: Arc<ServerConfig>,
    for_others: Arc<ServerConfig>,
}

impl Configs {
    fn choose(&self, client: &ClientHello<'_>) -> Arc<ServerConfig> {
        let groups = client.named_groups().unwrap_or_default();
        let mut fast = provider::FAST_EXCHANGES.iter();
        match fast.any(|fast| groups.contains(&fast.name())) {
            true => self.fast.clone(),
            false => self.for_others.clone(),
        }
    }
}

impl ServerTls {
    /// Reads the files.
    ///
    /// # Errors
    /// If a file is missing or cannot be used.
    pub fn new(options: ServerOptions) -> Result<ServerTls, Error> {
        let KeyPair { cert, key } = options.certificate.clone();
        let mut paths = vec![cert, key];
        if let Some(clients) = &options.client_certificates {
            paths.extend(clients.trusted_ca_file.clone());
            paths.extend(clients.crl_file.clone());
        }
        let loaded = Reloaded::new(paths, move || options.load())?;
        Ok(ServerTls { loaded })
    }

    /// The configuration for the next connection, made of the files as they are now.
    ///
    /// Sessions of clients can be resumed until a file changes, so that a revoked certificate has
    /// no way around the new list.
    #[must_use]
    pub fn config(&self) -> Arc<ServerConfig> {
        self.loaded.get().usual.fast.clone()
    }

    /// As [`ServerTls::config`], for a client that has said what it supports.
    #[must_use]
    pub fn config_for(&self, client: &ClientHello<'_>) -> Arc<ServerConfig> {
        self.loaded.get().usual.choose(client)
    }

    /// As [`ServerTls::config_for`], for a client whose server name a
    /// [`HelloFilter`](crate::HelloFilter) has hidden.
    #[must_use]
    pub fn config_for_hidden_name(&self, client: &ClientHello<'_>) -> Arc<ServerConfig> {
        self.loaded.get().for_odd_names.choose(client)
    }

    /// When the certificate of the server expires, in seconds since 1970.
    #[must_use]
    pub fn not_after(&self) -> i64 {
        self.loaded.get().not_after
    }

    /// How many times the files had changed and could not be used.
    #[must_use]
    pub fn reload_failures(&self) -> u64 {
        self.loaded.failures()
    }

    /// Whether the last good files are in use, because those that are there now cannot be used.
    #[must_use]
    pub fn is_outdated(&self) -> bool {
        self.loaded.is_outdated()
    }
}

impl ServerOptions {
    fn load(&self) -> Result<Loaded, Error> {
        let (provider, versions) = self.protocol.settings()?;
        let algorithms = provider.signature_verification_algorithms;
        let certificate = self.certificate.load(&provider)?;
        let own = certificate
            .cert
            .first()
            .and_then(|der| Certificate::read(der).ok());
        let not_after = own.map_or(0, |own| own.not_after);
        let verifier = match &self.client_certificates {
            Some(clients) => {
                let revoked = clients.crl_file.as_deref().map(RevokedSerials::load);
                Some(Arc::new(Trust {
                    algorithms,
                    roots: roots(clients.trusted_ca_file.as_deref())?,
                    revoked: revoked.transpose()?.unwrap_or_default(),
                    allowed: clients.allowed.clone(),
                }))
            }
            None => None,
        };
        let resolver = Arc::new(SingleCertAndKey::from(certificate));
        // Tickets keep the session at the client, so that any number of clients can resume theirs.
        let ticketer = Arc::new(UntilCaExpires {
            tickets: provider::ticketer()?,
            expiries: verifier
                .iter()
                .flat_map(|trust| trust.roots.expiries())
                .collect(),
        });
        let make = |provider: CryptoProvider| -> Result<_, Error> {
            let builder = ServerConfig::builder_with_provider(provider.into())
                .with_protocol_versions(&versions)?;
            let builder = match &verifier {
                Some(verifier) => builder.with_client_cert_verifier(verifier.clone()),
                None => builder.with_no_client_auth(),
            };
            let mut config = builder.with_cert_resolver(resolver.clone());
            config.alpn_protocols = vec![ALPN_HTTP2.to_vec(), ALPN_HTTP1.to_vec()];
            config.ticketer = ticketer.clone();
            // A session of TLS 1.2 without a ticket would not end with its CA.
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 1;
            Ok(Arc::new(config))
        };
        let configs = |provider: CryptoProvider| -> Result<_, Error> {
            let with = |kx_groups| {
                make(CryptoProvider {
                    kx_groups,
                    ..provider.clone()
                })
            };
            Ok(Configs {
                fast: with(provider::FAST_EXCHANGES.to_vec())?,
                for_others: with(provider::SLOW_EXCHANGES.to_vec())?,
            })
        };
        Ok(Loaded {
            usual: configs((*provider).clone())?,
            for_odd_names: configs(odd_name::provider(&provider))?,
            not_after,
        })
    }
}

/// Refuses a resumed session if the client's certificate has expired since its first connection.
///
/// Call this after each handshake: when a session is resumed, the certificate is not sent again,
/// and rustls does not look at it.
///
/// # Errors
/// [`Distrust::Expired`] for such a session.
pub fn check_resumed(connection: &ServerConnection) -> Result<(), Distrust> {
    if connection.handshake_kind() != Some(HandshakeKind::Resumed) {
        return Ok(());
    }
    let now = i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX);
    for der in connection.peer_certificates().unwrap_or_default() {
        let certificate = read(der)?;
        if certificate.not_after < now {
            return Err(Distrust::Expired {
                subject: certificate.subject.label(),
                not_after: certificate.not_after,
            });
        }
    }
    Ok(())
}

/// The common name in the certificate of a client; empty if the certificate has none. `None`
/// without a certificate.
#[must_use]
pub fn client_common_name(connection: &ServerConnection) -> Option<String> {
    let certificate = Certificate::read(connection.peer_certificates()?.first()?).ok()?;
    Some(certificate.subject.common_name.unwrap_or_default())
}

/// The hosts that the certificate of a client is valid for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientHosts {
    /// The IP addresses.
    pub addresses: Vec<IpAddr>,
    /// The DNS names, which may begin with a wildcard.
    pub names: Vec<String>,
}

impl ClientHosts {
    /// The hosts of a client that has finished its handshake. There are none if it has shown no
    /// certificate.
    #[must_use]
    pub fn of(connection: &ServerConnection) -> ClientHosts {
        let shown = connection.peer_certificates().unwrap_or_default();
        let certificate = shown.first().and_then(|der| Certificate::read(der).ok());
        certificate.map_or_else(ClientHosts::default, |certificate| ClientHosts {
            addresses: certificate.extensions.names.addresses,
            names: certificate.extensions.names.dns,
        })
    }
}
