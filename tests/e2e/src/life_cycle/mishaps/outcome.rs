//! What was seen in one play of a script.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::script::Members;

/// One value for the time when all mishaps are in force, and one for after they have ended. Lost
/// directories stay lost.
pub(super) type Phases<T> = [T; 2];

/// The names of the phases.
pub(super) const PHASES: Phases<&str> = ["during the mishaps", "after the mishaps"];

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Outcome {
    /// Who took writes, showed those of the others, and had the data of the model.
    pub(super) serving: Phases<Members>,
    /// The latest reason why a member did not.
    pub(super) errors: Phases<BTreeMap<usize, String>>,
    /// The errors of the Go client with all endpoints, if a majority served.
    pub(super) user_errors: Phases<Option<Vec<String>>>,
    /// The first wrong answer of each member.
    pub(super) wrong: BTreeMap<usize, String>,
    /// Each extreme request that has got a definite answer, with the error if it was refused.
    pub(super) requests: BTreeMap<String, Option<String>>,
    /// Who was named by an alarm.
    pub(super) no_space: Members,
    pub(super) corrupt: Members,
    /// The ferrod members that have panicked.
    pub(super) panicked: Members,
    /// Whether etcd has ignored the flag of the script, because only ferrod has it.
    pub(super) lacks_flag: bool,
    /// Where the continuous backup has not kept its promise.
    pub(super) backup_faults: BTreeSet<String>,
    pub(super) outages: Vec<Outage>,
}

/// The end of a minute in which no write was acknowledged.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Outage {
    /// The alerts that fire.
    pub(super) alerts: Vec<String>,
    /// The ferrod members whose `/health` says that all is well.
    pub(super) healthy: Members,
}

impl fmt::Display for Outcome {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} then {}", self.serving[0], self.serving[1])?;
        match self.outages.first() {
            Some(outage) => write!(out, " ({})", outage.alerts.join(" ")),
            None => Ok(()),
        }
    }
}
