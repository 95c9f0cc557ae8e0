//! Tests of rights: every RPC by users with different rights, rights that change while they are
//! used, tokens, and certificates.

mod audited;
mod changing_rights;
mod guessing;
mod hashing;
mod matrix;
mod requests;
mod revoked;
mod secrets;
mod tokens;
mod tunnel;
mod without_leader;

use anyhow::{Context, Result};
use ferrod_proto::authpb::{Permission, permission::Type};
use ferrod_proto::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthRoleGrantPermissionRequest,
    AuthUserAddRequest, AuthUserGrantRoleRequest, AuthenticateRequest, AuthenticateResponse,
};
use prost::Message;
use tonic::Status;

use crate::harness::Client;

pub use audited::audited;
pub use changing_rights::{on_one_member, on_three_members};
pub use guessing::guessing;
pub use hashing::hashing;
pub use matrix::matrix;
pub use revoked::revoked;
pub use secrets::secrets;
pub use tokens::{signed, simple};
pub use without_leader::without_leader;

/// The headers of a form from the user `ann`, who sends her password with it, as `curl -u` does.
pub(crate) const FORM_OF_ANN: &str = "authorization: Basic YW5uOmNhbmFyeS1hbm4=\r\n\
    content-type: application/x-www-form-urlencoded\r\n";

/// An administrator with one connection, who can do everything that these tests need.
pub(crate) struct Admin {
    client: Client,
    token: Option<String>,
}

impl Admin {
    /// Creates the user `root` and enables authentication.
    pub(crate) async fn enable(client: Client) -> Result<Admin> {
        let mut admin = Admin {
            client,
            token: None,
        };
        admin.add_user("root").await?;
        admin.grant_role("root", "root").await?;
        admin.call("AuthEnable", AuthEnableRequest {}).await?;
        admin.token = Some(log_in(&admin.client, "root").await?);
        Ok(admin)
    }

    /// Disables authentication. All tokens end.
    pub(crate) async fn disable(self) -> Result<()> {
        let disabled = self.call("AuthDisable", AuthDisableRequest {}).await;
        disabled.map(drop)
    }

    /// Calls a method of the auth service.
    async fn call(&self, method: &str, request: impl Message) -> Result<Vec<u8>> {
        let path = format!("/etcdserverpb.Auth/{method}");
        let called = self
            .client
            .call_any(&path, request.encode_to_vec(), self.token.as_deref());
        called.await.with_context(|| format!("call {method}"))
    }

    /// Adds a user, whose password is [`password_of`].
    async fn add_user(&self, name: &str) -> Result<()> {
        let request = AuthUserAddRequest {
            name: name.to_owned(),
            password: password_of(name),
            ..AuthUserAddRequest::default()
        };
        self.call("UserAdd", request).await.map(drop)
    }

    async fn add_role(&self, name: &str) -> Result<()> {
        let name = name.to_owned();
        self.call("RoleAdd", AuthRoleAddRequest { name })
            .await
            .map(drop)
    }

    async fn grant_role(&self, user: &str, role: &str) -> Result<()> {
        let request = AuthUserGrantRoleRequest {
            user: user.to_owned(),
            role: role.to_owned(),
        };
        self.call("UserGrantRole", request).await.map(drop)
    }

    async fn grant(&self, role: &str, kind: Type, key: &str, range_end: &str) -> Result<()> {
        let request = AuthRoleGrantPermissionRequest {
            name: role.to_owned(),
            perm: Some(Permission {
                perm_type: kind as i32,
                key: key.to_owned().into(),
                range_end: range_end.to_owned().into(),
            }),
        };
        self.call("RoleGrantPermission", request).await.map(drop)
    }

    /// Adds a user with a role of the same name, which has this permission.
    pub(crate) async fn add_user_with(
        &self,
        name: &str,
        kind: Type,
        key: &str,
        range_end: &str,
    ) -> Result<()> {
        self.add_user(name).await?;
        self.add_role(name).await?;
        self.grant(name, kind, key, range_end).await?;
        self.grant_role(name, name).await
    }
}

/// The password of a user in these tests. No log or file may contain the word `canary`.
pub(crate) fn password_of(name: &str) -> String {
    format!("canary-{name}")
}

/// Returns a new token.
pub(crate) async fn log_in(client: &Client, name: &str) -> Result<String, Status> {
    log_in_with(client, name, &password_of(name)).await
}

async fn log_in_with(client: &Client, name: &str, password: &str) -> Result<String, Status> {
    let request = AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    };
    let path = "/etcdserverpb.Auth/Authenticate";
    let response = client.call_any(path, request.encode_to_vec(), None).await?;
    let response = AuthenticateResponse::decode(&response[..]);
    Ok(response
        .map_err(|error| Status::unknown(error.to_string()))?
        .token)
}
