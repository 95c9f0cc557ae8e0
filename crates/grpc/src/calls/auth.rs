//! The auth service. Everything goes through the log, so all members agree on users and roles at
//! each entry.

use ferrod_auth::{AuthInfo, JwtTokens, PasswordHash, TokenProvider, TokenSecret};
use ferrod_metrics::Operation;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AuthDisableRequest, AuthDisableResponse, AuthEnableRequest, AuthEnableResponse,
    AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleDeleteRequest, AuthRoleDeleteResponse,
    AuthRoleGetRequest, AuthRoleGetResponse, AuthRoleGrantPermissionRequest,
    AuthRoleGrantPermissionResponse, AuthRoleListRequest, AuthRoleListResponse,
    AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, AuthStatusRequest,
    AuthStatusResponse, AuthUserAddRequest, AuthUserAddResponse, AuthUserChangePasswordRequest,
    AuthUserChangePasswordResponse, AuthUserDeleteRequest, AuthUserDeleteResponse,
    AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest, AuthUserGrantRoleResponse,
    AuthUserListRequest, AuthUserListResponse, AuthUserRevokeRoleRequest,
    AuthUserRevokeRoleResponse, AuthenticateRequest, AuthenticateResponse,
    InternalAuthenticateRequest,
};
use ferrod_requests::RequestError;
use ferrod_store::Answer;
use prost::Message;
use tonic::Status;

use super::authorize::judge;
use super::dispatch::Call;
use super::propose::mismatched;
use super::status;

/// Defines functions that only propose the request.
macro_rules! proposed {
    ($($name:ident: $request:ident => $response:ident,)*) => {
        $(pub(super) async fn $name(
            call: &Call,
            request: $request,
        ) -> Result<$response, Status> {
            Ok(call.propose(request).await?)
        })*
    };
}

proposed! {
    enable: AuthEnableRequest => AuthEnableResponse,
    disable: AuthDisableRequest => AuthDisableResponse,
    status: AuthStatusRequest => AuthStatusResponse,
    user_get: AuthUserGetRequest => AuthUserGetResponse,
    user_list: AuthUserListRequest => AuthUserListResponse,
    user_delete: AuthUserDeleteRequest => AuthUserDeleteResponse,
    user_grant_role: AuthUserGrantRoleRequest => AuthUserGrantRoleResponse,
    user_revoke_role: AuthUserRevokeRoleRequest => AuthUserRevokeRoleResponse,
    role_add: AuthRoleAddRequest => AuthRoleAddResponse,
    role_get: AuthRoleGetRequest => AuthRoleGetResponse,
    role_list: AuthRoleListRequest => AuthRoleListResponse,
    role_delete: AuthRoleDeleteRequest => AuthRoleDeleteResponse,
    role_grant_permission: AuthRoleGrantPermissionRequest => AuthRoleGrantPermissionResponse,
    role_revoke_permission: AuthRoleRevokePermissionRequest => AuthRoleRevokePermissionResponse,
}

pub(super) async fn user_add(
    call: &Call,
    mut request: AuthUserAddRequest,
) -> Result<AuthUserAddResponse, Status> {
    let password = std::mem::take(&mut request.password);
    let needs_none = request.options.is_some_and(|options| options.no_password);
    request.hashed_password = match needs_none {
        true => String::new(),
        // As in etcd, even an empty password is one.
        false => hash(call, password).await?,
    };
    Ok(call.propose(request).await?)
}

pub(super) async fn user_change_password(
    call: &Call,
    mut request: AuthUserChangePasswordRequest,
) -> Result<AuthUserChangePasswordResponse, Status> {
    let password = std::mem::take(&mut request.password);
    if !password.is_empty() {
        request.hashed_password = hash(call, password).await?;
    } else {
        // Earlier releases read only the usual form.
        let hash = PasswordHash::from_entry_as_in_etcd(&request.hashed_password);
        request.hashed_password = hash.map_err(status::of_auth)?.to_entry();
    }
    Ok(call.propose(request).await?)
}

/// Hashes a password here, so that it never gets into the log.
///
/// The right to set passwords is checked when the request is applied. But users without it must not
/// keep the threads busy that others need to log in, so it is also checked here.
async fn hash(call: &Call, password: String) -> Result<String, Status> {
    let engine = &call.worker.engine;
    let may_hash = || judge(engine, &call.user, |user| user.check_root());
    if may_hash().is_err() {
        // This member may not know yet that the user has become an administrator.
        call.worker.barrier(call.options.timeout).await?;
        may_hash()?;
    }
    let hash = call
        .worker
        .services
        .password_work
        .hash(&call.limits, password)
        .await?;
    Ok(hash.map_err(status::of_auth)?.to_entry())
}

