//! etcd's own end-to-end tests, run with ferrod and ferroctl under the names of etcd's programs.
//!
//! The lists in `tests/judges` name the tests that must pass, and with a reason those that cannot.
//! A name may go on with a regular expression for each level of subtests, as in `go test -run`.
//! Passes are counted, because these tests are silently skipped if something is missing.

mod programs;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::not_run::NotRun;
use ferrod_harness::parallel::side_by_side;
use ferrod_harness::{Cases, alone, binaries};

use programs::Side;

/// Packages of tests. Each has its lists in `tests/judges`.
const PACKAGES: [&str; 2] = ["common", "e2e"];

/// What the reason of a test begins with if it fails by a fault of ferrod.
const KNOWN: &str = "defect ";

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only tests whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// Runs the tests that are listed with a defect instead. Some fail only now and then, so none
    /// counts as passed
    #[arg(long)]
    pub known: bool,
    /// Runs the real etcd of `cargo xtask install` instead: what fails there says nothing
    #[arg(long)]
    pub reference: bool,
    /// Runs the tests of mixed versions instead, with this etcd 3.6 as the last release, or with
    /// this etcd 3.7 as the current one and ferrod as the last
    #[arg(long, conflicts_with = "reference")]
    pub etcd: Option<PathBuf>,
    /// How many run at the same time. They mostly wait
    #[arg(long, default_value_t = 3)]
    pub jobs: usize,
}

/// One line of a list: a test, and what it waits for behind a colon.
#[derive(Debug, PartialEq, Eq)]
struct Line<'a> {
    test: &'a str,
    waits_for: Option<&'a str>,
}

/// How the tests that one line names have ended.
#[derive(Debug, PartialEq, Eq)]
struct Tally {
    passes: usize,
    /// Failed or skipped.
    others: usize,
}

impl Tally {
    /// Counts only at the level that `test` names, because a test passes if none of its subtests
    /// has run.
    fn of(test: &str, output: &str) -> Tally {
        let level = |name: &str| name.matches('/').count();
        let count = |mark: &str| {
            let lines = output.lines().map(str::trim_start);
            let names = lines.filter_map(|line| line.strip_prefix(mark));
            names.filter(|name| level(name) == level(test)).count()
        };
        Tally {
            passes: count("--- PASS: "),
            others: count("--- FAIL: ") + count("--- SKIP: "),
        }
    }
}

/// Runs the chosen tests.
///
/// # Errors
/// When something is missing or a test does not do what its list says.
pub fn run(options: &Options) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let programs = folder.path().join("bin");
    std::fs::create_dir(&programs)?;
    let side = options.etcd.as_deref().map(Side::opposite).transpose()?;
    match side.zip(options.etcd.as_deref()) {
        Some((side, etcd)) => programs::mixed(&programs, side, etcd)?,
        None if options.reference => programs::of_etcd(&programs)?,
        None => programs::of_ferrod(&programs)?,
    }
    // Some look for their certificates beside the folder in which they run.
    let fixtures = binaries::installed("processes", "fixtures")?;
    symlink(fixtures, folder.path().join("fixtures"))?;
    let cases = Cases::only(&options.only);
    for package in PACKAGES {
        let list = list_of(package, side)?;
        let mut lines = Vec::from_iter(parse(&list));
        lines.retain(|line| match line.waits_for {
            Some(reason) => options.known && reason.starts_with(KNOWN),
            None => !options.known,
        });
        side_by_side(&lines, options.jobs, |Line { test, waits_for }| {
            cases.run(&format!("{package} {test}"), || {
                let output = output_of(package, test, side.is_some(), folder.path())?;
                match (judge(test, &output), waits_for) {
                    (judged, None) => judged,
                    (Ok(()), Some(reason)) => {
                        bail!(NotRun(format!("passed this time despite {reason}")))
                    }
                    (failed, Some(reason)) => failed.context(NotRun(format!("fails by {reason}"))),
                }
            });
        });
    }
    cases.finish()
}

fn judge(test: &str, output: &str) -> Result<()> {
    let Tally { passes, others } = Tally::of(test, output);
    let is_telling = |line: &&str| {
        !line.trim_start().starts_with('{')
            && (line.contains("rror") || line.contains("--- FAIL") || line.contains(" \t "))
    };
    let telling = Vec::from_iter(output.lines().filter(is_telling).take(8)).join("\n");
    ensure!(
        passes > 0 && others == 0 && output.lines().any(|line| line == "PASS"),
        "{passes} of {} pass\n{telling}",
        passes + others
    );
    Ok(())
}

/// With an etcd, the list consists of what holds on either side and what holds on this one.
fn list_of(package: &str, side: Option<Side>) -> Result<String> {
    let read = |suffix: &str| {
        let path = format!("tests/judges/{package}{suffix}.txt");
        std::fs::read_to_string(binaries::workspace().join(&path)).context(path)
    };
    match side {
        None => read(""),
        Some(side) => {
            let own = read(&format!("-with-{}", side.etcd_version()))?;
            Ok(format!("{}\n{own}", read("-mixed")?))
        }
    }
}

fn parse(list: &str) -> impl Iterator<Item = Line<'_>> {
    let lines = list
        .lines()
        .filter(|l| !l.is_empty() && !l.starts_with('#'));
    lines.map(|line| match line.split_once(": ") {
        Some((test, reason)) => Line {
            test,
            waits_for: Some(reason),
        },
        None => Line {
            test: line,
            waits_for: None,
        },
    })
}

/// Runs a test, and returns what it has printed.
fn output_of(package: &str, test: &str, mixed: bool, folder: &Path) -> Result<String> {
    // They write beside themselves, and what one leaves breaks the next. Their ports are fixed.
    let work = tempfile::tempdir_in(folder)?;
    let output = alone()?
        .arg(binaries::installed("processes", package)?)
        .arg("--bin-dir")
        .arg(folder.join("bin"))
        .arg("--cert-dir")
        .arg(folder.join("fixtures"))
        .args(["-test.v", "-test.timeout=3m", "-test.run"])
        .arg(format!("^{}$", test.replace('/', "$/^")))
        // The minimal set of clusters has no mixed ones.
        .env("E2E_TEST_MINIMAL", (!mixed).to_string())
        .current_dir(&work)
        .output()
        .context("run unshare")?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(
        text.contains("=== RUN"),
        "{package} has no such test: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_names_a_test_and_what_it_waits_for() {
        let lines: Vec<_> = parse("# Why.\nTestA\nTestB: TLS\n").collect();
        let (a, b) = (("TestA", None), ("TestB", Some("TLS")));
        let expected = [a, b].map(|(test, waits_for)| Line { test, waits_for });
        assert_eq!(lines, expected);
    }

    #[test]
    fn only_the_subtests_that_a_line_names_are_counted() {
        let output = "--- PASS: TestA (1s)\n  --- PASS: TestA/b (1s)\n  --- SKIP: TestA/c (0s)\n";
        let tally = |passes, others| Tally { passes, others };
        assert_eq!(Tally::of("TestA", output), tally(1, 0));
        assert_eq!(Tally::of("TestA/.*", output), tally(1, 1));
        assert_eq!(Tally::of("TestA/.*/d", output), tally(0, 0));
    }
}
