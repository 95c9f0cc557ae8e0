//! Proposals that wait for a leader. Elections are short, and clients would only repeat a refused
//! request.
//!
//! The queue is limited in bytes and in time. If a proposal waits too long, it is dropped, and is
//! certainly in no log.

use std::collections::{BTreeSet, VecDeque};

use crate::{Proposal, ProposalId};

/// Memory that a proposal takes in addition to its payload.
const PROPOSAL_OVERHEAD_BYTES: u64 = 128;

/// Waiting proposals, in order.
#[derive(Default)]
pub(super) struct ProposalQueue {
    queue: VecDeque<(Proposal, u64)>,
    bytes: u64,
    ticks: u64,
}

impl ProposalQueue {
    /// Whether no proposal waits.
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Adds proposals as long as all together take at most `bytes_max` of memory. Returns the
    /// others.
    pub(super) fn add(&mut self, proposals: Vec<Proposal>, bytes_max: u64) -> Vec<Proposal> {
        let mut refused = Vec::new();
        for proposal in proposals {
            let bytes = cost(&proposal);
            if self.bytes + bytes > bytes_max {
                refused.push(proposal);
            } else {
                self.bytes += bytes;
                self.queue.push_back((proposal, self.ticks));
            }
        }
        refused
    }

    /// Counts a tick, and returns the proposals that have waited for `ticks_max`.
    pub(super) fn tick(&mut self, ticks_max: u32) -> Vec<Proposal> {
        self.ticks += 1;
        let mut expired = Vec::new();
        while let Some((_, since)) = self.queue.front()
            && self.ticks - since >= u64::from(ticks_max)
        {
            expired.extend(self.pop());
        }
        expired
    }

    /// Removes and returns the first proposals, up to `bytes_max`, but at least one if there is
    /// one.
    pub(super) fn take(&mut self, bytes_max: u64) -> Vec<Proposal> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some((proposal, _)) = self.queue.front() {
            bytes += cost(proposal);
            if bytes > bytes_max && !taken.is_empty() {
                break;
            }
            taken.extend(self.pop());
        }
        taken
    }

    /// Removes these proposals.
    pub(super) fn withdraw(&mut self, ids: &BTreeSet<ProposalId>) {
        self.queue
            .retain(|(proposal, _)| !ids.contains(&proposal.id));
        self.bytes = self.queue.iter().map(|(proposal, _)| cost(proposal)).sum();
    }

    fn pop(&mut self) -> Option<Proposal> {
        let (proposal, _) = self.queue.pop_front()?;
        self.bytes -= cost(&proposal);
        Some(proposal)
    }
}

fn cost(proposal: &Proposal) -> u64 {
    proposal.payload.len() as u64 + PROPOSAL_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proposals(ids: std::ops::Range<u64>) -> Vec<Proposal> {
        let proposal = |id| Proposal::normal(ProposalId(id), vec![0; 72].into());
        ids.map(proposal).collect()
    }

    fn ids(proposals: &[Proposal]) -> Vec<u64> {
        proposals.iter().map(|proposal| proposal.id.0).collect()
    }

    #[test]
    fn the_queue_is_limited_in_bytes_and_time() {
        let mut queue = ProposalQueue::default();
        assert_eq!(ids(&queue.add(proposals(1..5), 600)), [4]);
        assert!(queue.tick(2).is_empty());
        assert_eq!(ids(&queue.take(200)), [1]);
        assert!(queue.add(proposals(5..6), 600).is_empty());
        assert_eq!(ids(&queue.tick(2)), [2, 3]);
        assert_eq!(ids(&queue.take(0)), [5], "at least one");
        assert!(queue.is_empty() && queue.bytes == 0);
    }
}
