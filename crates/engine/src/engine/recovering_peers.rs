//! Answers members that have lost their log, or part of it, and need to know how to recover.

use ferrod_node::{LogIndex, MemberId, Role};
use ferrod_proto::Code;
use ferrod_proto::peer::{
    ConfirmedLog, PeerResponse, RecoverRequest, RecoverResponse, peer_response,
};
use ferrod_requests::RequestError;

use super::Engine;

impl Engine {
    /// Answers a recovering member with the term of this one. If this member leads, and a majority
    /// confirms that after the request arrived, it adds the end of its log. A late answer is still
    /// true, because both only increase.
    ///
    /// # Errors
    /// If the caller is not a member.
    pub async fn answer_recover_request(
        &self,
        request: RecoverRequest,
    ) -> Result<PeerResponse, RequestError> {
        if !self
            .cluster
            .load()
            .members
            .present
            .contains_key(&request.member)
        {
            let text = "not a member of this cluster";
            return Err(RequestError::peer(Code::PermissionDenied, text));
        }
        // This comes first: the log whose end is sent below then contains what the member had
        // acknowledged.
        self.node
            .log_lost(MemberId(request.member), LogIndex(request.last));
        let confirmed = self.confirmed_log().await;
        // The removals are read before the term: if this member votes for a removed member, the
        // term in the answer includes that.
        let removals = self.cluster.load().members.removed.len() as u64;
        let response = RecoverResponse {
            term: self.node.status().soft.term.0,
            confirmed,
            removals,
        };
        Ok(PeerResponse {
            content: Some(peer_response::Content::Recover(response)),
        })
    }

    /// The end of this member's log, if it leads and a majority confirms that now.
    async fn confirmed_log(&self) -> Option<ConfirmedLog> {
        let before = self.node.status().soft;
        if before.role != Role::Leader {
            return None;
        }
        self.barrier(None).await.ok()?;
        let status = self.node.status();
        let members = &self.cluster.load().members;
        let voters = members.present.values().filter(|m| !m.is_learner);
        (status.soft == before).then(|| ConfirmedLog {
            last: status.last.0,
            voters: voters.map(|member| member.id).collect(),
        })
    }
}
