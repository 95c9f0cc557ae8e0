//! What the leader does to make the members file true, and what keeps it from that.

use std::sync::{Mutex, MutexGuard, PoisonError};

use prometheus::{IntCounterVec, IntGaugeVec};

use crate::registrar::Registrar;

/// The reason of a member that goes on with the last valid file.
const INVALID_FILE: &str = "invalid-file";

/// Has no series without a members file.
#[derive(Debug)]
pub struct AutopilotMetrics {
    steps: IntCounterVec,
    blocked: IntGaugeVec,
    differences: IntGaugeVec,
    replacements: IntGaugeVec,
    shown: Mutex<Shown>,
}

#[derive(Debug, Default)]
struct Shown {
    blocked: Option<(&'static str, String)>,
    file_error: Option<String>,
    voters: usize,
    differences: Vec<String>,
    replaced: Vec<(String, String)>,
}

impl AutopilotMetrics {
    pub(crate) fn new(r: &Registrar<'_>) -> AutopilotMetrics {
        AutopilotMetrics {
            steps: r.counters(
                "ferrod_autopilot_steps_total",
                "Steps that this member has taken as the leader to make the members file true.",
                &["step"],
            ),
            blocked: r.gauges(
                "ferrod_autopilot_blocked",
                "1 for the reason why the membership does not follow the members file.",
                &["reason"],
            ),
            differences: r.gauges(
                "ferrod_autopilot_differences",
                "Ways in which the members are not what the members file says.",
                &[],
            ),
            replacements: r.gauges(
                "ferrod_autopilot_recent_replacements",
                "Listed members that this one has seen replaced in the last day.",
                &[],
            ),
            shown: Mutex::default(),
        }
    }

    /// Creates the series at zero, so that their first change is seen.
    pub fn enable(&self, steps: &[&str], reasons: &[&str]) {
        for step in steps {
            self.steps.with_label_values(&[step]);
        }
        for reason in reasons.iter().chain(&[INVALID_FILE]) {
            self.blocked.with_label_values(&[reason]);
        }
    }

    /// Counts a step that was taken.
    pub fn count_step(&self, step: &str) {
        self.steps.with_label_values(&[step]).inc();
    }

    /// Shows this reason with its advice, or none. Returns whether that is a change.
    pub fn show_blocked(&self, blocked: Option<(&'static str, String)>) -> bool {
        let mut shown = self.shown();
        if shown.blocked == blocked {
            return false;
        }
        for (state, value) in [(&shown.blocked, 0), (&blocked, 1)] {
            if let Some((reason, _)) = state {
                self.blocked.with_label_values(&[reason]).set(value);
            }
        }
        shown.blocked = blocked;
        true
    }

    /// Shows how many voters the last valid file asks for, why a later one is invalid, and how the
    /// members differ.
    pub fn show_file(&self, voters: usize, error: Option<String>, differences: Vec<String>) {
        self.differences
            .with_label_values::<&str>(&[])
            .set(differences.len() as i64);
        let series = self.blocked.with_label_values(&[INVALID_FILE]);
        series.set(error.is_some().into());
        let mut shown = self.shown();
        (shown.voters, shown.file_error, shown.differences) = (voters, error, differences);
    }

    /// Shows the former ids and the names of the members that were replaced lately.
    pub fn show_replaced(&self, replaced: Vec<(String, String)>) {
        self.replacements
            .with_label_values::<&str>(&[])
            .set(replaced.len() as i64);
        self.shown().replaced = replaced;
    }

    /// Those members.
    #[must_use]
    pub fn replaced(&self) -> Vec<(String, String)> {
        self.shown().replaced.clone()
    }

    /// How the members differ from the file.
    #[must_use]
    pub fn differences(&self) -> Vec<String> {
        self.shown().differences.clone()
    }

    /// How many voters the file asks for.
    #[must_use]
    pub fn voters(&self) -> usize {
        self.shown().voters
    }

    /// The label and the advice, if this member leads and is blocked.
    #[must_use]
    pub fn blocked(&self) -> Option<(&'static str, String)> {
        self.shown().blocked.clone()
    }

    /// Why this member goes on with an earlier version of its file.
    #[must_use]
    pub fn file_error(&self) -> Option<String> {
        self.shown().file_error.clone()
    }

    fn shown(&self) -> MutexGuard<'_, Shown> {
        self.shown.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
