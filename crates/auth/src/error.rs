//! Errors of requests, and of the system.

/// Why a request about users, or a request of a user, is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The name of a user is empty, or a request needs a user and has none.
    #[error("user name is empty")]
    UserNameEmpty,
    /// There is a user with this name.
    #[error("user name already exists")]
    UserExists,
    /// There is no user with this name.
    #[error("user name not found")]
    UserNotFound,
    /// The name of a role is empty.
    #[error("role name is empty")]
    RoleNameEmpty,
    /// There is a role with this name.
    #[error("role name already exists")]
    RoleExists,
    /// There is no role with this name.
    #[error("role name not found")]
    RoleNotFound,
    /// The user does not have the role that is to be revoked.
    #[error("role is not granted to the user")]
    RoleNotGranted,
    /// The role does not have the permission that is to be revoked.
    #[error("permission is not granted to the role")]
    PermissionNotGranted,
    /// The request would lock out `root`, or the range of a permission is empty.
    #[error("invalid auth management")]
    InvalidManagement,
    /// Authentication cannot be enabled without the user `root`.
    #[error("root user does not exist")]
    RootUserMissing,
    /// Authentication cannot be enabled before `root` has the role `root`.
    #[error("root user does not have root role")]
    RootRoleMissing,
    /// Authentication is not enabled, so no user can log in.
    #[error("authentication is not enabled")]
    NotEnabled,
    /// The user was recognised before the last change of users and roles.
    #[error("revision of auth store is old")]
    OldRevision,
    /// The user has no right to do this.
    #[error("permission denied")]
    PermissionDenied,
    /// The user does not exist, or the password is wrong.
    #[error("authentication failed, invalid user ID or password")]
    AuthenticationFailed,
    /// The user has no password, or the hash of a new one is malformed.
    #[error("authentication failed, password was given for no password user")]
    NoPasswordUser,
    /// The password is longer than bcrypt allows.
    #[error("password length exceeds 72 bytes")]
    PasswordTooLong,
    /// The token is unknown, malformed or has expired.
    #[error("invalid auth token")]
    InvalidToken,
    /// This member has only the public key, so it cannot sign tokens.
    #[error("token signing attempted with verify-only key")]
    VerifyOnlyKey,
}

/// The system has no random numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the system has no random numbers")]
pub struct NoRandomNumbers;

impl From<aws_lc_rs::error::Unspecified> for NoRandomNumbers {
    fn from(_: aws_lc_rs::error::Unspecified) -> NoRandomNumbers {
        NoRandomNumbers
    }
}
