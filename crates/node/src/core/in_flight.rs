//! This member's proposals that are not committed yet.
//!
//! A proposal can be lost together with its leader. Its proposer need not wait for a timeout to
//! know that: when the first entry of a later term is committed here, every earlier proposal is
//! either committed, or in no log and never will be. The reasons:
//!
//! 1. A proposal belongs to one term. It enters the log only while the leader of that term leads; a
//!    leader of any other term ignores it, no matter how late the message arrives. So its entry, if
//!    there ever is one, has this term.
//! 2. Terms never fall along the log. So the entry is committed before any entry of a later term.
//! 3. Committed proposals are removed from this list: those in the own log by term and index,
//!    forwarded ones by payload, which no other proposal has. Those that are left when a later term
//!    begins are lost. Their proposer is told, and may propose again without the risk of two
//!    entries.
//!
//! A snapshot stands for entries that are not committed here one by one, and may contain any
//! proposal made before it. So a snapshot clears the list, and these proposers get no answer, as
//! after a restart.
//!
//! Within a term, messages to the leader can get lost with their connection. On a new connection
//! all open proposals are sent again under their old numbers, and the leader accepts each number
//! once (`forwarded.rs`). A proposal whose proposer has given up is left out.
//!
//! None of this holds for a leader that runs etcd, which passes a late proposal on to its successor.
//! What is sent to it belongs to no term, is sent once, and is never reported as lost. But an etcd
//! drops proposals while it hands its role over. So one that has not arrived shortly after a later
//! term has begun is abandoned: its proposer is told that the outcome is unknown.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;

use crate::{Entry, EntryKind, LogIndex, MemberId, Proposal, ProposalId, Term};

/// In place of the term, for proposals to or from an etcd.
pub(super) const ANY_TERM: Term = Term(0);

/// Ticks for which a deposed etcd may pass a proposal on. The first one can come at once.
const PASSING_TICKS: u64 = 2;

/// A batch of payloads with its number.
pub(super) type Numbered = (u64, Vec<(EntryKind, Bytes)>);

/// This member's proposals that are not committed here yet.
#[derive(Default)]
pub(super) struct InFlight {
    /// Proposals in this member's log, in its order.
    logged: VecDeque<Logged>,
    /// Proposals that were sent to leaders, by payload. Of equal payloads only the first one is
    /// tracked.
    sent: BTreeMap<Bytes, Sent>,
    /// Number of batches sent so far.
    batches: u64,
    /// The term of the last entry that was committed here.
    committed: Term,
    committed_index: LogIndex,
    /// Set from the beginning of that term until the earlier proposals for an etcd are abandoned.
    grace: Option<Grace>,
}

/// How long proposals for an etcd are awaited in a later term.
#[derive(Clone, Copy)]
enum Grace {
    /// So many more ticks.
    Ticks(u64),
    /// Until this entry is committed, the last one that had arrived by then.
    Until(LogIndex),
}

/// A proposal in this member's log.
struct Logged {
    term: Term,
    index: LogIndex,
    id: ProposalId,
}

/// A proposal that was sent to a leader.
#[derive(Clone, Copy)]
struct Sent {
    leader: MemberId,
    term: Term,
    /// The term in which it was sent, also if it belongs to none.
    sent_in: Term,
    /// The number of the batch, and the place in it.
    at: (u64, usize),
    id: ProposalId,
    kind: EntryKind,
    tick: u64,
    /// Whether the batch was sent on more than one connection, so the first one may have carried
    /// it.
    repeated: bool,
}

impl InFlight {
    /// Notes that a proposal has become the entry at `index` of this member's log, while it leads
    /// in `term`.
    pub(super) fn log(&mut self, term: Term, index: LogIndex, id: ProposalId) {
        self.logged.push_back(Logged { term, index, id });
    }

    /// Notes proposals that will be sent to the leader of `term`. Returns their batch.
    pub(super) fn send(
        &mut self,
        leader: MemberId,
        term: Term,
        proposals: Vec<Proposal>,
        tick: u64,
    ) -> Numbered {
        self.add_batch(leader, [term, term], proposals, tick)
    }

    /// As [`InFlight::send`], for a leader that runs etcd.
    pub(super) fn send_to_etcd(
        &mut self,
        leader: MemberId,
        term: Term,
        proposals: Vec<Proposal>,
        tick: u64,
    ) -> Numbered {
        self.add_batch(leader, [ANY_TERM, term], proposals, tick)
    }

