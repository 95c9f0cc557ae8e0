//! The member's state in atomic variables, which can be read without waking a thread.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use crate::{LogIndex, MemberId, Role, SoftState, Term};

/// The state of a member a moment ago. The fields are read one after the other, so they may come
/// from slightly different moments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Status {
    /// Role, leader and term.
    pub soft: SoftState,
    /// Highest index known to be committed.
    pub committed: LogIndex,
    /// Highest index applied.
    pub applied: LogIndex,
    /// Last index of the log.
    pub last: LogIndex,
    /// The log's disk is full, so requests that need space should be refused. The node itself
    /// refuses proposals only when none would fit.
    pub full: bool,
    /// When the current write to the log has begun, by the member's clock; `None` without one.
    pub writing_since: Option<Duration>,
    /// The member has lost its log and is recovering from the others, so it takes no part in
    /// elections.
    pub recovering: bool,
}

/// Replication progress of one member, as the leader knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Which member.
    pub member: MemberId,
    /// Last index that it is known to have on disk.
    pub matched: LogIndex,
    /// Next index to be sent to it.
    pub next: LogIndex,
}

/// Called with the progress of all members, or with `None` if the member does not lead. Runs on the
/// node thread, and must not block.
pub type ProgressCallback = Box<dyn FnOnce(Option<Vec<Progress>>) + Send>;

/// Written by the member's threads, read by all others.
#[derive(Debug, Default)]
pub(crate) struct SharedStatus {
    role: AtomicU8,
    leader: AtomicU64,
    term: AtomicU64,
    committed: AtomicU64,
    applied: AtomicU64,
    last: AtomicU64,
    last_term: AtomicU64,
    /// Cleared before any message is sent that allows another member to lead.
    skips_read_index: AtomicBool,
    full: AtomicBool,
    /// There are batches for which the log has no space.
    blocked: AtomicBool,
    /// The time at which the current write has begun, in nanoseconds plus one; 0 without one.
    writing: AtomicU64,
    uncommitted_millis: AtomicU64,
    recovering: AtomicBool,
    stopped: AtomicBool,
}

impl SharedStatus {
    pub(crate) fn read(&self) -> Status {
        let role = match self.role.load(Ordering::Acquire) {
            0 => Role::Follower,
            1 => Role::PreCandidate,
            2 => Role::Candidate,
            _ => Role::Leader,
        };
        let leader = MemberId(self.leader.load(Ordering::Acquire));
        let soft = SoftState {
            role,
            leader,
            term: Term(self.term.load(Ordering::Acquire)),
        };
        let applied = self.applied();
        // Loaded after `applied`, so that it is never lower.
        let committed = self.committed();
        let last = LogIndex(self.last.load(Ordering::Acquire));
        Status {
            soft,
            committed,
            applied,
            last,
            full: self.is_full(),
            writing_since: self.writing_since(),
            recovering: self.recovering.load(Ordering::Acquire),
        }
    }

    pub(crate) fn set_soft(&self, soft: SoftState) {
        self.role.store(soft.role as u8, Ordering::Release);
        self.leader.store(soft.leader.0, Ordering::Release);
        self.term.store(soft.term.0, Ordering::Release);
    }

    pub(crate) fn set_log(&self, committed: LogIndex, last: LogIndex, last_term: Term) {
        self.committed.store(committed.0, Ordering::Release);
        self.last.store(last.0, Ordering::Release);
        self.last_term.store(last_term.0, Ordering::Release);
    }

    pub(crate) fn last_term(&self) -> Term {
        Term(self.last_term.load(Ordering::Acquire))
    }

    pub(crate) fn committed(&self) -> LogIndex {
        LogIndex(self.committed.load(Ordering::Acquire))
    }

    pub(crate) fn applied(&self) -> LogIndex {
        LogIndex(self.applied.load(Ordering::Acquire))
    }

    pub(crate) fn set_applied(&self, applied: LogIndex) {
        self.applied.store(applied.0, Ordering::Release);
    }

    pub(crate) fn skips_read_index(&self) -> bool {
        self.skips_read_index.load(Ordering::SeqCst)
    }

    pub(crate) fn set_skips_read_index(&self, skips: bool) {
        if self.skips_read_index.load(Ordering::Relaxed) != skips {
            self.skips_read_index.store(skips, Ordering::SeqCst);
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Ordering::Acquire)
    }

    pub(crate) fn set_full(&self, full: bool) {
        if self.full.load(Ordering::Relaxed) != full {
            self.full.store(full, Ordering::Release);
        }
    }

    pub(crate) fn is_blocked(&self) -> bool {
        self.blocked.load(Ordering::Acquire)
    }

    pub(crate) fn set_blocked(&self, blocked: bool) {
        if self.blocked.load(Ordering::Relaxed) != blocked {
            self.blocked.store(blocked, Ordering::Release);
        }
    }

    fn writing_since(&self) -> Option<Duration> {
        let began = self.writing.load(Ordering::Acquire);
        began.checked_sub(1).map(Duration::from_nanos)
    }

    /// A write or sync has begun, or ended.
    pub(crate) fn set_writing(&self, since: Option<Duration>) {
        let nanos = |since: Duration| u64::try_from(since.as_nanos()).unwrap_or(u64::MAX - 1) + 1;
        self.writing
            .store(since.map_or(0, nanos), Ordering::Release);
    }

    pub(crate) fn uncommitted_for(&self) -> Duration {
        Duration::from_millis(self.uncommitted_millis.load(Ordering::Relaxed))
    }

    pub(crate) fn set_uncommitted_for(&self, waited: Duration) {
        let millis = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
        self.uncommitted_millis.store(millis, Ordering::Relaxed);
    }

    pub(crate) fn set_recovering(&self, recovering: bool) {
        if self.recovering.load(Ordering::Relaxed) != recovering {
            self.recovering.store(recovering, Ordering::Release);
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    pub(crate) fn set_stopped(&self) {
        self.set_skips_read_index(false);
        self.stopped.store(true, Ordering::Release);
    }
}
