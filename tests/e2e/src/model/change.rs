//! What a client can ask for, and how it is drawn and sent.

use anyhow::{Result, bail};
use bytes::Bytes;
use ferrod_client::proto::authpb::{Permission, permission};
use ferrod_client::proto::{AuthUserAddRequest, CompactionRequest, PutRequest, RequestOp};
use ferrod_client::txn::{self, CompareResult, Txn};
use ferrod_client::{Client, Error, KeyRange};
use ferrod_harness::users::password_of;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::request_op::Request;

use super::Model;

pub(crate) const ROOT: &str = "root";
/// A user without rights.
pub(crate) const OUTSIDER: &str = "outsider";
/// A lease with this time to live does not end during a test.
pub(crate) const LONG_TTL: i64 = 100_000;
const KEYS: u32 = 40;
/// No lease has this id.
const NO_LEASE: i64 = 1 << 40;

/// A change of keys.
#[derive(Debug, Clone)]
pub(crate) enum Write {
    Put(PutRequest),
    /// From the first key to before the second.
    Delete(Bytes, Bytes),
}

/// One request.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    Write(Write),
    /// The first list if the version of the key is above this one, else the second.
    Txn(Bytes, i64, [Vec<Write>; 2]),
    /// Id and time to live.
    Grant(i64, i64),
    Revoke(i64),
    Compact(i64),
    AddUser(String),
    DeleteUser(String),
    AddRole(String),
    DeleteRole(String),
    /// User and role.
    GrantRole(String, String),
    Permit(String, Permission),
    SetAuth(bool),
    /// A put with a lease that does not exist. It is refused when it is applied.
    PutWithoutLease,
    /// A put of [`OUTSIDER`] while authentication is enabled, which is refused too.
    PutWithoutRight,
}

impl Change {
    /// A request that makes sense in this state. `serial` has not been used before.
    pub(crate) fn draw(rng: &mut fastrand::Rng, model: &Model, serial: i64) -> Change {
        let is_drawn = |name: &&String| ![ROOT, OUTSIDER].contains(&name.as_str());
        let users: Vec<_> = model.users.keys().filter(is_drawn).cloned().collect();
        let roles: Vec<_> = model.roles.keys().filter(is_drawn).cloned().collect();
        let (user, role) = (rng.choice(users), rng.choice(roles));
        let lease = rng.choice(model.leases.keys().copied());
        let oldest = model.compacted.unwrap_or(0) + 1;
        match (rng.u32(..100), user, role, lease) {
            (0..10, ..) => {
                let low = rng.u32(..KEYS);
                let count = if rng.u8(..4) == 0 { 6 } else { 1 };
                Change::Write(Write::Delete(key(low), key(low + count)))
            }
            (10..28, ..) => {
                let lists = [(); 2].map(|()| writes(rng, model));
                Change::Txn(key(rng.u32(..KEYS)), rng.i64(0..3), lists)
            }
            (28..33, ..) => Change::Grant(serial, LONG_TTL + serial),
            (33..37, _, _, Some(lease)) => Change::Revoke(lease),
            (37..39, ..) if oldest <= model.revision => {
                Change::Compact(rng.i64(oldest..=model.revision))
            }
            (39..42, ..) => Change::AddUser(format!("user-{serial}")),
            (42, Some(user), ..) => Change::DeleteUser(user),
            (43..46, ..) => Change::AddRole(format!("role-{serial}")),
            (46, _, Some(role), _) => Change::DeleteRole(role),
            (47..50, Some(user), Some(role), _) if !model.users[&user].contains(&role) => {
                Change::GrantRole(user, role)
            }
            (50..52, _, Some(role), _) => {
                let permission = Permission {
                    perm_type: permission::Type::Readwrite as i32,
                    key: format!("permitted/{serial}").into(),
                    range_end: Bytes::new(),
                };
                Change::Permit(role, permission)
            }
            (52..55, ..) => Change::SetAuth(!model.has_auth),
            (55..57, ..) => Change::PutWithoutLease,
            (57..63, ..) if model.has_auth => Change::PutWithoutRight,
            _ => Change::Write(Write::Put(put(rng.u32(..KEYS), rng, model))),
        }
    }

