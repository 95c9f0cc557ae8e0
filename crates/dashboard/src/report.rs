//! What a member reports about itself. It needs no login, so it names no keys and no users.
//!
//! Members of different releases read each other's reports, so any field may be missing, and none may
//! change its type. Times are seconds since 1970, or 0.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The state of one member.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub name: String,
    /// The version of etcd that it is or matches.
    pub version: String,
    /// The version and the commit of ferrod.
    pub release: Option<String>,
    pub started_at: i64,
    /// The leader that this member knows. Empty if it only tells that there is one.
    pub leader: Option<String>,
    /// Why it does not serve, apart from alarms, a full disk and the lack of a leader.
    pub trouble: Option<String>,
    /// `None` if it does not tell.
    pub is_disk_full: Option<bool>,
    /// What a full disk has left for deletes.
    pub spare_bytes: Option<u64>,
    pub term: u64,
    pub committed: u64,
    pub applied: u64,
    pub level: u32,
    pub supported_level: u32,
    pub db_bytes: u64,
    pub db_used_bytes: u64,
    /// At least so many revisions are overwritten, if nobody seems to compact them.
    pub neglected_revisions: u64,
    /// Negative without a quota, and 0 if it is not known.
    pub quota_bytes: i64,
    pub quotas: Option<QuotaReport>,
    /// The values of the flags that must be equal on all members.
    pub flags: BTreeMap<String, String>,
    /// Those that are only taken to have their defaults, because the command line lacks them.
    #[serde(skip)]
    pub assumed_flags: Vec<String>,
    /// `None` without `--members-file`.
    pub autopilot: Option<AutopilotReport>,
    /// Directories with data that it no longer uses.
    pub set_aside: Vec<String>,
    /// The ids of the etcd members whose keys differ from its own.
    pub differing_etcds: Vec<String>,
    pub certificate_expires: i64,
    /// Whether the files have changed, and cannot be loaded.
    pub is_certificate_outdated: bool,
    pub last_backup: i64,
    /// `None` without `--backup-dir`.
    pub backup_interval_seconds: Option<u64>,
    pub backup_failures: u64,
    pub continuous_backup: Option<BackupReport>,
    /// Time, id and term of each leader.
    pub leader_changes: Vec<(u64, String, u64)>,
    /// By the name of the series. Each slot consists of its number, the longest duration, and pairs
    /// of a bucket and its count.
    pub latencies: BTreeMap<String, Vec<Vec<u64>>>,
    /// For each slot its number, the requests per second, and the bytes of the database in use.
    pub activity: Vec<(u64, f64, u64)>,
    /// The 99th percentile of all syncs, for an etcd member, which has no slots.
    #[serde(skip)]
    pub sync_micros_since_start: Option<u64>,
    /// Reports with a higher number were taken later, so their indexes may be ahead.
    #[serde(skip)]
    pub round: usize,
}

impl Report {
    /// Whether it knows a leader.
    pub fn has_leader(&self) -> bool {
        self.leader.is_some()
    }
}

/// The state of `--members-file`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AutopilotReport {
    /// Why the leader takes no step: the label of the metric, and a sentence.
    pub blocked: Option<(String, String)>,
    /// Why the member keeps an earlier version of the file.
    pub file_error: Option<String>,
    /// How many the file asks for.
    pub voters: usize,
    /// How the members differ from the file.
    pub differences: Vec<String>,
    /// The former ids and the names of those that were replaced in the last day.
    pub replaced: Vec<(String, String)>,
}

/// The quotas by prefix and of memory.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct QuotaReport {
    /// `--quota-prefix-bytes`, in the same form on members with the same rules.
    pub rules: String,
    pub prefixes: Vec<RuleReport>,
    pub memory_used_bytes: u64,
    /// The limits of this member, which the others read. The largest number means none.
    pub memory_quota_bytes: u64,
    pub memory_total_bytes: u64,
    /// The quota of a quorum, at which this member refuses puts.
    pub memory_enforced_bytes: u64,
}

/// A rule of `--quota-prefix-bytes`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleReport {
    pub rule: String,
    pub limit_bytes: u64,
    /// Of the fullest prefix.
    pub used_bytes: u64,
}

/// The metrics of the continuous backup, and the text of its last error.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupReport {
    pub is_shipping: bool,
    pub start_time: i64,
    pub end_time: i64,
    pub start_revision: i64,
    pub end_revision: i64,
    pub lag_seconds: f64,
    pub full_time: i64,
    pub gaps: u64,
    pub max_lag_seconds: f64,
    pub checked_time: i64,
    pub defects: u64,
    pub other_lines: i64,
    /// Histories that a restore has replaced, and that no operator has retired.
    pub unconfirmed_lines: i64,
    pub error: Option<String>,
    pub error_time: i64,
    /// `None` once the error is over.
    pub error_cause: Option<String>,
}
