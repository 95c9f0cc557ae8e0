//! A private key, a public key, or both: RSA, ECDSA or Ed25519.
//!
//! The content of a PEM block tells its format, whatever its label says, as in etcd.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    self as aws, EcdsaKeyPair, EcdsaSigningAlgorithm, Ed25519KeyPair, KeyPair as _,
    ParsedPublicKey, RsaEncoding, RsaKeyPair, VerificationAlgorithm,
};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::{KeyError, Keys};
use crate::jwt::algorithm::Hash;

/// A way to sign with a private key.
#[derive(Clone, Copy)]
pub(super) struct Method {
    signing: Signing,
    verifying: &'static dyn VerificationAlgorithm,
    /// The keys that fit, for messages.
    wanted: &'static str,
}

#[derive(Clone, Copy)]
enum Signing {
    Rsa(&'static dyn RsaEncoding),
    Ecdsa(&'static EcdsaSigningAlgorithm),
    Ed25519,
}

enum Private {
    Rsa(RsaKeyPair, &'static dyn RsaEncoding),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// The keys for one method.
pub(super) struct Pair {
    private: Option<Private>,
    public: ParsedPublicKey,
}

impl Method {
    pub(super) const ED25519: Method = Method {
        signing: Signing::Ed25519,
        verifying: &aws::ED25519,
        wanted: "an Ed25519 key",
    };

    pub(super) fn rsa_pkcs1(hash: Hash) -> Method {
        match hash {
            Hash::Sha256 => Method::rsa(&aws::RSA_PKCS1_SHA256, &aws::RSA_PKCS1_2048_8192_SHA256),
            Hash::Sha384 => Method::rsa(&aws::RSA_PKCS1_SHA384, &aws::RSA_PKCS1_2048_8192_SHA384),
            Hash::Sha512 => Method::rsa(&aws::RSA_PKCS1_SHA512, &aws::RSA_PKCS1_2048_8192_SHA512),
        }
    }

    pub(super) fn rsa_pss(hash: Hash) -> Method {
        match hash {
            Hash::Sha256 => Method::rsa(&aws::RSA_PSS_SHA256, &aws::RSA_PSS_2048_8192_SHA256),
            Hash::Sha384 => Method::rsa(&aws::RSA_PSS_SHA384, &aws::RSA_PSS_2048_8192_SHA384),
            Hash::Sha512 => Method::rsa(&aws::RSA_PSS_SHA512, &aws::RSA_PSS_2048_8192_SHA512),
        }
    }

    fn rsa(signing: &'static dyn RsaEncoding, verifying: &'static aws::RsaParameters) -> Method {
        Method {
            signing: Signing::Rsa(signing),
            verifying,
            wanted: "an RSA key with 2048 to 8192 bits",
        }
    }

    /// There is one curve for each length of the hash.
    pub(super) fn ecdsa(hash: Hash) -> Method {
        let (signing, verifying, wanted) = match hash {
            Hash::Sha256 => (
                &aws::ECDSA_P256_SHA256_FIXED_SIGNING,
                &aws::ECDSA_P256_SHA256_FIXED,
                "a key on P-256",
            ),
            Hash::Sha384 => (
                &aws::ECDSA_P384_SHA384_FIXED_SIGNING,
                &aws::ECDSA_P384_SHA384_FIXED,
                "a key on P-384",
            ),
            Hash::Sha512 => (
                &aws::ECDSA_P521_SHA512_FIXED_SIGNING,
                &aws::ECDSA_P521_SHA512_FIXED,
                "a key on P-521",
            ),
        };
        let signing = Signing::Ecdsa(signing);
        Method {
            signing,
            verifying,
            wanted,
        }
    }

    /// Reads PKCS#8, PKCS#1 or SEC1.
    fn private(self, der: &[u8]) -> Option<Private> {
        Some(match self.signing {
            Signing::Rsa(padding) => {
                let key = RsaKeyPair::from_pkcs8(der).or_else(|_| RsaKeyPair::from_der(der));
                Private::Rsa(key.ok()?, padding)
            }
            Signing::Ecdsa(curve) => {
                Private::Ecdsa(EcdsaKeyPair::from_private_key_der(curve, der).ok()?)
            }
            // OpenSSL leaves out the public key, so there may be nothing to compare with.
            Signing::Ed25519 => {
                Private::Ed25519(Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).ok()?)
            }
        })
    }

    /// Reads a `SubjectPublicKeyInfo`, PKCS#1, or the key in a certificate.
    fn public(self, der: &[u8]) -> Option<ParsedPublicKey> {
        let key = X509Certificate::from_der(der)
            .map_or(der, |(_, parsed)| parsed.tbs_certificate.subject_pki.raw);
        if let Signing::Rsa(_) = self.signing {
            // With another size, every token would be refused without a reason.
            let rsa = aws_lc_rs::rsa::PublicKey::from_der(key).ok()?;
            let bits = aws::RsaParameters::public_modulus_len(rsa.as_ref()).ok()?;
            (2048..=8192).contains(&bits).then_some(())?;
        }
        ParsedPublicKey::new(self.verifying, key).ok()
    }

    /// The first key that fits in a file, which is the `private` or the `public` one.
    fn find<K>(
        self,
        file: &[u8],
        half: &'static str,
        read: fn(Method, &[u8]) -> Option<K>,
    ) -> Result<K, KeyError> {
        let blocks =
            pem::parse_many(file).map_err(|error| KeyError::Unfit(half, error.to_string()))?;
        let found = blocks.iter().find_map(|block| read(self, block.contents()));
        found.ok_or_else(|| {
            let is_encrypted = file.windows(9).any(|word| word == b"ENCRYPTED");
            let reason = match is_encrypted {
                true => "it is encrypted; write a copy without passphrase".to_owned(),
                false => format!(
                    "the file has no PEM block with the {half} half of {}",
                    self.wanted
                ),
            };
            KeyError::Unfit(half, reason)
        })
    }
}

impl Private {
    fn public(&self) -> &[u8] {
        match self {
            Private::Rsa(key, _) => key.public_key().as_ref(),
            Private::Ecdsa(key) => key.public_key().as_ref(),
            Private::Ed25519(key) => key.public_key().as_ref(),
        }
    }
}

impl Pair {
    /// Reads the keys from the contents of PEM files.
    pub(super) fn read(
        method: Method,
        private: Option<&[u8]>,
        public: Option<&[u8]>,
    ) -> Result<Pair, KeyError> {
        let private = private
            .map(|file| method.find(file, "private", Method::private))
            .transpose()?;
        let public = public
            .map(|file| method.find(file, "public", Method::public))
            .transpose()?;
        let public = public.or_else(|| method.public(private.as_ref()?.public()));
        let pair = Pair {
            public: public.ok_or(KeyError::Missing)?,
            private,
        };
        // A public key has several encodings, so a signature shows whether both belong together.
        match pair.sign(b"probe") {
            Some(signature) if !pair.verify(b"probe", &signature) => Err(KeyError::Mismatch),
            _ => Ok(pair),
        }
    }
}

impl Keys for Pair {
    fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        let random = SystemRandom::new();
        Some(match self.private.as_ref()? {
            Private::Rsa(key, padding) => {
                let mut signature = vec![0; key.public_modulus_len()];
                key.sign(*padding, &random, message, &mut signature).ok()?;
                signature
            }
            Private::Ecdsa(key) => key.sign(&random, message).ok()?.as_ref().to_vec(),
            Private::Ed25519(key) => key.try_sign(message).ok()?.as_ref().to_vec(),
        })
    }

    fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        self.public.verify_sig(message, signature).is_ok()
    }

    fn can_sign(&self) -> bool {
        self.private.is_some()
    }
}
