//! etcd's own end-to-end tests, run with ferrod and ferroctl under the names of etcd's programs.
//!
//! The lists in `tests/judges` name the tests that must pass, and those that need a feature that
//! ferrod does not have yet. The number of passes is checked, because these tests are silently
//! skipped if something is missing.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;

/// Packages of tests. Each has a list in `tests/judges`.
const PACKAGES: [&str; 2] = ["common", "e2e"];

/// The tests listen on fixed ports, so each has a network of its own.
const ALONE: &str = "ip link set lo up && exec \"$@\"";

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only tests whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// Runs the tests that wait for a feature instead, and fails if one passes: its line is out of
    /// date
    #[arg(long)]
    pub waiting: bool,
    /// Runs the real etcd of `cargo xtask install` instead: what fails there says nothing
    #[arg(long)]
    pub reference: bool,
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

/// Runs the chosen tests.
///
/// # Errors
/// When something is missing or a test does not do what its list says.
pub fn run(options: &Options) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let programs = folder.path().join("bin");
    std::fs::create_dir(&programs)?;
    for program in ["etcd", "etcdctl", "etcdutl"] {
        let target = match (options.reference, program) {
            (true, _) => binaries::etcd(program)?,
            (false, "etcd") => binaries::ferrod()?,
            (false, _) => binaries::ferroctl()?,
        };
        symlink(std::path::absolute(target)?, programs.join(program))?;
    }
    // Some look for their certificates beside the folder in which they run.
    let fixtures = binaries::target_dir().join("tools/processes/fixtures");
    symlink(
        std::path::absolute(fixtures)?,
        folder.path().join("fixtures"),
    )?;
    let chosen = chosen(options)?;
    let next = AtomicUsize::new(0);
    let run_some = || -> Result<Vec<String>> {
        let mut wrong = Vec::new();
        while let Some(Chosen { package, test }) = chosen.get(next.fetch_add(1, Ordering::Relaxed))
        {
            let passed = passes(package, test, &programs, folder.path())?;
            let outcome = if passed { "passes" } else { "does not pass" };
            println!("{package} {test}: {outcome}");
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
    println!("judges: {right} as listed, {} not", wrong.len());
    ensure!(wrong.is_empty(), "not as listed: {}", wrong.join(", "));
    Ok(())
}

/// The tests of all packages that the options choose.
fn chosen(options: &Options) -> Result<Vec<Chosen>> {
    let mut chosen = Vec::new();
    for package in PACKAGES {
        let list = format!("tests/judges/{package}.txt");
        let list = std::fs::read_to_string(binaries::workspace().join(list))?;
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

fn passes(package: &str, test: &str, programs: &Path, folder: &Path) -> Result<bool> {
    let tools: PathBuf = binaries::target_dir().join("tools/processes");
    // They write beside themselves, and what one leaves breaks the next.
    let work = folder.join(test);
    std::fs::create_dir(&work)?;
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
        .arg(format!("^{test}$"))
        .env("E2E_TEST_MINIMAL", "true")
        .current_dir(&work)
        .output()
        .context("run unshare")?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(
        text.contains("=== RUN"),
        "{package} cannot be run, `cargo xtask install processes` builds it: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let passed = text.contains(&format!("--- PASS: {test} "));
    if !passed {
        let lines: Vec<&str> = text.lines().filter(|l| l.contains("rror")).collect();
        lines.iter().take(5).for_each(|line| println!("  {line}"));
    }
    Ok(passed)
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
}
