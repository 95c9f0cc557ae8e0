//! The calls of etcd's v3 API that this crate needs.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::SystemTime;

use bytes::Bytes;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
    MemberAddRequest, MemberAddResponse, MemberListResponse, MemberRemoveRequest,
    MemberUpdateRequest, RangeRequest, RangeResponse, TxnRequest, TxnResponse, WatchCreateRequest,
    WatchResponse,
};
use ferrod_proto::{ApiError, Code};
use futures_util::{Stream, StreamExt, stream};

/// Maximum number of leases whose remaining time is requested at the same time.
const CONCURRENT_MAX: usize = 16;

/// The responses of a watch. The events of a revision are in one response. The stream ends when the
/// watch does.
pub type WatchResponseStream = Pin<Box<dyn Stream<Item = WatchResponse> + Send>>;

/// Makes calls of etcd's v3 API with the rights of the client that sent an HTTP request.
pub trait V3Calls: Clone + Send + Sync + 'static {
    /// Makes the same calls, of which the client need not have the right to all: if one is denied,
    /// the request continues without it. So this is no refusal that the audit log should tell.
    #[must_use]
    fn tentative(&self) -> Self;

    /// `KV.Range`.
    fn range(
        &self,
        request: RangeRequest,
    ) -> impl Future<Output = Result<RangeResponse, CallError>> + Send;

    /// `KV.Txn`.
    fn txn(
        &self,
        request: TxnRequest,
    ) -> impl Future<Output = Result<TxnResponse, CallError>> + Send;

    /// `Watch.Watch` with a single watcher.
    fn watch(
        &self,
        request: WatchCreateRequest,
    ) -> impl Future<Output = Result<WatchResponseStream, CallError>> + Send;

    /// `Lease.LeaseGrant`.
    fn grant(
        &self,
        request: LeaseGrantRequest,
    ) -> impl Future<Output = Result<LeaseGrantResponse, CallError>> + Send;

    /// Is called before a lease is granted for this key, which is written next.
    fn prepare_grant(&self, _key: Bytes) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Renews a lease once. Returns its TTL, or 0 if it does not exist.
    fn renew(&self, lease: i64) -> impl Future<Output = Result<i64, CallError>> + Send;

    /// `Lease.LeaseRevoke`.
    fn revoke(&self, lease: i64) -> impl Future<Output = Result<(), CallError>> + Send;

    /// `Lease.LeaseTimeToLive`.
    fn time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> impl Future<Output = Result<LeaseTimeToLiveResponse, CallError>> + Send;

    /// Chooses the id of the lease for a TTL; 0 leaves that to [`V3Calls::grant`].
    fn new_lease_id(&self, _ttl: i64, _is_refresh: bool) -> i64 {
        0
    }

    /// Whether [`V3Calls::new_lease_id`] has chosen this id for a refresh. Clients that wait are
    /// not told when a key only gets such a lease.
    fn is_of_refresh(&self, _lease: i64) -> bool {
        false
    }

    /// The seconds that leases have left, of which one that has begun counts. Only the leader knows
    /// them. Without one, they are missing, so that a read of this member's state does not wait.
    fn seconds_left(&self, leases: Vec<i64>) -> impl Future<Output = BTreeMap<i64, i64>> + Send {
        let ask = move |id| async move {
            if self.member().leader == 0 {
                return None;
            }
            let request = LeaseTimeToLiveRequest { id, keys: false };
            let found = self.time_to_live(request).await.ok()?;
            (found.ttl >= 0).then_some((id, (found.ttl + 1).min(found.granted_ttl)))
        };
        let found = stream::iter(leases).map(ask).buffered(CONCURRENT_MAX);
        found.filter_map(std::future::ready).collect()
    }

    /// Whether the end of this lease has deleted its keys at this revision. The history does not
    /// know that, so by default it is assumed for each lease that has ended.
    fn has_expired(&self, lease: i64, _revision: i64) -> impl Future<Output = bool> + Send {
        let request = LeaseTimeToLiveRequest {
            id: lease,
            keys: false,
        };
        async move { matches!(self.time_to_live(request).await, Ok(found) if found.ttl < 0) }
    }

    /// Whether clients need a user.
    fn is_auth_enabled(&self) -> bool {
        false
    }

    /// `Cluster.MemberList`, from the state of this member.
    fn members(&self) -> impl Future<Output = Result<MemberListResponse, CallError>> + Send;

    /// `Cluster.MemberAdd`.
    fn add_member(
        &self,
        request: MemberAddRequest,
    ) -> impl Future<Output = Result<MemberAddResponse, CallError>> + Send;

    /// `Cluster.MemberUpdate`.
    fn update_member(
        &self,
        request: MemberUpdateRequest,
    ) -> impl Future<Output = Result<(), CallError>> + Send;

    /// `Cluster.MemberRemove`.
    fn remove_member(
        &self,
        request: MemberRemoveRequest,
    ) -> impl Future<Output = Result<(), CallError>> + Send;

    /// Converts about `bytes` of data, where other clients do not wait if it takes long.
    ///
    /// # Errors
    /// If the member stops.
    fn convert<R: Send + 'static>(
        &self,
        bytes: usize,
        conversion: impl FnOnce() -> R + Send + 'static,
    ) -> impl Future<Output = Result<R, CallError>> + Send;

    /// The state of this member, without any call.
    fn member(&self) -> MemberState;
}

/// The state of the member that answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberState {
    /// Id of the cluster.
    pub cluster_id: u64,
    /// Id of this member.
    pub member_id: u64,
    /// Id of the leader; 0 if there is none.
    pub leader: u64,
    /// Applied index of the log.
    pub raft_index: u64,
    /// Current term.
    pub raft_term: u64,
    /// Revision of this member's key space.
    pub revision: i64,
    /// The last compacted revision, which can still be read.
    pub compacted: i64,
    /// The wall clock.
    pub now: SystemTime,
}

/// The error of a call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct CallError {
    /// The code of its gRPC status.
    pub code: Code,
    /// The message of its gRPC status.
    pub text: String,
}

impl CallError {
    pub(crate) fn is(&self, error: ApiError) -> bool {
        self.text == error.text()
    }

    /// Whether the client may not do this. With other keys it may be allowed.
    pub(crate) fn is_denied(&self) -> bool {
        self.code == Code::PermissionDenied
    }

    /// Whether the request is too large for the log, or even for a message.
    pub(crate) fn is_too_large(&self) -> bool {
        self.is(ApiError::RequestTooLarge) || self.text.starts_with("grpc: received message larger")
    }

    /// Whether a write has certainly had no effect.
    pub(crate) fn is_refusal(&self) -> bool {
        self.is_denied()
            || self.is_too_large()
            || self.code == Code::InvalidArgument
            || self.is(ApiError::TooManyRequests)
            || self.is_over_quota()
    }

    /// Whether the quota of a prefix or of the memory is exceeded.
    pub(crate) fn is_over_quota(&self) -> bool {
        self.code == Code::ResourceExhausted && self.text.contains(" quota exceeded: ")
    }

    /// Whether the client must log in first.
    pub(crate) fn is_unauthenticated(&self) -> bool {
        self.code == Code::Unauthenticated
            || self.is(ApiError::UserNameIsEmpty)
            || self.is(ApiError::AuthFailed)
    }
}

impl From<ApiError> for CallError {
    fn from(error: ApiError) -> CallError {
        CallError {
            code: error.wire_code(),
            text: error.text().to_owned(),
        }
    }
}
