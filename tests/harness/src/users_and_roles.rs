//! Users and roles, which come back with all other data.

use anyhow::{Context, Result};
use ferrod_proto::authpb::{Permission, permission};
use ferrod_proto::etcdserverpb::auth_client::AuthClient;
use ferrod_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleGetRequest, AuthRoleGrantPermissionRequest, AuthRoleListRequest,
    AuthUserAddRequest, AuthUserGetRequest, AuthUserGrantRoleRequest, AuthUserListRequest,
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
    pub async fn read(client: &Client) -> Result<UsersAndRoles> {
        let mut auth = AuthClient::new(client.channel());
        let (mut users, mut roles) = (Vec::new(), Vec::new());
        let listed = auth.user_list(AuthUserListRequest {}).await?;
        for name in listed.into_inner().users {
            let request = AuthUserGetRequest { name: name.clone() };
            let found = auth.user_get(request).await.context("a listed user")?;
            users.push((name, found.into_inner().roles));
        }
        let listed = auth.role_list(AuthRoleListRequest {}).await?;
        for role in listed.into_inner().roles {
            let request = AuthRoleGetRequest { role: role.clone() };
            let found = auth.role_get(request).await.context("a listed role")?;
            roles.push((role, found.into_inner().perm));
        }
        Ok(UsersAndRoles { users, roles })
    }
}
