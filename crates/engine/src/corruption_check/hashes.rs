//! Computes hashes of this member, and requests those of the others.

use std::time::Duration;

use ferrod_mvcc::Error;
use ferrod_node::{MemberId, Role};
use ferrod_proto::peer::{
    CompareResponse, PeerResponse, StateHashRequest, StateHashResponse, peer_request, peer_response,
};
use ferrod_proto::{ApiError, Code};
use ferrod_requests::{RequestError, RequestTimeouts};
use ferrod_store::Member;

use super::verdict::PeerHash;
use super::{CorruptionChecker, HashPoint};

/// Limit of waiting until this member has reached the requested revision.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const CATCH_UP_POLL: Duration = Duration::from_millis(50);

/// Timeout for hashing the whole store of a member. If it takes longer, the member is not compared.
const HASH_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// How a hash was computed. Only hashes of one kind are compared: if no key is left, etcd's rules
/// give different ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HashKind {
    /// Computed at the compaction.
    OfCompaction,
    /// Computed now.
    Now,
}

impl HashKind {
    pub(super) fn of(of_compaction: bool) -> HashKind {
        match of_compaction {
            true => HashKind::OfCompaction,
            false => HashKind::Now,
        }
    }
}

impl CorruptionChecker {
    /// The hash of this member. `None` if the member has not reached the revision, or has compacted
    /// a later one.
    ///
    /// # Errors
    /// If the backend cannot be read.
    pub(super) async fn hash_of(
        &self,
        point: HashPoint,
        kind: HashKind,
    ) -> Result<Option<u32>, RequestError> {
        if point.is_of_digest() {
            return Ok(self.digest_at(point.revision));
        }
        let is_of_point = |compacted: i64| compacted == point.compacted;
        if kind == HashKind::OfCompaction {
            let known = self.engine.views.compaction_hash(point.revision);
            let known = known.filter(|hash| is_of_point(hash.compact_revision));
            return Ok(known.map(|hash| hash.hash));
        }
        if tokio::time::timeout(CATCH_UP_TIMEOUT, self.reach(point.revision))
            .await
            .is_err()
        {
            return Ok(None);
        }
        let permit = self.hash_permits.acquire().await;
        let _permit = permit.map_err(|_| ApiError::Stopped)?;
        let mut reader = self.engine.views.reader();
        let compute = move || reader.hash_anew(&reader.view(), point.revision);
        let hash = tokio::task::spawn_blocking(compute).await;
        match hash.map_err(|_| ApiError::Stopped)? {
            Ok(hash) => Ok(is_of_point(hash.compact_revision).then_some(hash.hash)),
            Err(Error::Compacted | Error::Future) => Ok(None),
            Err(error) => {
                self.engine.recovery.check_error(&error);
                Err(RequestError::backend(&error))
            }
        }
    }

    async fn reach(&self, revision: i64) {
        while self.engine.views.load().revision() < revision {
            tokio::time::sleep(CATCH_UP_POLL).await;
        }
    }

    /// Answers the request of another member for a hash of this one.
    pub async fn answer_hash_request(
        &self,
        request: StateHashRequest,
    ) -> Result<PeerResponse, RequestError> {
        let point = HashPoint {
            revision: request.revision,
            compacted: request.compact_revision,
        };
        // Revisions begin at 1, and the wait for an impossible one would be in vain.
        if point.revision <= 0 {
            return Err(RequestError::peer(Code::InvalidArgument, "no revision"));
        }
        let kind = HashKind::of(request.of_compaction);
        let hash = self.hash_of(point, kind).await?;
        let response = StateHashResponse {
            known: hash.is_some(),
            hash: hash.unwrap_or_default(),
        };
        Ok(PeerResponse {
            content: Some(peer_response::Content::Hash(response)),
        })
    }

    /// Starts a comparison of all members, for one that has just started.
    pub fn answer_compare_request(&self) -> Result<PeerResponse, RequestError> {
        if self.engine.node.status().soft.role != Role::Leader {
            return Err(ApiError::NotLeader.into());
        }
        self.comparison_requested.notify_one();
        Ok(PeerResponse {
            content: Some(peer_response::Content::Compare(CompareResponse {})),
        })
    }

    /// Collects the hashes of all members, including this one, concurrently. Members that do not
    /// answer have none.
    pub(super) async fn hashes_of(&self, point: HashPoint, kind: HashKind) -> Vec<PeerHash> {
        let cluster = self.engine.cluster.load();
        let requests = cluster.members.present.values().map(async |member| {
            let id = MemberId(member.id);
            let hash = match id == self.engine.member {
                true => self.hash_of(point, kind).await,
                false => self.request_hash(member, point, kind).await,
            };
            let hash = hash.unwrap_or_else(|error| {
                tracing::warn!("remote-peer-id" = %id, %error, "failed to get the hash of a member");
                None
            });
            (id, hash)
        });
        let hashes = futures_util::future::join_all(requests).await;
        self.note_equals(&hashes);
        hashes
    }

    pub(super) async fn request_hash(
        &self,
        member: &Member,
        point: HashPoint,
        kind: HashKind,
    ) -> Result<Option<u32>, RequestError> {
        let content = peer_request::Content::Hash(StateHashRequest {
            revision: point.revision,
            compact_revision: point.compacted,
            of_compaction: kind == HashKind::OfCompaction,
        });
        let response = self.call_member(member, content, kind).await?;
        match response.content {
            Some(peer_response::Content::Hash(found)) => Ok(found.known.then_some(found.hash)),
            _ => {
                let text = "the response belongs to another request";
                Err(RequestError::peer(Code::Unavailable, text))
            }
        }
    }

    /// Sends a request to a member. The timeout allows it to compute a hash of this kind.
    pub(super) async fn call_member(
        &self,
        member: &Member,
        content: peer_request::Content,
        kind: HashKind,
    ) -> Result<PeerResponse, RequestError> {
        let timeouts = RequestTimeouts {
            connect: self.engine.limits.request_timeout,
            response: match kind {
                HashKind::OfCompaction => self.engine.limits.request_timeout,
                HashKind::Now => HASH_TIMEOUT,
            },
        };
        let (to, urls) = (MemberId(member.id), &member.peer_urls);
        self.engine
            .peers
            .call_member(to, urls, content, timeouts)
            .await
    }
}
