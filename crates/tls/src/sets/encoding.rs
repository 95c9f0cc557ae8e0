//! Writes what rcgen does not: old certificates, old formats of keys, and any value in DER.

use rcgen::{KeyPair as Key, SigningKey as _};
use x509_parser::asn1_rs::{Any, FromDer};

use super::Result;

const SEQUENCE: u8 = 0x30;
const BIT_STRING: u8 = 3;

/// The certificate without the fields that came with versions 2 and 3, signed again.
pub(super) fn without_version(der: &[u8], ca: &Key) -> Result<Vec<u8>> {
    let parts = inside(der)?;
    // Serial number, algorithm, issuer, validity, subject and key.
    let signed = value(SEQUENCE, &inside(parts[0])?[1..7].concat());
    let signature = value(BIT_STRING, &[&[0_u8][..], &ca.sign(&signed)?].concat());
    Ok(value(SEQUENCE, &[&signed, parts[1], &signature].concat()))
}

/// The key in the format that its type had before PKCS#8.
pub(super) fn traditional(key: &Key) -> Result<String> {
    const NULL: &[u8] = &[5, 0];
    let parts = inside(key.serialized_der())?;
    let curve = inside(parts[1])?[1];
    let inner = Any::from_der(parts[2])?.1.data;
    if curve == NULL {
        return Ok(pem("RSA PRIVATE KEY", inner));
    }
    let fields = inside(inner)?;
    let public = fields[fields.len() - 1];
    let fields = [fields[0], fields[1], &value(0xa0, curve), public].concat();
    Ok(pem("EC PRIVATE KEY", &value(SEQUENCE, &fields)))
}

/// The encoded values inside of one.
fn inside(der: &[u8]) -> Result<Vec<&[u8]>> {
    let mut content = Any::from_der(der)?.1.data;
    let mut values = Vec::new();
    while !content.is_empty() {
        let (rest, _) = Any::from_der(content)?;
        values.push(&content[..content.len() - rest.len()]);
        content = rest;
    }
    Ok(values)
}

/// Encodes a value in DER.
#[must_use]
pub fn value(tag: u8, content: &[u8]) -> Vec<u8> {
    let len = content.len();
    let mut encoded = vec![tag];
    if len < 0x80 {
        encoded.push(len as u8);
    } else {
        let bytes = len.to_be_bytes();
        let shortest = &bytes[len.leading_zeros() as usize / 8..];
        encoded.push(0x80 | shortest.len() as u8);
        encoded.extend_from_slice(shortest);
    }
    encoded.extend_from_slice(content);
    encoded
}

/// Encodes a PEM block.
#[must_use]
pub fn pem(label: &str, der: &[u8]) -> String {
    use base64::Engine;
    let text = base64::engine::general_purpose::STANDARD.encode(der);
    let lines = text.as_bytes().chunks(64).map(String::from_utf8_lossy);
    let lines: Vec<_> = lines.collect();
    format!(
        "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
        lines.join("\n")
    )
}