    /// Sends it, and checks that it is refused only if it must be.
    pub(crate) async fn send(self, client: &Client) -> Result<()> {
        match self {
            Change::Write(Write::Put(put)) => drop(client.put_request(put).await?),
            Change::Write(Write::Delete(low, high)) => {
                client.delete(KeyRange::between(low, high)).await?;
            }
            Change::Txn(key, version, lists) => {
                let [then, otherwise] = lists.map(|list| list.into_iter().map(operation));
                let when = Txn::when([txn::version(key, CompareResult::Greater, version)]);
                client.txn(when.then(then).otherwise(otherwise)).await?;
            }
            Change::Grant(id, ttl) => drop(client.lease_grant(ttl, id).await?),
            Change::Revoke(id) => {
                client.lease_revoke(id).await?;
            }
            Change::Compact(revision) => {
                let physical = revision % 2 == 0;
                (client.compact(CompactionRequest { revision, physical })).await?;
            }
            Change::AddUser(name) => {
                let request = AuthUserAddRequest {
                    password: password_of(&name),
                    name,
                    ..AuthUserAddRequest::default()
                };
                client.user_add(request).await?;
            }
            Change::DeleteUser(name) => {
                client.user_delete(name).await?;
            }
            Change::AddRole(name) => {
                client.role_add(name).await?;
            }
            Change::DeleteRole(name) => {
                client.role_delete(name).await?;
            }
            Change::GrantRole(user, role) => {
                client.user_grant_role(user, role).await?;
            }
            Change::Permit(role, permission) => {
                client.role_grant_permission(role, permission).await?;
            }
            Change::SetAuth(true) => {
                client.auth_enable().await?;
            }
            Change::SetAuth(false) => {
                client.auth_disable().await?;
            }
            Change::PutWithoutLease => {
                let request = PutRequest {
                    key: key(0),
                    lease: NO_LEASE,
                    ..PutRequest::default()
                };
                refused(client.put_request(request).await, ApiError::LeaseNotFound)?;
            }
            Change::PutWithoutRight => {
                refused(client.put(key(0), "").await, ApiError::PermissionDenied)?;
            }
        }
        Ok(())
    }
}

fn refused<T: std::fmt::Debug>(answer: Result<T, Error>, wanted: ApiError) -> Result<()> {
    match answer {
        Err(error) if error.api() == Some(wanted) => Ok(()),
        other => bail!("{other:?} instead of {wanted}"),
    }
}

fn key(number: u32) -> Bytes {
    format!("/registry/{number:02}").into()
}

fn put(number: u32, rng: &mut fastrand::Rng, model: &Model) -> PutRequest {
    // The long ones are stored compressed.
    let value = match rng.u8(..10) {
        0 => vec![rng.u8(..); rng.usize(1000..4000)],
        _ => (0..rng.usize(..400)).map(|_| rng.u8(..)).collect(),
    };
    let lease = rng.choice(model.leases.keys().copied());
    PutRequest {
        key: key(number),
        value: value.into(),
        lease: lease.filter(|_| rng.u8(..3) == 0).unwrap_or(0),
        ..PutRequest::default()
    }
}

/// A transaction may change a key only once.
fn writes(rng: &mut fastrand::Rng, model: &Model) -> Vec<Write> {
    let mut numbers: Vec<u32> = (0..KEYS).collect();
    rng.shuffle(&mut numbers);
    numbers.truncate(rng.usize(..5));
    let write = |number| match rng.u8(..3) {
        0 => Write::Delete(key(number), key(number + 1)),
        _ => Write::Put(put(number, rng, model)),
    };
    numbers.into_iter().map(write).collect()
}

fn operation(write: Write) -> RequestOp {
    match write {
        Write::Put(put) => RequestOp {
            request: Some(Request::RequestPut(put)),
        },
        Write::Delete(low, high) => txn::delete(KeyRange::between(low, high)),
    }
}
