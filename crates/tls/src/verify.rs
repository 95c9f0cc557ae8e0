//! The decisions about certificates, as rustls asks for them.

use std::collections::HashSet;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, OtherError, SignatureScheme,
};

use crate::certificate::{Certificate, MALFORMED, Usage};
use crate::chain::Search;
use crate::distrust::Distrust;
use crate::files::RevokedSerials;
use crate::host::Host;
use crate::names::Names;
use crate::odd_name;
use crate::roots::Roots;

/// The names that the other side's certificate must have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Allowed {
    /// The common name must be one of these. An empty list allows all.
    pub common_names: Vec<String>,
    /// The certificate must be valid for one of these hosts. An empty list allows all.
    pub hosts: Vec<String>,
}

impl Allowed {
    fn check(&self, certificate: &Certificate) -> Result<(), Distrust> {
        let common_name = certificate.subject.common_name.as_ref();
        let has_name = self.common_names.is_empty()
            || common_name.is_some_and(|name| self.common_names.contains(name));
        let names = &certificate.extensions.names;
        let mut hosts = self.hosts.iter().map(|host| Host::parse(host));
        let has_host = self.hosts.is_empty() || hosts.any(|host| host.is_named_by(names));
        if has_name && has_host {
            return Ok(());
        }
        let subject = certificate.subject.label();
        Err(Distrust::NotAllowed { subject })
    }
}

/// Decides whether the other side's certificate is trusted.
#[derive(Debug)]
pub(crate) struct Trust {
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
    pub(crate) roots: Roots,
    pub(crate) revoked: RevokedSerials,
    pub(crate) allowed: Allowed,
}

impl Trust {
    /// Checks the certificate of a server or client, and the others that it has shown.
    pub(crate) fn check(
        &self,
        der: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        usage: Usage,
        host: Option<&str>,
        now: UnixTime,
    ) -> Result<Certificate, Distrust> {
        let leaf = self.read_shown(der)?;
        if leaf.key.handshake_algorithm().is_none() {
            return Err(unsupported_key(&leaf));
        }
        let mut seen = HashSet::new();
        let others = others.iter().filter(|der| seen.insert(*der));
        let others: Result<Vec<_>, _> = others.map(|der| self.read_shown(der)).collect();
        let search = Search {
            roots: &self.roots,
            intermediates: &others?,
            usage,
            now: i64::try_from(now.as_secs()).unwrap_or(i64::MAX),
        };
        search.verify(der, &leaf)?;
        if let Some(host) = host
            && !Host::parse(host).is_named_by(&leaf.extensions.names)
        {
            return Err(wrong_host(host, &leaf.extensions.names));
        }
        self.allowed.check(&leaf)?;
        Ok(leaf)
    }

    /// As in etcd, these conditions hold also for a certificate that the chain does not need.
    fn read_shown(&self, der: &CertificateDer<'_>) -> Result<Certificate, Distrust> {
        let certificate = read(der)?;
        if self.revoked.contains(&certificate) {
            let subject = certificate.subject.label();
            return Err(Distrust::Revoked { subject });
        }
        if !certificate.key.is_usable() {
            return Err(unsupported_key(&certificate));
        }
        Ok(certificate)
    }
}

/// Reads a certificate that the other side has shown.
pub(crate) fn read(der: &[u8]) -> Result<Certificate, Distrust> {
    Certificate::read(der).map_err(|reason| match reason {
        MALFORMED => Distrust::Malformed,
        reason => Distrust::Invalid { reason },
    })
}

fn unsupported_key(certificate: &Certificate) -> Distrust {
    let subject = certificate.subject.label();
    Distrust::UnsupportedKey { subject }
}

