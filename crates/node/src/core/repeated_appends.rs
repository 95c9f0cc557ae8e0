//! Limits how often a leader repeats entries that are not acknowledged.
//!
//! After each heartbeat response, raft-rs repeats the entries that the member may lack. Heartbeats
//! have a connection of their own, so on a slow link dozens of copies of a large entry would be
//! queued, and everything after it would wait for all of them.

use std::collections::BTreeMap;

use crate::{LogIndex, MemberId, PeerBody, PeerMessage};

/// Limit of the pause between two copies, in ticks.
const PAUSE_TICKS_MAX: u64 = 32;

/// The last entries that were sent to each member.
#[derive(Default)]
pub(super) struct RepeatedAppends {
    last: BTreeMap<MemberId, SentEntries>,
}

/// The entries of one message.
struct SentEntries {
    prev_index: LogIndex,
    last_index: LogIndex,
    at_tick: u64,
    /// Number of ticks until they may be sent again.
    pause: u64,
}

impl RepeatedAppends {
    /// Returns whether this message repeats the one before it, and does so too early. Then it is
    /// dropped as if it had been lost. Only its start counts, because a probe grows with the log.
    pub(super) fn is_too_early(&mut self, message: &PeerMessage, tick: u64) -> bool {
        let PeerBody::Append {
            prev_index,
            entries,
            ..
        } = &message.body
        else {
            return false;
        };
        let Some(last_entry) = entries.last() else {
            return false;
        };
        let (prev_index, last_index) = (*prev_index, last_entry.index);
        let mut pause = 1;
        if let Some(last) = self.last.get(&message.to)
            && last.prev_index == prev_index
        {
            if tick < last.at_tick + last.pause {
                return true;
            }
            pause = (2 * last.pause).min(PAUSE_TICKS_MAX);
        }
        let sent = SentEntries {
            prev_index,
            last_index,
            at_tick: tick,
            pause,
        };
        self.last.insert(message.to, sent);
        false
    }

    /// Handles a member's rejection of the entries after `index`. If this means the last entries,
    /// or earlier ones that are lost, the last ones may be sent again. Otherwise the rejection is
    /// for an older message, and the last ones may still arrive.
    pub(super) fn rejected(&mut self, member: MemberId, index: LogIndex) {
        let lacks = |last: &SentEntries| index == last.prev_index || index >= last.last_index;
        if self.last.get(&member).is_some_and(lacks) {
            self.forget(member);
        }
    }

    /// Allows all entries for this member again, because its connection is new.
    pub(super) fn forget(&mut self, member: MemberId) {
        self.last.remove(&member);
    }

    /// Forgets all members, because this member no longer leads.
    pub(super) fn clear(&mut self) {
        self.last.clear();
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::{Entry, EntryKind, Term};

    fn append(prev_index: u64, count: u64) -> PeerMessage {
        let entry = |index| Entry {
            index: LogIndex(index),
            term: Term(2),
            kind: EntryKind::Normal,
            payload: Bytes::new(),
        };
        PeerMessage {
            from: MemberId(1),
            to: MemberId(2),
            term: Term(2),
            body: PeerBody::Append {
                prev_index: LogIndex(prev_index),
                prev_term: Term(2),
                commit: LogIndex(1),
                entries: (prev_index + 1..=prev_index + count).map(entry).collect(),
            },
        }
    }

    #[test]
    fn the_same_entries_are_sent_with_growing_pauses() {
        let mut appends = RepeatedAppends::default();
        let sent = (0..40).filter(|tick| !appends.is_too_early(&append(7, 2), *tick));
        assert_eq!(sent.collect::<Vec<_>>(), [0, 1, 3, 7, 15, 31]);
    }

    #[test]
    fn new_entries_at_the_end_do_not_shorten_the_pauses() {
        let mut appends = RepeatedAppends::default();
        let sent = (0..40).filter(|tick| !appends.is_too_early(&append(7, 2 + tick), *tick));
        assert_eq!(sent.collect::<Vec<_>>(), [0, 1, 3, 7, 15, 31]);
    }

    #[test]
    fn other_entries_and_new_connections_do_not_wait() {
        let mut appends = RepeatedAppends::default();
        for message in [
            append(7, 2),
            append(9, 1),
            append(7, 2),
            append(7, 0),
            append(7, 0),
        ] {
            assert!(!appends.is_too_early(&message, 5));
        }
        assert!(appends.is_too_early(&append(7, 2), 5));
        appends.forget(MemberId(2));
        assert!(!appends.is_too_early(&append(7, 2), 5));
        for (index, is_missing) in [(8, false), (7, true), (9, true)] {
            appends.rejected(MemberId(2), LogIndex(index));
            assert_eq!(appends.is_too_early(&append(7, 2), 5), !is_missing);
        }
    }
}
