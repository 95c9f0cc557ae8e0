//! A certificate before it is signed. Each part may be anything, so it is written without rcgen.

use anyhow::Result;
use ferrod_tls::sets::value;

use super::keys::Key;

/// The last numbers of the identifiers of extensions below 2.5.29.
pub(super) mod id {
    pub(crate) const SUBJECT_KEY: u8 = 14;
    pub(crate) const KEY_USAGE: u8 = 15;
    pub(crate) const NAMES: u8 = 17;
    pub(crate) const BASIC_CONSTRAINTS: u8 = 19;
    pub(crate) const NAME_CONSTRAINTS: u8 = 30;
    pub(crate) const CRL_POINTS: u8 = 31;
    pub(crate) const POLICIES: u8 = 32;
    pub(crate) const POLICY_MAPPINGS: u8 = 33;
    pub(crate) const AUTHORITY_KEY: u8 = 35;
    pub(crate) const POLICY_CONSTRAINTS: u8 = 36;
    pub(crate) const EXTENDED_KEY_USAGE: u8 = 37;
    pub(crate) const INHIBIT_ANY_POLICY: u8 = 54;
}

/// The second at which all chains are judged, and its text.
pub(super) const NOW: u64 = 1_893_456_000;
pub(super) const NOW_TEXT: &str = "300101000000Z";

#[derive(Clone)]
pub(super) struct Draft<'k> {
    /// 0 is version 1.
    pub(super) version: u8,
    pub(super) serial: Vec<u8>,
    pub(super) issuer: Vec<u8>,
    pub(super) validity: [&'static str; 2],
    pub(super) subject: Vec<u8>,
    pub(super) key: &'k Key,
    /// Written instead of the public half of `key`.
    pub(super) other_public: Option<Vec<u8>>,
    pub(super) extensions: Vec<Extension>,
    pub(super) signer: &'k Key,
    /// Written instead of the algorithm of `signer`.
    pub(super) other_algorithm: Option<Vec<u8>>,
    /// Bits that are flipped before it is signed, at a distance from the end.
    pub(super) damage: Option<(usize, u8)>,
}

#[derive(Clone)]
pub(super) struct Extension {
    pub(super) id: Vec<u8>,
    pub(super) is_critical: bool,
    pub(super) value: Vec<u8>,
}

impl<'k> Draft<'k> {
    /// A valid certificate without extensions, which has issued itself.
    pub(super) fn new(name: &str, key: &'k Key) -> Draft<'k> {
        let subject = subject(&[(3, 0x0c, name.as_bytes())]);
        Draft {
            version: 2,
            serial: vec![1],
            issuer: subject.clone(),
            validity: ["200101000000Z", "400101000000Z"],
            subject,
            key,
            other_public: None,
            extensions: Vec::new(),
            signer: key,
            other_algorithm: None,
            damage: None,
        }
    }

    pub(super) fn issued_by(mut self, issuer: &Draft<'k>) -> Draft<'k> {
        self.issuer.clone_from(&issuer.subject);
        self.signer = issuer.key;
        self
    }

    /// Adds an extension, or replaces it.
    pub(super) fn set(&mut self, id: u8, is_critical: bool, value: Vec<u8>) {
        self.remove(id);
        let id = vec![0x55, 0x1d, id];
        self.extensions.push(Extension {
            id,
            is_critical,
            value,
        });
    }

    pub(super) fn remove(&mut self, id: u8) {
        self.extensions.retain(|known| known.id != [0x55, 0x1d, id]);
    }

    pub(super) fn sign(&self) -> Result<Vec<u8>> {
        let algorithm = self.other_algorithm.as_deref();
        let algorithm = value(0x30, algorithm.unwrap_or(&self.signer.algorithm));
        let time = |text: &str| value(if text.len() == 15 { 0x18 } else { 0x17 }, text.as_bytes());
        let mut fields = Vec::new();
        if self.version > 0 {
            fields.push(value(0xa0, &value(2, &[self.version])));
        }
        fields.extend([
            value(2, &self.serial),
            algorithm.clone(),
            self.issuer.clone(),
            sequence(&self.validity.map(time)),
            self.subject.clone(),
            self.other_public
                .as_ref()
                .unwrap_or(&self.key.public)
                .clone(),
        ]);
        if !self.extensions.is_empty() {
            let extensions: Vec<_> = self.extensions.iter().map(Extension::encode).collect();
            fields.push(value(0xa3, &sequence(&extensions)));
        }
        let mut signed = sequence(&fields);
        if let Some((distance, bits)) = self.damage {
            let at = signed.len() - 1 - distance % signed.len();
            signed[at] ^= bits;
        }
        let signature = bit_string(&self.signer.sign(&signed)?);
        Ok(sequence(&[signed, algorithm, signature]))
    }
}

impl Extension {
    fn encode(&self) -> Vec<u8> {
        let critical = self.is_critical.then(|| value(1, &[0xff]));
        sequence(&[
            value(6, &self.id),
            critical.unwrap_or_default(),
            value(4, &self.value),
        ])
    }
}

/// A distinguished name. Each attribute is its number below 2.5.4, a tag of a string, and content.
pub(super) fn subject(attributes: &[(u8, u8, &[u8])]) -> Vec<u8> {
    let encode = |&(id, tag, text): &(u8, u8, &[u8])| {
        value(
            0x31,
            &sequence(&[value(6, &[0x55, 4, id]), value(tag, text)]),
        )
    };
    sequence(&attributes.iter().map(encode).collect::<Vec<_>>())
}

pub(super) fn sequence(values: &[Vec<u8>]) -> Vec<u8> {
    value(0x30, &values.concat())
}

pub(super) fn bit_string(bytes: &[u8]) -> Vec<u8> {
    value(3, &[&[0], bytes].concat())
}

/// Basic constraints of a CA.
pub(super) fn ca(path_len: Option<u8>) -> Vec<u8> {
    let path_len = path_len.map(|len| value(2, &[len]));
    sequence(&[value(1, &[0xff]), path_len.unwrap_or_default()])
}