    fn add_batch(
        &mut self,
        leader: MemberId,
        [term, sent_in]: [Term; 2],
        proposals: Vec<Proposal>,
        tick: u64,
    ) -> Numbered {
        self.batches += 1;
        let mut payloads = Vec::with_capacity(proposals.len());
        for proposal in proposals {
            let sent = Sent {
                leader,
                term,
                sent_in,
                at: (self.batches, payloads.len()),
                id: proposal.id,
                kind: proposal.kind,
                tick,
                repeated: false,
            };
            let payload = proposal.payload;
            self.sent.entry(payload.clone()).or_insert(sent);
            payloads.push((proposal.kind, payload));
        }
        (self.batches, payloads)
    }

    /// Returns the open proposals that were sent to the leader of `term`, in their original
    /// batches, to send them again.
    pub(super) fn sent_to(&mut self, leader: MemberId, term: Term) -> Vec<Numbered> {
        let same = |(_, sent): &(&Bytes, &mut Sent)| (sent.leader, sent.term) == (leader, term);
        let mut sent: Vec<_> = self.sent.iter_mut().filter(same).collect();
        for (_, sent) in &mut sent {
            sent.repeated = true;
        }
        sent.sort_unstable_by_key(|(_, sent)| sent.at);
        sent.chunk_by(|(_, one), (_, other)| one.at.0 == other.at.0)
            .map(|batch| {
                let payloads = batch
                    .iter()
                    .map(|(payload, sent)| (sent.kind, (*payload).clone()));
                (batch[0].1.at.0, payloads.collect())
            })
            .collect()
    }

    /// Removes the proposals of batches that were dropped before they were sent, and returns them.
    /// Those of repeated batches stay, because they may be in the leader's log.
    pub(super) fn dropped(&mut self, numbers: &[u64]) -> Vec<ProposalId> {
        let is_dropped = |sent: &Sent| !sent.repeated && numbers.contains(&sent.at.0);
        self.take_sent(is_dropped)
    }

    /// Forgets these proposals if they were sent, and returns their payloads.
    pub(super) fn withdraw(&mut self, ids: &BTreeSet<ProposalId>) -> Vec<Bytes> {
        let mut payloads = Vec::new();
        self.sent.retain(|payload, sent| {
            let is_withdrawn = ids.contains(&sent.id);
            payloads.extend(is_withdrawn.then(|| payload.clone()));
            !is_withdrawn
        });
        payloads
    }

    /// Notes committed entries, in the order of the log. Returns the proposals that are lost now.
    pub(super) fn committed(&mut self, entries: &[Entry]) -> Vec<ProposalId> {
        let mut lost = Vec::new();
        for entry in entries {
            self.committed_index = entry.index;
            let at = (entry.term, entry.index);
            let is_over = |logged: &Logged| (logged.term, logged.index) <= at;
            while self.logged.front().is_some_and(is_over)
                && let Some(logged) = self.logged.pop_front()
            {
                if (logged.term, logged.index) != at {
                    lost.push(logged.id);
                }
            }
            if !self.sent.is_empty() {
                self.sent.remove(&entry.payload);
            }
        }
        match entries.last() {
            Some(last) if last.term > self.committed => {
                self.committed = last.term;
                self.grace = Some(Grace::Ticks(PASSING_TICKS));
                lost.extend(self.take_sent(|sent| sent.term != ANY_TERM && sent.term < last.term));
            }
            _ => {}
        }
        lost
    }

    /// Counts a tick, at which the log ends with `last`.
    pub(super) fn tick(&mut self, last: LogIndex) {
        self.grace = self.grace.map(|grace| match grace {
            Grace::Ticks(ticks @ 2..) => Grace::Ticks(ticks - 1),
            Grace::Ticks(_) => Grace::Until(last),
            until @ Grace::Until(_) => until,
        });
    }

    /// Removes and returns the proposals that an etcd of an earlier term has probably dropped.
    pub(super) fn abandoned(&mut self) -> Vec<ProposalId> {
        let (term, index) = (self.committed, self.committed_index);
        let is_over = |grace: &mut Grace| matches!(*grace, Grace::Until(last) if last <= index);
        match self.grace.take_if(is_over) {
            Some(_) => self.take_sent(|sent| sent.sent_in < term),
            None => Vec::new(),
        }
    }

