//! The keys that sign tokens and verify signatures, from PEM files.

mod pair;
mod shared;

use super::algorithm::Algorithm;
use pair::{Method, Pair};
use shared::HmacKey;

/// Why keys cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// Neither file is given.
    #[error("missing key data")]
    Missing,
    /// A file contains no key of the kind that the algorithm needs.
    #[error("{0} key does not fit the signing method: {1}")]
    Unfit(&'static str, String),
    /// The two files belong to different keys.
    #[error("public and private keys don't match")]
    Mismatch,
}

/// The keys for one algorithm.
pub(super) trait Keys: Send + Sync {
    /// Signs a message. `None` without a private key.
    fn sign(&self, message: &[u8]) -> Option<Vec<u8>>;

    /// Whether the signature of a message is right.
    fn verify(&self, message: &[u8], signature: &[u8]) -> bool;

    /// Whether there is a private key.
    fn can_sign(&self) -> bool;
}

/// Reads the keys for an algorithm from the contents of files.
///
/// # Errors
/// [`KeyError`].
pub(super) fn read(
    algorithm: Algorithm,
    private: Option<&[u8]>,
    public: Option<&[u8]>,
) -> Result<Box<dyn Keys>, KeyError> {
    let method = match algorithm {
        Algorithm::Hmac(hash) => {
            // As in etcd, the file of the private key contains the shared secret.
            let secret = private.filter(|secret| !secret.is_empty());
            return Ok(Box::new(HmacKey::new(
                hash,
                secret.ok_or(KeyError::Missing)?,
            )));
        }
        Algorithm::RsaPkcs1(hash) => Method::rsa_pkcs1(hash),
        Algorithm::RsaPss(hash) => Method::rsa_pss(hash),
        Algorithm::Ecdsa(hash) => Method::ecdsa(hash),
        Algorithm::Ed25519 => Method::ED25519,
    };
    Ok(Box::new(Pair::read(method, private, public)?))
}
