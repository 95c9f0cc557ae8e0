//! Tokens that are random texts. Each member remembers which user has which token.
//!
//! A token consists of a secret, a dot, and a log index at which every member knows it. The log
//! contains only a digest of the secret, so a copy of the log or of a backup is of no use to log
//! in. etcd logs the secret itself, and so does a member of a cluster that has an etcd.

use std::collections::{HashMap, VecDeque};
use std::fmt::{self, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aws_lc_rs::digest;
use aws_lc_rs::rand::{SecureRandom, SystemRandom};
use parking_lot::RwLock;

use crate::recent::Digest;
use crate::{FoundToken, NoRandomNumbers};

/// Limit of tokens that a user can have at a time, which need about 20 MB. A new one replaces the
/// oldest, so that one user cannot fill the memory.
const PER_USER_MAX: usize = 100_000;

/// The length of a secret in etcd's form.
const ETCD_LETTERS: usize = 16;

/// The random part of a token.
pub struct TokenSecret(String);

impl TokenSecret {
    /// Draws 128 random bits.
    ///
    /// # Errors
    /// [`NoRandomNumbers`].
    pub fn random() -> Result<TokenSecret, NoRandomNumbers> {
        let mut bytes = [0; 16];
        SystemRandom::new().fill(&mut bytes)?;
        Ok(TokenSecret(hex(&bytes)))
    }

    /// Draws a secret in etcd's form, which the log entry contains as it is.
    ///
    /// # Errors
    /// [`NoRandomNumbers`].
    pub fn random_for_etcd() -> Result<String, NoRandomNumbers> {
        let mut letters = String::new();
        while letters.len() < ETCD_LETTERS {
            let mut bytes = [0; 128];
            SystemRandom::new().fill(&mut bytes)?;
            let drawn = bytes.into_iter().filter(u8::is_ascii_alphabetic);
            letters.extend(drawn.map(char::from));
        }
        letters.truncate(ETCD_LETTERS);
        Ok(letters)
    }

    /// The secret in a log entry, if that has etcd's form.
    #[must_use]
    pub fn in_entry(entry: &str) -> Option<TokenSecret> {
        (entry.len() == ETCD_LETTERS).then(|| TokenSecret(entry.to_owned()))
    }

    /// Whether a log entry contains the digest of a secret.
    #[must_use]
    pub fn is_digest(entry: &str) -> bool {
        entry.len() == 2 * size_of::<Digest>()
    }

    /// The digest for the log entry.
    #[must_use]
    pub fn to_entry(&self) -> String {
        hex(&digest_of(&self.0))
    }

    /// The token for the client. `index` is an index at or behind the log entry.
    #[must_use]
    pub fn into_token(self, index: u64) -> String {
        format!("{}.{index}", self.0)
    }
}

impl fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenSecret")
    }
}

/// The tokens that this member knows. Each use extends the life of a token here.
#[derive(Debug)]
pub struct SimpleTokens {
    ttl: Duration,
    known: RwLock<KnownTokens>,
}

#[derive(Debug, Default)]
struct KnownTokens {
    tokens: HashMap<Digest, Token>,
    /// The oldest token of a user comes first. Some may have expired.
    by_user: HashMap<Arc<str>, VecDeque<Digest>>,
}

#[derive(Debug)]
struct Token {
    user: Arc<str>,
    /// In milliseconds of the monotonic clock.
    deadline: AtomicU64,
}

impl SimpleTokens {
    /// Tokens live for `ttl` after their last use.
    pub(crate) fn new(ttl: Duration) -> SimpleTokens {
        SimpleTokens {
            ttl,
            known: RwLock::default(),
        }
    }

    /// Adds the token of a log entry. An entry with a malformed digest adds none.
    pub(crate) fn insert(&self, entry: &str, user: &str, now: Duration) {
        let Some(digest) = from_hex(entry) else {
            return;
        };
        let deadline = AtomicU64::new(millis(now + self.ttl));
        let mut known = self.known.write();
        let KnownTokens { tokens, by_user } = &mut *known;
        let user = match by_user.get_key_value(user) {
            Some((user, _)) => user.clone(),
            None => Arc::from(user),
        };
        let own = by_user.entry(user.clone()).or_default();
        if own.len() >= PER_USER_MAX
            && let Some(oldest) = own.pop_front()
        {
            tokens.remove(&oldest);
        }
        own.push_back(digest);
        tokens.insert(digest, Token { user, deadline });
    }

    /// Looks up a token, and extends its life.
    pub(crate) fn find(&self, token: &str, now: Duration) -> FoundToken {
        let Some((secret, index)) = token.split_once('.') else {
            return FoundToken::Invalid;
        };
        let Ok(index) = index.parse::<u64>() else {
            return FoundToken::Invalid;
        };
        let known = self.known.read();
        match known.tokens.get(&digest_of(secret)) {
            Some(token) if token.deadline.load(Ordering::Relaxed) > millis(now) => {
                let deadline = millis(now + self.ttl);
                token.deadline.store(deadline, Ordering::Relaxed);
                FoundToken::User(token.user.to_string(), None)
            }
            // etcd's tokens name the entry before their own.
            _ if secret.len() == ETCD_LETTERS => FoundToken::Unknown(index.saturating_add(1)),
            _ => FoundToken::Unknown(index),
        }
    }

