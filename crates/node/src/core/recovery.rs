//! Recovery of a member that has lost its log, or a part of it. Until it has caught up, it takes
//! part in no election.
//!
//! It has forgotten votes and acknowledgements, which raft never allows.
//! [`RecoveryPlan`](crate::RecoveryPlan) says in which term it begins again and up to which index
//! it must apply the log. `docs/internals/recovery.md` proves that no committed entry is lost and that no
//! term gets two leaders.

use ferrod_env::{Mutant, mutated};

use super::Core;
use crate::{LogIndex, MemberId, PeerBody, Severity};

impl Core {
    /// Whether the member has lost its log and is recovering. It neither votes nor campaigns
    /// meanwhile.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.recovery_target.is_some()
    }

    /// Returns whether a recovering member drops this message. It must not vote, and need not know
    /// about elections. A leader that does not know about the loss yet may send commit indexes
    /// beyond this log, which is no reason to close its connection.
    pub(super) fn ignores_while_recovering(&self, body: &PeerBody) -> bool {
        if !self.is_recovering() {
            return false;
        }
        match body {
            PeerBody::Vote { .. } | PeerBody::VoteResponse { .. } | PeerBody::TimeoutNow => {
                !mutated(Mutant::RecoveringMemberVotes)
            }
            PeerBody::Heartbeat { commit, .. } => *commit > self.last_index(),
            _ => false,
        }
    }

    /// Ends the recovery once enough is applied.
    pub(super) fn end_recovery_at(&mut self, applied: LogIndex) {
        if self
            .recovery_target
            .take_if(|until| *until <= applied)
            .is_some()
        {
            self.log(
                Severity::Info,
                &format!("recovery finished: everything up to index {applied} is applied again"),
            );
        }
    }

    /// Lowers the index at which the recovery ends. If the log of a leader that was confirmed later
    /// is shorter, the entries that it lacks were never committed.
    pub(super) fn lower_recovery_target(&mut self, index: LogIndex) {
        if let Some(until) = &mut self.recovery_target {
            *until = index.min(*until);
        }
        self.end_recovery_at(self.applied());
    }

    /// If this member leads, begins again to send entries to a member that has lost its log.
    pub(super) fn log_lost(&mut self, member: MemberId, last: LogIndex) {
        if !self.leads() || member == self.config.member {
            return;
        }
        let Some(progress) = self.raft.raft.mut_prs().get_mut(member.0) else {
            return;
        };
        if progress.matched <= last.0 {
            return;
        }
        let believed = progress.matched;
        progress.matched = 0;
        progress.committed_index = 0;
        // Otherwise a snapshot that was sent before the loss would count as received.
        progress.snapshot_failure();
        progress.become_probe();
        self.log(
            Severity::Warning,
            &format!(
                "{member} has lost its log, which went up to {believed} and ends at {last} now"
            ),
        );
        self.raft.raft.send_append(member.0);
    }
}
