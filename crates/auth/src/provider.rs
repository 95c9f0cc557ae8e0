//! The kind of tokens that a cluster uses, from the value of the flag `auth-token`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use ferrod_gotext::GoDuration;

use crate::{FoundToken, JwtError, JwtOptions, JwtTokens, SimpleTokens};

/// Life of a simple token if none is configured.
const DEFAULT_TTL: Duration = Duration::from_secs(5 * 60);

/// The kind of tokens that a cluster uses.
#[derive(Debug, Default)]
pub enum TokenProvider {
    /// Random texts, which the members remember.
    Simple(SimpleTokens),
    /// Signed texts.
    Jwt(JwtTokens),
    /// There are no tokens, so no user can log in with a password.
    #[default]
    None,
}

/// What a log entry means for the tokens that the members remember.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TokenChange {
    /// A user has logged in.
    Issued {
        /// The user.
        username: String,
        /// The token, as [`TokenSecret::to_entry`](crate::TokenSecret::to_entry) returns it.
        entry: String,
    },
    /// The user was deleted or has another password.
    UserEnded(String),
    /// Authentication was disabled.
    AllEnded,
}

/// Why the kind of tokens cannot be used. The text begins like that of etcd.
#[derive(Debug, thiserror::Error)]
#[error("auth: invalid auth options: {reason}")]
pub struct TokenOptionsError {
    reason: String,
    /// Why the keys could not be loaded, if that is the reason.
    #[source]
    source: Option<JwtError>,
}

fn refuse<T>(reason: impl Into<String>) -> Result<T, TokenOptionsError> {
    Err(TokenOptionsError {
        reason: reason.into(),
        source: None,
    })
}

impl TokenProvider {
    /// Looks up the token of a request. `now` is the time of a monotonic clock, and `unix_seconds`
    /// the one since 1970.
    #[must_use]
    pub fn find(&self, token: &str, now: Duration, unix_seconds: i64) -> FoundToken {
        match self {
            TokenProvider::Simple(tokens) => tokens.find(token, now),
            TokenProvider::Jwt(tokens) => match tokens.verify(token, unix_seconds) {
                Some((username, revision)) => {
                    FoundToken::User(username.to_string(), Some(revision))
                }
                None => FoundToken::Invalid,
            },
            TokenProvider::None => FoundToken::Invalid,
        }
    }

    /// An entry with this change was applied.
    pub fn on_applied(&self, change: &TokenChange, now: Duration) {
        let TokenProvider::Simple(tokens) = self else {
            return;
        };
        match change {
            TokenChange::Issued { username, entry } => tokens.insert(entry, username, now),
            TokenChange::UserEnded(username) => tokens.end_user(username),
            TokenChange::AllEnded => tokens.clear(),
        }
    }

    /// Reads a value such as `simple` or `jwt,sign-method=RS256,priv-key=FILE`, and the files that
    /// it names. Simple tokens live for `ttl` after their last use, or for five minutes if it is
    /// zero. Also returns the names of unknown options, which have no effect.
    ///
    /// # Errors
    /// [`TokenOptionsError`].
    pub fn from_flag(
        text: &str,
        ttl: Duration,
    ) -> Result<(TokenProvider, Vec<String>), TokenOptionsError> {
        let mut words = text.split(',');
        let kind = words.next().unwrap_or_default();
        let mut options = BTreeMap::new();
        for word in words {
            let Some((name, value)) = word.split_once('=').filter(|(_, v)| !v.contains('=')) else {
                return refuse(format!("{word:?} is not of the form name=value"));
            };
            if options.insert(name, value).is_some() {
                return refuse(format!("{name} is given twice"));
            }
        }
        match kind {
            "simple" => {
                let ttl = if ttl.is_zero() { DEFAULT_TTL } else { ttl };
                let tokens = SimpleTokens::new(ttl);
                Ok((TokenProvider::Simple(tokens), Vec::new()))
            }
            "" => Ok((TokenProvider::None, Vec::new())),
            "jwt" => {
                let jwt = jwt_options(&mut options)?;
                let tokens = JwtTokens::new(jwt).map_err(|source| TokenOptionsError {
                    reason: "the keys cannot be used".to_owned(),
                    source: Some(source),
                })?;
                let unknown = options.into_keys().map(str::to_owned).collect();
                Ok((TokenProvider::Jwt(tokens), unknown))
            }
            other => refuse(format!("unknown token type {other:?}")),
        }
    }
}

/// Takes the known options.
fn jwt_options(options: &mut BTreeMap<&str, &str>) -> Result<JwtOptions, TokenOptionsError> {
    // As in etcd, an empty value is the same as none.
    let mut take = |name| options.remove(name).filter(|value| !value.is_empty());
    let ttl = match take("ttl").map(str::parse::<GoDuration>) {
        None => None,
        Some(Ok(ttl)) => Some(ttl.to_std()),
        Some(Err(error)) => return refuse(error.to_string()),
    };
    let method = take("sign-method").unwrap_or_default();
    let private = take("priv-key").map(PathBuf::from);
    let public = take("pub-key").map(PathBuf::from);
    match JwtOptions::new(method, private, public, ttl) {
        Some(options) => Ok(options),
        None => refuse(format!("unknown sign-method {method:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<(TokenProvider, Vec<String>), String> {
        let parsed = TokenProvider::from_flag(text, Duration::from_secs(300));
        parsed.map_err(|error| error.to_string())
    }

    #[test]
    fn values_of_the_flag() {
        assert!(matches!(parse("simple"), Ok((TokenProvider::Simple(_), _))));
        assert!(matches!(
            parse("simple,x=1"),
            Ok((TokenProvider::Simple(_), _))
        ));
        assert!(matches!(parse(""), Ok((TokenProvider::None, _))));
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("secret");
        std::fs::write(&file, "secret").unwrap();
        let jwt = format!("jwt,sign-method=HS256,priv-key={},ttl=,x=1", file.display());
        let (provider, unknown) = parse(&jwt).unwrap();
        assert!(matches!(provider, TokenProvider::Jwt(_)));
        assert_eq!(unknown, ["x"]);
    }

    #[test]
    fn values_that_are_refused() {
        for (text, reason) in [
            ("other", r#"unknown token type "other""#),
            ("simple,x", r#""x" is not of the form name=value"#),
            ("simple,x=1=2", r#""x=1=2" is not of the form name=value"#),
            ("simple,x=1,x=2", "x is given twice"),
            ("jwt", r#"unknown sign-method """#),
            ("jwt,sign-method=none", r#"unknown sign-method "none""#),
            ("jwt,sign-method=HS256", "the keys cannot be used"),
            (
                "jwt,sign-method=HS256,priv-key=/no/file",
                "the keys cannot be used",
            ),
            ("jwt,ttl=5", r#"time: missing unit in duration "5""#),
        ] {
            let refused = parse(text).unwrap_err();
            assert_eq!(refused, format!("auth: invalid auth options: {reason}"));
        }
    }
}
