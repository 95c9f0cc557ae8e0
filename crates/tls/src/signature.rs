//! The public keys and signatures of certificates: which kinds count, and who verifies them.
//!
//! The kinds are those of Go. The list of rustls differs: it has ML-DSA, lacks short RSA keys, and
//! knows each algorithm in only one encoding.

use aws_lc_rs::signature::{
    self as aws, ParsedPublicKey, UnparsedPublicKey, VerificationAlgorithm,
};
use rustls::pki_types::{AlgorithmIdentifier as AlgorithmId, alg_id};
use x509_parser::asn1_rs::FromDer;
use x509_parser::num_bigint::BigUint;
use x509_parser::oid_registry as oid;
use x509_parser::public_key::RSAPublicKey;
use x509_parser::x509::{AlgorithmIdentifier, SubjectPublicKeyInfo};

/// Identifiers that x509-parser has no names for.
const P224: &[u8] = &[0x2b, 0x81, 4, 0, 33];
const X25519: &[u8] = &[0x2b, 0x65, 0x6e];
const KNOWN_KEYS: [oid::Oid<'static>; 3] = [
    oid::OID_PKCS1_RSAENCRYPTION,
    oid::OID_KEY_TYPE_EC_PUBLIC_KEY,
    oid::OID_SIG_ED25519,
];

/// A public key, which may be of a kind that nothing can be done with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PublicKey {
    kind: KeyKind,
    /// The key without its algorithm.
    pub(crate) bytes: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeyKind {
    /// From 2048 to 8192 bits.
    Rsa,
    /// From 1024 to 2047 bits. AWS-LC verifies only some signatures of such a CA, and no handshake.
    ShortRsa,
    P256,
    P384,
    P521,
    Ed25519,
    /// Go reads a certificate with such a key, if only to skip it.
    Unsupported,
    /// Go does not.
    Unreadable,
}

