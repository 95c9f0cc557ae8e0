//! The state machine. Each entry is applied as one atomic change.

mod install;
mod membership;
mod ranges;
mod requests;
mod summary;
mod users;
mod write;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use ferrod_auth::AuthInfo;
use ferrod_lease::Leases;
use ferrod_mvcc::backend::{Backend, Bucket};
use ferrod_mvcc::{EntryId, Flusher, KeySpace, KeySpaceOptions, View};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{AlarmType, internal_raft_request::Request};
use parking_lot::RwLock;

pub use membership::MemberChange;
pub use summary::Summary;

use crate::recover::{self, Attachments};
use crate::{
    Answer, ApplyResult, Cluster, ClusterLevel, ClusterView, Error, Recipient, authorize, payload,
    quota,
};

/// The leases. Any thread may read them, only the store changes them.
pub type SharedLeases = Arc<RwLock<Leases>>;

/// The decoded payload of a normal entry.
#[derive(Debug, Clone, Default)]
pub struct LogEntry {
    /// The id of the request, for the caller that waits for it.
    pub id: u64,
    /// The user who made the request.
    pub by: AuthInfo,
    /// The request.
    pub request: Option<Request>,
}

/// A request without a user, for which no caller waits.
impl From<Request> for LogEntry {
    fn from(request: Request) -> LogEntry {
        LogEntry {
            request: Some(request),
            ..LogEntry::default()
        }
    }
}

/// The replicated state machine, owned by the apply thread.
///
/// The effect of an entry depends only on the entries before it: not on a clock, a random number or
/// a setting of this member. Entries become visible to readers in batches, by [`Store::publish`].
pub struct Store {
    keyspace: KeySpace,
    leases: SharedLeases,
    cluster: Cluster,
    level: ClusterLevel,
    published: ClusterView,
    /// Whether `cluster` or `level` has changed since it was last published.
    cluster_changed: bool,
}

impl Store {
    /// Opens the store in a backend. Entries after [`Store::applied`] must be applied again.
    ///
    /// # Errors
    /// [`Error::Malformed`] or [`Error::Storage`] if a row is damaged, or the level of the cluster
    /// is not supported.
    pub fn open(
        backend: Arc<dyn Backend>,
        options: KeySpaceOptions,
    ) -> Result<(Store, Flusher), Error> {
        // This comes first, because all other rows may have a new format.
        let level = ClusterLevel::stored(&*backend.read_txn().map_err(Error::Storage)?)?;
        let opened = KeySpace::load(backend.clone(), options);
        let (keyspace, flusher) = opened.map_err(Error::Storage)?;
        let attachments = Attachments::joined(keyspace.attachments(Attachments::visit));
        let read_txn = backend.read_txn().map_err(Error::Storage)?;
        let leases = attachments.leases(&*read_txn)?;
        let cluster = recover::cluster(&*read_txn)?;
        let published = ClusterView::default();
        published.publish(cluster.clone(), level);
        let leases = Arc::new(RwLock::new(leases));
        let store = Store {
            keyspace,
            leases,
            cluster,
            level,
            published,
            cluster_changed: false,
        };
        Ok((store, flusher))
    }

    /// The last applied entry.
    pub fn applied(&self) -> EntryId {
        self.keyspace.applied()
    }

    /// The key space, for its views and its maintenance.
    pub fn keyspace(&mut self) -> &mut KeySpace {
        &mut self.keyspace
    }

    /// The current revision, including changes that are not published yet.
    pub fn revision(&self) -> i64 {
        self.keyspace.revision()
    }

    /// The auth revision, including changes that are not published yet.
    pub fn auth_revision(&self) -> u64 {
        self.cluster.auth.revision()
    }

    /// A handle to the state of the cluster, for any thread.
    pub fn cluster(&self) -> ClusterView {
        self.published.clone()
    }

    /// A handle to the leases, for any thread.
    pub fn leases(&self) -> SharedLeases {
        self.leases.clone()
    }

    /// Decodes the payload of a normal entry.
    ///
    /// # Errors
    /// [`Error::Malformed`] if the payload cannot be decoded, or has a request of an unknown kind.
    /// The member must stop.
    pub fn decode(payload: bytes::Bytes) -> Result<LogEntry, Error> {
        let entry = payload::decode(&payload)?;
        let Some(header) = entry.header else {
            return Ok(LogEntry {
                id: entry.id,
                by: AuthInfo::default(),
                request: entry.request,
            });
        };
        Ok(LogEntry {
            id: header.id,
            by: AuthInfo {
                username: header.username,
                revision: header.auth_revision,
            },
            request: entry.request,
        })
    }

