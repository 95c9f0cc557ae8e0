//! How a client proves its identity: by a token in the headers of a call, or by the certificate of
//! its connection.

use std::sync::Arc;

use ferrod_auth::{AuthInfo, FoundToken};
use ferrod_proto::ApiError;
use ferrod_store::authorize::api_error;
use http::HeaderValue;

use super::call::CallHeaders;
use ferrod_engine::Engine;

/// What a client has shown. It has no `Debug`, so that no token gets into a log.
#[derive(Clone, Default)]
pub struct CallCredentials {
    token: Option<HeaderValue>,
    /// The common name in the client's certificate.
    common_name: Option<Arc<str>>,
}

/// The result of looking for the user of a call.
pub(super) enum FoundUser {
    Known(AuthInfo),
    /// This member may not have applied the entry with the token yet.
    Later,
    Refused,
}

impl CallCredentials {
    /// `common_name` is that of the verified certificate of the connection, if certificates name
    /// users.
    pub(super) fn new(
        headers: &CallHeaders<'_>,
        common_name: Option<&Arc<str>>,
    ) -> CallCredentials {
        // The connection of a gateway has a certificate of its own, which says nothing about the
        // client.
        let common_name = common_name.filter(|_| !headers.is_from_gateway);
        CallCredentials {
            token: headers.token.or(headers.authorization).cloned(),
            common_name: common_name.cloned(),
        }
    }

    /// For a request that is no gRPC call.
    pub fn of_token(token: Option<HeaderValue>) -> CallCredentials {
        CallCredentials {
            token,
            common_name: None,
        }
    }

    /// The token as the client has sent it.
    pub fn token(&self) -> Option<&str> {
        self.token.as_ref()?.to_str().ok()
    }

    /// Checks that the user has the role `root`.
    ///
    /// # Errors
    /// Those of etcd for a missing user, an invalid token or a missing right.
    pub fn check_root(&self, engine: &Engine) -> Result<(), ApiError> {
        let user = self.user_now(engine)?;
        let cluster = engine.cluster.load();
        let checked = cluster.auth.requester(&user).check_root();
        checked.map_err(api_error)
    }

    /// Whether calls may succeed with this token: it is known, and if it is signed, users and roles
    /// are still the same.
    pub fn is_valid(&self, engine: &Engine) -> bool {
        match self.find_user(engine) {
            FoundUser::Known(user) => {
                let cluster = engine.cluster.load();
                cluster.auth.requester(&user).check_unchanged().is_ok()
            }
            // Calls wait for it.
            FoundUser::Later => true,
            FoundUser::Refused => false,
        }
    }

    /// The common name in the client's certificate, if it may name the user.
    pub(super) fn common_name(&self) -> Option<&Arc<str>> {
        self.common_name.as_ref()
    }

    /// Finds the user. While authentication is disabled, there is none, whatever the client has
    /// shown.
    pub(super) fn find_user(&self, engine: &Engine) -> FoundUser {
        // The revision comes first: a change in between makes the request old instead of unnoticed.
        let (is_enabled, revision) = engine.cluster.auth_version();
        if !is_enabled {
            return FoundUser::Known(AuthInfo::default());
        }
        let info = |username, revision| FoundUser::Known(AuthInfo { username, revision });
        let Some(token) = &self.token else {
            return match &self.common_name {
                Some(name) => info(name.to_string(), revision),
                None => FoundUser::Known(AuthInfo::default()),
            };
        };
        let token = token.to_str().unwrap_or_default();
        let token = token.strip_prefix("Bearer ").unwrap_or(token);
        let now = engine.clock.now();
        // Loaded before the token is looked up: otherwise its entry could be applied in between,
        // and a token that is known by then would be refused.
        let applied = engine.views.load().applied().index;
        match engine.tokens.find(token, now, engine.unix_seconds()) {
            FoundToken::User(name, signed_at) => info(name, signed_at.unwrap_or(revision)),
            FoundToken::Unknown(index) if index > applied => FoundUser::Later,
            FoundToken::Unknown(_) | FoundToken::Invalid => FoundUser::Refused,
        }
    }

    /// As [`CallCredentials::find_user`], if the token is known by now.
    ///
    /// # Errors
    /// `invalid auth token`.
    pub(super) fn user_now(&self, engine: &Engine) -> Result<AuthInfo, ApiError> {
        match self.find_user(engine) {
            FoundUser::Known(user) => Ok(user),
            FoundUser::Later | FoundUser::Refused => Err(ApiError::InvalidAuthToken),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderMap;

    fn headers(all: &[(&'static str, &'static str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for &(name, value) in all {
            headers.insert(name, HeaderValue::from_static(value));
        }
        headers
    }

    /// covers: P-A-05, R-057
    #[test]
    fn a_gateway_has_no_user_by_its_certificate() {
        let name: Option<Arc<str>> = Some("ann".into());
        let name_of = |headers: HeaderMap| {
            CallCredentials::new(&CallHeaders::new(&headers), name.as_ref()).common_name
        };
        assert_eq!(name_of(HeaderMap::new()), name);
        assert_eq!(name_of(headers(&[("grpcgateway-accept", "*/*")])), None);
    }

    #[test]
    fn the_header_for_tokens_comes_first() {
        let both = headers(&[("authorization", "b"), ("token", "a")]);
        let token_of =
            |headers: &HeaderMap| CallCredentials::new(&CallHeaders::new(headers), None).token;
        assert_eq!(token_of(&both).unwrap(), "a");
        assert_eq!(token_of(&headers(&[("authorization", "b")])).unwrap(), "b");
        assert_eq!(token_of(&HeaderMap::new()), None);
    }
}
