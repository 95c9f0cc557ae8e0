//! Remembers which passwords were right.

use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use parking_lot::Mutex;

use super::PasswordHash;
use crate::recent::{Digest, RecentMap};

/// Limit of remembered passwords, which need about 5 MB.
const REMEMBERED_MAX: usize = 64 << 10;

/// The passwords that were right, as keyed digests. Each one belongs to a hash, so a new password
/// makes it useless.
pub(super) struct VerifiedPasswords {
    key: hmac::Key,
    digests: Mutex<RecentMap<()>>,
}

impl VerifiedPasswords {
    pub(super) fn new(random: &SystemRandom) -> Result<VerifiedPasswords, Unspecified> {
        Ok(VerifiedPasswords {
            key: hmac::Key::generate(hmac::HMAC_SHA256, random)?,
            digests: Mutex::new(RecentMap::new(REMEMBERED_MAX)),
        })
    }

    pub(super) fn contains(&self, hash: &PasswordHash, password: &str) -> bool {
        let digest = self.digest(hash, password);
        self.digests.lock().get(&digest).is_some()
    }

    pub(super) fn insert(&self, hash: &PasswordHash, password: &str) {
        let digest = self.digest(hash, password);
        self.digests.lock().insert(digest, ());
    }

    fn digest(&self, hash: &PasswordHash, password: &str) -> Digest {
        let mut context = hmac::Context::with_key(&self.key);
        let hash = hash.as_stored();
        // The length separates the two.
        context.update(&(hash.len() as u64).to_le_bytes());
        context.update(hash);
        context.update(password.as_bytes());
        let tag = context.sign();
        tag.as_ref().try_into().expect("SHA-256 has 32 bytes")
    }
}
