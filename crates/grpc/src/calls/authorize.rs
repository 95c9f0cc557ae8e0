//! Checks that a call has a valid user and the rights that it needs.
//!
//! [`Need::of`] has a row for each RPC. Rights that depend on the content of a request are checked
//! by `ferrod_store::authorize`: for reads after they have waited for their read index, and for
//! what goes through the log when it is applied. Compactions, alarms and downgrades are not checked
//! then, so their handlers call [`Call::confirm_root`].

use ferrod_auth::{AuthInfo, Error, KeyAccess, Requester};
use ferrod_metrics::Rpc;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::RangeRequest;
use ferrod_requests::RequestError;
use tonic::Status;

use super::credentials::FoundUser;
use super::dispatch::Call;
use super::status;
use ferrod_engine::Engine;

/// The rights that a call needs, regardless of the content of its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    /// Nothing. The token is ignored.
    Nothing,
    /// No user, but a token must be valid if there is one.
    NoBadToken,
    /// Each message on the stream is checked separately, and refused without ending the stream.
    ByMessage,
    /// Any user.
    User,
    /// A user with the role `root`.
    Root,
}

impl Need {
    /// There is no `_` arm, so that a new RPC does not compile before it has its required rights.
    fn of(rpc: Rpc) -> Need {
        match rpc {
            Rpc::Authenticate | Rpc::HealthCheck | Rpc::HealthList | Rpc::HealthWatch => {
                Need::Nothing
            }
            // Locks and elections consist of other calls, which are checked separately.
            Rpc::Lock
            | Rpc::Unlock
            | Rpc::ElectionCampaign
            | Rpc::ElectionProclaim
            | Rpc::ElectionLeader
            | Rpc::ElectionResign
            | Rpc::ElectionObserve => Need::Nothing,
            Rpc::AuthStatus => Need::NoBadToken,
            Rpc::Watch => Need::ByMessage,
            Rpc::MemberList | Rpc::Status => Need::User,
            // These also need rights to keys.
            Rpc::Range
            | Rpc::RangeStream
            | Rpc::Put
            | Rpc::DeleteRange
            | Rpc::Txn
            | Rpc::LeaseGrant
            | Rpc::LeaseRevoke
            | Rpc::LeaseKeepAlive
            | Rpc::LeaseTimeToLive
            | Rpc::LeaseLeases => Need::User,
            // Most of these need the role `root`. The check is made later, because this member may
            // not know all users yet.
            Rpc::Compact
            | Rpc::Alarm
            | Rpc::AuthEnable
            | Rpc::AuthDisable
            | Rpc::UserAdd
            | Rpc::UserGet
            | Rpc::UserList
            | Rpc::UserDelete
            | Rpc::UserChangePassword
            | Rpc::UserGrantRole
            | Rpc::UserRevokeRole
            | Rpc::RoleAdd
            | Rpc::RoleGet
            | Rpc::RoleList
            | Rpc::RoleDelete
            | Rpc::RoleGrantPermission
            | Rpc::RoleRevokePermission => Need::User,
            Rpc::MemberAdd
            | Rpc::MemberRemove
            | Rpc::MemberUpdate
            | Rpc::MemberPromote
            | Rpc::Defragment
            | Rpc::Hash
            | Rpc::HashKv
            | Rpc::MoveLeader
            | Rpc::Downgrade
            | Rpc::Snapshot => Need::Root,
        }
    }
}

impl Call {
    /// Checks the rights that the call needs regardless of the content of its request, and
    /// remembers its user.
    ///
    /// # Errors
    /// Those of etcd for a missing user, an invalid token or a missing right.
    pub(super) async fn authorize(&mut self) -> Result<(), Status> {
        let need = Need::of(self.rpc);
        if need == Need::Nothing || !self.worker.engine.cluster.auth_version().0 {
            return Ok(());
        }
        let found = self.find_user().await;
        if need == Need::ByMessage {
            // Only the wait matters: each message looks up its user again.
            return Ok(());
        }
        self.user = found?;
        if need == Need::User && self.user.is_known() {
            // This is the usual case, and needs no look at the users.
            return Ok(());
        }
        judge(&self.worker.engine, &self.user, |user| match need {
            Need::Nothing | Need::NoBadToken | Need::ByMessage => Ok(()),
            Need::User => user.check_known(),
            Need::Root => user.check_root(),
        })
    }

    /// Checks that the user has the role `root` in the newest state of the cluster. This member may
    /// not even know yet that authentication is enabled.
    ///
    /// # Errors
    /// Those of [`Call::authorize`], or an error of waiting.
    pub(super) async fn confirm_root(&self) -> Result<(), Status> {
        let engine = &self.worker.engine;
        engine.barrier_across_leaders(self.options.timeout).await?;
        judge(engine, &self.find_user().await?, |user| user.check_root())
    }

    /// Finds the user of the call as of now. If the token is not known here yet, waits until this
    /// member has applied what others know.
    ///
    /// # Errors
    /// `invalid auth token`, or an error of waiting.
    pub(super) async fn find_user(&self) -> Result<AuthInfo, RequestError> {
        let engine = &self.worker.engine;
        let user = match self.credentials.find_user(engine) {
            FoundUser::Known(user) => user,
            FoundUser::Refused => return Err(ApiError::InvalidAuthToken.into()),
            FoundUser::Later => {
                Box::pin(self.worker.barrier(self.options.timeout)).await?;
                self.credentials.user_now(engine)?
            }
        };
        if let Some(audited) = &self.audited
            && !user.username.is_empty()
        {
            audited.set_user(user.username.as_str().into());
        }
        Ok(user)
    }

    /// Checks the rights for a read, as of now.
    ///
    /// # Errors
    /// Those of [`Call::find_user`] and of `check`.
    pub(super) async fn begin_read(
        &self,
        check: impl FnOnce(&Requester<'_>) -> Result<(), Error>,
    ) -> Result<ReadRight, Status> {
        let user = self.find_user().await?;
        judge(&self.worker.engine, &user, check)?;
        Ok(ReadRight(user))
    }
}

/// The right to read, which must be confirmed after the read: it may have been revoked before the
/// state that was read.
#[must_use]
pub(super) struct ReadRight(AuthInfo);

impl ReadRight {
    /// Checks that users and roles are still the same.
    ///
    /// # Errors
    /// `revision of auth store is old`. The client may try again.
    pub(super) fn confirm(&self, engine: &Engine) -> Result<(), Status> {
        judge(engine, &self.0, |user| user.check_unchanged())
    }

    /// For each read of a stream. The stream continues after changes of users and roles, as long as
    /// the user may still read the range.
    ///
    /// # Errors
    /// `permission denied`.
    pub(super) fn confirm_range(
        &self,
        engine: &Engine,
        request: &RangeRequest,
    ) -> Result<(), Status> {
        judge(engine, &self.0, |user| {
            user.check_rights(KeyAccess::Read, &request.key, &request.range_end)
        })
    }
}

/// Checks a user with the applied users and roles.
///
/// # Errors
/// Those of `check`.
pub(super) fn judge(
    engine: &Engine,
    user: &AuthInfo,
    check: impl FnOnce(&Requester<'_>) -> Result<(), Error>,
) -> Result<(), Status> {
    if !engine.cluster.auth_version().0 {
        return Ok(());
    }
    let cluster = engine.cluster.load();
    check(&cluster.auth.requester(user)).map_err(status::of_auth)
}
