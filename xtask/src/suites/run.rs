//! Runs suites side by side, shows the progress, and keeps the results.

use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::process::Shell;
use super::results::{Outcome, Results, TIME_IS_UP, Verdict};
use super::table::{PROGRAMS, Suite};
use super::{now, schedule};

/// The longest time without a line of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Run<'a> {
    pub(super) shell: Shell,
    /// The table, at the size of this run.
    pub(super) suites: Vec<Suite>,
    /// For results and logs.
    pub(super) folder: PathBuf,
    pub(super) deadline: Option<Instant>,
    /// Fails if a result would not be one of the commit that `folder` is for.
    pub(super) check_source: &'a dyn Fn() -> Result<()>,
}

impl Run<'_> {
    /// Runs those of the `chosen` suites that have neither passed nor failed, or with `again` all
    /// of them.
    pub(super) fn complete(&self, chosen: &[Suite], again: bool) -> Result<Results> {
        let mut results = Results::load(&self.folder)?;
        let is_among = |suites: &[Suite], name: &str| suites.iter().any(|it| it.name == name);
        let is_rebuilt =
            again && is_among(chosen, PROGRAMS) || !self.folder.join(PROGRAMS).exists();
        // Each build has its own training, so a pass holds only for the one that was tested.
        for Suite { name, needs, .. } in self.suites.iter().filter(|_| is_rebuilt) {
            let depends = needs.iter().chain([name]).any(|need| need == PROGRAMS);
            if depends
                && is_among(&self.suites, PROGRAMS)
                && results.verdict(name) == Verdict::Passed
            {
                results.add(
                    name,
                    Outcome::not_run("the programs were built again".to_owned()),
                );
            }
        }
        results.save(&self.folder)?;
        let mut pending: Vec<Suite> = Vec::new();
        for suite in self.suites.iter().rev() {
            let verdict = results.verdict(&suite.name);
            let is_needed = pending.iter().any(|it| it.needs.contains(&suite.name));
            if is_among(chosen, &suite.name) && (again || verdict == Verdict::NotRun)
                || is_needed && (suite.prepares() || verdict != Verdict::Passed)
            {
                pending.insert(0, suite.clone());
            }
        }
        self.side_by_side(pending, &mut results)?;
        Ok(results)
    }

    /// Prints the table of the `chosen` suites and of their needs that have failed, and returns these.
    pub(super) fn report(&self, chosen: &[Suite], results: &Results) -> Vec<Suite> {
        let mut shown = self.suites.clone();
        shown.retain(|Suite { name, .. }| {
            let has_failed = results.verdict(name) == Verdict::Failed;
            chosen
                .iter()
                .any(|it| it.name == *name || has_failed && it.needs.contains(name))
        });
        println!("\n{}", results.table(&shown));
        shown
    }

    fn side_by_side(&self, mut pending: Vec<Suite>, results: &mut Results) -> Result<()> {
        let cores = std::thread::available_parallelism()?.get();
        let (start, minutes_before, total) = (now(), results.minutes, pending.len());
        let (sender, outcomes) = mpsc::channel();
        let mut running: Vec<Suite> = Vec::new();
        println!("{total} steps, with logs in {}", self.folder.display());
        while !pending.is_empty() || !running.is_empty() {
            while let Some(position) = schedule::next(&pending, &running, cores) {
                let (suite, sender) = (pending.remove(position), sender.clone());
                running.push(suite.clone());
                let (shell, left) = (self.shell.clone(), self.time_left());
                let log = log_path(&self.folder, &suite, results);
                let obstacle = self.obstacle(&suite, results);
                // If this function fails, the program exits, and that ends the suites.
                std::thread::spawn(move || {
                    let run = || shell.run(&suite, left, &log);
                    sender.send((obstacle.map_or_else(run, Outcome::not_run), suite.name))
                });
            }
            assert!(!running.is_empty(), "a suite precedes what it needs");
            let news = match outcomes.recv_timeout(PROGRESS_INTERVAL) {
                Ok((outcome, name)) => {
                    running.retain(|suite| suite.name != name);
                    let (verdict, minutes) = (outcome.verdict.text(), outcome.minutes);
                    let news = format!("{name} {verdict}, {minutes:.1} min\n{}", outcome.note);
                    results.add(&name, outcome);
                    news
                }
                Err(_) => {
                    let names: Vec<&str> = running.iter().map(|it| it.name.as_str()).collect();
                    format!("running: {}", names.join(", "))
                }
            };
            (self.check_source)()?;
            results.minutes = minutes_before + start.elapsed().as_secs_f64() / 60.0;
            results.save(&self.folder)?;
            let (done, minutes) = (total - pending.len() - running.len(), results.minutes);
            println!("[{done}/{total}, {minutes:.0} min] {}", news.trim_end());
        }
        Ok(())
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline.map_or(Duration::MAX, |end| end - now())
    }

    /// Why a suite cannot start, now that it is its turn.
    fn obstacle(&self, suite: &Suite, results: &Results) -> Option<String> {
        if self.time_left().is_zero() {
            return Some(TIME_IS_UP.to_owned());
        }
        suite.needs.iter().find_map(|need| {
            let Outcome { verdict, note, .. } = results.attempts(need).last()?;
            (*verdict != Verdict::Passed).then(|| format!("needs {need}: {note}"))
        })
    }
}

/// A later attempt leaves the log of a failed one alone.
fn log_path(folder: &Path, suite: &Suite, results: &Results) -> PathBuf {
    match results.count(&suite.name, Verdict::Failed) {
        0 => folder.join(format!("{}.log", suite.name)),
        failures => folder.join(format!("{}.{}.log", suite.name, failures + 1)),
    }
}
