//! The rules by which `ferroctl doctor`, `ferroctl top` and the dashboard judge a cluster.
//!
//! They only read an [`Overview`]. What it does not tell is a finding too, so that no findings means
//! that all members were examined. Backticks in a text enclose what the operator can type.

mod availability;
mod protection;
mod settings;
mod space;
mod speed;

use serde::Serialize;

use crate::overview::{MemberEntry, Overview};
pub use settings::{FlagDifference, flag_differences};
pub(crate) use speed::RECENT_SECONDS;

/// Something that an operator should know, and what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub id: FindingId,
    pub severity: Severity,
    /// The name of a member; empty if the finding concerns the cluster.
    pub member: String,
    pub summary: String,
    pub advice: String,
}

/// How urgent a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Problem,
    Warning,
}

/// The kinds of findings, the worst first. Scripts rely on their names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingId {
    NoQuorum,
    Alarm,
    DiskFull,
    DataDiffer,
    ForeignEndpoint,
    MemberDown,
    NotServing,
    AutopilotBlocked,
    NotExamined,
    Quota,
    MemoryQuota,
    PrefixQuota,
    Overload,
    Certificate,
    Backup,
    EndpointDown,
    Waiting,
    MembersFile,
    /// The members are not those of the members file.
    MembersDiffer,
    /// A member was replaced in the last day.
    Replaced,
    /// Nobody compacts the history.
    NoCompaction,
    Lag,
    SlowDisk,
    SlowNetwork,
    SlowApply,
    SlowCommit,
    EvenVoters,
    DifferingFlags,
    LargePrefixQuota,
    HeldLevel,
    SetAside,
}

/// All findings, the worst first.
pub fn findings(cluster: &Overview) -> Vec<Finding> {
    let rules = [
        availability::judge,
        space::judge,
        protection::judge,
        speed::judge,
        settings::judge,
    ];
    let mut all: Vec<Finding> = rules.iter().flat_map(|judge| judge(cluster)).collect();
    all.sort_by_cached_key(|finding| (finding.severity, finding.id, finding.member.clone()));
    all
}

impl FindingId {
    fn problem(self, summary: impl Into<String>, advice: impl Into<String>) -> Finding {
        Finding {
            severity: Severity::Problem,
            ..self.warning(summary, advice)
        }
    }

    fn warning(self, summary: impl Into<String>, advice: impl Into<String>) -> Finding {
        Finding {
            id: self,
            severity: Severity::Warning,
            member: String::new(),
            summary: summary.into(),
            advice: advice.into(),
        }
    }
}

impl Finding {
    fn about(self, member: &MemberEntry) -> Finding {
        Finding {
            member: member.name().to_owned(),
            ..self
        }
    }
}

impl std::fmt::Display for FindingId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

impl std::fmt::Display for Severity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

fn names<'a>(members: impl Iterator<Item = &'a MemberEntry>) -> String {
    let mut names: Vec<_> = members.map(MemberEntry::name).collect();
    names.sort_unstable();
    names.join(", ")
}

#[cfg(test)]
mod tests;
