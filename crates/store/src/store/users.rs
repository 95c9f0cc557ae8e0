//! Applies requests about users and roles. Their rows are those of etcd, so that backups can be
//! restored by either.

use ferrod_auth::{AuthInfo, AuthState, PasswordHash, Permission, TokenChange, TokenSecret};
use ferrod_mvcc::backend::{Bucket, KEY_BYTES_MAX};
use ferrod_proto::ApiError;
use ferrod_proto::authpb;
use ferrod_proto::etcdserverpb::{
    AuthDisableResponse, AuthEnableResponse, AuthRoleAddRequest, AuthRoleAddResponse,
    AuthRoleDeleteRequest, AuthRoleDeleteResponse, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, AuthRoleListResponse,
    AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, AuthStatusResponse,
    AuthUserAddRequest, AuthUserAddResponse, AuthUserChangePasswordRequest,
    AuthUserChangePasswordResponse, AuthUserDeleteRequest, AuthUserDeleteResponse,
    AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest, AuthUserGrantRoleResponse,
    AuthUserListResponse, AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse,
    AuthenticateResponse, InternalAuthenticateRequest, ResponseHeader,
};
use prost::Message;

use super::Store;
use crate::answer::header;
use crate::user_rows::{AUTH_ENABLED, AUTH_REVISION, role_row, row_key, to_wire, user_row};
use crate::{Answer, ApplyResult, Effect, Error, names};

/// The longest key of bbolt. etcd stops at a longer name, and no backup could contain it.
const ETCD_NAME_BYTES_MAX: usize = 32 << 10;

type Applied = Result<ApplyResult, Error>;

impl Store {
    pub(super) fn enable_auth(&mut self) -> Applied {
        let header = self.header();
        let answer = Answer::AuthEnable(AuthEnableResponse { header });
        Ok(match self.auth().enable()? {
            true => {
                self.put_auth_enabled();
                self.auth_effect(answer, None)
            }
            false => ApplyResult::answer(answer),
        })
    }

    pub(super) fn disable_auth(&mut self) -> Applied {
        let header = self.header();
        let answer = Answer::AuthDisable(AuthDisableResponse { header });
        Ok(match self.auth().disable() {
            true => {
                self.put_auth_enabled();
                self.auth_effect(answer, Some(TokenChange::AllEnded))
            }
            false => ApplyResult::answer(answer),
        })
    }

    pub(super) fn auth_status(&mut self) -> Applied {
        let answer = AuthStatusResponse {
            header: self.header(),
            enabled: self.auth().is_enabled(),
            auth_revision: self.auth().revision(),
        };
        Ok(ApplyResult::answer(Answer::AuthStatus(answer)))
    }

    /// Lets the members remember the token of a user. The member that received the request has
    /// compared the password when the auth revision was that of `by`, and completes the response
    /// with the token.
    pub(super) fn authenticate(
        &mut self,
        by: &AuthInfo,
        request: InternalAuthenticateRequest,
    ) -> Applied {
        if self.follows_etcd() && !TokenSecret::is_digest(&request.simple_token) {
            return self.authenticate_as_in_etcd(request);
        }
        self.auth().check_login(&request.name, by.revision)?;
        let answer = AuthenticateResponse {
            header: self.header(),
            token: String::new(),
        };
        let issued = TokenChange::Issued {
            username: request.name,
            entry: request.simple_token,
        };
        let applied = ApplyResult::answer(Answer::Authenticate(answer));
        Ok(applied.with_effect(Effect::Auth(Some(issued))))
    }

    /// The entry contains the secret itself, or none if tokens are signed. So does the response,
    /// which still needs the index.
    fn authenticate_as_in_etcd(&mut self, request: InternalAuthenticateRequest) -> Applied {
        self.auth().check_login_as_in_etcd(&request.name)?;
        let secret = TokenSecret::in_entry(&request.simple_token);
        let issued = secret.map(|secret| TokenChange::Issued {
            username: request.name,
            entry: secret.to_entry(),
        });
        let answer = AuthenticateResponse {
            header: self.header(),
            token: request.simple_token,
        };
        let applied = ApplyResult::answer(Answer::Authenticate(answer));
        Ok(applied.with_effect(Effect::Auth(issued)))
    }

