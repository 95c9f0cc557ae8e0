//! Read index: one request to the leader for all waiting reads.
//!
//! raft-rs merges requests with equal contexts and drops some silently, so each context is used
//! once: member, boot nonce, counter. If there is no answer, the request is repeated with a new
//! context, and answers to the earlier ones still count. If the leader or the term changes, the
//! reads fail, because the answer may come from a deposed leader.

use bytes::Bytes;
use ferrod_env::{Mutant, mutated};

use super::Core;
use crate::{MemberId, PeerBody, PeerMessage, ReadId, Term};

/// The term and the leader of a request. A response is only valid while both are the same.
pub(super) type Leadership = (Term, MemberId);

/// The waiting reads, and the current request.
pub(super) struct Reads {
    member: MemberId,
    nonce: u64,
    counter: u64,
    retry_ticks: u32,
    waiting: Vec<ReadId>,
    round: Option<Round>,
}

struct Round {
    reads: Vec<ReadId>,
    /// Counter of the first context. All later contexts belong to this request as well.
    first: u64,
    asked: Leadership,
    ticks: u32,
}

impl Reads {
    pub(super) fn new(member: MemberId, nonce: u64, retry_ticks: u32) -> Reads {
        Reads {
            member,
            nonce,
            counter: 0,
            retry_ticks: retry_ticks.max(1),
            waiting: Vec::new(),
            round: None,
        }
    }

    /// Adds a read to the next request.
    pub(super) fn add(&mut self, read: ReadId) {
        self.waiting.push(read);
    }

    /// Starts a request if there are waiting reads and no current request. Returns its context.
    pub(super) fn start(&mut self, leadership: Leadership) -> Option<Bytes> {
        if self.round.is_some() || self.waiting.is_empty() {
            return None;
        }
        let reads = std::mem::take(&mut self.waiting);
        let context = self.next_context();
        self.round = Some(Round {
            reads,
            first: self.counter,
            asked: leadership,
            ticks: 0,
        });
        Some(context)
    }

    /// Counts a tick. Returns a new context if the request must be repeated.
    pub(super) fn tick(&mut self) -> Option<Bytes> {
        let round = self.round.as_mut()?;
        round.ticks += 1;
        if round.ticks < self.retry_ticks {
            return None;
        }
        self.repeat()
    }

    /// Returns a new context for the current request, if there is one.
    pub(super) fn repeat(&mut self) -> Option<Bytes> {
        self.round.as_mut()?.ticks = 0;
        Some(self.next_context())
    }

    /// Ends the request if the response has one of its contexts, and returns the reads that were
    /// waiting for it.
    pub(super) fn answered(
        &mut self,
        context: &[u8],
        leadership: Leadership,
    ) -> Option<Vec<ReadId>> {
        let number = self.number_of(context)?;
        let reused = mutated(Mutant::ReadIndexReused);
        let round = self
            .round
            .take_if(|round| (number >= round.first || reused) && round.asked == leadership)?;
        Some(round.reads)
    }

    /// Ends the request if it was sent to an earlier leader, and returns the reads that fail.
    pub(super) fn leadership_is(&mut self, leadership: Leadership) -> Option<Vec<ReadId>> {
        let round = self.round.take_if(|round| round.asked != leadership)?;
        Some(round.reads)
    }

    /// Removes and returns all reads.
    pub(super) fn fail_all(&mut self) -> Vec<ReadId> {
        let mut reads = self
            .round
            .take()
            .map(|round| round.reads)
            .unwrap_or_default();
        reads.append(&mut self.waiting);
        reads
    }

    fn next_context(&mut self) -> Bytes {
        self.counter += 1;
        [self.member.0, self.nonce, self.counter]
            .map(u64::to_be_bytes)
            .concat()
            .into()
    }

