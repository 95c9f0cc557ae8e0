//! How the suites of a run have ended, in a file and as a table.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use comfy_table::{Table, presets};
use serde::{Deserialize, Serialize};

use super::table::Suite;
use crate::not_run::NotRun;

const FILE: &str = "results.json";

pub(super) const TIME_IS_UP: &str = "the time of the run is up";

/// The characters of a note that the table shows.
const NOTE_MAX: usize = 110;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Verdict {
    Passed,
    Failed,
    /// The suite has found no fault, but could not check all that it should.
    NotRun,
}

impl Verdict {
    pub(super) fn text(self) -> &'static str {
        match self {
            Verdict::Passed => "passed",
            Verdict::Failed => "FAILED",
            Verdict::NotRun => "NOT RUN",
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) verdict: Verdict,
    /// The suite's summary, or why it has not passed.
    pub(super) note: String,
    pub(super) minutes: f64,
}

impl Outcome {
    pub(super) fn not_run(reason: String) -> Outcome {
        Outcome {
            verdict: Verdict::NotRun,
            note: reason,
            minutes: 0.0,
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Results {
    /// Of all parts of an interrupted run.
    pub(super) minutes: f64,
    /// Each attempt of each suite, so that a second one cannot hide a failure.
    attempts: BTreeMap<String, Vec<Outcome>>,
}

impl Results {
    pub(super) fn load(folder: &Path) -> Result<Results> {
        let path = folder.join(FILE);
        if !path.try_exists()? {
            return Ok(Results::default());
        }
        serde_json::from_slice(&std::fs::read(&path)?)
            .with_context(|| format!("{} is damaged; delete it to start over", path.display()))
    }

    pub(super) fn save(&self, folder: &Path) -> Result<()> {
        let file = tempfile::NamedTempFile::new_in(folder)?;
        std::fs::write(&file, serde_json::to_vec_pretty(self)?)?;
        file.as_file().sync_all()?;
        Ok(file.persist(folder.join(FILE)).map(drop)?)
    }

    pub(super) fn add(&mut self, name: &str, outcome: Outcome) {
        // A skip clears no failure, and a round that was cut short no pass of an earlier one.
        match self.verdict(name) {
            Verdict::Failed if outcome.verdict == Verdict::NotRun => return,
            Verdict::Passed if outcome.note == TIME_IS_UP => return,
            _ => {}
        }
        let attempts = self.attempts.entry(name.to_owned()).or_default();
        attempts.push(outcome);
    }

    pub(super) fn attempts(&self, name: &str) -> &[Outcome] {
        self.attempts.get(name).map_or(&[], Vec::as_slice)
    }

    /// How many attempts of a suite have ended so.
    pub(super) fn count(&self, name: &str, verdict: Verdict) -> usize {
        let attempts = self.attempts(name).iter();
        attempts.filter(|it| it.verdict == verdict).count()
    }

    pub(super) fn verdict(&self, name: &str) -> Verdict {
        let last = self.attempts(name).last();
        last.map_or(Verdict::NotRun, |outcome| outcome.verdict)
    }

    /// The table of these suites, and their counts.
    pub(super) fn table(&self, suites: &[Suite]) -> String {
        let mut table = Table::new();
        table.load_preset(presets::ASCII_MARKDOWN);
        table.set_header(["Suite", "Result", "Minutes", "Note"]);
        let missing = Outcome::not_run("no result yet".to_owned());
        let mut repeated = String::new();
        for Suite { name, .. } in suites {
            let (last, earlier) = self.attempts(name).split_last().unwrap_or((&missing, &[]));
            let mut result = last.verdict.text().to_owned();
            if earlier.iter().any(|it| it.verdict == Verdict::Failed) {
                result += ", FAILED before";
                repeated += &format!("; {name} FAILED before");
            }
            let note = last.note.chars().filter(|it| !it.is_control());
            let note = note.take(NOTE_MAX).collect();
            table.add_row([name, &result, &format!("{:.1}", last.minutes), &note]);
        }
        table.add_row(["all, side by side", "", &format!("{:.1}", self.minutes)]);
        let [passed, failed, not_run] = [Verdict::Passed, Verdict::Failed, Verdict::NotRun]
            .map(|verdict| self.names(suites, verdict).len());
        format!("{table}\n\n{passed} passed, {failed} failed, {not_run} not run{repeated}")
    }

    /// # Errors
    /// If one of these suites has failed; otherwise [`NotRun`] unless all have passed.
    pub(super) fn judge(&self, suites: &[Suite]) -> Result<()> {
        let failed = self.names(suites, Verdict::Failed);
        ensure!(failed.is_empty(), "FAILED: {}", failed.join(", "));
        let not_run = self.names(suites, Verdict::NotRun);
        ensure!(not_run.is_empty(), NotRun(not_run.join(", ")));
        Ok(())
    }

    fn names<'a>(&self, suites: &'a [Suite], verdict: Verdict) -> Vec<&'a str> {
        let names = suites.iter().map(|suite| suite.name.as_str());
        names.filter(|name| self.verdict(name) == verdict).collect()
    }
}