    pub(super) fn add_user(&mut self, request: &AuthUserAddRequest) -> Applied {
        self.check_len(&request.name)?;
        let options = request.options.unwrap_or_default();
        // etcd looks at the password last.
        let is_refused = request.name.is_empty() || self.auth().user(&request.name).is_some();
        let password = match options.no_password || (is_refused && self.follows_etcd()) {
            true => None,
            false => self.password(&request.password, &request.hashed_password)?,
        };
        self.auth()
            .add_user(&request.name, password, options.no_password)?;
        self.put_user(&request.name);
        let header = self.header();
        let answer = Answer::AuthUserAdd(AuthUserAddResponse { header });
        Ok(self.auth_effect(answer, None))
    }

    pub(super) fn delete_user(&mut self, request: AuthUserDeleteRequest) -> Applied {
        self.auth().delete_user(&request.name)?;
        self.keyspace
            .delete_row(Bucket::AuthUsers, &row_key(&request.name));
        let header = self.header();
        let answer = Answer::AuthUserDelete(AuthUserDeleteResponse { header });
        let ended = TokenChange::UserEnded(request.name);
        Ok(self.auth_effect(answer, Some(ended)))
    }

    pub(super) fn change_password(&mut self, request: AuthUserChangePasswordRequest) -> Applied {
        let user = self.cluster.auth.user(&request.name);
        let password = match user.is_none_or(|user| user.no_password) && self.follows_etcd() {
            true => None,
            false => self.password(&request.password, &request.hashed_password)?,
        };
        self.auth().change_password(&request.name, password)?;
        self.put_user(&request.name);
        let header = self.header();
        let answer = Answer::AuthUserChangePassword(AuthUserChangePasswordResponse { header });
        let ended = TokenChange::UserEnded(request.name);
        Ok(self.auth_effect(answer, Some(ended)))
    }

    pub(super) fn grant_role(&mut self, request: &AuthUserGrantRoleRequest) -> Applied {
        let is_new = self.auth().grant_role(&request.user, &request.role)?;
        let header = self.header();
        let answer = Answer::AuthUserGrantRole(AuthUserGrantRoleResponse { header });
        if !is_new {
            return Ok(ApplyResult::answer(answer));
        }
        self.put_user(&request.user);
        Ok(self.auth_effect(answer, None))
    }

    pub(super) fn revoke_role(&mut self, request: &AuthUserRevokeRoleRequest) -> Applied {
        self.auth().revoke_role(&request.name, &request.role)?;
        self.put_user(&request.name);
        let header = self.header();
        let answer = Answer::AuthUserRevokeRole(AuthUserRevokeRoleResponse { header });
        Ok(self.auth_effect(answer, None))
    }

    pub(super) fn get_user(&mut self, request: &AuthUserGetRequest) -> Applied {
        let header = self.header();
        let user = self.auth().user(&request.name);
        let user = user.ok_or(ApiError::UserNameNotFound)?;
        let roles = user.roles.iter().cloned().collect();
        let answer = AuthUserGetResponse { header, roles };
        Ok(ApplyResult::answer(Answer::AuthUserGet(answer)))
    }

    pub(super) fn list_users(&mut self) -> Applied {
        let answer = AuthUserListResponse {
            header: self.header(),
            users: self.auth().user_names().map(str::to_owned).collect(),
        };
        Ok(ApplyResult::answer(Answer::AuthUserList(answer)))
    }

    pub(super) fn add_role(&mut self, request: &AuthRoleAddRequest) -> Applied {
        self.check_len(&request.name)?;
        self.auth().add_role(&request.name)?;
        self.put_role(&request.name);
        let header = self.header();
        let answer = Answer::AuthRoleAdd(AuthRoleAddResponse { header });
        Ok(self.auth_effect(answer, None))
    }

    pub(super) fn delete_role(&mut self, request: &AuthRoleDeleteRequest) -> Applied {
        for holder in self.auth().delete_role(&request.role)? {
            self.put_user(&holder);
        }
        self.keyspace
            .delete_row(Bucket::AuthRoles, &row_key(&request.role));
        let header = self.header();
        let answer = Answer::AuthRoleDelete(AuthRoleDeleteResponse { header });
        Ok(self.auth_effect(answer, None))
    }

    pub(super) fn get_role(&mut self, request: &AuthRoleGetRequest) -> Applied {
        let header = self.header();
        let role = self.auth().role(&request.role);
        let role = role.ok_or(ApiError::RoleNameNotFound)?;
        let perm = if request.role == ferrod_auth::ROOT {
            // The role may do everything, whatever was granted to it.
            vec![to_wire(&Permission {
                kind: Permission::READ_WRITE,
                key: bytes::Bytes::new(),
                range_end: bytes::Bytes::from_static(b"\0"),
            })]
        } else {
            role.permissions.iter().map(to_wire).collect()
        };
        let answer = AuthRoleGetResponse { header, perm };
        Ok(ApplyResult::answer(Answer::AuthRoleGet(answer)))
    }

