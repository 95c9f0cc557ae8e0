//! Certificates for connections with clients and with members.
//!
//! A flag that restricts access has its effect, or the proxy does not start.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ferrod_client::Endpoint;
use ferrod_tls::{
    Allowed, ClientCertificates, ClientOptions, ClientTls, KeyPair, Protocol, ServerOptions,
    ServerTls, Version, is_cipher_suite, self_signed,
};

use crate::error::Error;
use crate::flags::{ConnectionFlags, SecurityFlags};

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// The certificates for clients; `None` without TLS.
pub(super) fn for_clients(
    flags: &SecurityFlags,
    listen_addr: &str,
    data_dir: &str,
) -> Result<Option<Arc<ServerTls>>, Error> {
    let protocol = protocol(flags)?;
    if !flags.client_crl_file.is_empty() && flags.trusted_ca_file.is_empty() {
        let text =
            "--client-crl-file needs --trusted-ca-file: without it, clients show no certificates";
        return Err(Error::Flags(text.to_owned()));
    }
    let certificate = match pair(&flags.cert_file, &flags.key_file)? {
        Some(pair) => pair,
        None if flags.auto_tls => {
            let host = listen_addr
                .rsplit_once(':')
                .map_or(listen_addr, |(host, _)| host);
            let hosts = [host.trim_matches(['[', ']']).to_owned()];
            let folder = Path::new(data_dir).join("fixtures").join("proxy");
            self_signed(&folder, &hosts, YEAR * flags.self_signed_cert_validity)?
        }
        None => {
            let refusal = flag_that_needs_tls(flags, &protocol);
            return refusal.map_or(Ok(None), |flag| Err(no_certificate(listen_addr, flag)));
        }
    };
    let path = |text: &str| (!text.is_empty()).then(|| text.into());
    let trusted_ca_file = path(&flags.trusted_ca_file);
    let options = ServerOptions {
        certificate,
        client_certificates: trusted_ca_file.map(|trusted_ca_file| ClientCertificates {
            trusted_ca_file: Some(trusted_ca_file),
            crl_file: path(&flags.client_crl_file),
            allowed: Allowed::default(),
        }),
        protocol,
    };
    Ok(Some(Arc::new(ServerTls::new(options)?)))
}

fn flag_that_needs_tls(flags: &SecurityFlags, protocol: &Protocol) -> Option<&'static str> {
    let given = [
        ("trusted-ca-file", !flags.trusted_ca_file.is_empty()),
        ("listen-cipher-suites", !protocol.cipher_suites.is_empty()),
        ("tls-min-version", protocol.min != Protocol::default().min),
        ("tls-max-version", !flags.tls_max_version.is_empty()),
    ];
    let mut given = given.into_iter();
    given.find_map(|(flag, is_given)| is_given.then_some(flag))
}

/// The refusal of a flag that asks for TLS on this address, if the proxy has no certificate.
pub(super) fn no_certificate(address: &str, flag: &str) -> Error {
    Error::Flags(format!(
        "cannot listen on TLS for {address}: KeyFile and CertFile are not presented; --{flag} needs --cert-file and \
         --key-file, or --auto-tls"
    ))
}

fn protocol(flags: &SecurityFlags) -> Result<Protocol, Error> {
    let mut suites = flags.listen_cipher_suites.iter();
    if let Some(unknown) = suites.find(|name| !is_cipher_suite(name)) {
        let text = format!("unexpected TLS cipher suite {unknown:?}");
        return Err(Error::Flags(text));
    }
    let version = |text: &str, default| match text {
        "" => Ok(default),
        "TLS1.2" => Ok(Version::Tls12),
        "TLS1.3" => Ok(Version::Tls13),
        other => Err(Error::Flags(format!("unexpected TLS version {other:?}"))),
    };
    let protocol = Protocol {
        min: version(&flags.tls_min_version, Version::Tls12)?,
        max: version(&flags.tls_max_version, Version::Tls13)?,
        cipher_suites: flags.listen_cipher_suites.clone(),
    };
    if protocol.min > protocol.max {
        let (min, max) = (&flags.tls_min_version, &flags.tls_max_version);
        let text = format!("min version ({min}) is greater than max version ({max})");
        return Err(Error::Flags(text));
    }
    if protocol.min == Version::Tls13 && !protocol.cipher_suites.is_empty() {
        let text = "cipher suites cannot be configured when only TLS1.3 is enabled";
        return Err(Error::Flags(text.to_owned()));
    }
    Ok(protocol)
}

/// The certificates for all connections with members, also with those that are found later; `None`
/// without TLS.
pub(super) fn for_members(
    flags: &ConnectionFlags,
    endpoints: &[String],
) -> Result<Option<ClientTls>, Error> {
    let certificate = pair(&flags.cert, &flags.key)?;
    // A member takes the common name for the name of a user. So all clients of the proxy would have
    // the rights of that user.
    if let Some(name) = certificate
        .as_ref()
        .map(KeyPair::common_name)
        .transpose()?
        .flatten()
        && !name.is_empty()
    {
        return Err(Error::Flags(format!(
            "cert has non empty Common Name ({name}): members would take each client of the proxy for that user. Use a certificate \
             with an empty common name instead of {}",
            flags.cert
        )));
    }
    let has_files = certificate.is_some() || !flags.cacert.is_empty();
    let has_https = endpoints.iter().any(|url| wants_tls(url) == Some(true));
    // As in etcd's client, the first endpoint decides for all.
    match endpoints
        .first()
        .filter(|url| wants_tls(url) == Some(false))
    {
        Some(plain) if has_files || has_https => {
            return Err(Error::Flags(format!(
                "with the endpoint {plain} no connection to a member would have TLS, although --cacert, --cert or \
                 another endpoint asks for it: write https"
            )));
        }
        Some(_) => return Ok(None),
        None if !has_files && !has_https && !flags.insecure_skip_tls_verify => return Ok(None),
        None => {}
    }
    if flags.insecure_skip_tls_verify && !flags.cacert.is_empty() {
        tracing::warn!("ignoring --cacert, because --insecure-skip-tls-verify accepts any member");
    }
    Ok(Some(ClientTls::new(ClientOptions {
        trusted_ca_file: (!flags.cacert.is_empty()).then(|| flags.cacert.clone().into()),
        certificate,
        skip_verification: flags.insecure_skip_tls_verify,
        ..ClientOptions::default()
    })?))
}

/// Whether the scheme of an endpoint demands or excludes TLS; `None` if it leaves this open.
pub(super) fn wants_tls(endpoint: &str) -> Option<bool> {
    Endpoint::parse(endpoint).ok()?.wants_tls()
}

fn pair(cert: &str, key: &str) -> Result<Option<KeyPair>, Error> {
    match (cert, key) {
        ("", "") => Ok(None),
        ("", _) | (_, "") => Err(Error::Flags(format!(
            "KeyFile and CertFile must both be present[key: {key}, cert: {cert}]"
        ))),
        (cert, key) => Ok(Some(KeyPair {
            cert: cert.into(),
            key: key.into(),
        })),
    }
}
