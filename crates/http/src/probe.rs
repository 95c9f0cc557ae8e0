//! The state of the member that the pages show.

use std::collections::BTreeMap;

use ferrod_metrics::Metrics;
use ferrod_metrics::internal::Outage;

/// The consistency of a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consistency {
    /// Reads the state of this member, which may be out of date.
    Serializable,
    /// Reads the latest state of the cluster.
    Linearizable,
}

/// The kind of an alarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlarmKind {
    /// The database has reached its quota.
    NoSpace,
    /// The data of members differ.
    Corrupt,
    /// A kind that only later versions know.
    Unknown,
}

impl AlarmKind {
    /// The name of the alarm in responses and in `exclude=`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            AlarmKind::NoSpace => "NOSPACE",
            AlarmKind::Corrupt => "CORRUPT",
            AlarmKind::Unknown => "UNKNOWN",
        }
    }
}

/// The raft state, for `/debug/vars`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RaftStatus {
    /// The id of this member.
    pub id: u64,
    /// The current term.
    pub term: u64,
    /// The member that this member voted for in this term; 0 if there is none, or it is not known.
    pub vote: u64,
    /// The committed index.
    pub commit: u64,
    /// The id of the leader, or 0.
    pub lead: u64,
    /// `StateLeader`, `StateFollower`, `StateCandidate` or `StatePreCandidate`.
    pub raft_state: &'static str,
    /// The applied index.
    pub applied: u64,
    /// On the leader: the last index in the log of each member, and the next index to send.
    pub progress: BTreeMap<u64, (u64, u64)>,
    /// The member to which the leader transfers its role, or 0.
    pub lead_transferee: u64,
}

/// The state of the member that the pages show.
pub trait Probe: Send + Sync + 'static {
    /// Whether a leader is known.
    fn has_leader(&self) -> bool;

    /// Whether this member is a learner.
    fn is_learner(&self) -> bool;

    /// The reason why this member is recovering; `None` if it is not.
    fn recovery_reason(&self) -> Option<String>;

    /// The reason why this member cannot write to its disk; `None` if it can.
    fn disk_trouble(&self) -> Option<String>;

    /// Whether this member has an outage. Only those without a method of their own are asked for.
    #[doc(hidden)]
    fn has_outage(&self, _outage: Outage) -> bool {
        false
    }

    /// Why this member sends its clients on, if it does.
    #[doc(hidden)]
    fn absence(&self) -> Option<Outage> {
        self.has_outage(Outage::Starting)
            .then_some(Outage::Starting)
    }

    /// The active alarms of all members.
    fn alarms(&self) -> Vec<AlarmKind>;

    /// Does a small read to check whether reads work. Returns the error message that a client would
    /// get. The read ends after the request timeout.
    fn read(&self, consistency: Consistency) -> impl Future<Output = Result<(), String>> + Send;

    /// The version of the cluster, such as `3.7.0`; `None` before it is set.
    fn cluster_version(&self) -> Option<String>;

    /// The version of the data on disk, such as `3.7.0`; `None` if there is none yet.
    fn storage_version(&self) -> Option<String>;

    /// The raft state.
    fn raft_status(&self) -> impl Future<Output = RaftStatus> + Send;

    /// Updates the metrics that are only computed for a scrape.
    fn refresh(&self, metrics: &Metrics);
}
