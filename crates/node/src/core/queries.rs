//! What a core knows about its member and its log.

use ferrod_env::{Mutant, mutated};
use raft::StateRole;

use super::Core;
use crate::{ConfState, LogIndex, MemberId, Progress, SoftState, Term};

impl Core {
    pub(super) fn leads(&self) -> bool {
        self.raft.raft.state == StateRole::Leader
    }

    /// Role, leader and term as last announced.
    #[must_use]
    pub fn soft_state(&self) -> SoftState {
        self.soft
    }

    /// Highest index known to be committed.
    #[must_use]
    pub fn committed(&self) -> LogIndex {
        LogIndex(self.raft.raft.raft_log.committed)
    }

    /// Highest index that was reported as applied.
    #[must_use]
    pub fn applied(&self) -> LogIndex {
        LogIndex(self.raft.raft.raft_log.applied)
    }

    /// Last index of the log, durable or not.
    #[must_use]
    pub fn last_index(&self) -> LogIndex {
        LogIndex(self.raft.raft.raft_log.last_index())
    }

    /// The term of the entry at [`Core::last_index`].
    #[doc(hidden)]
    #[must_use]
    pub fn last_term(&self) -> Term {
        let log = &self.raft.raft.raft_log;
        Term(log.term(log.last_index()).unwrap_or_default())
    }

    /// The membership in force.
    #[must_use]
    pub fn conf_state(&self) -> &ConfState {
        &self.conf_state
    }

    /// Whether this member is the only voter.
    #[must_use]
    pub fn is_sole_voter(&self) -> bool {
        self.conf_state.voters == [self.config.member]
    }

    /// Whether every acknowledged entry is applied here, so that linearizable reads need no read
    /// index: the member leads, is the only member, and has applied an entry of its term. Before
    /// that, entries that were acknowledged before a restart may not be applied yet.
    ///
    /// With other members this is never true, because they acknowledge or show an entry as soon as
    /// they have applied it themselves. That includes learners, a member that is about to be added,
    /// and one that was a member until recently.
    #[must_use]
    pub fn skips_read_index(&self) -> bool {
        let raft = &self.raft.raft;
        let shares = (raft.has_pending_conf() || self.applied() < self.log_end_at_conf_change)
            && !mutated(Mutant::ReadWithoutQuorum);
        let is_alone = self.is_sole_voter() && self.conf_state.learners.is_empty();
        self.leads() && is_alone && raft.apply_to_current_term() && !shares
    }

    /// Replication progress of each member; `None` if this member does not lead.
    #[must_use]
    pub fn progress(&self) -> Option<Vec<Progress>> {
        let of_one = |(member, progress): (&u64, &raft::Progress)| Progress {
            member: MemberId(*member),
            matched: LogIndex(progress.matched),
            next: LogIndex(progress.next_idx),
        };
        let mut all: Vec<_> = self.raft.raft.prs().iter().map(of_one).collect();
        all.sort_unstable_by_key(|progress| progress.member);
        self.leads().then_some(all)
    }

    /// Ticks without a leader before an election.
    #[must_use]
    pub fn election_ticks(&self) -> u32 {
        self.config.election_ticks
    }

    /// Bytes of entries in memory.
    #[must_use]
    pub fn log_bytes(&self) -> u64 {
        self.raft.store().bytes()
    }
}
