//! TLS settings for connections with clients and with other members.

use std::path::PathBuf;

use crate::options::{Options, TlsOptions};
use crate::{MemberUrl, StartError, unused_tls};

/// TLS settings.
#[derive(Debug, Clone)]
pub struct Security {
    /// Certificates for connections with clients.
    pub clients: Certificates,
    /// Certificates for connections with other members, in both directions.
    pub peers: Certificates,
    /// Years for which a certificate that the server makes for itself is valid.
    pub self_signed_years: u64,
    /// Names of the allowed cipher suites for TLS 1.2. An empty list allows all.
    pub cipher_suites: Vec<String>,
    /// The lowest allowed version.
    pub min: TlsVersion,
    /// The highest allowed version.
    pub max: TlsVersion,
}

/// A version of TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    /// TLS 1.2.
    Tls12,
    /// TLS 1.3.
    Tls13,
}

/// Certificates and conditions for one kind of connections.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Certificates {
    /// Files of the server's certificate and of its private key.
    pub pair: Option<(PathBuf, PathBuf)>,
    /// Files of the certificate and private key for the connections that this member opens, if they
    /// are others.
    pub client_pair: Option<(PathBuf, PathBuf)>,
    /// The server makes a certificate for itself if there is no other.
    pub auto: bool,
    /// Whether the other side needs a certificate.
    pub required: bool,
    /// Whether the common name in a client's certificate is the name of its user.
    pub names_users: bool,
    /// File with the trusted CAs; `None` for those of the system.
    pub trusted_ca_file: Option<PathBuf>,
    /// File with revoked certificates.
    pub crl_file: Option<PathBuf>,
    /// The other side's certificate must be valid for one of these hosts. An empty list allows all.
    pub allowed_hosts: Vec<String>,
    /// The common name of the other side's certificate must be one of these. An empty list allows
    /// all.
    pub allowed_common_names: Vec<String>,
    /// Whether the certificate of a caller must be valid for its address.
    pub checks_address: bool,
    /// The settings in etcd's words, for the log.
    pub(crate) text: String,
}

/// Checks that etcd does only while it starts.
pub(crate) fn check(options: &Options) -> Result<(), StartError> {
    check_peers(options)?;
    check_clients(options)?;
    unused_tls::check_restrictions(options)
}

fn refuse(text: String) -> Result<(), StartError> {
    Err(StartError::Start(text))
}

fn is_secure(url: &&MemberUrl) -> bool {
    url.scheme().is_secure()
}

fn check_peers(options: &Options) -> Result<(), StartError> {
    let peers = &options.peer_tls;
    let Some(url) = options.listen_peer_urls.iter().find(is_secure) else {
        return Ok(());
    };
    if !peers.has_certificate() && !peers.auto_tls {
        return refuse(format!(
            "cannot listen on TLS for {}: KeyFile and CertFile are not presented (--peer-cert-file, --peer-key-file)",
            url.address()
        ));
    }
    if !options.peer_cert_allowed_cn.is_empty() && !options.peer_cert_allowed_hostname.is_empty() {
        return refuse(
            "--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive"
                .to_owned(),
        );
    }
    check_files(peers, options)
}

fn check_clients(options: &Options) -> Result<(), StartError> {
    let clients = &options.client_tls;
    let urls = options.listen_client_urls.iter();
    let mut urls = urls.chain(&options.listen_client_http_urls);
    let client_url = urls.find(is_secure);
    let metrics_url = options.listen_metrics_urls.iter().find(is_secure);
    if client_url.is_none() && metrics_url.is_none() {
        return Ok(());
    }
    if !clients.has_certificate() && !clients.auto_tls {
        return refuse(match client_url {
            Some(url) => format!(
                "TLS key/cert (--cert-file, --key-file) must be provided for client url {url} with HTTPS scheme"
            ),
            None => "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url"
                .to_owned(),
        });
    }
    check_files(clients, options)
}