    /// Checks that the payload of a normal entry is not of a newer version. Much faster than
    /// [`Store::decode`] for large ones.
    ///
    /// # Errors
    /// One for which [`Error::is_from_newer_version`] is true.
    pub fn check_known(payload: &bytes::Bytes) -> Result<(), Error> {
        payload::check_kind(payload)?;
        ClusterLevel::in_payload(payload).map_or(Ok(()), ClusterLevel::check_supported)
    }

    /// Makes up for the entry that raises the level to 2, if it is among these applied ones and had
    /// no effect: the member ran a release without levels just then. That release has applied all
    /// later entries correctly, because levels 1 and 2 have the same rules. Call this at a start.
    pub fn restore_skipped_level<'p>(
        &mut self,
        applied: impl IntoIterator<Item = &'p bytes::Bytes>,
    ) {
        const SECOND: ClusterLevel = ClusterLevel(2);
        let raises = |payload| ClusterLevel::in_payload(payload) == Some(SECOND);
        if self.level < SECOND && applied.into_iter().any(raises) {
            self.set_level(SECOND);
            self.publish(self.applied());
        }
    }

    /// The level whose rules hold for the next entry.
    pub fn level(&self) -> ClusterLevel {
        self.level
    }

    /// Raises the level without an entry, because the log is that of an etcd. Never lowers it.
    ///
    /// The level holds from the next entry on, and readers see it at once. It is stored with the
    /// next published state, so no entry that it has held for is durable without it.
    ///
    /// # Panics
    /// If this program does not support the level.
    pub fn adopt_level(&mut self, level: ClusterLevel) {
        assert!(level <= ClusterLevel::SUPPORTED, "unknown level {level}");
        if level > self.level {
            self.set_level(level);
            self.published.publish_level(level);
        }
    }

    /// Whether entries are applied exactly as etcd applies them.
    fn follows_etcd(&self) -> bool {
        self.level >= ClusterLevel::ETCD_PEERS
    }

    /// Applies an entry. A refused request is a normal result, the same on every member.
    ///
    /// # Errors
    /// [`Error::Storage`] if this member's storage fails, [`Error::Malformed`] if the entry raises
    /// the cluster to a level that is not supported, or only etcd can apply it. The member must stop.
    pub fn apply(&mut self, entry: LogEntry) -> Result<ApplyResult, Error> {
        self.apply_for(entry, Recipient::Waiting)
    }

    /// As [`Store::apply`], and reads only the rows that the recipient of the response can take.
    /// The effect of the entry does not depend on the recipient.
    ///
    /// # Errors
    /// As [`Store::apply`].
    pub fn apply_for(
        &mut self,
        entry: LogEntry,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        let LogEntry { id: _, by, request } = entry;
        let Some(request) = request else {
            return Ok(ApplyResult::answer(Answer::Stored));
        };
        if let Some(writes) = self.without_ranges(&request) {
            return self.txn_as_in_3_6(&by, request, writes, recipient);
        }
        self.apply_request(&by, request, recipient)
    }

    /// Checks the alarms and the rights of the user, and applies a request that they allow.
    fn apply_request(
        &mut self,
        by: &AuthInfo,
        request: Request,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        if let Some(error) = self.forbidden(&request) {
            return Ok(ApplyResult::refused(error));
        }
        if self.cluster.auth.is_enabled()
            && let Err(error) = self.authorize(by, &request)
        {
            return Ok(ApplyResult::refused(authorize::api_error(error)));
        }
        let cost = cost(&request);
        match self.carry_out(by, request, recipient) {
            Err(Error::Refused(error)) => Ok(ApplyResult::refused(error)),
            Ok(applied) => Ok(ApplyResult { cost, ..applied }),
            Err(error) => Err(error),
        }
    }

    fn authorize(&self, by: &AuthInfo, request: &Request) -> Result<(), ferrod_auth::Error> {
        let (requester, leases) = (self.cluster.auth.requester(by), self.leases.read());
        if !self.follows_etcd() {
            return authorize::entry(&requester, &leases, request);
        }
        let requester = match self.cluster.is_3_5_or_3_6() {
            true => requester.as_in_etcd_3_6(),
            false => requester.as_in_etcd(),
        };
        authorize::entry_as_in_etcd(&requester, &leases, request)
    }

    /// Applies a request that its user may make.
    fn carry_out(
        &mut self,
        by: &AuthInfo,
        request: Request,
        recipient: Recipient,
    ) -> Result<ApplyResult, Error> {
        match request {
            Request::Put(r) => self.put(&r, recipient),
            Request::DeleteRange(r) => self.delete_range(&r, recipient),
            Request::Txn(r) => self.txn(&r, recipient),
            Request::Compaction(r) => self.compact(&r),
            Request::LeaseGrant(r) => self.lease_grant(&r),
            Request::LeaseRevoke(r) => self.lease_revoke(&r),
            Request::LeaseCheckpoint(r) => match ClusterLevel::in_request(&r) {
                Some(level) => self.raise_level(level),
                None => self.lease_checkpoint(&r),
            },
            Request::Alarm(r) => Ok(self.alarm(&r)),
            Request::ClusterVersionSet(r) => self.set_cluster_version(r),
            Request::ClusterMemberAttrSet(r) => self.set_member_attributes(r),
            Request::AuthEnable(_) => self.enable_auth(),
            Request::AuthDisable(_) => self.disable_auth(),
            Request::AuthStatus(_) => self.auth_status(),
            Request::Authenticate(r) => self.authenticate(by, r),
            Request::AuthUserAdd(r) => self.add_user(&r),
            Request::AuthUserDelete(r) => self.delete_user(r),
            Request::AuthUserGet(r) => self.get_user(&r),
            Request::AuthUserChangePassword(r) => self.change_password(r),
            Request::AuthUserGrantRole(r) => self.grant_role(&r),
            Request::AuthUserRevokeRole(r) => self.revoke_role(&r),
            Request::AuthUserList(_) => self.list_users(),
            Request::AuthRoleList(_) => self.list_roles(),
            Request::AuthRoleAdd(r) => self.add_role(&r),
            Request::AuthRoleDelete(r) => self.delete_role(&r),
            Request::AuthRoleGet(r) => self.get_role(&r),
            Request::AuthRoleGrantPermission(r) => self.grant_permission(r),
            Request::AuthRoleRevokePermission(r) => self.revoke_permission(&r),
            Request::DowngradeInfoSet(r) => self.set_downgrade(r),
            // Has no effect in etcd either: its tests use it to make a log that earlier versions
            // cannot read.
            Request::DowngradeVersionTest(_) => Ok(ApplyResult::answer(Answer::Stored)),
            // This version never proposes it. A member of a later version might, and then all
            // members of this one refuse alike.
            Request::Range(_) => Err(ApiError::NotCapable.into()),
        }
    }

    /// The error if a raised alarm forbids the request. `CORRUPT` takes precedence over `NOSPACE`.
    fn forbidden(&self, request: &Request) -> Option<ApiError> {
        let alarms = &self.cluster.alarms;
        let touches_data = matches!(
            request,
            Request::Range(_)
                | Request::Put(_)
                | Request::DeleteRange(_)
                | Request::Txn(_)
                | Request::Compaction(_)
                | Request::LeaseGrant(_)
                | Request::LeaseRevoke(_)
        );
        if touches_data && alarms.is_raised(AlarmType::Corrupt) {
            return Some(ApiError::Corrupt);
        }
        (cost(request) > 0 && alarms.is_raised(AlarmType::Nospace)).then_some(ApiError::NoSpace)
    }

    /// Makes all applied entries visible to readers. `applied` is the last one.
    pub fn publish(&mut self, applied: EntryId) -> Arc<View> {
        if std::mem::take(&mut self.cluster_changed) {
            self.published.publish(self.cluster.clone(), self.level);
        }
        self.keyspace.publish(applied)
    }

    fn put_meta(&mut self, key: &[u8], value: bytes::Bytes) {
        self.keyspace.put_row(Bucket::Meta, key, value);
    }
}

/// Bytes that a request counts for against the quota; zero if it stores nothing.
pub(crate) fn cost(request: &Request) -> u64 {
    match request {
        Request::Put(put) => quota::put_cost(put),
        Request::Txn(txn) => quota::txn_cost(txn),
        Request::LeaseGrant(_) => quota::LEASE_COST_BYTES,
        _ => 0,
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store")
            .field("applied", &self.applied())
            .finish_non_exhaustive()
    }
}
