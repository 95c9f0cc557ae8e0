//! Carries out what the leader has decided from the members file.
//!
//! Unlike a client's request, a step is never repeated under the next leader, and the strict checks
//! do not apply: the decision has its own rule for the majority.

use ferrod_node::internal::Mandate;
use ferrod_node::{MemberId, Role};
use ferrod_proto::ApiError;
use ferrod_replica::ConfChangeOutcome;
use ferrod_replica::internal::autopilot::{Step, StepKind};
use ferrod_requests::RequestError;
use ferrod_store::MemberChange;

use super::{Engine, hazards};

#[doc(hidden)]
impl Engine {
    /// Passes a read barrier as the leader. Read the membership after this.
    ///
    /// # Errors
    /// `not leader`, or those of [`Engine::barrier`].
    pub async fn mandate(&self) -> Result<Mandate, RequestError> {
        let before = self.node.status().soft;
        if before.role != Role::Leader {
            return Err(ApiError::NotLeader.into());
        }
        self.barrier(None).await?;
        // The index in the status may follow the barrier by a moment.
        self.catch_up().await?;
        let after = self.node.status();
        if after.soft != before {
            return Err(ApiError::NotLeader.into());
        }
        Ok(Mandate::new(before.term, after.applied))
    }

    /// Takes a step, and waits until it has taken effect.
    ///
    /// # Errors
    /// If the mandate has lapsed. After a timeout the step may still take effect.
    pub async fn take_step(&self, mandate: &Mandate, step: &Step) -> Result<(), RequestError> {
        let Some(mut change) = step.change() else {
            return self.hand_over(*mandate, step.id).await;
        };
        // An etcd that is down now will judge the entry by its own limit.
        if let MemberChange::AddLearner(_, max) = &mut change
            && self.has_etcd()
        {
            *max = self.limits.learners_max;
        }
        let changing = self.change_under(*mandate, &change);
        let changed = tokio::time::timeout(self.limits.request_timeout, changing).await;
        let changed = changed.unwrap_or_else(|_| Err(ApiError::Timeout.into()));
        if step.kind == StepKind::Promote {
            self.count_promotion(&changed);
        }
        changed
    }

    /// These members campaign last and inherit the leadership last, from now on.
    pub fn avoid_leaders(&self, members: Vec<MemberId>) {
        self.node.avoid_leaders(members);
    }

    async fn change_under(
        &self,
        mandate: Mandate,
        change: &MemberChange,
    ) -> Result<(), RequestError> {
        let change = hazards::check_change(
            change,
            &self.cluster.load().members,
            self.has_only_ferrods(),
        )?;
        match self.propose_change_once(&change, Some(mandate)).await? {
            ConfChangeOutcome::Applied(result) => result.map_err(RequestError::Api),
            ConfChangeOutcome::Dropped(reason) => Err(reason.into()),
            ConfChangeOutcome::Unknown => Err(ApiError::TimeoutLeaderFailure.into()),
        }
    }

    async fn hand_over(&self, mandate: Mandate, to: MemberId) -> Result<(), RequestError> {
        self.node.transfer_under(mandate, to);
        let moved = async {
            while self.node.status().soft.leader != to {
                tokio::time::sleep(self.heartbeat_interval).await;
            }
        };
        let moved = tokio::time::timeout(2 * self.election_timeout, moved).await;
        moved.map_err(|_| RequestError::TransferTimeout)
    }
}