fn wrong_host(host: &str, listed: &Names) -> Distrust {
    const SHOWN_CHARS_MAX: usize = 1000;
    let mut names = listed.dns.clone();
    names.extend(listed.addresses.iter().map(ToString::to_string));
    let names = match names.is_empty() {
        true => "no host (a common name does not count; it needs subject alternative names)".into(),
        false => {
            let names = names.join(", ");
            names.escape_debug().take(SHOWN_CHARS_MAX).collect()
        }
    };
    let host = host.to_owned();
    Distrust::Host { host, names }
}

fn refuse(reason: Distrust) -> rustls::Error {
    CertificateError::Other(OtherError(Arc::new(reason))).into()
}

/// The methods that all verifiers have in common: they check the signature of a handshake with the
/// algorithms in the given field.
macro_rules! verify_signatures {
    ($algorithms:tt) => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            let algorithms = &self.$algorithms;
            // In TLS 1.2 a client signs the messages themselves, and not their hash.
            let message = odd_name::as_sent(message);
            verify_signature(algorithms, &message, certificate, signed, Version::Tls12)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            let algorithms = &self.$algorithms;
            verify_signature(algorithms, message, certificate, signed, Version::Tls13)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.$algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let host = server.to_str();
        self.check(certificate, intermediates, Usage::Server, Some(&host), now)
            .map_err(refuse)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!(algorithms);
}

impl ClientCertVerifier for Trust {
    /// A client with several certificates chooses by these names.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.roots.names()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.check(certificate, intermediates, Usage::Client, None, now)
            .map_err(refuse)?;
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!(algorithms);
}

/// Accepts every certificate whose key the server has.
#[derive(Debug)]
pub(crate) struct NoVerification(pub(crate) WebPkiSupportedAlgorithms);

impl ServerCertVerifier for NoVerification {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!(0);
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Version {
    Tls12,
    Tls13,
}

/// Verifies that the other side has the private key of its certificate.
///
/// rustls has functions for this, but they do not read certificates of version 1.
fn verify_signature(
    algorithms: &WebPkiSupportedAlgorithms,
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    version: Version,
) -> Result<HandshakeSignatureValid, rustls::Error> {
    let certificate = read(certificate).map_err(refuse)?;
    let key_algorithm = certificate.key.handshake_algorithm();
    let key_algorithm = key_algorithm.ok_or_else(|| refuse(unsupported_key(&certificate)))?;
    let mut schemes = algorithms.mapping.iter();
    let fitting = schemes.find(|(scheme, _)| *scheme == signed.scheme);
    let fitting = fitting.map_or(&[][..], |(_, algorithms)| *algorithms);
    // In TLS 1.3 a scheme also names the curve, which is that of the first algorithm.
    let fitting = match version {
        Version::Tls12 => fitting,
        Version::Tls13 if is_only_for_tls12(signed.scheme) => &[],
        Version::Tls13 => &fitting[..fitting.len().min(1)],
    };
    let verified = fitting
        .iter()
        .filter(|algorithm| algorithm.public_key_alg_id() == key_algorithm)
        .any(|algorithm| {
            let verified =
                algorithm.verify_signature(&certificate.key.bytes, message, signed.signature());
            verified.is_ok()
        });
    match verified {
        true => Ok(HandshakeSignatureValid::assertion()),
        false => Err(CertificateError::BadSignature.into()),
    }
}

fn is_only_for_tls12(scheme: SignatureScheme) -> bool {
    matches!(
        scheme,
        SignatureScheme::RSA_PKCS1_SHA1
            | SignatureScheme::ECDSA_SHA1_Legacy
            | SignatureScheme::RSA_PKCS1_SHA256
            | SignatureScheme::RSA_PKCS1_SHA384
            | SignatureScheme::RSA_PKCS1_SHA512
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_of_a_certificate_are_shown_as_short_text() {
        let names = Names {
            dns: vec!["x\x1b[2J\ny".to_owned(), "z".repeat(100_000)],
            ..Names::default()
        };
        let text = wrong_host("h", &names).to_string();
        assert!(text.contains(r"valid for x\u{1b}[2J\ny, zzz"), "{text}");
        assert!(text.len() < 2000);
    }
}
