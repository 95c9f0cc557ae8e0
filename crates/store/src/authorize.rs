//! Checks the rights of users.
//!
//! [`entry`] checks each request in the log before it changes anything, and the result is the same
//! on every member. The `match` has no `_` arm, so a new kind of request does not compile before it
//! has a check. [`entry_as_in_etcd`] takes its place from
//! [`ClusterLevel::ETCD_PEERS`](crate::ClusterLevel::ETCD_PEERS) on. The other functions check
//! reads, which do not go through the log.
//!
//! They see everything that a request can reach: previous values, comparisons, both branches of a
//! transaction and of all nested ones, and keys that are attached to a lease.

use ferrod_auth::{Error, KeyAccess, Requester};
use ferrod_lease::{LeaseId, Leases};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest, request_op,
};

/// Checks a request in the log.
#[doc(hidden)]
pub fn entry(requester: &Requester<'_>, leases: &Leases, request: &Request) -> Result<(), Error> {
    match request {
        Request::Range(r) => range(requester, r),
        Request::Put(r) => put(requester, leases, r),
        Request::DeleteRange(r) => delete_range(requester, r),
        Request::Txn(r) => txn(requester, leases, r),
        Request::LeaseGrant(_) => requester.check_known(),
        Request::LeaseRevoke(r) => {
            attached_keys(requester, leases, LeaseId(r.id), KeyAccess::Write)
        }
        Request::Alarm(r) if r.action == AlarmAction::Get as i32 => requester.check_known(),
        Request::AuthStatus(_) | Request::Authenticate(_) => Ok(()),
        Request::AuthUserGet(r) if requester.is(&r.name) => Ok(()),
        Request::AuthRoleGet(r) if requester.has_role(&r.role) => Ok(()),
        // Members propose some of these by themselves, with the rights of `root`.
        Request::Compaction(_)
        | Request::LeaseCheckpoint(_)
        | Request::Alarm(_)
        | Request::ClusterVersionSet(_)
        | Request::ClusterMemberAttrSet(_)
        | Request::DowngradeInfoSet(_)
        | Request::DowngradeVersionTest(_)
        | Request::AuthEnable(_)
        | Request::AuthDisable(_)
        | Request::AuthUserAdd(_)
        | Request::AuthUserDelete(_)
        | Request::AuthUserGet(_)
        | Request::AuthUserChangePassword(_)
        | Request::AuthUserGrantRole(_)
        | Request::AuthUserRevokeRole(_)
        | Request::AuthUserList(_)
        | Request::AuthRoleList(_)
        | Request::AuthRoleAdd(_)
        | Request::AuthRoleDelete(_)
        | Request::AuthRoleGet(_)
        | Request::AuthRoleGrantPermission(_)
        | Request::AuthRoleRevokePermission(_) => requester.check_root(),
    }
}

/// Checks a request in the log as etcd does: only keys, the keys of leases, and users and roles need
/// rights there. The proposer checks all else, because etcd's own requests have no user.
pub(crate) fn entry_as_in_etcd(
    requester: &Requester<'_>,
    leases: &Leases,
    request: &Request,
) -> Result<(), Error> {
    match request {
        Request::Txn(r) => txn_keys(requester, leases, r),
        Request::LeaseRevoke(r) => lease_keys(requester, leases, LeaseId(r.id), KeyAccess::Write),
        Request::Compaction(_)
        | Request::LeaseGrant(_)
        | Request::LeaseCheckpoint(_)
        | Request::Alarm(_)
        | Request::ClusterVersionSet(_)
        | Request::ClusterMemberAttrSet(_)
        | Request::DowngradeInfoSet(_)
        | Request::DowngradeVersionTest(_) => Ok(()),
        _ => entry(requester, leases, request),
    }
}

/// Checks a range.
///
/// # Errors
/// Those of [`Requester::check_keys`].
pub fn range(requester: &Requester<'_>, request: &RangeRequest) -> Result<(), Error> {
    requester.check_keys(KeyAccess::Read, &request.key, &request.range_end)
}

