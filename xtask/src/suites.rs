//! Runs test suites in parallel, each with its own log file, and prints a table of their times.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use comfy_table::{CellAlignment, Table, presets};

use crate::not_run::NotRun;

/// Lines of a failed suite's log that are printed.
const LINES_SHOWN: usize = 300;

/// Commands that run one after the other. The first that fails ends the suite.
#[derive(Debug)]
pub(crate) struct Suite {
    pub(crate) name: String,
    pub(crate) commands: Vec<Command>,
}

/// The result of a suite.
#[derive(Debug)]
struct Outcome {
    name: String,
    verdict: Verdict,
    took: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Passed,
    /// The suite has found no fault, but could not check all that it should.
    NotRun,
    Failed,
}

impl Verdict {
    fn of(result: &Result<()>) -> Verdict {
        match result {
            Ok(()) => Verdict::Passed,
            Err(error) if error.is::<NotRun>() => Verdict::NotRun,
            Err(_) => Verdict::Failed,
        }
    }

    fn text(self) -> &'static str {
        match self {
            Verdict::Passed => "passed",
            Verdict::NotRun => "NOT RUN",
            Verdict::Failed => "FAILED",
        }
    }
}

/// Runs suites and records their results.
#[derive(Debug)]
pub(crate) struct Runner {
    logs: PathBuf,
    start: Instant,
    outcomes: Mutex<Vec<Outcome>>,
}

impl Suite {
    /// A suite of one command.
    pub(crate) fn new(name: &str, command: Command) -> Suite {
        let (name, commands) = (name.to_owned(), vec![command]);
        Suite { name, commands }
    }
}

impl Runner {
    /// Creates a runner that writes log files to the folder `logs`.
    pub(crate) fn new(logs: PathBuf) -> Result<Runner> {
        std::fs::create_dir_all(&logs).with_context(|| format!("create {}", logs.display()))?;
        let outcomes = Mutex::default();
        Ok(Runner {
            logs,
            start: now(),
            outcomes,
        })
    }

    /// Runs the lanes in parallel, and the suites of each lane one after the other.
    pub(crate) fn run(&self, lanes: Vec<Vec<Suite>>) {
        std::thread::scope(|scope| {
            for lane in lanes {
                scope.spawn(move || lane.into_iter().for_each(|suite| self.run_suite(suite)));
            }
        });
    }

    /// Whether a suite has failed so far.
    pub(crate) fn has_failed(&self) -> bool {
        self.outcomes
            .lock()
            .is_ok_and(|outcomes| outcomes.iter().any(|o| o.verdict == Verdict::Failed))
    }

    /// Prints the table of times, and returns the suites that could not run.
    ///
    /// # Errors
    /// If a suite has failed.
    pub(crate) fn finish(self) -> Result<Vec<String>> {
        let outcomes = self.outcomes.into_inner().unwrap_or_default();
        let mut table = Table::new();
        table
            .load_preset(presets::ASCII_MARKDOWN)
            .set_header(["Suite", "Result", "Time"]);
        for outcome in &outcomes {
            table.add_row([
                &outcome.name,
                outcome.verdict.text(),
                &minutes(outcome.took),
            ]);
        }
        table.add_row(["all, side by side", "", &minutes(self.start.elapsed())]);
        if let Some(times) = table.column_mut(2) {
            times.set_cell_alignment(CellAlignment::Right);
        }
        println!("\n{table}\n");
        let names = |verdict| -> Vec<String> {
            let found = outcomes.iter().filter(|outcome| outcome.verdict == verdict);
            found.map(|outcome| outcome.name.clone()).collect()
        };
        let [passed, not_run, failed] =
            [Verdict::Passed, Verdict::NotRun, Verdict::Failed].map(names);
        println!(
            "{} passed, {} failed, {} not run",
            passed.len(),
            failed.len(),
            not_run.len()
        );
        ensure!(failed.is_empty(), "failed suites: {}", failed.join(", "));
        Ok(not_run)
    }

    fn run_suite(&self, suite: Suite) {
        let log = self
            .logs
            .join(format!("{}.log", suite.name.replace(' ', "-")));
        let start = now();
        println!("{}: started", suite.name);
        let result = run_all(suite.commands, &log);
        let took = start.elapsed();
        let text = String::from_utf8_lossy(&std::fs::read(&log).unwrap_or_default()).into_owned();
        let closing = closing_line(&text);
        let verdict = Verdict::of(&result);
        match &result {
            Err(error) if verdict == Verdict::Failed => {
                println!(
                    "{}: FAILED in {}: {error:#}\n--- from {}\n{}\n---",
                    suite.name,
                    minutes(took),
                    log.display(),
                    failures(&text).join("\n")
                );
            }
            _ => println!(
                "{}: {} in {}: {closing}",
                suite.name,
                verdict.text(),
                minutes(took)
            ),
        }
        let outcome = Outcome {
            name: suite.name,
            verdict,
            took,
        };
        if let Ok(mut outcomes) = self.outcomes.lock() {
            outcomes.push(outcome);
        }
    }
}