    pub(super) fn list_roles(&mut self) -> Applied {
        let answer = AuthRoleListResponse {
            header: self.header(),
            roles: self.auth().role_names().map(str::to_owned).collect(),
        };
        Ok(ApplyResult::answer(Answer::AuthRoleList(answer)))
    }

    pub(super) fn grant_permission(&mut self, request: AuthRoleGrantPermissionRequest) -> Applied {
        let permission = request.perm.ok_or(ApiError::PermissionNotGiven)?;
        let permission = Permission {
            kind: permission.perm_type,
            key: permission.key,
            range_end: permission.range_end,
        };
        self.auth().grant_permission(&request.name, permission)?;
        self.put_role(&request.name);
        let header = self.header();
        let answer = Answer::AuthRoleGrantPermission(AuthRoleGrantPermissionResponse { header });
        Ok(self.auth_effect(answer, None))
    }

    pub(super) fn revoke_permission(
        &mut self,
        request: &AuthRoleRevokePermissionRequest,
    ) -> Applied {
        self.auth()
            .revoke_permission(&request.role, &request.key, &request.range_end)?;
        self.put_role(&request.role);
        let header = self.header();
        let answer = Answer::AuthRoleRevokePermission(AuthRoleRevokePermissionResponse { header });
        Ok(self.auth_effect(answer, None))
    }

    fn auth(&mut self) -> &mut AuthState {
        &mut self.cluster.auth
    }

    fn header(&self) -> Option<ResponseHeader> {
        header(self.keyspace.revision())
    }

    /// The result of a change, whose auth revision is stored here.
    fn auth_effect(&mut self, answer: Answer, tokens: Option<TokenChange>) -> ApplyResult {
        let revision = self.cluster.auth.revision().to_be_bytes().to_vec();
        self.keyspace
            .put_row(Bucket::Auth, AUTH_REVISION, revision.into());
        self.cluster_changed = true;
        ApplyResult::answer(answer).with_effect(Effect::Auth(tokens))
    }

    fn put_auth_enabled(&mut self) {
        let value = vec![u8::from(self.cluster.auth.is_enabled())];
        self.keyspace
            .put_row(Bucket::Auth, AUTH_ENABLED, value.into());
    }

    fn put_user(&mut self, name: &str) {
        let user = self.cluster.auth.user(name);
        let row = user_row(name, user.expect("the user was changed just now"));
        let row = row.encode_to_vec().into();
        self.keyspace
            .put_row(Bucket::AuthUsers, &row_key(name), row);
    }

    fn put_role(&mut self, name: &str) {
        let role = self.cluster.auth.role(name);
        let row: authpb::Role = role_row(name, role.expect("the role was changed just now"));
        let row = row.encode_to_vec().into();
        self.keyspace
            .put_row(Bucket::AuthRoles, &row_key(name), row);
    }

    /// Checks that a new name can be stored.
    fn check_len(&self, name: &str) -> Result<(), Error> {
        let bytes_max = match self.follows_etcd() {
            true => ETCD_NAME_BYTES_MAX,
            false => KEY_BYTES_MAX,
        };
        match names::to_bytes(name).len() > bytes_max {
            false => Ok(()),
            true => Err(ApiError::RequestTooLarge.into()),
        }
    }

    /// The hash in a request; `None` if it is empty, so that no password is right.
    fn password(&self, plain: &str, hashed: &str) -> Result<Option<PasswordHash>, Error> {
        if !self.follows_etcd() {
            let hash = (!hashed.is_empty()).then(|| PasswordHash::from_entry(hashed));
            return Ok(hash.transpose()?);
        }
        if hashed.is_empty() && !plain.is_empty() {
            let reason = "it contains a password instead of its hash, as before etcd 3.5";
            return Err(needs_etcd(reason.to_owned()));
        }
        let hash = PasswordHash::from_entry_as_in_etcd(hashed)?;
        Ok(Some(hash).filter(|hash| !hash.as_stored().is_empty()))
    }
}

/// The error for an entry that etcd applies, and ferrod cannot.
fn needs_etcd(reason: String) -> Error {
    let what = "etcd's log entry".to_owned();
    Error::Malformed { what, reason }
}
