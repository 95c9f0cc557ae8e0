//! Users and roles, which come back with all other data.

use anyhow::{Context, Result};
use ferrod_proto::authpb::{Permission, permission};
use ferrod_proto::etcdserverpb::auth_client::AuthClient;
use ferrod_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthUserAddRequest,
    AuthUserGrantRoleRequest,
};

use crate::Client;

/// All users with their roles, and all roles with their permissions.
#[derive(Debug, PartialEq)]
pub struct UsersAndRoles {
    users: Vec<(String, Vec<String>)>,
    roles: Vec<(String, Vec<Permission>)>,
}

impl UsersAndRoles {
    /// Adds a user who may write some keys.
    pub async fn add(client: &Client) -> Result<()> {
        let mut auth = AuthClient::new(client.channel());
        let [user, role] = ["alice", "writers"].map(str::to_owned);
        let added = AuthUserAddRequest {
            name: user.clone(),
            password: "secret".to_owned(),
            ..AuthUserAddRequest::default()
        };
        auth.user_add(added).await?;
        let name = role.clone();
        auth.role_add(AuthRoleAddRequest { name }).await?;
        let permission = Permission {
            perm_type: permission::Type::Readwrite as i32,
            key: "a".into(),
            range_end: "b".into(),
        };
        let granted = AuthRoleGrantPermissionRequest {
            name: role.clone(),
            perm: Some(permission),
        };
        auth.role_grant_permission(granted).await?;
        let granted = AuthUserGrantRoleRequest { user, role };
        auth.user_grant_role(granted).await?;
        Ok(())
    }

    /// Reads all of them.
    pub(crate) async fn read(client: &ferrod_client::Client) -> Result<UsersAndRoles> {
        let (mut users, mut roles) = (Vec::new(), Vec::new());
        for name in client.user_list().await?.users {
            let found = client.user_get(&name).await.context("a listed user")?;
            users.push((name, found.roles));
        }
        for role in client.role_list().await?.roles {
            let found = client.role_get(&role).await.context("a listed role")?;
            roles.push((role, found.perm));
        }
        Ok(UsersAndRoles { users, roles })
    }
}
