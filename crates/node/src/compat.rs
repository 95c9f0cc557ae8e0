//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

use crate::{
    Action, BoxError, Core, DropReason, LogIndex, MemberId, NodeHandle, Proposal, SnapshotMeta,
};

#[deprecated(note = "use `LogBatch`")]
#[doc(hidden)]
pub type Batch = crate::LogBatch;

#[deprecated(note = "use `CannotRecover`")]
#[doc(hidden)]
pub type CannotHeal = crate::CannotRecover;

#[deprecated(note = "use `NodeConfig`")]
#[doc(hidden)]
pub type Config = crate::NodeConfig;

#[deprecated(note = "use `ConfirmedLeader`")]
#[doc(hidden)]
pub type Confirmed = crate::ConfirmedLeader;

#[deprecated(note = "use `ForceNewClusterStats`")]
#[doc(hidden)]
pub type Disowned = crate::ForceNewClusterStats;

#[deprecated(note = "use `LostEntries`")]
#[doc(hidden)]
pub type Forgotten = crate::LostEntries;

#[deprecated(note = "use `RecoveryPlan`")]
#[doc(hidden)]
pub type Healing = crate::RecoveryPlan;

#[deprecated(note = "use `NodeLimits`")]
#[doc(hidden)]
pub type Limits = crate::NodeLimits;

#[deprecated(note = "use `Timing`")]
#[doc(hidden)]
pub type Pace = crate::Timing;

#[deprecated(note = "use `NodeParts`")]
#[doc(hidden)]
pub type Parts<S, T> = crate::NodeParts<S, T>;

#[deprecated(note = "use `RecoveredLog`")]
#[doc(hidden)]
pub type Recovered = crate::RecoveredLog;

#[deprecated(note = "use `VoterStatus`")]
#[doc(hidden)]
pub type Standing = crate::VoterStatus;

#[deprecated(note = "use `SnapshotMeta`")]
#[doc(hidden)]
pub type StateMeta = crate::SnapshotMeta;

#[deprecated(note = "use `Permit`")]
#[doc(hidden)]
pub type Ticket = crate::Permit;

#[deprecated(note = "use `StepResult`")]
#[doc(hidden)]
pub type Work = crate::StepResult;

#[deprecated(note = "use `RECOVERY_VOTERS_MIN`")]
#[doc(hidden)]
pub const HEALING_VOTERS_MIN: usize = crate::RECOVERY_VOTERS_MIN;

impl NodeHandle {
    #[deprecated(note = "use `propose`")]
    #[doc(hidden)]
    pub fn propose_as(&self, proposal: Proposal) -> Result<(), DropReason> {
        self.propose(proposal)
    }

    #[deprecated(note = "use `skips_read_index`")]
    #[doc(hidden)]
    pub fn reads_alone(&self) -> bool {
        self.skips_read_index()
    }

    #[deprecated(note = "use `disconnected`")]
    #[doc(hidden)]
    pub fn leader_gone(&self, peer: MemberId) {
        self.disconnected(peer);
    }

    #[deprecated(note = "use `skip_ticks`")]
    #[doc(hidden)]
    pub fn hasten(&self, ticks: u32) {
        self.skip_ticks(ticks);
    }

    #[deprecated(note = "use `snapshot_prepared`")]
    #[doc(hidden)]
    pub fn state_offered(&self, to: MemberId, offer: Result<SnapshotMeta, BoxError>) {
        self.snapshot_prepared(to, offer);
    }

    #[deprecated(note = "use `snapshot_sent`")]
    #[doc(hidden)]
    pub fn state_sent(&self, to: MemberId, index: LogIndex, arrived: bool) {
        self.snapshot_sent(to, index, arrived);
    }

    #[deprecated(note = "use `lower_recovery_target`")]
    #[doc(hidden)]
    pub fn trust_from(&self, index: LogIndex) {
        self.lower_recovery_target(index);
    }
}

impl Core {
    #[deprecated(note = "use `skips_read_index`")]
    #[doc(hidden)]
    pub fn reads_alone(&self) -> bool {
        self.skips_read_index()
    }

    #[deprecated(note = "use `fail_waiting`")]
    #[doc(hidden)]
    pub fn give_up(&mut self, actions: &mut Vec<Action>) {
        self.fail_waiting(actions);
    }

    #[deprecated(note = "use `is_sending_snapshot`")]
    #[doc(hidden)]
    pub fn is_copying(&self) -> bool {
        self.is_sending_snapshot()
    }

    #[deprecated(note = "use `is_recovering`")]
    #[doc(hidden)]
    pub fn is_suspect(&self) -> bool {
        self.is_recovering()
    }
}
