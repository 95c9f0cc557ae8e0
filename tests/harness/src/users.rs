//! Users and their passwords.

use anyhow::{Context, Result};
use ferrod_proto::authpb::{Permission, permission::Type};
use ferrod_proto::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthRoleGrantPermissionRequest,
    AuthUserAddRequest, AuthUserGrantRoleRequest, AuthenticateRequest, AuthenticateResponse,
};
use prost::Message;
use tonic::Status;

use crate::Client;

/// The headers of a form from the user `ann`, who sends her password with it, as `curl -u` does.
pub const FORM_OF_ANN: &str = "authorization: Basic YW5uOmNhbmFyeS1hbm4=\r\n\
    content-type: application/x-www-form-urlencoded\r\n";

/// An administrator with one connection, who can do everything that these tests need.
pub struct Admin {
    /// Makes the calls.
    pub client: Client,
    /// Sent with each call, once authentication is enabled.
    pub token: Option<String>,
}

impl Admin {
    /// Creates the user `root` and enables authentication.
    pub async fn enable(client: Client) -> Result<Admin> {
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
    pub async fn disable(self) -> Result<()> {
        let disabled = self.call("AuthDisable", AuthDisableRequest {}).await;
        disabled.map(drop)
    }

    /// Calls a method of the auth service.
    pub async fn call(&self, method: &str, request: impl Message) -> Result<Vec<u8>> {
        let path = format!("/etcdserverpb.Auth/{method}");
        let called = self
            .client
            .call_any(&path, request.encode_to_vec(), self.token.as_deref());
        called.await.with_context(|| format!("call {method}"))
    }

    /// Adds a user, whose password is [`password_of`].
    pub async fn add_user(&self, name: &str) -> Result<()> {
        let request = AuthUserAddRequest {
            name: name.to_owned(),
            password: password_of(name),
            ..AuthUserAddRequest::default()
        };
        self.call("UserAdd", request).await.map(drop)
    }

    /// Adds a role without permissions.
    pub async fn add_role(&self, name: &str) -> Result<()> {
        let name = name.to_owned();
        self.call("RoleAdd", AuthRoleAddRequest { name })
            .await
            .map(drop)
    }

    /// Gives a role to a user.
    pub async fn grant_role(&self, user: &str, role: &str) -> Result<()> {
        let request = AuthUserGrantRoleRequest {
            user: user.to_owned(),
            role: role.to_owned(),
        };
        self.call("UserGrantRole", request).await.map(drop)
    }

    /// Gives a role a permission on a range.
    pub async fn grant(&self, role: &str, kind: Type, key: &str, range_end: &str) -> Result<()> {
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
    pub async fn add_user_with(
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
pub fn password_of(name: &str) -> String {
    format!("canary-{name}")
}

/// Returns a new token.
pub async fn log_in(client: &Client, name: &str) -> Result<String, Status> {
    log_in_with(client, name, &password_of(name)).await
}

/// Returns a token of the user.
pub async fn log_in_with(client: &Client, name: &str, password: &str) -> Result<String, Status> {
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
