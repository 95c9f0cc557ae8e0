//! JSON web tokens: signed texts that name a user. No member has to remember them.
//!
//! This is our own code because etcd accepts ES512, which the crate `jsonwebtoken` lacks.

mod algorithm;
mod keys;

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use parking_lot::{Mutex, RwLock};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Error;
use crate::recent::{Digest, RecentMap};
use algorithm::Algorithm;
pub use keys::KeyError;
use keys::Keys;

/// Life of a token if none is configured.
const DEFAULT_TTL: Duration = Duration::from_secs(5 * 60);
/// Limit of tokens whose signature is not verified again.
const VERIFIED_MAX: usize = 16 << 10;

/// Where the keys are, and how long tokens live.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JwtOptions {
    algorithm: Algorithm,
    private: Option<PathBuf>,
    public: Option<PathBuf>,
    ttl: Duration,
}

/// Why keys could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum JwtError {
    /// A file could not be read.
    #[error("open {}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        #[source]
        source: std::io::Error,
    },
    /// The files do not contain usable keys.
    #[error(transparent)]
    Key(#[from] KeyError),
}

/// Signs and verifies tokens.
///
/// [`JwtTokens::refresh`] takes over new keys. Tokens that were signed with the previous key stay
/// valid for the life of a token, so that the clients of this member do not notice.
pub struct JwtTokens {
    options: JwtOptions,
    keys: RwLock<KeyRing>,
    verified: Mutex<RecentMap<VerifiedToken>>,
}

struct KeyRing {
    /// The contents of the files from which the current keys were made.
    files: KeyFiles,
    current: Arc<dyn Keys>,
    /// The keys before these, and the second in which they end.
    previous: Option<(Arc<dyn Keys>, i64)>,
}

#[derive(PartialEq, Eq)]
struct KeyFiles {
    private: Option<Vec<u8>>,
    public: Option<Vec<u8>>,
}

/// A token whose signature was right.
#[derive(Debug, Clone)]
struct VerifiedToken {
    user: Arc<str>,
    revision: u64,
    not_before: f64,
    expires: f64,
}

#[derive(Deserialize)]
struct Header<'a> {
    alg: &'a str,
}

/// etcd's claims. Times are seconds since 1970. All numbers may have a fraction, because other
/// issuers write them so.
#[derive(Deserialize)]
struct Claims {
    username: String,
    revision: f64,
    exp: Option<f64>,
    nbf: Option<f64>,
}

impl JwtOptions {
    /// `None` if there is no algorithm with this name.
    pub(crate) fn new(
        algorithm: &str,
        private: Option<PathBuf>,
        public: Option<PathBuf>,
        ttl: Option<Duration>,
    ) -> Option<JwtOptions> {
        Some(JwtOptions {
            algorithm: Algorithm::from_name(algorithm)?,
            private,
            public,
            ttl: ttl.unwrap_or(DEFAULT_TTL),
        })
    }

    fn read_files(&self) -> Result<KeyFiles, JwtError> {
        let read = |path: &Option<PathBuf>| {
            let read = |path: &PathBuf| {
                let content = std::fs::read(path);
                content.map_err(|source| JwtError::File {
                    path: path.clone(),
                    source,
                })
            };
            path.as_ref().map(read).transpose()
        };
        Ok(KeyFiles {
            private: read(&self.private)?,
            public: read(&self.public)?,
        })
    }

    fn keys(&self, files: &KeyFiles) -> Result<Arc<dyn Keys>, KeyError> {
        let (private, public) = (files.private.as_deref(), files.public.as_deref());
        keys::read(self.algorithm, private, public).map(Arc::from)
    }
}

impl JwtTokens {
    /// Reads the keys.
    ///
    /// # Errors
    /// [`JwtError`].
    pub fn new(options: JwtOptions) -> Result<JwtTokens, JwtError> {
        let files = options.read_files()?;
        let current = options.keys(&files)?;
        Ok(JwtTokens {
            options,
            keys: RwLock::new(KeyRing {
                files,
                current,
                previous: None,
            }),
            verified: Mutex::new(RecentMap::new(VERIFIED_MAX)),
        })
    }

