//! What a member knows without asking: its settings, its own state, and the members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ferrod_node::{LogIndex, MemberId};

use super::evidence::{Began, HashPoint, Roles};

/// Bytes of rows above which a store is large. Hashing so many takes less than 0.1 s.
pub const LARGE_BYTES: u64 = 64 << 20;

/// What is fixed when the process starts.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// This member.
    pub member: MemberId,
    /// What its log began with.
    pub began: Began,
    /// Whether its directory has a verdict against it.
    pub is_fenced: bool,
    /// The members of which its directory says that they may have data which it lacks.
    pub ahead: BTreeSet<MemberId>,
    /// The interval at which a leader compares the hashes of compactions.
    pub compactions: Option<Duration>,
    /// The interval at which a leader compares the hashes of all rows.
    pub all_rows: Option<Duration>,
    /// Whether the operator has enabled etcd's periodic checks, and so expects etcd's alarms.
    pub wants_alarms: bool,
}

/// How a member has come by the state with which it wants to serve.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Start {
    /// Its directory had data before.
    pub had_data: bool,
    /// It has never served with this state, so it needs an answer of another member.
    pub is_new: bool,
    /// It has joined, or was behind, so its keys are compared with the leader's first.
    pub is_unconfirmed: bool,
    /// etcd's initial corruption check: any difference ends the start.
    pub is_strict: bool,
}

/// Whether a member runs etcd. The answer for several members is the greatest of theirs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum RunsEtcd {
    /// It ran ferrod when it was last seen.
    #[default]
    No,
    /// It has never been seen.
    Maybe,
    /// It ran etcd when it was last seen.
    Yes,
}

/// A member, as this one sees it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Witness {
    /// Whether it has no vote.
    pub is_learner: bool,
    /// Its program.
    pub runs_etcd: RunsEtcd,
    /// Also true of this member.
    pub is_connected: bool,
}

/// What holds at the time of an input. Compactions, starts and membership changes show here.
#[derive(Debug, Clone, Default)]
pub struct Situation {
    /// The monotonic time.
    pub now: Duration,
    /// The leader, or none.
    pub leader: MemberId,
    /// All members, including this one.
    pub members: BTreeMap<MemberId, Witness>,
    /// The number of membership changes that were accepted or refused.
    pub conf_changes: u64,
    /// The latest entry at which this member has made a summary.
    pub summarised: Option<LogIndex>,
    /// Its newest state.
    pub newest: HashPoint,
    /// The compactions whose hashes it has kept, the latest first.
    pub compactions: Vec<HashPoint>,
    /// The revisions of its digests, the latest first; none while hashes are cheap.
    pub digests: Vec<i64>,
    /// The size of its rows.
    pub bytes: u64,
    /// Whether a `CORRUPT` alarm is active.
    pub has_alarm: bool,
}

impl Situation {
    pub(super) fn runs_etcd(&self) -> RunsEtcd {
        let all = self.members.values().map(|member| member.runs_etcd);
        all.max().unwrap_or_default()
    }

    pub(super) fn is_mixed(&self) -> bool {
        self.runs_etcd() == RunsEtcd::Yes
    }

    pub(super) fn is_etcd(&self, id: MemberId) -> bool {
        self.members
            .get(&id)
            .is_some_and(|member| member.runs_etcd == RunsEtcd::Yes)
    }

    pub(super) fn votes(&self, id: MemberId) -> bool {
        self.members
            .get(&id)
            .is_some_and(|member| !member.is_learner)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = MemberId> {
        self.members.keys().copied()
    }

    pub(super) fn connected(&self) -> impl Iterator<Item = MemberId> {
        self.ids().filter(|id| self.members[id].is_connected)
    }

    /// Whether a member is an etcd that leads, or may be about to. It serves nobody while it hashes.
    pub(super) fn is_leading_etcd(&self, id: MemberId) -> bool {
        self.is_etcd(id) && self.leader.known().is_none_or(|leader| leader == id)
    }

    /// An etcd that can be asked for a hash; a voter if there is one.
    pub(super) fn following_etcd(&self) -> Option<MemberId> {
        let etcds = self
            .connected()
            .filter(|id| self.is_etcd(*id) && !self.is_leading_etcd(*id));
        etcds.min_by_key(|id| !self.votes(*id))
    }

    /// Whether each member is a learner.
    #[must_use]
    pub fn roles(&self) -> Roles {
        self.members
            .iter()
            .map(|(id, member)| (id.0, member.is_learner))
            .collect()
    }
}
