//! Names and passwords in HTTP requests (`curl -u`), as clients of the v2 API send them.
//!
//! They are exchanged for a token of the v3 API. Checking a password takes long on purpose, so the
//! token is kept for the next requests.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

use base64::prelude::{BASE64_STANDARD, Engine};
use ferrod_auth::Error::NoPasswordUser;
use ferrod_metrics::Rpc;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;
use tonic::Status;

use ferrod_grpc::internal::CallCredentials;
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::status;

/// Limit of kept tokens. Above it, all are forgotten.
const TOKENS_MAX: usize = 1000;

/// The tokens of users that have logged in with HTTP requests. It keeps no passwords, only keyed
/// hashes of them.
#[derive(Default)]
pub(super) struct BasicTokens {
    hashers: [RandomState; 2],
    tokens: Mutex<HashMap<[u64; 2], HeaderValue>>,
}

impl BasicTokens {
    fn hash(&self, login: &HeaderValue) -> [u64; 2] {
        let [a, b] = &self.hashers;
        [a.hash_one(login), b.hash_one(login)]
    }

    fn get(&self, login: &HeaderValue) -> Option<HeaderValue> {
        self.tokens.lock().get(&self.hash(login)).cloned()
    }

    fn keep(&self, login: &HeaderValue, token: HeaderValue) {
        let mut tokens = self.tokens.lock();
        if tokens.len() >= TOKENS_MAX {
            tokens.clear();
        }
        tokens.insert(self.hash(login), token);
    }
}

/// Returns the headers for the calls of a request, with a token instead of a name and a password.
///
/// Without authentication, the headers stay as they are, because no call needs them.
///
/// # Errors
/// If the password is wrong, there is no such user, or this member cannot tell now.
pub(super) async fn with_token(
    client: &InProcessClient,
    tokens: &BasicTokens,
    headers: &HeaderMap,
) -> Result<HeaderMap, Status> {
    let mut headers = headers.clone();
    let login = headers.get(AUTHORIZATION).cloned();
    let Some((login, request)) = login.and_then(|login| Some((login.clone(), parse(&login)?)))
    else {
        return Ok(headers);
    };
    let engine = client.engine();
    if let Some(token) = tokens.get(&login)
        && CallCredentials::of_token(Some(token.clone())).is_valid(engine)
    {
        headers.insert(AUTHORIZATION, token);
        return Ok(headers);
    }
    let no_headers = HeaderMap::new();
    let answered = client.unary(Rpc::Authenticate, &no_headers, &request).await;
    let token = match answered {
        Ok(AuthenticateResponse { token, .. }) => HeaderValue::try_from(token).ok(),
        Err(_) if !engine.cluster.auth_version().0 => None,
        // Every password is wrong for a user who has none.
        Err(refused) if refused.message() == status::of_auth(NoPasswordUser).message() => {
            return Err(status::of(ApiError::AuthFailed));
        }
        Err(refused) => return Err(refused),
    };
    if let Some(token) = &token {
        tokens.keep(&login, token.clone());
    }
    headers.insert(AUTHORIZATION, token.unwrap_or(login));
    Ok(headers)
}

/// Reads a name and a password. Returns `None` for other kinds of credentials.
fn parse(login: &HeaderValue) -> Option<AuthenticateRequest> {
    let (scheme, encoded) = login.to_str().ok()?.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let decoded = BASE64_STANDARD.decode(encoded.trim()).ok()?;
    let decoded = String::from_utf8(decoded).ok()?;
    let (name, password) = decoded.split_once(':')?;
    Some(AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_with_passwords_are_exchanged() {
        let login = HeaderValue::from_static("basic cm9vdDphOmI=");
        let request = parse(&login).unwrap();
        assert_eq!((&*request.name, &*request.password), ("root", "a:b"));
        for other in [
            "Bearer cm9vdDphOmI=",
            "token.17",
            "Basic",
            "Basic %",
            "Basic cm9vdA==",
        ] {
            assert_eq!(parse(&HeaderValue::from_static(other)), None, "{other}");
        }
    }

    #[test]
    fn a_token_belongs_to_one_password() {
        let tokens = BasicTokens::default();
        let [right, wrong, token] = ["Basic a", "Basic b", "t.1"].map(HeaderValue::from_static);
        tokens.keep(&right, token.clone());
        assert_eq!(tokens.get(&right), Some(token));
        assert_eq!(tokens.get(&wrong), None);
    }
}