    /// Reads the files again, and uses new keys if they have changed. Returns whether they have.
    /// `now` is in seconds since 1970.
    ///
    /// # Errors
    /// [`JwtError`] if the new files cannot be used, perhaps because only one of them is there yet.
    /// The keys stay the same then.
    pub fn refresh(&self, now: i64) -> Result<bool, JwtError> {
        let files = self.options.read_files()?;
        if files == self.keys.read().files {
            return Ok(false);
        }
        let current = self.options.keys(&files)?;
        let mut keys = self.keys.write();
        let replaced = std::mem::replace(&mut keys.current, current);
        keys.previous = Some((replaced, now.saturating_add(seconds(self.options.ttl))));
        keys.files = files;
        self.verified.lock().clear();
        Ok(true)
    }

    /// Signs a token for a user who was recognised at this auth revision.
    ///
    /// # Errors
    /// [`Error::VerifyOnlyKey`].
    pub fn sign(&self, user: &str, revision: u64, now: i64) -> Result<String, Error> {
        let header = json!({ "alg": self.options.algorithm.name(), "typ": "JWT" });
        let expires = now.saturating_add(seconds(self.options.ttl));
        let claims = json!({ "username": user, "revision": revision, "exp": expires });
        let mut token = format!("{}.{}", encode(&header), encode(&claims));
        let keys = self.keys.read().current.clone();
        let signature = keys.sign(token.as_bytes()).ok_or(Error::VerifyOnlyKey)?;
        token.push('.');
        BASE64_URL_SAFE_NO_PAD.encode_string(signature, &mut token);
        Ok(token)
    }

    /// Whether this member has a private key.
    #[must_use]
    pub fn can_sign(&self) -> bool {
        self.keys.read().current.can_sign()
    }

    /// Returns the user of a token, and the auth revision at which it was signed. `None` if the
    /// token is not valid now.
    #[must_use]
    pub fn verify(&self, token: &str, now: i64) -> Option<(Arc<str>, u64)> {
        let digest = digest::digest(&digest::SHA256, token.as_bytes());
        let digest: Digest = digest.as_ref().try_into().expect("SHA-256 has 32 bytes");
        let known = self.verified.lock().get(&digest).cloned();
        let verified = match known {
            Some(verified) => verified,
            None => {
                // The lock is held until the token is remembered, because new keys clear the
                // remembered tokens.
                let keys = self.keys.read();
                let verified = self.verify_signature(&keys, token, now)?;
                self.verified.lock().insert(digest, verified.clone());
                verified
            }
        };
        let now = now as f64;
        let is_valid = verified.not_before <= now && now < verified.expires;
        is_valid.then_some((verified.user, verified.revision))
    }

    fn verify_signature(&self, keys: &KeyRing, token: &str, now: i64) -> Option<VerifiedToken> {
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header = decode(header)?;
        let header: Header<'_> = serde_json::from_slice(&header).ok()?;
        // The algorithm is that of the configuration. A client must not choose another one, least
        // of all none.
        if header.alg != self.options.algorithm.name() {
            return None;
        }
        let signature = decode(signature)?;
        let ends = keys.end_of_signer(signed.as_bytes(), &signature, now)?;
        let claims: Claims = serde_json::from_slice(&decode(claims)?).ok()?;
        Some(VerifiedToken {
            user: claims.username.into(),
            revision: claims.revision as u64,
            not_before: claims.nbf.unwrap_or(f64::NEG_INFINITY),
            expires: claims.exp.unwrap_or(f64::INFINITY).min(ends),
        })
    }
}

impl KeyRing {
    /// The second in which the key ends that has made this signature. `None` if the signature is
    /// wrong.
    fn end_of_signer(&self, signed: &[u8], signature: &[u8], now: i64) -> Option<f64> {
        if self.current.verify(signed, signature) {
            return Some(f64::INFINITY);
        }
        let previous = self.previous.as_ref();
        let (previous, end) = previous.filter(|(_, end)| now < *end)?;
        previous.verify(signed, signature).then_some(*end as f64)
    }
}

impl std::fmt::Debug for JwtTokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("JwtTokens");
        shown
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

fn seconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_secs()).unwrap_or(i64::MAX)
}

fn encode(part: &Value) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(part.to_string())
}

fn decode(part: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(part).ok()
}