/// Checks a transaction: all of its comparisons, and the operations of both branches, regardless of
/// which one will run.
///
/// # Errors
/// Those of [`Requester::check_keys`].
pub fn txn(requester: &Requester<'_>, leases: &Leases, request: &TxnRequest) -> Result<(), Error> {
    // Even an empty transaction needs a user.
    requester.check_known()?;
    txn_keys(requester, leases, request)
}

fn txn_keys(requester: &Requester<'_>, leases: &Leases, request: &TxnRequest) -> Result<(), Error> {
    for compare in &request.compare {
        requester.check_keys(KeyAccess::Read, &compare.key, &compare.range_end)?;
    }
    for op in request.success.iter().chain(&request.failure) {
        match &op.request {
            Some(request_op::Request::RequestRange(r)) => range(requester, r)?,
            Some(request_op::Request::RequestPut(r)) => put(requester, leases, r)?,
            Some(request_op::Request::RequestDeleteRange(r)) => delete_range(requester, r)?,
            Some(request_op::Request::RequestTxn(r)) => txn_keys(requester, leases, r)?,
            None => {}
        }
    }
    Ok(())
}

/// Checks the access to all keys that are attached to a lease, because keeping a lease alive or
/// revoking it also affects its keys. A lease that does not exist has no keys.
///
/// # Errors
/// Those of [`Requester::check_keys`].
pub fn attached_keys(
    requester: &Requester<'_>,
    leases: &Leases,
    id: LeaseId,
    access: KeyAccess,
) -> Result<(), Error> {
    requester.check_known()?;
    lease_keys(requester, leases, id, access)
}

fn lease_keys(
    requester: &Requester<'_>,
    leases: &Leases,
    id: LeaseId,
    access: KeyAccess,
) -> Result<(), Error> {
    let Some(lease) = leases.get(id) else {
        return Ok(());
    };
    if lease.key_count() == 0 || requester.check_root().is_ok() {
        return Ok(());
    }
    // A lease can have thousands of keys, and a transaction thousands of puts with it.
    requester.check_each_found(access, |low| lease.keys_from(low).next())
}

fn put(requester: &Requester<'_>, leases: &Leases, request: &PutRequest) -> Result<(), Error> {
    requester.check_keys(KeyAccess::Write, &request.key, b"")?;
    if request.lease != 0 {
        attached_keys(requester, leases, LeaseId(request.lease), KeyAccess::Write)?;
    }
    if request.prev_kv {
        requester.check_keys(KeyAccess::Read, &request.key, b"")?;
    }
    Ok(())
}

fn delete_range(requester: &Requester<'_>, request: &DeleteRangeRequest) -> Result<(), Error> {
    requester.check_keys(KeyAccess::Write, &request.key, &request.range_end)?;
    if request.prev_kv {
        requester.check_keys(KeyAccess::Read, &request.key, &request.range_end)?;
    }
    Ok(())
}

/// etcd's error for the client.
#[must_use]
pub fn api_error(error: Error) -> ApiError {
    match error {
        Error::UserNameEmpty => ApiError::UserNameIsEmpty,
        Error::UserExists => ApiError::UserNameAlreadyExists,
        Error::UserNotFound => ApiError::UserNameNotFound,
        Error::RoleNameEmpty => ApiError::RoleNameIsEmpty,
        Error::RoleExists => ApiError::RoleNameAlreadyExists,
        Error::RoleNotFound => ApiError::RoleNameNotFound,
        Error::RoleNotGranted => ApiError::RoleNotGranted,
        Error::PermissionNotGranted => ApiError::PermissionNotGranted,
        Error::InvalidManagement => ApiError::InvalidAuthManagement,
        Error::RootUserMissing => ApiError::RootUserNotExist,
        Error::RootRoleMissing => ApiError::RootRoleNotExist,
        Error::NotEnabled => ApiError::AuthNotEnabled,
        Error::OldRevision => ApiError::AuthOldRevision,
        Error::PermissionDenied => ApiError::PermissionDenied,
        Error::InvalidToken => ApiError::InvalidAuthToken,
        // etcd has its own texts for the last three, but only the member that receives a password
        // or token finds out about them.
        Error::AuthenticationFailed
        | Error::NoPasswordUser
        | Error::PasswordTooLong
        | Error::VerifyOnlyKey => ApiError::AuthFailed,
    }
}