    /// Removes the matching proposals, and returns them in the order in which they were made.
    fn take_sent(&mut self, matches: impl Fn(&Sent) -> bool) -> Vec<ProposalId> {
        let mut taken = Vec::new();
        self.sent.retain(|_, sent| {
            let is_taken = matches(sent);
            if is_taken {
                taken.push((sent.at, sent.id));
            }
            !is_taken
        });
        taken.sort_unstable();
        taken.into_iter().map(|(_, id)| id).collect()
    }

    /// Forgets payloads that were sent `ticks_max` ticks before `tick`. Their proposers have given
    /// up, and a leader that has refused them may lead for years. Membership changes may have no
    /// deadline, so they stay until they are withdrawn.
    pub(super) fn expire(&mut self, tick: u64, ticks_max: u32) {
        let is_awaited = |sent: &Sent| {
            sent.kind == EntryKind::ConfChange || tick - sent.tick < u64::from(ticks_max)
        };
        self.sent.retain(|_, sent| is_awaited(sent));
    }

    /// Clears the list after a snapshot, which may contain any of the proposals.
    pub(super) fn start_over(&mut self) {
        self.logged.clear();
        self.sent.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: MemberId = MemberId(2);

    fn proposal(id: u64) -> Proposal {
        Proposal::normal(ProposalId(id), id.to_string().into())
    }

    fn entry(index: u64, term: u64, payload: &str) -> Entry {
        Entry {
            index: LogIndex(index),
            term: Term(term),
            kind: EntryKind::Normal,
            payload: payload.to_owned().into(),
        }
    }

    #[test]
    fn sent_proposals_are_committed_or_lost_when_a_later_term_begins() {
        let mut in_flight = InFlight::default();
        in_flight.send(LEADER, Term(3), vec![proposal(9), proposal(1)], 0);
        in_flight.send(LEADER, Term(3), vec![proposal(4)], 0);
        assert_eq!(in_flight.committed(&[entry(7, 3, "1")]), []);
        in_flight.send(LEADER, Term(5), vec![proposal(5)], 0);
        let lost = in_flight.committed(&[entry(8, 3, "4"), entry(9, 4, "")]);
        assert_eq!(lost, [ProposalId(9)]);
        assert_eq!(in_flight.committed(&[entry(10, 5, "")]), []);
        assert_eq!(in_flight.committed(&[entry(11, 6, "")]), [ProposalId(5)]);
    }

    #[test]
    fn logged_proposals_are_committed_or_lost_when_another_entry_replaces_them() {
        let mut in_flight = InFlight::default();
        for index in 5..9 {
            in_flight.log(Term(3), LogIndex(index), ProposalId(index));
        }
        in_flight.log(Term(6), LogIndex(7), ProposalId(70));
        assert_eq!(in_flight.committed(&[entry(4, 3, ""), entry(5, 3, "")]), []);
        let lost = in_flight.committed(&[entry(6, 4, "")]);
        assert_eq!(lost, [6, 7, 8].map(ProposalId));
        assert_eq!(in_flight.committed(&[entry(7, 6, "")]), []);
        assert!(in_flight.logged.is_empty());
    }

    #[test]
    fn a_batch_that_was_never_sent_is_lost_at_once() {
        let mut in_flight = InFlight::default();
        in_flight.send(LEADER, Term(3), vec![proposal(9)], 0);
        let (number, _) = in_flight.send(LEADER, Term(3), vec![proposal(4), proposal(1)], 0);
        let expected = [ProposalId(4), ProposalId(1)];
        assert_eq!(in_flight.dropped(&[number]), expected);
        assert_eq!(in_flight.dropped(&[number]), []);
        assert_eq!(in_flight.committed(&[entry(7, 4, "")]), [ProposalId(9)]);
    }

    #[test]
    fn proposals_are_sent_again_in_order_with_their_numbers() {
        let mut in_flight = InFlight::default();
        let first = in_flight.send(LEADER, Term(3), vec![proposal(9), proposal(1)], 0);
        let second = in_flight.send(LEADER, Term(3), vec![proposal(4)], 8);
        in_flight.send(MemberId(7), Term(2), vec![proposal(5)], 8);
        let second_number = second.0;
        assert_eq!(in_flight.sent_to(LEADER, Term(3)), [first, second.clone()]);
        in_flight.expire(9, 9);
        assert_eq!(in_flight.sent_to(LEADER, Term(3)), [second]);
        assert_eq!(
            in_flight.dropped(&[second_number]),
            [],
            "it may have arrived"
        );
        in_flight.start_over();
        assert_eq!(in_flight.sent_to(LEADER, Term(3)), []);
        assert_eq!(in_flight.committed(&[entry(10, 5, "")]), []);
    }
}
