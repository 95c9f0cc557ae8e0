//! Leaves out answers that tell the leader nothing new.
//!
//! The leader announces each commit by an append without entries, and raft-rs answers that like any
//! other. At a moderate rate, these answers would be a quarter of all messages.

use crate::{LogIndex, MemberId, PeerBody, PeerMessage, Term};

/// The last answer to an append.
#[derive(Default)]
pub(super) struct RepeatedAccepts {
    /// Its receiver, term and index, and its commit index.
    last: Option<((MemberId, Term, LogIndex), LogIndex)>,
}

impl RepeatedAccepts {
    /// Returns whether this message accepts no more than the one before it. Then it is dropped as
    /// if it had been lost. The leader does wait to hear that `last_removal` is committed.
    pub(super) fn is_repeated(&mut self, message: &PeerMessage, last_removal: LogIndex) -> bool {
        let PeerBody::Accepted { index, commit } = message.body else {
            return false;
        };
        let answer = (message.to, message.term, index);
        let is_repeated = self
            .last
            .is_some_and(|(last, told)| last == answer && told >= last_removal);
        if !is_repeated {
            self.last = Some((answer, commit));
        }
        is_repeated
    }

    /// Allows the next answer, because the leader may be asking for one that was lost.
    pub(super) fn forget(&mut self) {
        self.last = None;
    }
}
