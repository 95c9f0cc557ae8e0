//! Runs the command of one suite, and reads its log.

use std::ffi::OsString;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::now;
use super::results::{Outcome, TIME_IS_UP, Verdict};
use super::table::{Load, Suite};
use crate::not_run::{self, NotRun};
use crate::shell;

/// Lines of a failed suite's log that are printed.
const LINES_SHOWN: usize = 300;

/// Where the commands of a run are executed.
#[derive(Clone)]
pub(super) struct Shell {
    pub(super) root: PathBuf,
    pub(super) variables: Vec<(&'static str, OsString)>,
}

impl Shell {
    /// Runs a suite until its limit, or until the run has no time `left`.
    pub(super) fn run(&self, suite: &Suite, left: Duration, log: &Path) -> Outcome {
        let (start, limit) = (now(), Duration::from_secs(60 * suite.limit_minutes));
        let ended = self.execute(suite, limit.min(left), log);
        let took = start.elapsed();
        let text = std::fs::read(log).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let (verdict, note) = match ended.and_then(|()| summary(&text)) {
            Ok(summary) => (Verdict::Passed, summary),
            Err(_) if took >= left && !text.contains("FAILED") => {
                (Verdict::NotRun, TIME_IS_UP.to_owned())
            }
            Err(_) if took >= limit => (Verdict::Failed, "killed at its limit".to_owned()),
            Err(error) if error.is::<NotRun>() => {
                // Later lines are those of the programs that have passed the exit code on.
                let reason = text.lines().find_map(|line| line.split_once(NotRun::MARK));
                (Verdict::NotRun, reason.unwrap_or_default().1.to_owned())
            }
            Err(error) => (Verdict::Failed, format!("{error:#}: {}", last_line(&text))),
        };
        if verdict == Verdict::Failed {
            println!("--- {}\n{}\n---", log.display(), failures(&text).join("\n"));
        }
        Outcome {
            verdict,
            note,
            minutes: took.as_secs_f64() / 60.0,
        }
    }

    fn execute(&self, suite: &Suite, limit: Duration, log: &Path) -> Result<()> {
        let log = File::create(log)?;
        let niceness = if suite.load == Load::Computes { 19 } else { 0 };
        // `timeout` leads a process group, and kills it also when this program is killed.
        let mut child = shell::command("setpriv", &self.root)
            .args(["--pdeathsig=ALRM", "timeout", "--signal=KILL"])
            .arg((limit.as_secs() + 1).to_string())
            .args([
                "nice",
                &format!("-n{niceness}"),
                "sh",
                "-xc",
                &suite.command,
            ])
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("start setpriv, a program of util-linux")?;
        let status = child.wait()?;
        let kill_leftovers = format!("kill -KILL -{}", child.id());
        Command::new("sh").args(["-c", &kill_leftovers]).output()?;
        not_run::result_of("it", status)
    }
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

/// The summary of a suite that has exited with success: the sum of Rust's test results, or else the
/// last line.
fn summary(log: &str) -> Result<String> {
    ensure!(!log.contains(NotRun::MARK), NotRun::because("a part"));
    let results = log
        .lines()
        .filter_map(|it| it.strip_prefix("test result: ok. "));
    let counts = results.filter_map(|line| line.split(' ').next()?.parse::<u64>().ok());
    let Some(passed) = counts.reduce(|sum, count| sum + count) else {
        return Ok(last_line(log).to_owned());
    };
    ensure!(passed > 0, "it has run no test");
    Ok(format!("{passed} passed, 0 failed"))
}

/// The last line that is neither empty nor the echo of a command.
fn last_line(log: &str) -> &str {
    let mut lines = log.lines().map(str::trim);
    let last = lines.rfind(|line| !line.is_empty() && !line.starts_with("+ "));
    last.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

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
