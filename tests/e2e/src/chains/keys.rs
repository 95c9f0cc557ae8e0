//! The keys of generated certificates, the same in each run.

use anyhow::{Result, anyhow};
use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    self as aws, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, RsaEncoding, RsaKeyPair,
};
use fastrand::Rng;
use ferrod_tls::sets::value;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{AlgorithmIdentifier, PrivateKeyDer, alg_id};

use super::draft::{bit_string, sequence};

const RSA_KEYS: [&str; 3] = [
    include_str!("../../../../crates/tls/src/sets/rsa-2048-1.pem"),
    include_str!("../../../../crates/tls/src/sets/rsa-2048-2.pem"),
    include_str!("../../../../crates/tls/testdata/rsa-2432.pem"),
];

/// A key with one way to sign.
pub(super) struct Key {
    private: Private,
    /// Its `SubjectPublicKeyInfo`.
    pub(super) public: Vec<u8>,
    pub(super) algorithm: AlgorithmIdentifier,
}

enum Private {
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
    Rsa(RsaKeyPair, &'static dyn RsaEncoding),
}

pub(super) struct Keys {
    /// P-256 and Ed25519.
    fast: Vec<Key>,
    slow: Vec<Key>,
}

impl Keys {
    pub(super) fn new() -> Result<Keys> {
        let mut fast = Vec::new();
        for seed in 1..=30 {
            fast.push(Key::ecdsa(
                &aws::ECDSA_P256_SHA256_ASN1_SIGNING,
                alg_id::ECDSA_SHA256,
                &[seed; 32],
            )?);
            let private = Ed25519KeyPair::from_seed_unchecked(&[seed; 32])?;
            fast.push(Key {
                public: private.public_key().as_der()?.as_ref().to_vec(),
                private: Private::Ed25519(private),
                algorithm: alg_id::ED25519,
            });
        }
        let mut slow = vec![
            Key::ecdsa(
                &aws::ECDSA_P384_SHA384_ASN1_SIGNING,
                alg_id::ECDSA_SHA384,
                &[1; 48],
            )?,
            Key::ecdsa(
                &aws::ECDSA_P384_SHA384_ASN1_SIGNING,
                alg_id::ECDSA_SHA384,
                &[2; 48],
            )?,
            Key::ecdsa(
                &aws::ECDSA_P521_SHA256_ASN1_SIGNING,
                alg_id::ECDSA_SHA256,
                &[1; 66],
            )?,
            Key::ecdsa(
                &aws::ECDSA_P521_SHA384_ASN1_SIGNING,
                alg_id::ECDSA_SHA384,
                &[1; 66],
            )?,
            Key::ecdsa(
                &aws::ECDSA_P521_SHA512_ASN1_SIGNING,
                alg_id::ECDSA_SHA512,
                &[1; 66],
            )?,
        ];
        let paddings: [(&dyn RsaEncoding, _); 6] = [
            (&aws::RSA_PKCS1_SHA256, alg_id::RSA_PKCS1_SHA256),
            (&aws::RSA_PKCS1_SHA384, alg_id::RSA_PKCS1_SHA384),
            (&aws::RSA_PKCS1_SHA512, alg_id::RSA_PKCS1_SHA512),
            (&aws::RSA_PSS_SHA256, alg_id::RSA_PSS_SHA256),
            (&aws::RSA_PSS_SHA384, alg_id::RSA_PSS_SHA384),
            (&aws::RSA_PSS_SHA512, alg_id::RSA_PSS_SHA512),
        ];
        for ((padding, algorithm), text) in paddings.into_iter().zip(RSA_KEYS.iter().cycle()) {
            let private = RsaKeyPair::from_pkcs8(
                PrivateKeyDer::from_pem_slice(text.as_bytes())?.secret_der(),
            )?;
            slow.push(Key {
                public: private.public_key().as_der()?.as_ref().to_vec(),
                private: Private::Rsa(private, padding),
                algorithm,
            });
        }
        Ok(Keys { fast, slow })
    }

    pub(super) fn choose(&self, rng: &mut Rng) -> &Key {
        let keys = if rng.u8(..6) == 0 {
            &self.slow
        } else {
            &self.fast
        };
        &keys[rng.usize(..keys.len())]
    }
}

impl Key {
    fn ecdsa(
        curve: &'static aws::EcdsaSigningAlgorithm,
        algorithm: AlgorithmIdentifier,
        secret: &[u8],
    ) -> Result<Key> {
        let named: &[u8] = match secret.len() {
            32 => &[0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7],
            48 => &[0x2b, 0x81, 4, 0, 34],
            _ => &[0x2b, 0x81, 4, 0, 35],
        };
        let sec1 = sequence(&[
            value(2, &[1]),
            value(4, secret),
            value(0xa0, &value(6, named)),
        ]);
        let private = EcdsaKeyPair::from_private_key_der(curve, &sec1)?;
        Ok(Key {
            public: private.public_key().as_der()?.as_ref().to_vec(),
            private: Private::Ecdsa(private),
            algorithm,
        })
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>> {
        let random = SystemRandom::new();
        let signed = match &self.private {
            Private::Ecdsa(key) => key
                .sign(&random, message)
                .map(|signed| signed.as_ref().to_vec()),
            Private::Ed25519(key) => Ok(key.sign(message).as_ref().to_vec()),
            Private::Rsa(key, padding) => {
                let mut signature = vec![0; key.public_modulus_len()];
                key.sign(*padding, &random, message, &mut signature)
                    .map(|()| signature)
            }
        };
        signed.map_err(|_| anyhow!("a key does not sign"))
    }
}

/// An RSA public key of this size, for which there is no private one.
pub(super) fn rsa_public(bits: usize) -> Vec<u8> {
    let modulus = [&[0][..], &vec![0xc5; bits / 8]].concat();
    let numbers = sequence(&[value(2, &modulus), value(2, &[1, 0, 1])]);
    sequence(&[value(0x30, &alg_id::RSA_ENCRYPTION), bit_string(&numbers)])
}
