//! Computes hashes of this member, and requests those of the others.

use std::time::Duration;

use ferrod_mvcc::Error;
use ferrod_node::{LogIndex, MemberId, Role};
use ferrod_proto::peer::{
    CompareResponse, DivergedRequest, DivergedResponse, PeerResponse, StateHashRequest,
    StateHashResponse, peer_request, peer_response,
};
use ferrod_proto::{ApiError, Code};
use ferrod_replica::internal::referee::{Evidence, HashPoint, Input, KeyHash, RunsEtcd};
use ferrod_requests::{RequestError, RequestTimeouts};

use super::CorruptionChecker;

/// Limit of waiting until this member has reached the requested revision.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const CATCH_UP_POLL: Duration = Duration::from_millis(50);
/// Timeout for hashing the whole store of a member. If it takes longer, the member is not compared.
const HASH_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// In place of a compaction, asks for a digest. A release that does not know this has no such hash.
const DIGEST: i64 = -2;
/// Likewise for the checksum of rights. The revision is then the index of a summary.
pub(super) const RIGHTS: i64 = -3;

impl CorruptionChecker {
    pub(super) async fn ask_for_hash(
        &self,
        member: MemberId,
        of: KeyHash,
    ) -> Result<Evidence, RequestError> {
        if member == self.engine.member {
            return Ok(self
                .own_hash(of)
                .await?
                .map_or(Evidence::Lacking, Evidence::Hash));
        }
        if self.engine.runs_etcd(member) == RunsEtcd::Yes {
            return self.ask_etcd(member, of).await;
        }
        let Some(hash) = self.request_hash(member, to_wire(of)).await? else {
            return Ok(Evidence::Lacking);
        };
        Ok(match self.is_fenced(member).await? {
            true => Evidence::DoubtfulHash(hash),
            false => Evidence::Hash(hash),
        })
    }

    async fn ask_etcd(&self, member: MemberId, of: KeyHash) -> Result<Evidence, RequestError> {
        let (KeyHash::Rows(point) | KeyHash::Compaction(point)) = of else {
            return Ok(Evidence::Lacking);
        };
        let (engine, reads_rows) = (&self.engine, matches!(of, KeyHash::Rows(_)));
        // If no key exists, etcd also hashes the compacted rows that it has not deleted yet.
        let is_doubtful = (!reads_rows || point.compacted > 0)
            && engine.views.load().was_empty_at(point.revision);
        let leader = engine.node.status().soft.leader;
        // After this linearizable read, it has applied all that this member had.
        engine.peers.roles_at_etcd(member).await?;
        if engine.node.status().soft.leader != leader {
            return Err(ApiError::LeaderChanged.into());
        }
        Ok(match self.request_hash(member, to_wire(of)).await? {
            Some(hash) if is_doubtful => Evidence::DoubtfulHash(hash),
            Some(hash) => Evidence::Hash(hash),
            None if reads_rows && self.must_be_known(point).await? => Evidence::OtherHistory,
            None => Evidence::Lacking,
        })
    }

    /// Whether nothing has been committed after which an etcd with the same state has no hash of a point.
    async fn must_be_known(&self, point: HashPoint) -> Result<bool, RequestError> {
        self.engine.barrier(None).await?;
        let newest = self.newest();
        // etcd hashes the revision of a compaction only while that is its newest one.
        Ok(newest == point
            || (newest.compacted == point.compacted && point.revision > point.compacted))
    }

    /// `None` if this member has not reached the revision, or has compacted a later one.
    pub(super) async fn own_hash(&self, of: KeyHash) -> Result<Option<u32>, RequestError> {
        Ok(match of {
            KeyHash::Rows(point) => self.hash_rows(point).await?,
            KeyHash::Compaction(point) => {
                let kept = self.engine.views.compaction_hash(point.revision);
                kept.filter(|kept| kept.compact_revision == point.compacted)
                    .map(|kept| kept.hash)
            }
            KeyHash::Digest(revision) => {
                let found = self
                    .summaries
                    .digests()
                    .into_iter()
                    .find(|(at, _)| *at == revision);
                found.map(|(_, digest)| (digest ^ digest >> 32) as u32)
            }
        })
    }

