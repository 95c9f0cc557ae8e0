//! The rows of users and roles, in etcd's form.

use bytes::Bytes;
use ferrod_auth::{AuthState, PasswordHash, Permission, User, UserRole};
use ferrod_mvcc::backend::{Bucket, ReadTxn};
use ferrod_mvcc::long_names;
use ferrod_proto::authpb;
use prost::Message;

use crate::small_buckets::{bad_row, rows};
use crate::{Error, names};

pub(crate) const AUTH_ENABLED: &[u8] = b"authEnabled";
pub(crate) const AUTH_REVISION: &[u8] = b"authRevision";

/// As [`authpb::User`], with roles of any name.
#[derive(Message)]
#[prost(skip_debug)]
pub(crate) struct UserRow {
    #[prost(bytes = "bytes", tag = "1")]
    name: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    password: Bytes,
    #[prost(bytes = "vec", repeated, tag = "3")]
    roles: Vec<Vec<u8>>,
    #[prost(message, optional, tag = "4")]
    options: Option<authpb::UserAddOptions>,
}

/// The key of the row of a user or a role.
pub(crate) fn row_key(name: &str) -> Vec<u8> {
    long_names::to_key(&names::to_bytes(name))
}

pub(crate) fn user_row(name: &str, user: &User) -> UserRow {
    let password = user.password.as_ref().map(PasswordHash::as_stored);
    let options = authpb::UserAddOptions {
        no_password: user.no_password,
    };
    let mut roles: Vec<_> = user
        .roles
        .iter()
        .map(|role| names::to_bytes(role))
        .collect();
    roles.sort();
    UserRow {
        name: names::to_bytes(name).into(),
        password: password.unwrap_or_default().to_vec().into(),
        roles,
        options: Some(options),
    }
}

pub(crate) fn role_row(name: &str, role: &UserRole) -> authpb::Role {
    authpb::Role {
        name: names::to_bytes(name).into(),
        key_permission: role.permissions.iter().map(to_wire).collect(),
    }
}

pub(crate) fn to_wire(permission: &Permission) -> authpb::Permission {
    authpb::Permission {
        perm_type: permission.kind,
        key: permission.key.clone(),
        range_end: permission.range_end.clone(),
    }
}

/// Reads users, roles, and whether authentication is enabled.
pub(crate) fn read(read_txn: &dyn ReadTxn) -> Result<AuthState, Error> {
    let auth_row = |key| read_txn.get(Bucket::Auth, key).map_err(Error::Storage);
    let bad = |key, reason: &str| bad_row(Bucket::Auth, key, reason.to_owned());
    let is_enabled = match auth_row(AUTH_ENABLED)? {
        None | Some([0]) => false,
        Some([1]) => true,
        Some(_) => return Err(bad(AUTH_ENABLED, "the value is neither 0 nor 1")),
    };
    let revision = match auth_row(AUTH_REVISION)? {
        None => AuthState::FIRST_REVISION,
        Some(value) => match value.try_into() {
            Ok(bytes) => u64::from_be_bytes(bytes),
            Err(_) => return Err(bad(AUTH_REVISION, "the value is not a number of 8 bytes")),
        },
    };
    let (users, roles) = (users(read_txn)?, roles(read_txn)?);
    // The members of a cluster without an auth revision begin with the first one, as those of etcd.
    let revision = revision.max(AuthState::FIRST_REVISION);
    Ok(AuthState::restore(is_enabled, revision, users, roles))
}

fn users(read_txn: &dyn ReadTxn) -> Result<Vec<(String, User)>, Error> {
    let user = |(key, value): (Bytes, Bytes)| {
        let (name, row) = decode::<UserRow>(Bucket::AuthUsers, &key, value)?;
        let password = (!row.password.is_empty()).then(|| PasswordHash::from_stored(&row.password));
        let user = User {
            password,
            no_password: row.options.is_some_and(|options| options.no_password),
            roles: row
                .roles
                .iter()
                .map(|role| names::from_bytes(role).into_owned())
                .collect(),
        };
        Ok((name, user))
    };
    let rows = rows(read_txn, Bucket::AuthUsers)?;
    rows.into_iter().map(user).collect()
}

fn roles(read_txn: &dyn ReadTxn) -> Result<Vec<(String, UserRole)>, Error> {
    let permission = |row: authpb::Permission| Permission {
        kind: row.perm_type,
        key: row.key,
        range_end: row.range_end,
    };
    let role = |(key, value): (Bytes, Bytes)| {
        let (name, row) = decode::<authpb::Role>(Bucket::AuthRoles, &key, value)?;
        let permissions = row.key_permission.into_iter().map(permission).collect();
        Ok((name, UserRole { permissions }))
    };
    let rows = rows(read_txn, Bucket::AuthRoles)?;
    rows.into_iter().map(role).collect()
}

/// Returns the name and the content of a row.
fn decode<M: Message + Default>(
    bucket: Bucket,
    key: &[u8],
    value: Bytes,
) -> Result<(String, M), Error> {
    let bad = |reason| bad_row(bucket, key, reason);
    let name = names::from_bytes(long_names::of_row(key, &value)).into_owned();
    let row = M::decode(value).map_err(|error| bad(error.to_string()))?;
    Ok((name, row))
}
