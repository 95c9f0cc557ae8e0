//! `auth`, `role` and `user`.

use std::ffi::OsString;

use clap::{ArgAction, Args, Subcommand};

use super::Plain;

#[derive(Debug, Args)]
pub(crate) struct AuthGroup {
    #[command(subcommand)]
    pub(crate) command: AuthCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AuthCommand {
    /// Disables authentication
    Disable(Plain),
    /// Enables authentication
    Enable(Plain),
    /// Shows whether authentication is enabled
    Status(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct RoleGroup {
    #[command(subcommand)]
    pub(crate) command: RoleCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RoleCommand {
    /// Adds a role
    #[command(override_usage = "add <role name>")]
    Add(Plain),
    /// Deletes a role
    #[command(override_usage = "delete <role name>")]
    Delete(Plain),
    /// Shows the permissions of a role
    #[command(override_usage = "get <role name>")]
    Get(Plain),
    /// Grants a role read, write or readwrite permission on a key or a range of keys
    #[command(
        override_usage = "grant-permission [options] <role name> <permission type> <key> [endkey]"
    )]
    GrantPermission(RolePermission),
    /// Lists all roles
    List(Plain),
    /// Revokes a role's permission on a key or a range of keys
    #[command(override_usage = "revoke-permission [options] <role name> <key> [endkey]")]
    RevokePermission(RolePermission),
}

#[derive(Debug, Args)]
pub(crate) struct RolePermission {
    /// Apply to all keys with this prefix
    #[arg(long)]
    pub(crate) prefix: bool,
    /// Apply to all keys greater than or equal to the given key, in byte order
    #[arg(long)]
    pub(crate) from_key: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct UserGroup {
    #[command(subcommand)]
    pub(crate) command: UserCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Adds a user
    #[command(override_usage = "add <user name or user:password> [options]")]
    Add(UserAdd),
    /// Deletes a user
    #[command(override_usage = "delete <user name>")]
    Delete(Plain),
    /// Shows the roles of a user
    #[command(override_usage = "get <user name> [options]")]
    Get(UserGet),
    /// Grants a role to a user
    #[command(override_usage = "grant-role <user name> <role name>")]
    GrantRole(Plain),
    /// Lists all users
    List(Plain),
    /// Changes the password of a user
    #[command(override_usage = "passwd <user name> [options]")]
    Passwd(UserPasswd),
    /// Revokes a role from a user
    #[command(override_usage = "revoke-role <user name> <role name>")]
    RevokeRole(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct UserAdd {
    /// Prompt for the password; if false, read it from standard input
    #[arg(long, action = ArgAction::SetFalse)]
    pub(crate) interactive: bool,
    /// Password of the new user
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) new_user_password: String,
    /// Create the user without a password, for authentication by client certificate
    #[arg(long)]
    pub(crate) no_password: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct UserGet {
    /// Show the permissions of the user's roles
    #[arg(long)]
    pub(crate) detail: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct UserPasswd {
    /// Prompt for the password; if false, read it from standard input
    #[arg(long, action = ArgAction::SetFalse)]
    pub(crate) interactive: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}
