//! The distinguished name of a certificate's owner or issuer.

use x509_parser::asn1_rs::{Any, Tag};
use x509_parser::oid_registry::OID_X509_COMMON_NAME;
use x509_parser::x509::X509Name;

use super::Flaw;

/// A stranger chooses the names that a message quotes.
const QUOTED_CHARS_MAX: usize = 200;

/// A distinguished name. Two are the same only if their bytes are, as in Go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Subject {
    pub(crate) encoded: Vec<u8>,
    /// The last one if there are several.
    pub(crate) common_name: Option<String>,
}

impl Subject {
    pub(super) fn read(name: &X509Name<'_>) -> Result<Subject, Flaw> {
        let mut common_name = None;
        for attribute in name.iter_attributes() {
            let text = text(attribute.attr_value());
            let text = text.ok_or("a name in it has characters that its type of string forbids")?;
            if *attribute.attr_type() == OID_X509_COMMON_NAME {
                common_name = Some(text);
            }
        }
        Ok(Subject {
            encoded: name.as_raw().to_vec(),
            common_name,
        })
    }

    /// The common name, or a placeholder, for messages.
    pub(crate) fn label(&self) -> String {
        let name = self.common_name.as_deref().unwrap_or("(no common name)");
        name.chars().take(QUOTED_CHARS_MAX).collect()
    }
}

/// Decodes a string as Go does, so that a certificate names the same user as in etcd.
fn text(value: &Any<'_>) -> Option<String> {
    let bytes = value.data;
    let latin_1 = |is_allowed: fn(&u8) -> bool| {
        let text = bytes.iter().copied().map(char::from);
        bytes.iter().all(is_allowed).then(|| text.collect())
    };
    match value.tag() {
        Tag::Utf8String => String::from_utf8(bytes.to_vec()).ok(),
        Tag::TeletexString => latin_1(|_| true),
        Tag::Ia5String => latin_1(u8::is_ascii),
        Tag::NumericString => latin_1(|byte| matches!(byte, b'0'..=b'9' | b' ')),
        Tag::PrintableString => {
            latin_1(|byte| byte.is_ascii_alphanumeric() || b" &'()*+,-./:=?".contains(byte))
        }
        Tag::BmpString => {
            let (pairs, []) = bytes.as_chunks::<2>() else {
                return None;
            };
            let pairs = pairs.strip_suffix(&[[0, 0]]).unwrap_or(pairs);
            let decode = |pair: &[u8; 2]| match u16::from_be_bytes(*pair) {
                0xfdd0..=0xfdef | 0xfffe.. => None,
                unit => char::from_u32(unit.into()),
            };
            pairs.iter().map(decode).collect()
        }
        _ => None,
    }
}
