//! Raises alarms, and tells members that their state differs from that of the majority. Such a member recovers from
//! the others.

use ferrod_node::MemberId;
use ferrod_proto::Code;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmType, alarm_request::AlarmAction,
};
use ferrod_proto::peer::{
    DivergedRequest, DivergedResponse, PeerResponse, peer_request, peer_response,
};
use ferrod_requests::RequestError;

use super::hashes::HashKind;
use super::{CorruptionChecker, HashPoint};

impl CorruptionChecker {
    /// Raises an alarm for each of these members. Alarms are replicated, and stop all writes.
    pub(super) async fn raise_alarms(&self, members: &[MemberId]) {
        for member in members {
            self.raise_alarm(*member).await;
        }
    }

    /// Returns whether the alarm is raised now. If not, the next comparison tries again.
    pub(super) async fn raise_alarm(&self, member: MemberId) -> bool {
        let alarm = AlarmMember {
            member_id: member.0,
            alarm: AlarmType::Corrupt as i32,
        };
        if self.engine.cluster.load().alarms.contains(&alarm) {
            return true;
        }
        let request = Request::Alarm(AlarmRequest {
            action: AlarmAction::Activate as i32,
            member_id: alarm.member_id,
            alarm: alarm.alarm,
        });
        let raised = self
            .engine
            .propose_as_member(request, &self.completions, None)
            .await;
        match &raised {
            Ok(_) => tracing::warn!(alarm = "CORRUPT", "member-id" = %member, "alarm raised"),
            Err(error) => tracing::warn!(%error, "failed to raise alarm"),
        }
        raised.is_ok()
    }

    /// Tells members that a majority has another hash of a state. This member comes last, because
    /// it stops then.
    ///
    /// Members that cannot be reached are told after the next comparison.
    pub(super) async fn report_diverged(
        &self,
        diverged: &[MemberId],
        point: HashPoint,
        kind: HashKind,
        hash: u32,
    ) {
        let request = DivergedRequest {
            revision: point.revision,
            compact_revision: point.compacted,
            of_compaction: kind == HashKind::OfCompaction,
            hash,
        };
        let cluster = self.engine.cluster.load();
        for member in diverged
            .iter()
            .filter(|member| **member != self.engine.member)
        {
            let Some(to) = cluster.members.present.get(&member.0) else {
                continue;
            };
            if matches!(self.makes_summaries(to).await, Ok(false)) {
                tracing::warn!("remote-peer-id" = %member, "a member differs, and must be upgraded before it can tell whether it is wrong");
                continue;
            }
            let content = peer_request::Content::Diverged(request);
            if let Err(error) = self.call_member(to, content, kind).await {
                tracing::warn!("remote-peer-id" = %member, %error, "failed to tell a member that it has diverged");
            }
        }
        if diverged.contains(&self.engine.member)
            && let Err(error) = self.answer_diverged_request(request).await
        {
            tracing::warn!(%error, "failed to confirm that this member has diverged");
        }
    }

    /// Stops this member, so that it takes the state of one of the `right` ones. Never returns.
    pub(super) async fn require_replacement(&self, difference: &str, right: &[MemberId]) {
        let cluster = self.engine.cluster.load();
        let right = right
            .iter()
            .filter_map(|id| cluster.members.present.get(&id.0));
        let sources =
            right.flat_map(|member| member.peer_urls.iter().map(|url| (member.id, url.clone())));
        let sources = sources.collect();
        let reason = format!("found data inconsistency with peers: {difference}");
        let recovery = self.engine.recovery.clone();
        // This waits for the disk. It fails only if the member is stopping anyway.
        let _stopping =
            tokio::task::spawn_blocking(move || recovery.require_replacement(&reason, sources))
                .await;
        std::future::pending().await
    }

    /// Verifies that the hash of this member differs from that of the majority, and then requires
    /// recovery.
    ///
    /// # Errors
    /// If the hash does not differ or cannot be computed, or the majority may be wrong.
    pub async fn answer_diverged_request(
        &self,
        request: DivergedRequest,
    ) -> Result<PeerResponse, RequestError> {
        let has_etcd = self.engine.has_etcd();
        if self.may_know_better() && !has_etcd {
            let text = "this member keeps its data: it may have a restored backup that the majority lacks; upgrade all members";
            tracing::error!("{text}");
            return Err(RequestError::peer(Code::FailedPrecondition, text));
        }
        let point = HashPoint {
            revision: request.revision,
            compacted: request.compact_revision,
        };
        let kind = HashKind::of(request.of_compaction);
        let own = self.hash_of(point, kind).await?;
        let own = own.filter(|own| *own != request.hash).ok_or_else(|| {
            let text = "the hash of this member does not differ from the majority";
            RequestError::peer(Code::FailedPrecondition, text)
        })?;
        let reason = format!(
            "this member has diverged from the majority: at revision {} its hash is {own}, and not {}",
            point.revision, request.hash
        );
        if has_etcd {
            self.stop_beside_etcd(&reason);
        } else {
            let recovery = self.engine.recovery.clone();
            // This waits for the disk. It fails only if the member is stopping anyway.
            let _stopping = tokio::task::spawn_blocking(move || recovery.require(&reason)).await;
        }
        Ok(PeerResponse {
            content: Some(peer_response::Content::Diverged(DivergedResponse {})),
        })
    }
}