    /// Ends all tokens of a user.
    pub(crate) fn end_user(&self, user: &str) {
        let mut known = self.known.write();
        for digest in known.by_user.remove(user).unwrap_or_default() {
            known.tokens.remove(&digest);
        }
    }

    /// Ends all tokens.
    pub(crate) fn clear(&self) {
        *self.known.write() = KnownTokens::default();
    }

    /// Forgets expired tokens. Call this regularly.
    pub fn expire(&self, now: Duration) {
        let now = millis(now);
        let is_live = |token: &Token| token.deadline.load(Ordering::Relaxed) > now;
        if self.known.read().tokens.values().all(is_live) {
            return;
        }
        let KnownTokens { tokens, by_user } = &mut *self.known.write();
        tokens.retain(|_, token| is_live(token));
        by_user.retain(|_, own| {
            own.retain(|digest| tokens.contains_key(digest));
            !own.is_empty()
        });
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The map of tokens is searched by the digest, so the time of a search says nothing about the
/// secrets in it.
fn digest_of(secret: &str) -> Digest {
    let digest = digest::digest(&digest::SHA256, secret.as_bytes());
    digest.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

fn hex(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        write!(text, "{byte:02x}").expect("a String takes all that is written");
    }
    text
}

fn from_hex(text: &str) -> Option<Digest> {
    let mut digest = [0; 32];
    if text.len() != 2 * digest.len() || !text.is_ascii() {
        return None;
    }
    for (at, byte) in digest.iter_mut().enumerate() {
        *byte = u8::from_str_radix(&text[2 * at..2 * at + 2], 16).ok()?;
    }
    Some(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(300);

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn issue(tokens: &SimpleTokens, user: &str, now: Duration) -> String {
        let secret = TokenSecret::random().unwrap();
        tokens.insert(&secret.to_entry(), user, now);
        secret.into_token(7)
    }

    #[test]
    fn a_token_lives_as_long_as_it_is_used() {
        let tokens = SimpleTokens::new(TTL);
        let token = issue(&tokens, "ann", seconds(0));
        let ann = FoundToken::User("ann".into(), None);
        assert_eq!(tokens.find(&token, seconds(299)), ann);
        tokens.expire(seconds(400));
        assert_eq!(tokens.find(&token, seconds(598)), ann);
        assert_eq!(tokens.find(&token, seconds(898)), FoundToken::Unknown(7));
        tokens.expire(seconds(898));
        assert!(tokens.known.read().tokens.is_empty());
        assert!(tokens.known.read().by_user.is_empty());
    }

    #[test]
    fn users_end_with_their_tokens() {
        let tokens = SimpleTokens::new(TTL);
        let all = ["ann", "ann", "bob"].map(|user| issue(&tokens, user, seconds(0)));
        tokens.end_user("ann");
        let found = all.each_ref().map(|token| tokens.find(token, seconds(1)));
        let bob = FoundToken::User("bob".into(), None);
        assert_eq!(found, [FoundToken::Unknown(7), FoundToken::Unknown(7), bob]);
        tokens.clear();
        assert_eq!(tokens.find(&all[2], seconds(1)), FoundToken::Unknown(7));
    }

    #[test]
    fn a_user_cannot_fill_the_memory() {
        let tokens = SimpleTokens::new(TTL);
        let first = issue(&tokens, "ann", seconds(0));
        for number in 0..PER_USER_MAX {
            tokens.insert(&format!("{number:064x}"), "ann", seconds(0));
        }
        assert_eq!(tokens.known.read().tokens.len(), PER_USER_MAX);
        assert_eq!(tokens.find(&first, seconds(1)), FoundToken::Unknown(7));
    }

    #[test]
    fn texts_that_are_no_tokens() {
        let tokens = SimpleTokens::new(TTL);
        tokens.insert("x", "ann", seconds(0));
        tokens.insert(&"é".repeat(32), "ann", seconds(0));
        for text in ["", ".", "x", "x.", "x.y", "x.-1", "a.b.1", "x.1.2"] {
            assert_eq!(tokens.find(text, seconds(0)), FoundToken::Invalid, "{text}");
        }
        let secret = TokenSecret::random().unwrap();
        assert_eq!(secret.0.len(), 32);
        assert_eq!(format!("{secret:?}"), "TokenSecret");
        assert!(!secret.to_entry().contains(&secret.0));
    }

    #[test]
    fn a_token_in_etcds_form_is_known_from_the_entry_after_its_index() {
        let tokens = SimpleTokens::new(TTL);
        let entry = TokenSecret::random_for_etcd().unwrap();
        assert!(entry.bytes().all(|byte| byte.is_ascii_alphabetic()));
        assert!(!TokenSecret::is_digest(&entry));
        let token = format!("{entry}.7");
        assert_eq!(tokens.find(&token, seconds(0)), FoundToken::Unknown(8));
        let digest = TokenSecret::in_entry(&entry).unwrap().to_entry();
        assert!(TokenSecret::is_digest(&digest));
        tokens.insert(&digest, "ann", seconds(0));
        let ann = FoundToken::User("ann".into(), None);
        assert_eq!(tokens.find(&token, seconds(0)), ann);
    }
}
