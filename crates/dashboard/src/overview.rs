//! All that is known about a cluster at one time: the JSON of `/dashboard/members`.
//!
//! A member collects it from its peers, and `ferroctl` from the client URLs. Ids are hexadecimal, and
//! times are seconds since 1970.

use serde::{Deserialize, Serialize};

use crate::report::Report;

/// The members with their reports. Other releases may lack any field.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Overview {
    pub cluster: Option<String>,
    /// The member whose list of members this is.
    pub member: String,
    pub time: i64,
    pub slot_seconds: u64,
    /// Upper bounds of the buckets of all latencies.
    pub bounds_micros: Vec<u32>,
    pub members: Vec<MemberEntry>,
    pub alarms: Vec<Alarm>,
    /// The features that wait for the last etcd to leave.
    pub waiting: Vec<String>,
    /// Whether a linearizable read has just succeeded.
    #[serde(skip)]
    pub is_quorum_confirmed: bool,
    /// Why there may be more members than these.
    #[serde(skip)]
    pub list_error: Option<String>,
    /// The endpoints that the user has named, and that belong to none of the members.
    #[serde(skip)]
    pub other_endpoints: Vec<Failure>,
}

/// A row of the list of members.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberEntry {
    pub id: String,
    /// Empty until it has started.
    pub name: String,
    pub is_learner: bool,
    pub client_urls: Vec<String>,
    pub peer_urls: Vec<String>,
    pub program: Program,
    /// The version of etcd that it is or matches.
    pub version: Option<String>,
    /// Whether a member that was asked has a connection to it.
    pub is_connected: bool,
    /// When it was last found to have the same hash as [`Overview::member`].
    pub equal_at: Option<i64>,
    /// `None` if the member does not answer. An etcd member answers only `ferroctl`.
    pub report: Option<Report>,
    /// Why `ferroctl` could not ask it directly.
    #[serde(skip)]
    pub failure: Option<Failure>,
}

/// What a member runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Program {
    Ferrod,
    Etcd,
    #[default]
    #[serde(other)]
    Unknown,
}

/// An alarm that is raised.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// Empty if it is not known.
    pub member: String,
    /// Such as `NOSPACE`.
    pub kind: String,
}

/// An endpoint at which the expected member does not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub endpoint: String,
    pub kind: FailureKind,
    pub reason: String,
}

/// What is at such an endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    NoAnswer,
    /// A process without a log: it waits to be admitted, or recovers.
    Waiting,
    /// Another member, or one of another cluster.
    Stranger,
}

impl Overview {
    /// The members that have a report.
    pub fn reports(&self) -> impl Iterator<Item = (&MemberEntry, &Report)> {
        let members = self.members.iter();
        members.filter_map(|member| Some((member, member.report.as_ref()?)))
    }

    /// Whether there is a leader, and a majority for it. A leader that has lost its followers needs an
    /// election timeout to notice.
    pub fn has_quorum(&self) -> bool {
        let has_leader = self.reports().any(|(_, report)| report.has_leader());
        self.is_quorum_confirmed || (has_leader && self.voters_up() >= self.majority())
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &MemberEntry> {
        self.members.iter().filter(|member| !member.is_learner)
    }

    pub(crate) fn voters_up(&self) -> usize {
        self.voters().filter(|member| member.is_up()).count()
    }

    pub(crate) fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    pub(crate) fn has_members_file(&self) -> bool {
        self.reports().any(|(_, report)| report.autopilot.is_some())
    }

    pub(crate) fn name_of<'a>(&'a self, id: &'a str) -> &'a str {
        let member = self.members.iter().find(|member| member.id == id);
        member.map_or(id, MemberEntry::name)
    }
}

impl MemberEntry {
    /// Its name, or else its id.
    pub fn name(&self) -> &str {
        match self.name.is_empty() {
            true => &self.id,
            false => &self.name,
        }
    }

    /// An etcd member sends its peers no report, and that of a busy member may be late. So the
    /// connection counts, unless neither the peers nor `ferroctl` have got an answer that was due.
    pub(crate) fn is_up(&self) -> bool {
        let hangs = self.program == Program::Ferrod && self.failure.is_some();
        self.report.is_some() || (self.is_connected && !hangs)
    }

    /// Whether a process without a log answers in its place.
    pub(crate) fn is_waiting(&self) -> bool {
        self.failure
            .as_ref()
            .is_some_and(|it| it.kind == FailureKind::Waiting)
    }

    /// A member publishes its client URLs when it first serves.
    pub(crate) fn is_unstarted(&self) -> bool {
        self.client_urls.is_empty() && !self.peer_urls.is_empty()
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.endpoint.is_empty() {
            true => f.write_str(&self.reason),
            false => write!(f, "{}: {}", self.endpoint, self.reason),
        }
    }
}
