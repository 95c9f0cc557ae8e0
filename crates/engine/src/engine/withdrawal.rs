//! Takes a proposal back when its caller gives up.
//!
//! A member without a connection to the leader would otherwise send it minutes later, and it would
//! undo what the caller has done since.

use ferrod_node::{NodeHandle, ProposalId};

/// Withdraws a proposal when it is dropped, because the caller's time is up or the caller is gone.
pub(super) struct Withdrawal<'n> {
    pub(super) node: &'n NodeHandle,
    pub(super) id: ProposalId,
}

impl Withdrawal<'_> {
    /// The proposal was applied or dropped, so there is nothing to withdraw.
    pub(super) fn cancel(self) {
        std::mem::forget(self);
    }
}

impl Drop for Withdrawal<'_> {
    fn drop(&mut self) {
        self.node.withdraw(self.id);
    }
}