/// Compares the password of a user, and responds with a token.
///
/// If users or roles change meanwhile, the comparison starts again. So no token is based on an old
/// password.
pub(super) async fn authenticate(
    call: &Call,
    request: AuthenticateRequest,
) -> Result<AuthenticateResponse, Status> {
    let engine = &call.worker.engine;
    let _held = call.limits.unfinished.hold(request.encoded_len())?;
    call.worker.barrier(call.options.timeout).await?;
    let deadline = call.began + engine.limits.request_timeout;
    loop {
        let revision = check_password(call, &request).await?;
        let answered = match &*engine.tokens {
            TokenProvider::Simple(_) if engine.has_only_ferrods() => {
                remember_token(call, &request.name, revision).await?
            }
            TokenProvider::Simple(_) => share_token(call, &request.name, revision).await?,
            TokenProvider::Jwt(tokens) => sign_token(call, tokens, &request.name, revision)?,
            TokenProvider::None => return Err(status::of(ApiError::AuthFailed)),
        };
        match answered {
            Some(answer) => return Ok(answer),
            None if engine.clock.now() < deadline => {}
            None => return Err(status::of(ApiError::AuthOldRevision)),
        }
    }
}

/// Returns the auth revision at which the password was right.
async fn check_password(call: &Call, request: &AuthenticateRequest) -> Result<u64, Status> {
    let engine = &call.worker.engine;
    let cluster = engine.cluster.load();
    if !cluster.auth.is_enabled() {
        return Err(status::of(ApiError::AuthNotEnabled));
    }
    let user = cluster.auth.user(&request.name);
    let checked = match user {
        Some(user) if user.no_password => Err(status::of_auth(ferrod_auth::Error::NoPasswordUser)),
        _ => {
            let hash = user.and_then(|user| user.password.clone());
            let work = &call.worker.services.password_work;
            let password = request.password.clone();
            match work.verify(&call.limits, hash, password).await? {
                true => Ok(cluster.auth.revision()),
                false => Err(status::of(ApiError::AuthFailed)),
            }
        }
    };
    checked.inspect_err(|refused| {
        // A client needs no right to send a name, of whatever length.
        let (user, error) = (format!("{:.100}", request.name), refused.message());
        tracing::warn!(user, error, "invalid authentication was requested");
    })
}

/// Lets all members know a new token. `None` if users or roles have changed since the password was
/// compared.
async fn remember_token(
    call: &Call,
    name: &str,
    revision: u64,
) -> Result<Option<AuthenticateResponse>, Status> {
    let engine = &call.worker.engine;
    let secret = TokenSecret::random();
    let secret = secret.map_err(|error| Status::internal(error.to_string()))?;
    let request = Request::Authenticate(InternalAuthenticateRequest {
        name: name.to_owned(),
        password: String::new(),
        simple_token: secret.to_entry(),
    });
    let by = AuthInfo {
        username: String::new(),
        revision,
    };
    let (completions, timeout) = (&call.worker.completions, call.options.timeout);
    let proposed = engine.propose_as(&by, request, completions, timeout);
    match proposed.await {
        Ok(Answer::Authenticate(mut answer)) => {
            engine.fill(&mut answer.header);
            // The view contains the token's entry, because it is published before the answer.
            answer.token = secret.into_token(engine.views.load().applied().index);
            Ok(Some(answer))
        }
        Ok(_) => Err(mismatched().into()),
        Err(RequestError::Api(ApiError::AuthOldRevision)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// As [`remember_token`], in the form that an etcd understands: the log contains the secret, and the
/// revision is compared afterwards.
async fn share_token(
    call: &Call,
    name: &str,
    revision: u64,
) -> Result<Option<AuthenticateResponse>, Status> {
    let engine = &call.worker.engine;
    let secret = TokenSecret::random_for_etcd();
    let request = Request::Authenticate(InternalAuthenticateRequest {
        name: name.to_owned(),
        password: String::new(),
        simple_token: secret.map_err(|error| Status::internal(error.to_string()))?,
    });
    let Answer::Authenticate(mut answer) = call.propose_any(request).await? else {
        return Err(mismatched().into());
    };
    engine.fill(&mut answer.header);
    Ok((engine.cluster.auth_version() == (true, revision)).then_some(answer))
}

/// Signs a token, which no member has to remember. `None` as in [`remember_token`].
fn sign_token(
    call: &Call,
    tokens: &JwtTokens,
    name: &str,
    revision: u64,
) -> Result<Option<AuthenticateResponse>, Status> {
    let engine = &call.worker.engine;
    let token = tokens.sign(name, revision, engine.unix_seconds());
    let token = token.map_err(status::of_auth)?;
    if engine.cluster.auth_version() != (true, revision) {
        return Ok(None);
    }
    let took = engine.clock.now().saturating_sub(call.began);
    let durations = &engine.metrics.server.request_duration_seconds;
    durations.observe(Operation::Authenticate, true, took.as_secs_f64());
    let header = Some(engine.header(engine.views.load().revision()));
    Ok(Some(AuthenticateResponse { header, token }))
}