    async fn hash_rows(&self, point: HashPoint) -> Result<Option<u32>, RequestError> {
        let reaching = async {
            while self.newest().revision < point.revision {
                tokio::time::sleep(CATCH_UP_POLL).await;
            }
        };
        if tokio::time::timeout(CATCH_UP_TIMEOUT, reaching)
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
            Ok(hash) => Ok((hash.compact_revision == point.compacted).then_some(hash.hash)),
            Err(Error::Compacted | Error::Future) => Ok(None),
            Err(error) => {
                self.engine.recovery.check_error(&error);
                Err(RequestError::backend(&error))
            }
        }
    }

    /// Answers the request of another member for a hash of this one.
    pub async fn answer_hash_request(
        &self,
        request: StateHashRequest,
    ) -> Result<PeerResponse, RequestError> {
        let of = from_wire(request)?;
        let hash = match request.compact_revision {
            RIGHTS => self
                .summaries
                .rights_at(LogIndex(request.revision.cast_unsigned()))
                .map(|rights| rights.checksum),
            _ => self.own_hash(of).await?,
        };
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
        let _stopping = self.requests.send(Input::Requested);
        Ok(PeerResponse {
            content: Some(peer_response::Content::Compare(CompareResponse {})),
        })
    }

    /// Verifies that the hash of this member differs from that of the majority, and then lets it compare
    /// itself with the others.
    ///
    /// # Errors
    /// If the hash does not differ or cannot be computed.
    pub async fn answer_diverged_request(
        &self,
        request: DivergedRequest,
    ) -> Result<PeerResponse, RequestError> {
        let DivergedRequest {
            revision,
            compact_revision,
            of_compaction,
            hash,
        } = request;
        let of = from_wire(StateHashRequest {
            revision,
            compact_revision,
            of_compaction,
        })?;
        if self.own_hash(of).await?.is_none_or(|own| own == hash) {
            let text = "the hash of this member does not differ from the majority";
            return Err(RequestError::peer(Code::FailedPrecondition, text));
        }
        let _stopping = self.requests.send(Input::Accused(of));
        Ok(PeerResponse {
            content: Some(peer_response::Content::Diverged(DivergedResponse {})),
        })
    }

    /// Tells a member that the majority has this hash.
    pub(super) async fn accuse(&self, member: MemberId, of: KeyHash, hash: u32) {
        // A release without summaries gives up its state for any majority, even one that lacks a restore.
        if matches!(self.request_summary(member, LogIndex::ZERO).await, Ok(None)) {
            tracing::warn!("remote-peer-id" = %member, "a member differs, and must be upgraded before it can tell whether it is wrong");
            return;
        }
        let StateHashRequest {
            revision,
            compact_revision,
            of_compaction,
        } = to_wire(of);
        let request = DivergedRequest {
            revision,
            compact_revision,
            of_compaction,
            hash,
        };
        if let Err(error) = self
            .call(
                member,
                peer_request::Content::Diverged(request),
                HASH_TIMEOUT,
            )
            .await
        {
            tracing::warn!("remote-peer-id" = %member, %error, "failed to tell a member that it has diverged");
        }
    }

    pub(super) async fn request_hash(
        &self,
        member: MemberId,
        request: StateHashRequest,
    ) -> Result<Option<u32>, RequestError> {
        let timeout = match request.of_compaction {
            true => self.engine.limits.request_timeout,
            false => HASH_TIMEOUT,
        };
        match self
            .call(member, peer_request::Content::Hash(request), timeout)
            .await?
            .content
        {
            Some(peer_response::Content::Hash(found)) => Ok(found.known.then_some(found.hash)),
            _ => Err(RequestError::peer(
                Code::Unavailable,
                "the response belongs to another request",
            )),
        }
    }

    pub(super) async fn call(
        &self,
        member: MemberId,
        content: peer_request::Content,
        timeout: Duration,
    ) -> Result<PeerResponse, RequestError> {
        let timeouts = RequestTimeouts {
            connect: timeout.min(self.engine.limits.request_timeout),
            response: timeout,
        };
        let urls = self.urls_of(member);
        self.engine
            .peers
            .call_member(member, &urls, content, timeouts)
            .await
    }
}

pub(super) fn to_wire(hash: KeyHash) -> StateHashRequest {
    let (compact_revision, of_compaction) = match hash {
        KeyHash::Rows(point) => (point.compacted, false),
        KeyHash::Compaction(point) => (point.compacted, true),
        KeyHash::Digest(_) => (DIGEST, true),
    };
    StateHashRequest {
        revision: hash.revision(),
        compact_revision,
        of_compaction,
    }
}

fn from_wire(request: StateHashRequest) -> Result<KeyHash, RequestError> {
    let (revision, compacted) = (request.revision, request.compact_revision);
    // Revisions begin at 1, and the wait for an impossible one would be in vain.
    if revision <= 0 {
        return Err(RequestError::peer(Code::InvalidArgument, "no revision"));
    }
    Ok(match (compacted, request.of_compaction) {
        (DIGEST, _) => KeyHash::Digest(revision),
        (_, true) => KeyHash::Compaction(HashPoint {
            revision,
            compacted,
        }),
        (_, false) => KeyHash::Rows(HashPoint {
            revision,
            compacted,
        }),
    })
}
