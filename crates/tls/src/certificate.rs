//! The parts of an X.509 certificate that decide whether it is trusted.
//!
//! x509-parser reads them. What Go's `crypto/x509` refuses to read is refused here too, also in
//! parts that decide nothing: `shape.rs` does that for the encoding, the others for the values.

mod extensions;
mod shape;
mod subject;

use x509_parser::prelude::{FromDer, X509Certificate, X509Version};

use crate::flaw::Flaw;
use crate::signature::{PublicKey, SignatureKind};
pub(crate) use extensions::{Extensions, Usage};
pub(crate) use subject::Subject;

/// The flaw of bytes that do not have the structure of a certificate.
pub(crate) const MALFORMED: Flaw = "it is damaged, or not in strict DER form";

/// The parts of an X.509 certificate that decide whether it is trusted.
#[derive(Debug, Clone)]
pub(crate) struct Certificate {
    /// The part that is signed.
    pub(crate) signed: Vec<u8>,
    pub(crate) signature_kind: SignatureKind,
    pub(crate) signature: Vec<u8>,
    /// In the form of [`serial`].
    pub(crate) serial: Vec<u8>,
    pub(crate) issuer: Subject,
    pub(crate) subject: Subject,
    /// First and last second of its validity, since 1970.
    pub(crate) not_before: i64,
    pub(crate) not_after: i64,
    pub(crate) key: PublicKey,
    pub(crate) is_version_3: bool,
    pub(crate) extensions: Extensions,
}

impl Certificate {
    /// Reads a certificate.
    pub(crate) fn read(der: &[u8]) -> Result<Certificate, Flaw> {
        shape::CERTIFICATE.check(der)?;
        let (_, parsed) = X509Certificate::from_der(der).map_err(|_| MALFORMED)?;
        let fields = &parsed.tbs_certificate;
        let is_version_3 = fields.version == X509Version::V3;
        if fields.version.0 > X509Version::V3.0 {
            return Err("its version of X.509 is unknown");
        }
        // Go skips them, and others do not, so the certificate could be read in two ways.
        if !is_version_3 && !fields.extensions().is_empty() {
            return Err("it has extensions, but is not of X.509 version 3");
        }
        if fields
            .raw_serial()
            .first()
            .is_some_and(|byte| *byte >= 0x80)
        {
            return Err("its serial number is negative");
        }
        if fields.signature != parsed.signature_algorithm {
            return Err("it names two different signature algorithms");
        }
        let bits = [
            &parsed.signature_value,
            &fields.subject_pki.subject_public_key,
        ];
        if bits.iter().any(|bits| bits.unused_bits != 0) {
            return Err(MALFORMED);
        }
        Ok(Certificate {
            signed: fields.as_ref().to_vec(),
            signature_kind: SignatureKind::of(&parsed.signature_algorithm),
            signature: parsed.signature_value.data.to_vec(),
            serial: serial(fields.raw_serial()),
            issuer: Subject::read(&fields.issuer)?,
            subject: Subject::read(&fields.subject)?,
            not_before: fields.validity.not_before.timestamp(),
            not_after: fields.validity.not_after.timestamp(),
            key: PublicKey::of(&fields.subject_pki, |rsa| shape::RSA_KEY.check(rsa).is_ok()),
            is_version_3,
            extensions: Extensions::read(fields.extensions())?,
        })
    }

    /// Whether both are the same CA, server or client, if perhaps issued twice.
    pub(crate) fn is_same_party(&self, other: &Certificate) -> bool {
        self.subject == other.subject
            && self.key == other.key
            && self.extensions.encoded_names == other.extensions.encoded_names
    }
}

/// A serial number without leading zeros, so that it can be compared.
pub(crate) fn serial(number: &[u8]) -> Vec<u8> {
    number
        .iter()
        .copied()
        .skip_while(|byte| *byte == 0)
        .collect()
}