/// How a certificate is signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignatureKind {
    RsaPkcs1(HashKind),
    RsaPss(HashKind),
    Ecdsa(HashKind),
    Ed25519,
    /// With its name for messages.
    Unsupported(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HashKind {
    Sha256,
    Sha384,
    Sha512,
}

/// Why a signature does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unverified {
    /// Another key has made it.
    Wrong,
    /// It is of this kind.
    Signature(&'static str),
    /// The key is not supported, or not for this kind of signature.
    Key,
}

impl PublicKey {
    /// `is_strict` tells whether the numbers of an RSA key are encoded properly.
    pub(crate) fn of(info: &SubjectPublicKeyInfo<'_>, is_strict: fn(&[u8]) -> bool) -> PublicKey {
        let bytes = info.subject_public_key.data.to_vec();
        let AlgorithmIdentifier {
            algorithm,
            parameters,
        } = &info.algorithm;
        let parameters = parameters
            .as_ref()
            .map(|any| (any.header.raw_tag(), any.data));
        let is_point = *algorithm == oid::OID_KEY_TYPE_EC_PUBLIC_KEY && bytes.first() == Some(&4);
        let kind = match parameters {
            None if *algorithm == oid::OID_SIG_ED25519 && bytes.len() == 32 => KeyKind::Ed25519,
            Some((Some([5]), []))
                if *algorithm == oid::OID_PKCS1_RSAENCRYPTION && is_strict(&bytes) =>
            {
                rsa_kind(&bytes)
            }
            Some((Some([6]), curve)) if is_point => match curve {
                _ if curve == oid::OID_EC_P256.as_bytes() => KeyKind::P256,
                _ if curve == oid::OID_NIST_EC_P384.as_bytes() => KeyKind::P384,
                _ if curve == oid::OID_NIST_EC_P521.as_bytes() => KeyKind::P521,
                P224 => KeyKind::Unsupported,
                _ => KeyKind::Unreadable,
            },
            None if algorithm.as_bytes() == X25519 && bytes.len() == 32 => KeyKind::Unsupported,
            _ if KNOWN_KEYS.contains(algorithm) || algorithm.as_bytes() == X25519 => {
                KeyKind::Unreadable
            }
            _ => KeyKind::Unsupported,
        };
        PublicKey { kind, bytes }
    }

    /// The algorithm as rustls names it. `None` if the key cannot sign a handshake.
    pub(crate) fn handshake_algorithm(&self) -> Option<AlgorithmId> {
        match self.kind {
            KeyKind::Rsa => Some(alg_id::RSA_ENCRYPTION),
            KeyKind::P256 => Some(alg_id::ECDSA_P256),
            KeyKind::P384 => Some(alg_id::ECDSA_P384),
            KeyKind::P521 => Some(alg_id::ECDSA_P521),
            KeyKind::Ed25519 => Some(alg_id::ED25519),
            KeyKind::ShortRsa | KeyKind::Unsupported | KeyKind::Unreadable => None,
        }
    }

    /// Whether the key is of a supported kind, and a point of its curve if it has one.
    pub(crate) fn is_usable(&self) -> bool {
        let curve = match self.kind {
            KeyKind::P256 => &aws::ECDSA_P256_SHA256_ASN1,
            KeyKind::P384 => &aws::ECDSA_P384_SHA384_ASN1,
            KeyKind::P521 => &aws::ECDSA_P521_SHA512_ASN1,
            KeyKind::Rsa | KeyKind::ShortRsa | KeyKind::Ed25519 => return true,
            KeyKind::Unsupported | KeyKind::Unreadable => return false,
        };
        ParsedPublicKey::new(curve, &self.bytes).is_ok()
    }

    /// Whether etcd would refuse a CA file with this key, even if it had no use for it.
    pub(crate) fn is_unreadable(&self) -> bool {
        self.kind != KeyKind::Unsupported && !self.is_usable()
    }

    /// Verifies the signature of a certificate.
    pub(crate) fn verify(
        &self,
        kind: SignatureKind,
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), Unverified> {
        let key = UnparsedPublicKey::new(self.algorithm(kind)?, &self.bytes);
        key.verify(signed, signature).map_err(|_| Unverified::Wrong)
    }

    fn algorithm(
        &self,
        signature: SignatureKind,
    ) -> Result<&'static dyn VerificationAlgorithm, Unverified> {
        use HashKind::{Sha256, Sha384, Sha512};
        use KeyKind::{P256, P384, P521, Rsa, ShortRsa};
        use SignatureKind::{Ecdsa, RsaPkcs1, RsaPss};
        Ok(match (self.kind, signature) {
            (_, SignatureKind::Unsupported(name)) => return Err(Unverified::Signature(name)),
            (Rsa, RsaPkcs1(Sha256)) => &aws::RSA_PKCS1_2048_8192_SHA256,
            (Rsa, RsaPkcs1(Sha384)) => &aws::RSA_PKCS1_2048_8192_SHA384,
            (Rsa, RsaPkcs1(Sha512)) => &aws::RSA_PKCS1_2048_8192_SHA512,
            (Rsa, RsaPss(Sha256)) => &aws::RSA_PSS_2048_8192_SHA256,
            (Rsa, RsaPss(Sha384)) => &aws::RSA_PSS_2048_8192_SHA384,
            (Rsa, RsaPss(Sha512)) => &aws::RSA_PSS_2048_8192_SHA512,
            (ShortRsa, RsaPkcs1(Sha256)) => &aws::RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY,
            (ShortRsa, RsaPkcs1(Sha512)) => &aws::RSA_PKCS1_1024_8192_SHA512_FOR_LEGACY_USE_ONLY,
            (P256, Ecdsa(Sha256)) => &aws::ECDSA_P256_SHA256_ASN1,
            (P256, Ecdsa(Sha384)) => &aws::ECDSA_P256_SHA384_ASN1,
            (P256, Ecdsa(Sha512)) => &aws::ECDSA_P256_SHA512_ASN1,
            (P384, Ecdsa(Sha256)) => &aws::ECDSA_P384_SHA256_ASN1,
            (P384, Ecdsa(Sha384)) => &aws::ECDSA_P384_SHA384_ASN1,
            (P384, Ecdsa(Sha512)) => &aws::ECDSA_P384_SHA512_ASN1,
            (P521, Ecdsa(Sha256)) => &aws::ECDSA_P521_SHA256_ASN1,
            (P521, Ecdsa(Sha384)) => &aws::ECDSA_P521_SHA384_ASN1,
            (P521, Ecdsa(Sha512)) => &aws::ECDSA_P521_SHA512_ASN1,
            (KeyKind::Ed25519, SignatureKind::Ed25519) => &aws::ED25519,
            (ShortRsa, RsaPkcs1(_) | RsaPss(_))
            | (KeyKind::Unsupported | KeyKind::Unreadable, _) => {
                return Err(Unverified::Key);
            }
            _ => return Err(Unverified::Wrong),
        })
    }
}

