//! Gives and requests summaries: revisions, users, roles, leases and members.
//!
//! All members summarise their state at the entry by which a starting member publishes its name. This
//! reads no row of a key, so the starting member can wait for it before it serves clients.

use std::time::Duration;

use ferrod_node::{LogIndex, MemberId};
use ferrod_proto::Code;
use ferrod_proto::peer::{
    PeerResponse, StateHashRequest, StateSummary, SummaryRequest, SummaryResponse, peer_request,
    peer_response,
};
use ferrod_recovery::Origin;
use ferrod_replica::internal::referee::{Began, Evidence, KeyHash};
use ferrod_requests::RequestError;
use ferrod_store::Summary;

use super::CorruptionChecker;
use super::hashes::{self, RIGHTS};

/// Limit of waiting until this member has applied the requested entry.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);
const CATCH_UP_POLL: Duration = Duration::from_millis(2);
/// Timeout for a summary. A member that hangs delays the start of another one by this much.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

impl CorruptionChecker {
    /// In the evidence, `users` does not depend on the order of permissions.
    pub(super) async fn ask_for_summary(
        &self,
        member: MemberId,
        index: LogIndex,
        or_keys: bool,
    ) -> Result<Evidence, RequestError> {
        let Some((own, rights)) = self
            .summaries
            .at(index)
            .zip(self.summaries.rights_at(index))
        else {
            return Ok(Evidence::Silent);
        };
        if member == self.engine.member {
            let summary = Summary {
                users: rights.checksum,
                ..own
            };
            return Ok(Evidence::Summary {
                summary,
                began: began(self.origin),
                ahead: None,
                digest: None,
            });
        }
        let Some(response) = self.request_summary(member, index).await? else {
            let is_known = self.ahead.lock().contains(&member.0);
            let differs = or_keys && !is_known && self.differs_from_older(member).await;
            return Ok(Evidence::OlderRelease { differs });
        };
        let Some(mut summary) = response.summary.map(from_wire) else {
            return Ok(Evidence::Lacking);
        };
        summary.users = match summary.users == own.users {
            true => rights.checksum,
            false => match self.request_rights(member, index).await? {
                Some(theirs) => theirs,
                // Its release has no such checksum. A lost change still shows in the auth revision.
                None if rights.has_open_order => rights.checksum,
                None => summary.users,
            },
        };
        let digest = match summary
            == (Summary {
                users: rights.checksum,
                ..own
            }) {
            true => None,
            false => {
                self.request_hash(member, hashes::to_wire(KeyHash::Digest(summary.revision)))
                    .await?
            }
        };
        Ok(Evidence::Summary {
            summary,
            digest,
            began: began(Origin::from_wire(response.origin)),
            ahead: MemberId(response.ahead).known(),
        })
    }

    async fn request_rights(
        &self,
        member: MemberId,
        index: LogIndex,
    ) -> Result<Option<u32>, RequestError> {
        let request = StateHashRequest {
            revision: index.0.cast_signed(),
            compact_revision: RIGHTS,
            of_compaction: true,
        };
        self.request_hash(member, request).await
    }

    pub(super) async fn is_fenced(&self, member: MemberId) -> Result<bool, RequestError> {
        let response = self.request_summary(member, LogIndex::ZERO).await?;
        Ok(response.is_some_and(|response| response.ahead == member.0))
    }

    /// `None` if the release of the member makes no summaries.
    pub(super) async fn request_summary(
        &self,
        member: MemberId,
        index: LogIndex,
    ) -> Result<Option<SummaryResponse>, RequestError> {
        let content = peer_request::Content::Summary(SummaryRequest { index: index.0 });
        let timeout = ANSWER_TIMEOUT.max(self.engine.election_timeout);
        match self
            .call(member, content, timeout)
            .await
            .map(|response| response.content)
        {
            Ok(Some(peer_response::Content::Summary(response))) => Ok(Some(response)),
            Ok(_) => Ok(Some(SummaryResponse::default())),
            // It takes the request for an empty one.
            Err(RequestError::Peer(refused)) if refused.code == Code::InvalidArgument as i32 => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Answers the request of another member for a summary of this one.
    ///
    /// # Errors
    /// If this member has not applied the entry yet.
    pub async fn answer_summary_request(
        &self,
        request: SummaryRequest,
    ) -> Result<PeerResponse, RequestError> {
        let reaching = async {
            while self.engine.views.load().applied().index < request.index {
                tokio::time::sleep(CATCH_UP_POLL).await;
            }
        };
        let reached = tokio::time::timeout(CATCH_UP_TIMEOUT, reaching).await;
        reached
            .map_err(|_| RequestError::peer(Code::Unavailable, "the entry is not applied yet"))?;
        let mut response = SummaryResponse {
            summary: self.summaries.at(LogIndex(request.index)).map(to_wire),
            origin: Some(self.origin.to_wire()),
            ahead: self.ahead.lock().first().copied().unwrap_or(0),
        };
        // A fenced member must not cause a dispute. It says what it is by naming itself.
        if self.engine.recovery.is_fenced() {
            (response.summary, response.ahead) = (None, self.engine.member.0);
        }
        Ok(PeerResponse {
            content: Some(peer_response::Content::Summary(response)),
        })
    }
}

pub(super) fn began(origin: Origin) -> Began {
    match origin {
        Origin::Unknown => Began::Unknown,
        Origin::Empty => Began::Empty,
        Origin::Restored(_) => Began::Restored,
    }
}

fn to_wire(summary: Summary) -> StateSummary {
    StateSummary {
        revision: summary.revision,
        compact_revision: summary.compacted,
        keys: summary.keys,
        auth_revision: summary.auth_revision,
        users: summary.users,
        leases: summary.leases,
        members: summary.members,
    }
}

fn from_wire(summary: StateSummary) -> Summary {
    Summary {
        revision: summary.revision,
        compacted: summary.compact_revision,
        keys: summary.keys,
        auth_revision: summary.auth_revision,
        users: summary.users,
        leases: summary.leases,
        members: summary.members,
    }
}
