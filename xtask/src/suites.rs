//! `cargo xtask ci`, `release-check` and `nightly`: the suites of `xtask/suites.txt` at three sizes.

mod process;
mod results;
mod run;
mod schedule;
mod table;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};

use crate::cache::{self, Cache};
use crate::released::git;
use crate::{e2e, install, shell};
use process::Shell;
use results::{Results, Verdict};
use run::Run;
pub(crate) use table::tools_for;
use table::{Size, Suite};

/// The only suite without which CI can succeed: it needs a connection to GitHub.
const OPTIONAL_IN_CI: &str = "advisories";

/// The options of all three commands.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Only these suites, even if they have a result; `sim*` stands for all that begin so
    names: Vec<String>,
    /// Only print the suites with their latest results
    #[arg(long)]
    list: bool,
    /// Test the `ferrod` and `ferroctl` in this folder, and keep no results
    #[arg(long)]
    programs: Option<PathBuf>,
}

/// Runs the short suites on programs that are not optimised.
pub(crate) fn ci(root: &Path, options: &Options) -> Result<()> {
    let folder = shell::target(root).join("ci");
    with_run(root, Size::Ci, options, folder, |run, chosen| {
        shell::empty_folder(run.folder.clone())?;
        let cache = Cache::find(root)?;
        if cache.restore()? {
            println!("using what the registries' crates were compiled to earlier");
        }
        let results = run.complete(&chosen, true)?;
        let mut shown = run.report(&chosen, &results);
        if results.verdict("clippy") == Verdict::Passed {
            cache.store()?;
        }
        if options.names.is_empty() && results.verdict(OPTIONAL_IN_CI) == Verdict::NotRun {
            shown.retain(|suite| suite.name != OPTIONAL_IN_CI);
        }
        results.judge(&shown)
    })
}

/// Runs what is missing of the check of this commit.
pub(crate) fn release_check(root: &Path, options: &Options) -> Result<()> {
    let commit = clean_commit(root).filter(|_| options.programs.is_none());
    let folder = match &commit {
        Some(commit) => cache::folder(root).join("release-check").join(commit),
        None => shell::target(root).join("release-check"),
    };
    if commit.is_none() {
        println!("this checks no commit: files are not committed, or the programs are given");
    }
    let written = last_written(root);
    let check_source = &|| {
        ensure!(
            commit.is_none() || clean_commit(root) == commit && last_written(root) == written,
            "files have changed (see `git status`); to work meanwhile, run the check in a second clone"
        );
        Ok(())
    };
    with_run(root, Size::Release, options, folder, |run, chosen| {
        if commit.is_none() {
            shell::empty_folder(run.folder.clone())?;
        }
        let run = Run {
            check_source,
            ..run
        };
        let results = run.complete(&chosen, !options.names.is_empty())?;
        results.judge(&run.report(&chosen, &results))
    })
}

/// Runs the long suites, and then those with a seed again and again, until one fails or the time is up.
pub(crate) fn nightly(root: &Path, options: &Options, minutes: u32) -> Result<()> {
    let work = |mut run: Run, chosen: Vec<Suite>| {
        shell::empty_folder(run.folder.clone())?;
        run.deadline = Some(now() + Duration::from_secs(60) * minutes);
        let mut round = chosen.clone();
        loop {
            let seed = RandomState::new().hash_one(()) >> 33;
            println!("a new round, with SEED={seed}");
            run.shell.variables.push(("SEED", seed.to_string().into()));
            let results = run.complete(&round, true)?;
            let has = |suite: &Suite, verdict| results.verdict(&suite.name) == verdict;
            let has_failed = round.iter().any(|suite| has(suite, Verdict::Failed));
            round.retain(|suite| suite.command.contains("SEED") && has(suite, Verdict::Passed));
            if has_failed || round.is_empty() || run.time_left().is_zero() {
                return results.judge(&run.report(&chosen, &results));
            }
        }
    };
    let folder = shell::target(root).join("nightly");
    with_run(root, Size::Nightly, options, folder, work)
}

/// Hands a run and its chosen suites to `work`, or only lists them.
fn with_run(
    root: &Path,
    size: Size,
    options: &Options,
    folder: PathBuf,
    work: impl FnOnce(Run<'static>, Vec<Suite>) -> Result<()>,
) -> Result<()> {
    let mut suites = table::suites(size)?;
    suites.retain(|suite| options.programs.is_none() || suite.name != table::PROGRAMS);
    let chosen = table::named(&suites, &options.names)?;
    let programs = match &options.programs {
        Some(given) => {
            let has_both = given.join("ferrod").is_file() && given.join("ferroctl").is_file();
            ensure!(has_both, "{} lacks ferrod or ferroctl", given.display());
            std::path::absolute(given)?
        }
        None if size == Size::Ci => e2e::folder(root),
        None => folder.join(table::PROGRAMS),
    };
    let run = Run {
        shell: shell_for(root, &programs)?,
        suites,
        folder,
        deadline: None,
        check_source: &|| Ok(()),
    };
    if options.list {
        run.report(&chosen, &Results::load(&run.folder)?);
        return Ok(());
    }
    let _locks = [lock(&run.folder)?, lock(&e2e::folder(root))?];
    e2e::provide(root, &std::env::current_exe()?, "xtask")?;
    work(run, chosen)
}

fn lock(folder: &Path) -> Result<File> {
    std::fs::create_dir_all(folder)?;
    let file = File::create(folder.with_extension("lock"))?;
    let locked = file.try_lock().map(|()| file);
    locked.with_context(|| format!("another run uses {}", folder.display()))
}

fn shell_for(root: &Path, programs: &Path) -> Result<Shell> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let path = std::iter::once(e2e::folder(root)).chain(std::env::split_paths(&path));
    let variables = vec![
        ("PATH", std::env::join_paths(path)?),
        ("TOOLS", install::folder(root)?.into()),
        ("PROGRAMS", programs.into()),
        ("FERROD_BIN", programs.join("ferrod").into()),
        ("FERROCTL_BIN", programs.join("ferroctl").into()),
    ];
    let root = root.to_owned();
    Ok(Shell { root, variables })
}

/// The commit that is checked out, unless files differ from it.
fn clean_commit(root: &Path) -> Option<String> {
    let changes = git(root, &["--no-optional-locks", "status", "--porcelain"]).ok()?;
    let commit = git(root, &["rev-parse", "HEAD"]).ok()?;
    changes.is_empty().then(|| commit.trim().to_owned())
}

/// When a committed file was last written. This shows a change even after it was undone.
fn last_written(root: &Path) -> Option<SystemTime> {
    let written = |file: &str| root.join(file).metadata().ok()?.modified().ok();
    git(root, &["ls-files"])
        .ok()?
        .lines()
        .filter_map(written)
        .max()
}

#[expect(clippy::disallowed_methods, reason = "suites have real limits")]
fn now() -> Instant {
    Instant::now()
}