    /// Returns the counter in a context that this member has created since its start.
    fn number_of(&self, context: &[u8]) -> Option<u64> {
        let words: &[[u8; 8]; 3] = context.as_chunks().0.try_into().ok()?;
        let [member, nonce, counter] = words.map(u64::from_be_bytes);
        let ours = context.len() == 24 && member == self.member.0 && nonce == self.nonce;
        (ours && counter <= self.counter).then_some(counter)
    }
}

ferrod_env::mutants! {
    /// A bug on purpose in the read without a round of heartbeats.
    pub enum ReadMutant {
        /// The leader and the reader confirm a read although they are no majority.
        MinorityConfirmsRead,
        /// A new leader confirms a read before it has committed an entry of its term.
        ReadBeforeFirstCommit,
    }
}

impl Core {
    /// Whether this leader needs no round of heartbeats for a read of `reader`, because the two
    /// are a majority.
    ///
    /// The round would prove that a majority was in no later term when the read began. The leader
    /// knows that of itself, and the reader accepts the response only while it is in that term.
    pub(super) fn confirms_own_read(&self, reader: MemberId) -> bool {
        let voters = &self.conf_state.voters;
        let both = [self.config.member, reader];
        let confirming = voters.iter().filter(|voter| both.contains(voter));
        (confirming.count() > voters.len() / 2 || ReadMutant::MinorityConfirmsRead.is_on())
            && self.leads()
            && (self.raft.raft.commit_to_current_term()
                || ReadMutant::ReadBeforeFirstCommit.is_on())
            && !self.etcd_peers.contains(reader)
    }

    pub(super) fn read_response(&self, reader: MemberId, context: Bytes) -> PeerMessage {
        let index = self.committed();
        PeerMessage {
            from: self.config.member,
            to: reader,
            term: Term(self.raft.raft.term),
            body: PeerBody::ReadIndexResponse { index, context },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: Leadership = (Term(3), MemberId(2));

    fn reads() -> Reads {
        let mut reads = Reads::new(MemberId(1), 9, 2);
        reads.add(ReadId(1));
        reads.add(ReadId(2));
        reads
    }

    #[test]
    fn one_request_serves_all_waiting_reads() {
        let mut reads = reads();
        let context = reads.start(LEADER).unwrap();
        reads.add(ReadId(3));
        assert_eq!(reads.start(LEADER), None);
        assert_eq!(
            reads.answered(&context, LEADER),
            Some(vec![ReadId(1), ReadId(2)])
        );
        assert_eq!(reads.answered(&context, LEADER), None);
        let second = reads.start(LEADER).unwrap();
        assert_ne!(context, second);
        assert_eq!(
            reads.answered(&context, LEADER),
            None,
            "an answer to an older round"
        );
        assert_eq!(reads.answered(&second, LEADER), Some(vec![ReadId(3)]));
    }

    ///
    #[test]
    fn a_retry_takes_a_new_context_and_the_old_one_still_counts() {
        let mut reads = reads();
        let first = reads.start(LEADER).unwrap();
        assert_eq!(reads.tick(), None);
        let second = reads.tick().unwrap();
        assert_ne!(first, second);
        assert_eq!(reads.answered(&first, LEADER).unwrap().len(), 2);
    }

    ///
    #[test]
    fn foreign_and_late_answers_do_not_count() {
        let mut reads = reads();
        let context = reads.start(LEADER).unwrap();
        let mut other_boot = Reads::new(MemberId(1), 8, 2);
        other_boot.add(ReadId(1));
        assert_eq!(
            reads.answered(&other_boot.start(LEADER).unwrap(), LEADER),
            None
        );
        assert_eq!(reads.answered(&context[..23], LEADER), None);
        assert_eq!(reads.answered(&context, (Term(4), MemberId(2))), None);
        assert_eq!(reads.leadership_is(LEADER), None);
        assert_eq!(
            reads
                .leadership_is((Term(3), MemberId::NONE))
                .unwrap()
                .len(),
            2
        );
    }
}
