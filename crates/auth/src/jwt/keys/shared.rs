//! A secret that all members share.

use aws_lc_rs::hmac;

use super::Keys;
use crate::jwt::algorithm::Hash;

/// A shared secret.
pub(super) struct HmacKey(hmac::Key);

impl HmacKey {
    pub(super) fn new(hash: Hash, secret: &[u8]) -> HmacKey {
        let algorithm = match hash {
            Hash::Sha256 => hmac::HMAC_SHA256,
            Hash::Sha384 => hmac::HMAC_SHA384,
            Hash::Sha512 => hmac::HMAC_SHA512,
        };
        HmacKey(hmac::Key::new(algorithm, secret))
    }
}

impl Keys for HmacKey {
    fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        Some(hmac::sign(&self.0, message).as_ref().to_vec())
    }

    fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        hmac::verify(&self.0, message, signature).is_ok()
    }

    fn can_sign(&self) -> bool {
        true
    }
}
