//! etcd's own end-to-end tests, run with ferrod and ferroctl under the names of etcd's programs.
//!
//! The lists in `tests/judges` name the tests that must pass, and with a reason those that cannot.
//! A name may go on with a regular expression for each level of subtests, as in `go test -run`.
//! Passes are counted, because these tests are silently skipped if something is missing.

mod programs;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;

use programs::Side;

/// Packages of tests. Each has its lists in `tests/judges`.
const PACKAGES: [&str; 2] = ["common", "e2e"];

/// The tests listen on fixed ports, so each has a network of its own.
const ALONE: &str = "ip link set lo up && exec \"$@\"";

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only tests whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// Runs the tests that are listed with a reason instead, and fails if one passes: its line is
    /// out of date
    #[arg(long)]
    pub waiting: bool,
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

/// A test that has been chosen.
struct Chosen {
    package: &'static str,
    test: String,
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
    let fixtures = binaries::target_dir().join("tools/processes/fixtures");
    symlink(
        std::path::absolute(fixtures)?,
        folder.path().join("fixtures"),
    )?;
    let chosen = chosen(options, side)?;
    let next = AtomicUsize::new(0);
    let total = AtomicUsize::new(0);
    let run_some = || -> Result<Vec<String>> {
        let mut wrong = Vec::new();
        while let Some(one) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
            let Chosen { package, test } = one;
            let output = output_of(one, side.is_some(), &programs, folder.path())?;
            let Tally { passes, others } = Tally::of(test, &output);
            total.fetch_add(passes, Ordering::Relaxed);
            let passed = passes > 0 && others == 0 && output.lines().any(|line| line == "PASS");
            let outcome = if passed { "passes" } else { "does not pass" };
            let all = passes + others;
            println!("{package} {test}: {outcome} ({passes} of {all})");
            if !passed {
                let is_telling = |line: &&str| line.contains("rror") || line.contains("--- FAIL");
                let lines = output.lines().filter(is_telling);
                lines.take(5).for_each(|line| println!("  {line}"));
            }
            if passed == options.waiting {
                wrong.push(test.clone());
            }
        }
        Ok(wrong)
    };
    let wrong: Result<Vec<Vec<String>>> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..options.jobs.max(1))
            .map(|_| scope.spawn(run_some))
            .collect();
        let ended = threads.into_iter().map(|thread| thread.join());
        ended.map(|wrong| wrong.expect("no test panics")).collect()
    });
    let wrong = wrong?.concat();
    let right = chosen.len() - wrong.len();
    println!(
        "judges: {right} as listed, {} not; {} tests and subtests passed",
        wrong.len(),
        total.into_inner()
    );
    ensure!(wrong.is_empty(), "not as listed: {}", wrong.join(", "));
    Ok(())
}

/// The tests of all packages that the options choose.
fn chosen(options: &Options, side: Option<Side>) -> Result<Vec<Chosen>> {
    let mut chosen = Vec::new();
    for package in PACKAGES {
        let list = list_of(package, side)?;
        let is_named = |test: &str| {
            options.only.is_empty() || options.only.iter().any(|only| test.contains(only))
        };
        let lines = parse(&list).filter(|line| is_named(line.test));
        let lines = lines.filter(|line| line.waits_for.is_some() == options.waiting);
        chosen.extend(lines.map(|line| Chosen {
            package,
            test: line.test.to_owned(),
        }));
    }
    Ok(chosen)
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
fn output_of(chosen: &Chosen, mixed: bool, programs: &Path, folder: &Path) -> Result<String> {
    let Chosen { package, test } = chosen;
    let tools: PathBuf = binaries::target_dir().join("tools/processes");
    // They write beside themselves, and what one leaves breaks the next.
    let work = tempfile::tempdir_in(folder)?;
    let output = Command::new("unshare")
        .args([
            "--user",
            "--map-root-user",
            "--net",
            "sh",
            "-c",
            ALONE,
            "sh",
        ])
        .arg(std::path::absolute(tools.join(package))?)
        .arg("--bin-dir")
        .arg(programs)
        .arg("--cert-dir")
        .arg(std::path::absolute(tools.join("fixtures"))?)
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
        "{package} cannot be run, `cargo xtask install processes` builds it: {}",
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
