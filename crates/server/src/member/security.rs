//! Certificates for connections with clients and with other members.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::{Certificates, Config, MemberUrl, Security, TlsVersion};
use ferrod_datadir::{is_initialized, layout};
use ferrod_peer::{PeerDialer, PeerHandshakes};
use ferrod_tls::{
    Allowed, ClientCertificates, ClientOptions, ClientTls, KeyPair, Protocol, ServerOptions,
    ServerTls, Version, is_cipher_suite, self_signed,
};

use crate::error::Error;

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Reads the certificates for clients, if a URL needs them.
///
/// # Errors
/// If a file cannot be used, or a cipher suite is unknown.
pub(super) fn for_clients(config: &Config) -> Result<Option<Arc<ServerTls>>, Error> {
    if !config.listen.has_secure_client_url() {
        return Ok(None);
    }
    let (security, clients) = (&config.security, &config.security.clients);
    let protocol = protocol(security)?;
    let certificate = match &clients.pair {
        Some(pair) => key_pair(pair),
        None => {
            let listen = &config.listen;
            let urls = listen.client_urls.iter().chain(&listen.client_http_urls);
            make_certificate(config, urls.chain(&listen.metrics_urls), "client")?
        }
    };
    serve(certificate, clients, protocol).map(Some)
}

/// TLS between this member and the others.
#[derive(Default)]
pub(super) struct PeerTls {
    /// Opens connections.
    pub(super) dialer: PeerDialer,
    /// For the listening sockets, if one of their URLs needs it.
    pub(super) server: Option<Arc<ServerTls>>,
    pub(super) handshakes: Option<Arc<PeerHandshakes>>,
}

/// Reads the certificates for connections with other members. A member without TLS may need them
/// for members that have it.
///
/// # Errors
/// As [`for_clients`].
pub(super) fn for_peers(config: &Config) -> Result<PeerTls, Error> {
    let peers = &config.security.peers;
    let is_secure = config.listen.has_secure_peer_url();
    if !is_secure && peers.pair.is_none() && peers.trusted_ca_file.is_none() {
        return Ok(PeerTls::default());
    }
    let protocol = protocol(&config.security)?;
    let certificate = match &peers.pair {
        Some(pair) => Some(key_pair(pair)),
        None if is_secure => {
            let urls = config.listen.peer_urls.iter();
            Some(make_certificate(config, urls, "peer")?)
        }
        None => None,
    };
    let shown = peers.client_pair.as_ref().map(key_pair);
    let dialer = dialer(ClientOptions {
        trusted_ca_file: peers.trusted_ca_file.clone(),
        certificate: shown.or_else(|| certificate.clone()),
        // As in etcd, when a member finds the others in DNS, their certificates must be valid for the
        // domain that the operator has named, because answers of DNS can be forged. Later it knows
        // their URLs.
        server_name: match (&config.cluster.srv, &peers.trusted_ca_file) {
            (Some(srv), None) if !is_initialized(&config.directories())? => {
                Some(srv.domain.clone())
            }
            _ => None,
        },
        // Members cannot know certificates that the others have made for themselves.
        skip_verification: peers.auto && peers.pair.is_none(),
        allowed: allowed(peers),
        protocol: protocol.clone(),
    })?;
    let certificate = certificate.filter(|_| is_secure);
    let server = certificate.map(|certificate| serve(certificate, peers, protocol));
    let server = server.transpose()?;
    let handshakes = server.clone();
    let handshakes = handshakes.map(|tls| PeerHandshakes::new(tls, peers.checks_address));
    Ok(PeerTls {
        dialer,
        server,
        handshakes: handshakes.map(Arc::new),
    })
}

fn dialer(options: ClientOptions) -> Result<PeerDialer, Error> {
    match ClientTls::new(options) {
        Ok(tls) => Ok(PeerDialer::new(Some(tls))),
        // A sole member needs no CA. With others, each connection fails with the reason.
        Err(ferrod_tls::Error::NoSystemCertificates) => Ok(PeerDialer::default()),
        Err(error) => Err(Error::Start(error.to_string())),
    }
}

fn serve(
    certificate: KeyPair,
    callers: &Certificates,
    protocol: Protocol,
) -> Result<Arc<ServerTls>, Error> {
    let options = ServerOptions {
        certificate,
        client_certificates: callers.required.then(|| ClientCertificates {
            trusted_ca_file: callers.trusted_ca_file.clone(),
            crl_file: callers.crl_file.clone(),
            allowed: allowed(callers),
        }),
        protocol,
    };
    let tls = ServerTls::new(options).map_err(|error| Error::Start(error.to_string()))?;
    Ok(Arc::new(tls))
}

fn key_pair((cert, key): &(PathBuf, PathBuf)) -> KeyPair {
    KeyPair {
        cert: cert.clone(),
        key: key.clone(),
    }
}

fn allowed(certificates: &Certificates) -> Allowed {
    Allowed {
        common_names: certificates.allowed_common_names.clone(),
        hosts: certificates.allowed_hosts.clone(),
    }
}

fn protocol(security: &Security) -> Result<Protocol, Error> {
    let mut names = security.cipher_suites.iter();
    if let Some(unknown) = names.find(|name| !is_cipher_suite(name)) {
        let text = format!("unexpected TLS cipher suite {unknown:?}");
        return Err(Error::Start(text));
    }
    let version = |version| match version {
        TlsVersion::Tls12 => Version::Tls12,
        TlsVersion::Tls13 => Version::Tls13,
    };
    let protocol = Protocol {
        min: version(security.min),
        max: version(security.max),
        cipher_suites: security.cipher_suites.clone(),
    };
    let unsupported = protocol.unsupported_cipher_suites();
    if !unsupported.is_empty() {
        tracing::warn!(
            "cipher-suites" = ?unsupported,
            "ignoring weak cipher suites, which ferrod does not have"
        );
    }
    Ok(protocol)
}

/// The certificate of `--auto-tls` or `--peer-auto-tls`, for the hosts of the URLs.
fn make_certificate<'u>(
    config: &Config,
    urls: impl Iterator<Item = &'u MemberUrl>,
    folder: &str,
) -> Result<KeyPair, Error> {
    let hosts: Vec<String> = urls.map(|url| url.host().to_owned()).collect();
    let years = u32::try_from(config.security.self_signed_years).unwrap_or(u32::MAX);
    let folder = config.data_dir.join(layout::FIXTURES).join(folder);
    let made = self_signed(&folder, &hosts, YEAR.saturating_mul(years));
    made.map_err(|error| Error::Start(error.to_string()))
}
