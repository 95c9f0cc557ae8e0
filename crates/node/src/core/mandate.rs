//! Changes that a leader has decided by itself, and that are right only for what it has seen.

use super::Core;
use crate::{Action, DropReason, Input, LogIndex, MemberId, Proposal, Term};

/// What a decision rests on. It lapses with the term, and with any further change of the membership,
/// even one that is only proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mandate {
    term: Term,
    applied: LogIndex,
}

impl Mandate {
    /// For the leader of `term`, which reads the membership after it has applied this index.
    #[must_use]
    pub fn new(term: Term, applied: LogIndex) -> Mandate {
        Mandate { term, applied }
    }

    /// The term in which it holds.
    #[must_use]
    pub fn term(self) -> Term {
        self.term
    }
}

impl Core {
    /// Proposes a change of the membership, or drops it if the mandate has lapsed.
    #[doc(hidden)]
    pub fn propose_under(
        &mut self,
        mandate: Mandate,
        mut change: Proposal,
        actions: &mut Vec<Action>,
    ) {
        change.only_in_term = Some(mandate.term);
        match self.check_mandate(mandate) {
            Ok(()) => self.handle(Input::Propose(vec![change]), actions),
            Err(reason) => actions.push(Action::Dropped {
                ids: vec![change.id],
                reason,
            }),
        }
    }

    /// Transfers the leadership, unless the mandate has lapsed.
    #[doc(hidden)]
    pub fn transfer_under(&mut self, mandate: Mandate, to: MemberId, actions: &mut Vec<Action>) {
        if self.check_mandate(mandate).is_ok() {
            self.handle(Input::TransferLeader(Some(to)), actions);
        }
    }

    fn check_mandate(&self, mandate: Mandate) -> Result<(), DropReason> {
        let raft = &self.raft.raft;
        // During a transfer proposals wait, and another change may be among them.
        if !self.leads() || raft.term != mandate.term.0 || self.is_transferring() {
            return Err(DropReason::WrongTerm);
        }
        if raft.pending_conf_index > mandate.applied.0 || !self.waiting_changes.is_empty() {
            return Err(DropReason::ConfChangePending);
        }
        Ok(())
    }
}
