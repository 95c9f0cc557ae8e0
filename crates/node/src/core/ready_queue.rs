//! Messages that must wait until the entries and votes on which they rely are on disk.

use std::collections::VecDeque;

use raft::eraftpb::HardState;

use crate::{LogIndex, PeerBody, PeerMessage, SnapshotMeta, Term};

/// A ready that is being written.
pub(super) struct PendingReady {
    pub(super) number: u64,
    /// Whether it needs a sync. Without a sync it is durable as soon as all readies before it are.
    pub(super) sync: bool,
    /// The hard state in this ready.
    pub(super) hard_state: Option<HardState>,
    /// The leader's snapshot that is recorded in the log by this ready.
    pub(super) snapshot: Option<SnapshotMeta>,
    pub(super) messages: Vec<PeerMessage>,
    /// The messages must wait until the membership change at this index is in force, because it
    /// decides what is a quorum.
    pub(super) after_change: LogIndex,
}

/// Readies in their order.
#[derive(Default)]
pub(super) struct ReadyQueue {
    /// Readies that are not durable yet.
    writing: VecDeque<PendingReady>,
    /// Readies that are durable, but whose messages wait for a membership change.
    written: VecDeque<PendingReady>,
}

impl ReadyQueue {
    /// Queues a ready.
    pub(super) fn push(&mut self, pending: PendingReady) {
        self.writing.push_back(pending);
    }

    /// Returns whether a ready that needs a sync is not durable yet.
    pub(super) fn is_writing(&self) -> bool {
        self.writing.iter().any(|pending| pending.sync)
    }

    /// Notes that a ready and all before it are durable.
    pub(super) fn persisted(&mut self, number: u64) {
        for pending in self
            .writing
            .iter_mut()
            .take_while(|pending| pending.number <= number)
        {
            pending.sync = false;
        }
    }

    /// Removes the readies that are durable, and calls `durable` for each. Returns the number of
    /// the last one.
    pub(super) fn settle(&mut self, mut durable: impl FnMut(&PendingReady)) -> Option<u64> {
        let mut last = None;
        while let Some(pending) = pop_if(&mut self.writing, |pending| !pending.sync) {
            last = Some(pending.number);
            durable(&pending);
            if !pending.messages.is_empty() {
                self.written.push_back(pending);
            }
        }
        last
    }

    /// Returns the messages that can be sent, now that membership changes up to `change` are in
    /// force and `term` is durable.
    ///
    /// A response to a leader or a candidate of an earlier term is dropped: this member has left that
    /// term, and may have said so already.
    pub(super) fn release(&mut self, change: LogIndex, term: Term) -> Vec<PeerMessage> {
        let mut messages = Vec::new();
        while let Some(pending) =
            pop_if(&mut self.written, |pending| pending.after_change <= change)
        {
            let current = pending
                .messages
                .into_iter()
                .filter(|message| message.term >= term || !is_response(&message.body));
            messages.extend(current);
        }
        messages
    }
}

fn is_response(body: &PeerBody) -> bool {
    matches!(
        body,
        PeerBody::Accepted { .. }
            | PeerBody::Rejected { .. }
            | PeerBody::HeartbeatResponse { .. }
            | PeerBody::VoteResponse { .. }
    )
}

fn pop_if(
    queue: &mut VecDeque<PendingReady>,
    fits: impl Fn(&PendingReady) -> bool,
) -> Option<PendingReady> {
    if queue.front().is_some_and(fits) {
        queue.pop_front()
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberId;

    /// covers: P-M-02
    #[test]
    fn a_response_of_an_earlier_term_is_dropped() {
        let accepted = PeerBody::Accepted {
            index: LogIndex(416),
            commit: LogIndex(414),
        };
        let vote = PeerBody::VoteResponse {
            pre: false,
            granted: true,
            commit: LogIndex::ZERO,
            commit_term: Term(0),
        };
        for body in [accepted, vote] {
            let response = |term| PeerMessage {
                from: MemberId(3),
                to: MemberId(1),
                term: Term(term),
                body: body.clone(),
            };
            let mut queue = ReadyQueue::default();
            queue.push(PendingReady {
                number: 1,
                sync: false,
                hard_state: None,
                snapshot: None,
                messages: vec![response(6), response(7)],
                after_change: LogIndex(413),
            });
            assert_eq!(queue.settle(|_| {}), Some(1));
            assert_eq!(queue.release(LogIndex(412), Term(7)), []);
            assert_eq!(queue.release(LogIndex(413), Term(7)), [response(7)]);
        }
    }
}