/// Runs this program with other arguments. Found by its path, because a build may have replaced it.
pub(crate) fn xtask(root: &Path, args: &[&str]) -> Command {
    let mut xtask = Command::new(crate::shell::target(root).join("debug/xtask"));
    xtask.args(args);
    xtask
}

fn run_all(commands: Vec<Command>, log: &Path) -> Result<()> {
    let mut file = File::create(log)?;
    for mut command in commands {
        writeln!(file, "+ {}", crate::shell::show(&command))?;
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file.try_clone()?);
        crate::shell::wait(&mut command)?;
    }
    Ok(())
}

/// The lines of a log that say why a suite failed: the output of each test program that cargo
/// reports as failed or crashed, which is often far from the end, or else the last lines.
fn failures(log: &str) -> Vec<&str> {
    let (mut shown, mut program) = (Vec::new(), Vec::new());
    for line in log.lines() {
        if line.starts_with("     Running ") || line.starts_with("   Doc-tests ") {
            program.clear();
        }
        program.push(line);
        if line.starts_with("error: ") || line.contains("process didn't exit successfully") {
            shown.append(&mut program);
        }
    }
    if shown.is_empty() {
        shown = log.lines().collect();
    }
    shown.split_off(shown.len().saturating_sub(LINES_SHOWN))
}

/// The summary in a suite's log: the sum of cargo's test results, or the last line.
fn closing_line(log: &str) -> String {
    let results: Vec<&str> = log
        .lines()
        .filter_map(|line| line.strip_prefix("test result: "))
        .collect();
    if results.is_empty() {
        return log.lines().last().unwrap_or_default().to_owned();
    }
    let sum = |word: &str| -> u64 {
        let counts = results.iter().flat_map(|line| line.split([';', '.']));
        counts
            .filter_map(|part| part.trim().strip_suffix(word)?.trim().parse::<u64>().ok())
            .sum()
    };
    format!(
        "{} passed, {} failed, {} ignored",
        sum("passed"),
        sum("failed"),
        sum("ignored")
    )
}

fn minutes(took: Duration) -> String {
    format!("{}:{:02}", took.as_secs() / 60, took.as_secs() % 60)
}

#[expect(
    clippy::disallowed_methods,
    reason = "the time that a suite takes is what is shown"
)]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finish(exit_codes: &[u8]) -> Result<Vec<String>> {
        let logs = tempfile::tempdir()?;
        let runner = Runner::new(logs.path().to_owned())?;
        let suite = |code| {
            let (name, mut shell) = (format!("exit {code}"), Command::new("sh"));
            shell.args(["-c", &name]);
            Suite::new(&name, shell)
        };
        runner.run(vec![exit_codes.iter().map(suite).collect()]);
        runner.finish()
    }

    #[test]
    fn a_suite_that_could_not_run_has_neither_passed_nor_failed() {
        assert_eq!(finish(&[0, 77]).unwrap(), ["exit 77"]);
        let error = finish(&[77, 1, 0]).unwrap_err();
        assert_eq!(error.to_string(), "failed suites: exit 1");
    }

    #[test]
    fn results_of_many_test_programs_are_added_up() {
        let log = "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out\n\
                   other\ntest result: FAILED. 4 passed; 2 failed; 0 ignored; 0 measured\n";
        assert_eq!(closing_line(log), "7 passed, 2 failed, 1 ignored");
        assert_eq!(closing_line("a\nlast"), "last");
    }

    #[test]
    fn failed_tests_are_shown_before_the_end_of_a_log() {
        let log = "     Running one\ntest a ... FAILED\npanicked\nerror: test failed\n     \
                   Running two\ntest b ... ok\n     Running three\nerror: test failed\n\
                   Caused by:\n  process didn't exit successfully: (signal: 6)\n   \
                   Doc-tests four\ntest c ... ok\n";
        let expected = [
            "     Running one",
            "test a ... FAILED",
            "panicked",
            "error: test failed",
            "     Running three",
            "error: test failed",
            "Caused by:",
            "  process didn't exit successfully: (signal: 6)",
        ];
        assert_eq!(failures(log), expected);
        assert_eq!(failures("a\nlast"), ["a", "last"]);
    }
}
