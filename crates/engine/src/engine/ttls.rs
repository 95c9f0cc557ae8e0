//! The leases behind the TTLs of `/v2`. They are [`dated`], so a change of leader does not extend
//! them, and they belong to their keys, so they end when they have none left.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ferrod_env::Random;
use ferrod_lease::{LeaseId, Ttl, dated};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::LeaseRevokeRequest;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::peer::{
    PeerResponse, TimesToLiveRequest, TimesToLiveResponse, peer_request, peer_response,
};
use ferrod_replica::CompletionQueue;
use ferrod_requests::RequestError;
use ferrod_store::ClusterLevel;
use futures_util::{StreamExt, stream};

use super::{Engine, WrittenKeys};

/// Limit of the leases in one request to the leader.
const ASKED_MAX: usize = 10_000;
/// Limit of the requests at a time, to a leader that takes only one lease in each.
const CONCURRENT_MAX: usize = 16;
/// Limit of the leases that one write revokes at a time.
const REVOKED_MAX: usize = 100;
/// How long the response to a write waits for that.
const REVOKE_PATIENCE: Duration = Duration::from_secs(1);

impl Engine {
    /// Returns the id for the lease of a TTL, which is not in use.
    pub fn new_dated_lease_id(&self, ttl: i64, flag: bool) -> LeaseId {
        // A longer one is refused when it is granted.
        let ttl = Ttl::new(ttl, self.limits.lease_ttl_min).unwrap_or(Ttl::MAX);
        loop {
            let id = dated::new_id(self.random.next_u64(), ttl, self.unix_seconds(), flag);
            if self.leases.read().get(id).is_none() {
                return id;
            }
        }
    }

    /// The seconds that leases have left, of which one that has begun counts. Those that have ended
    /// are missing, and all are while there is no leader.
    pub async fn seconds_left(&self, leases: &[i64]) -> BTreeMap<i64, i64> {
        let mut found = BTreeMap::new();
        for leases in leases.chunks(ASKED_MAX) {
            let seconds = match self.seconds_left_at_leader(leases).await {
                Ok(seconds) => seconds,
                // The leader may be of a release that does not know this request.
                Err(_) => {
                    let asked = stream::iter(leases.to_vec()).map(|id| self.seconds_left_of(id));
                    asked.buffered(CONCURRENT_MAX).collect().await
                }
            };
            let both = leases.iter().copied().zip(seconds);
            found.extend(both.filter(|(_, seconds)| *seconds > 0));
        }
        found
    }

    async fn seconds_left_at_leader(&self, leases: &[i64]) -> Result<Vec<i64>, RequestError> {
        let leader = self.node.status().soft.leader.known();
        let leader = leader.ok_or(ApiError::NoLeader)?;
        let leases = leases.to_vec();
        let request = TimesToLiveRequest { leases };
        let response = match leader == self.member {
            true => self.answer_times_to_live(request).await?,
            false => {
                let request = peer_request::Content::TimesToLive(request);
                self.call_leader(leader, request).await?
            }
        };
        match response.content {
            Some(peer_response::Content::TimesToLive(found)) => Ok(found.seconds),
            _ => Err(ApiError::NotCapable.into()),
        }
    }

    async fn seconds_left_of(&self, id: i64) -> i64 {
        if self.node.status().soft.leader.known().is_none() {
            return 0;
        }
        let found = self.time_to_live(LeaseId(id), false).await.ok().flatten();
        found.map_or(0, |found| begun(found.seconds, found.granted))
    }

    /// Answers a request for the remaining times of many leases.
    ///
    /// # Errors
    /// If this member does not lead.
    pub async fn answer_times_to_live(
        &self,
        wanted: TimesToLiveRequest,
    ) -> Result<PeerResponse, RequestError> {
        if wanted.leases.len() > ASKED_MAX {
            return Err(ApiError::RequestTooLarge.into());
        }
        let term = self.lessor.leading().ok_or(ApiError::LeaderChanged)?;
        self.barrier(None).await?;
        let now = self.clock.now();
        let left = |id: LeaseId| {
            let seconds = self.lessor.remaining(id, now)?;
            let stored = self.leases.read().get(id)?.ttl();
            Some(begun(seconds, self.lessor.ttl_of(id, stored).seconds()))
        };
        let leases = wanted.leases.into_iter();
        let seconds = leases.map(|id| left(LeaseId(id)).unwrap_or(0)).collect();
        if self.lessor.leading() != Some(term) {
            return Err(ApiError::LeaderChanged.into());
        }
        let found = TimesToLiveResponse { seconds };
        Ok(PeerResponse {
            content: Some(peer_response::Content::TimesToLive(found)),
        })
    }

    /// Whether the end of a lease has deleted its keys at a revision that this member has applied.
    /// If it has ended, and this member does not know when, that is assumed.
    pub async fn has_expired_at(&self, id: LeaseId, revision: i64) -> bool {
        if self.leases.read().get(id).is_some() {
            return false;
        }
        // A lease disappears a moment before its end is noted.
        self.read_index.see_all().await;
        self.lessor.has_ended_at(id, revision).unwrap_or(true)
    }

    /// The dated leases of keys that are about to be written.
    pub fn dated_leases_of(&self, written: &[WrittenKeys]) -> BTreeSet<LeaseId> {
        const SLICE: usize = 1024;
        let mut found = BTreeSet::new();
        for written in written {
            match written {
                WrittenKeys::One(key) => found.extend([LeaseId(self.views.load().lease(key))]),
                WrittenKeys::Prefix(prefix) => {
                    let ids = Vec::from_iter(self.leases.read().iter().map(|(id, _)| id));
                    // Once a write waits for the lock, all readers do.
                    for slice in ids.chunks(SLICE) {
                        let leases = self.leases.read();
                        let dated = slice.iter().filter(|id| dated::is_dated(**id));
                        found.extend(dated.filter(|id| {
                            let first = leases
                                .get(**id)
                                .and_then(|lease| lease.keys_from(prefix).next());
                            first.is_some_and(|key| key.starts_with(prefix))
                        }));
                    }
                }
            }
        }
        found.retain(|id| dated::is_dated(*id));
        found
    }

    /// Revokes those of the leases that a write has left without keys.
    ///
    /// They cannot get any again: `/v2` uses an existing lease only in a transaction which compares
    /// that the file or its directory still has it. Releases of level 1 do not compare, so beside
    /// them the leases are left to expire.
    pub async fn revoke_unused(self: &Arc<Engine>, mut ids: BTreeSet<LeaseId>) {
        if self.cluster.level() == ClusterLevel::FIRST {
            return;
        }
        ids.retain(|id| {
            let leases = self.leases.read();
            leases.get(*id).is_some_and(|lease| lease.key_count() == 0)
        });
        if ids.is_empty() {
            return;
        }
        let engine = self.clone();
        let revoking = tokio::spawn(async move {
            let completions = Arc::new(CompletionQueue::default());
            let (engine, completions) = (&engine, &completions);
            let revoke = |id: LeaseId| async move {
                let request = Request::LeaseRevoke(LeaseRevokeRequest { id: id.0 });
                let _or_expires = engine.propose_as_member(request, completions, None).await;
            };
            stream::iter(ids)
                .for_each_concurrent(REVOKED_MAX, revoke)
                .await;
        });
        let _goes_on = tokio::time::timeout(REVOKE_PATIENCE, revoking).await;
    }
}

/// Counts a second that has begun, as etcd's v2 API does; 0 after the end.
fn begun(whole_seconds: i64, granted: i64) -> i64 {
    (whole_seconds + 1).min(granted).max(0)
}
