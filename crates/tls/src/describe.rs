//! The texts for failed connections. Each begins with the words of Go's TLS library, which people
//! and scripts know from etcd and search for. Our advice follows after a semicolon.

use std::error::Error;
use std::io;
use std::net::IpAddr;

use rustls::{AlertDescription as Alert, CertificateError, InvalidMessage, PeerIncompatible};

use crate::Distrust;

/// Says why a handshake failed, and what to change if that can be known.
#[must_use]
pub fn describe(error: &rustls::Error) -> String {
    let text = match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(reason)) => {
            let distrust = reason.0.downcast_ref();
            return distrust.map_or_else(|| reason.to_string(), distrusted);
        }
        rustls::Error::AlertReceived(alert) => {
            return match alerted(*alert) {
                Some(text) => format!("remote error: tls: {text}"),
                None => format!("remote error: tls: alert({})", u8::from(*alert)),
            };
        }
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "tls: first record does not look like a TLS handshake; the other side does not speak TLS; is it a URL with \
             http instead of https?"
        }
        rustls::Error::NoCertificatesPresented => "tls: client didn't provide a certificate",
        rustls::Error::DecryptError => "local error: tls: bad record MAC",
        rustls::Error::PeerIncompatible(PeerIncompatible::NoCipherSuitesInCommon) => {
            "tls: no cipher suite supported by both client and server"
        }
        rustls::Error::PeerIncompatible(
            PeerIncompatible::Tls12NotOffered
            | PeerIncompatible::Tls12NotOfferedOrEnabled
            | PeerIncompatible::SupportedVersionsExtensionRequired,
        ) => "tls: client offered only unsupported versions",
        _ => return error.to_string(),
    };
    text.to_owned()
}

/// Replaces the text of an error of a connection with that of [`describe`], if it comes from TLS.
#[must_use]
pub fn explain(error: io::Error) -> io::Error {
    match of_tls(&error).map(describe) {
        Some(text) => io::Error::new(error.kind(), text),
        None => error,
    }
}