fn rsa_kind(key: &[u8]) -> KeyKind {
    let Ok((_, RSAPublicKey { modulus, exponent })) = RSAPublicKey::from_der(key) else {
        return KeyKind::Unreadable;
    };
    let bits = |number: &[u8]| match number {
        [0..0x80, ..] => BigUint::from_bytes_be(number).bits(),
        _ => 0,
    };
    match (bits(modulus), bits(exponent)) {
        (2048..=8192, 2..=31) => KeyKind::Rsa,
        (1024..2048, 2..=31) => KeyKind::ShortRsa,
        (0, _) | (_, 0 | 64..) => KeyKind::Unreadable,
        _ => KeyKind::Unsupported,
    }
}

impl SignatureKind {
    pub(crate) fn of(identifier: &AlgorithmIdentifier<'_>) -> SignatureKind {
        use HashKind::{Sha256, Sha384, Sha512};
        use SignatureKind::{Ecdsa, RsaPkcs1, Unsupported};
        // The identifiers below 1.2.840.113549.1.1 and 1.2.840.10045.4, and two others.
        match identifier.algorithm.as_bytes() {
            [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, rsa] => match rsa {
                4 => Unsupported("MD5"),
                5 => Unsupported("SHA-1"),
                10 => pss_hash(identifier).map_or(
                    Unsupported("RSA-PSS with unusual parameters"),
                    SignatureKind::RsaPss,
                ),
                11 => RsaPkcs1(Sha256),
                12 => RsaPkcs1(Sha384),
                13 => RsaPkcs1(Sha512),
                _ => Unsupported("RSA and an unusual hash function"),
            },
            [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, ecdsa @ ..] => match ecdsa {
                [1] => Unsupported("SHA-1"),
                [3, 2] => Ecdsa(Sha256),
                [3, 3] => Ecdsa(Sha384),
                [3, 4] => Ecdsa(Sha512),
                _ => Unsupported("ECDSA and an unusual hash function"),
            },
            [0x2b, 0x0e, 3, 2, 29] => Unsupported("SHA-1"),
            [0x2b, 0x65, 0x70] if identifier.parameters.is_none() => SignatureKind::Ed25519,
            _ => Unsupported("an unknown algorithm"),
        }
    }
}

/// The hash function of RSA-PSS, if the mask uses the same one and the salt has its length.
fn pss_hash(identifier: &AlgorithmIdentifier<'_>) -> Option<HashKind> {
    const SEQUENCE: &[u8] = &[0x30];
    const MGF1: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 8];
    const SHA2: &[u8] = &[6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2];
    let parameters = identifier.parameters.as_ref()?;
    let wrap = |tag: u8, content: &[u8]| [&[tag, content.len() as u8], content].concat();
    let hashes = [
        (HashKind::Sha256, 1, 32),
        (HashKind::Sha384, 2, 48),
        (HashKind::Sha512, 3, 64),
    ];
    let found = hashes.into_iter().find(|&(_, number, salt_len)| {
        // Tools differ in whether a hash function has a null as its parameter.
        [&[5, 0][..], &[]].into_iter().any(|null| {
            let hash = wrap(0x30, &[SHA2, &[number], null].concat());
            let mask = wrap(0x30, &[MGF1, &hash].concat());
            parameters.data
                == [
                    wrap(0xa0, &hash),
                    wrap(0xa1, &mask),
                    wrap(0xa2, &[2, 1, salt_len]),
                ]
                .concat()
        })
    });
    found
        .filter(|_| parameters.header.raw_tag() == Some(SEQUENCE))
        .map(|(hash, ..)| hash)
}