/// Checks that files are given in pairs, or that certificates can be made.
fn check_files(tls: &TlsOptions, options: &Options) -> Result<(), StartError> {
    if tls.cert_file.is_empty() != tls.key_file.is_empty() {
        let (key, cert) = (&tls.key_file, &tls.cert_file);
        return refuse(format!(
            "KeyFile and CertFile must both be present[key: {key}, cert: {cert}]"
        ));
    }
    if tls.client_cert_file.is_empty() != tls.client_key_file.is_empty() {
        let (key, cert) = (&tls.client_key_file, &tls.client_cert_file);
        return refuse(format!(
            "ClientKeyFile and ClientCertFile must both be present or both absent: key: {key}, cert: {cert}]"
        ));
    }
    if !tls.has_certificate() && options.self_signed_cert_validity == 0 {
        return refuse("selfSignedCertValidity is invalid,it should be greater than 0".to_owned());
    }
    Ok(())
}

/// The settings of options that have passed all checks.
pub(crate) fn make(options: &Options) -> Security {
    let version = |text: &str, default| match text {
        "TLS1.2" => TlsVersion::Tls12,
        "TLS1.3" => TlsVersion::Tls13,
        _ => default,
    };
    let peers = certificates(&options.peer_tls, &options.peer_cert_allowed_hostname);
    Security {
        clients: certificates(&options.client_tls, &options.client_cert_allowed_hostname),
        peers: Certificates {
            // The other members make their certificates too, so that no CA has signed them.
            required: peers.required && !options.peer_tls.makes_certificate(),
            allowed_common_names: options.peer_cert_allowed_cn.clone(),
            checks_address: !options.peer_skip_client_san_verification,
            ..peers
        },
        self_signed_years: options.self_signed_cert_validity,
        cipher_suites: options.cipher_suites.clone(),
        min: version(&options.tls_min_version, TlsVersion::Tls12),
        max: version(&options.tls_max_version, TlsVersion::Tls13),
    }
}

fn certificates(tls: &TlsOptions, allowed_hosts: &[String]) -> Certificates {
    let path = |text: &str| (!text.is_empty()).then(|| PathBuf::from(text));
    Certificates {
        pair: path(&tls.cert_file).zip(path(&tls.key_file)),
        client_pair: path(&tls.client_cert_file).zip(path(&tls.client_key_file)),
        auto: tls.auto_tls,
        required: tls.client_cert_auth || !tls.trusted_ca_file.is_empty(),
        names_users: tls.client_cert_auth,
        trusted_ca_file: path(&tls.trusted_ca_file),
        crl_file: path(&tls.crl_file),
        allowed_hosts: allowed_hosts.to_vec(),
        allowed_common_names: Vec::new(),
        checks_address: false,
        text: tls.to_string(),
    }
}

impl std::fmt::Display for TlsOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "cert = {}, key = {}, client-cert={}, client-key={}, trusted-ca = {}, client-cert-auth = {}, crl-file = {}",
            self.cert_file,
            self.key_file,
            self.client_cert_file,
            self.client_key_file,
            self.trusted_ca_file,
            self.client_cert_auth,
            self.crl_file
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ProcessInput, Startup};

    fn security(flags: &[&str]) -> Security {
        let startup = Startup::read(&ProcessInput::from_flags(flags));
        startup.config().unwrap().security
    }

    #[test]
    fn members_that_make_their_certificates_need_none_of_a_ca() {
        let flags = [
            "--peer-auto-tls",
            "--peer-client-cert-auth",
            "--peer-cert-file=c",
            "--peer-key-file=k",
        ];
        assert!(!security(&flags[..2]).peers.required);
        assert!(security(&flags).peers.required);
        // etcd admits every client then, which is not what this flag says.
        let flags = ["--auto-tls", "--client-cert-auth"];
        assert!(security(&flags).clients.required);
    }
}