/// The text of an error with its causes, or only that of [`describe`] if TLS is among them. With
/// TLS 1.3 a client learns of its refusal at the first read, and so inside an error of HTTP.
#[must_use]
pub fn describe_chain(error: &(dyn Error + 'static)) -> String {
    let mut text = String::new();
    for cause in std::iter::successors(Some(error), |&error| error.source()) {
        if let Some(error) = cause.downcast_ref().and_then(of_tls) {
            return describe(error);
        }
        let words = cause.to_string();
        if text.is_empty() {
            text = words;
        } else if !text.contains(&words) {
            text = format!("{text}: {words}");
        }
    }
    text
}

fn of_tls(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

fn alerted(alert: Alert) -> Option<&'static str> {
    Some(match alert {
        // rustls sends the second where Go sends the first.
        Alert::BadCertificate | Alert::CertificateUnknown => {
            "bad certificate; the other side refuses this side's certificate, and its log says why"
        }
        Alert::UnsupportedCertificate => {
            "unsupported certificate; the other side refuses this side's certificate, and its log says why"
        }
        Alert::CertificateRequired => {
            "certificate required; the other side requires a client certificate"
        }
        Alert::UnknownCA => {
            "unknown certificate authority; the other side does not trust the CA of this side's certificate"
        }
        Alert::CertificateExpired => "expired certificate; this side's certificate must be renewed",
        Alert::CertificateRevoked => "revoked certificate",
        Alert::HandshakeFailure => "handshake failure",
        Alert::ProtocolVersion => "protocol version not supported",
        Alert::InsufficientSecurity => "insufficient security level",
        Alert::NoApplicationProtocol => "no application protocol",
        Alert::AccessDenied => "access denied",
        Alert::BadRecordMac => "bad record MAC",
        Alert::DecryptError => "error decrypting message",
        Alert::DecodeError => "error decoding message",
        Alert::IllegalParameter => "illegal parameter",
        Alert::UnexpectedMessage => "unexpected message",
        Alert::InternalError => "internal error",
        _ => return None,
    })
}

fn distrusted(reason: &Distrust) -> String {
    const UNVERIFIED: &str = "tls: failed to verify certificate: x509";
    let words = match reason {
        Distrust::UnknownAuthority { .. }
        | Distrust::BadSignature { .. }
        | Distrust::UnsupportedSignature { .. }
        | Distrust::NotCa { .. }
        | Distrust::KeyUsage { .. } => "certificate signed by unknown authority",
        Distrust::Expired { .. } | Distrust::NotYetValid { .. } => {
            "certificate has expired or is not yet valid"
        }
        Distrust::Usage { .. } => "certificate specifies an incompatible key usage",
        Distrust::PathLength { .. } => "too many intermediates for path length constraint",
        Distrust::Constraint { .. } => {
            "a root or intermediate certificate is not authorized to sign for this name"
        }
        Distrust::CriticalExtension { .. } => "unhandled critical extension",
        Distrust::Host { host, names } => {
            let is_address = |name: &str| name.parse::<IpAddr>().is_ok();
            return match is_address(host) && !names.split(", ").any(is_address) {
                true => format!(
                    "{UNVERIFIED}: cannot validate certificate for {host} because it doesn't contain any IP SANs; it is \
                     valid for {names}"
                ),
                false => format!("{UNVERIFIED}: certificate is valid for {names}, not {host}"),
            };
        }
        Distrust::Malformed | Distrust::Invalid { .. } => {
            return format!("tls: failed to parse certificate; {reason}");
        }
        Distrust::UnsupportedKey { .. } | Distrust::TooComplex | Distrust::Policy { .. } => {
            return format!("tls: failed to verify certificate: {reason}");
        }
        Distrust::Revoked { .. } | Distrust::NotAllowed { .. } => return reason.to_string(),
    };
    format!("{UNVERIFIED}: {words}; {reason}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_go_come_first() {
        for (alert, words) in [
            (Alert::BadCertificate, "bad certificate; "),
            (Alert::CertificateUnknown, "bad certificate; "),
            (Alert::CertificateRequired, "certificate required; "),
            (Alert::UnknownCA, "unknown certificate authority; "),
            (Alert::Unknown(200), "alert(200)"),
        ] {
            let text = describe(&rustls::Error::AlertReceived(alert));
            let start = format!("remote error: tls: {words}");
            assert!(text.starts_with(&start), "{text}");
        }
        let (subject, issuer) = ("m1".to_owned(), "ca".to_owned());
        let text = distrusted(&Distrust::UnknownAuthority { subject, issuer });
        let start =
            "tls: failed to verify certificate: x509: certificate signed by unknown authority; ";
        assert!(text.starts_with(start) && text.contains("\"ca\""), "{text}");
    }

    #[test]
    fn a_wrong_host_is_told_as_by_go() {
        let text = |names: &str| {
            let (host, names) = ("10.0.0.1".to_owned(), names.to_owned());
            distrusted(&Distrust::Host { host, names })
        };
        assert!(text("a, b").contains("doesn't contain any IP SANs; it is valid for a, b"));
        assert!(text("a, ::1").ends_with("x509: certificate is valid for a, ::1, not 10.0.0.1"));
    }

    #[derive(Debug, thiserror::Error)]
    #[error("connection error")]
    struct OfHttp(#[source] io::Error);

    #[test]
    fn a_cause_is_found_inside_other_errors() {
        let alert = rustls::Error::AlertReceived(Alert::CertificateRequired);
        let text = describe_chain(&OfHttp(io::Error::other(alert.clone())));
        assert_eq!(text, describe(&alert));
        let text = describe_chain(&OfHttp(io::Error::other("reset")));
        assert_eq!(text, "connection error: reset");
    }
}
