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
use std::time::{Duration, Instant};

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
pub(crate) fn ci(root: &Path, mut options: Options) -> Result<()> {
    options.programs.get_or_insert(e2e::folder(root));
    let folder = shell::target(root).join("ci");
    with_run(root, Size::Ci, &options, folder, |run, chosen| {
        shell::empty_folder(run.folder.clone())?;
        let cache = Cache::find(root)?;
        if cache.restore()? {
            println!("using what the registries' crates were compiled to earlier");
        }
        let (results, mut shown) = run.complete(&chosen, true)?;
        if results.verdict("clippy") == Verdict::Passed {
            cache.store()?;
        }
        shown
            .retain(|it| it.name != OPTIONAL_IN_CI || results.verdict(&it.name) != Verdict::NotRun);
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
    let check_source = &|| {
        ensure!(
            commit.is_none() || clean_commit(root) == commit,
            "the files have changed; to work meanwhile, run the check in a second clone"
        );
        Ok(())
    };
    with_run(root, Size::Release, options, folder, |run, chosen| {
        if commit.is_none() {
            println!("this checks no commit: files are not committed, or the programs are given");
            shell::empty_folder(run.folder.clone())?;
        }
        let run = Run {
            check_source,
            ..run
        };
        let (results, shown) = run.complete(&chosen, !options.names.is_empty())?;
        results.judge(&shown)
    })
}

/// Runs the long suites, and then those with a seed again and again, until one fails or the time is up.
pub(crate) fn nightly(root: &Path, options: &Options, minutes: u32) -> Result<()> {
    let folder = shell::target(root).join("nightly");
    with_run(
        root,
        Size::Nightly,
        options,
        folder,
        |mut run, mut chosen| {
            shell::empty_folder(run.folder.clone())?;
            run.deadline = Some(now() + Duration::from_secs(60) * minutes);
            for round in 1.. {
                let seed = RandomState::new().hash_one(round) >> 33;
                println!("round {round}: SEED={seed}");
                run.shell.variables.push(("SEED", seed.to_string().into()));
                let (results, mut shown) = run.complete(&chosen, true)?;
                chosen.retain(|suite| {
                    suite.command.contains("SEED")
                        && results.verdict(&suite.name) == Verdict::Passed
                });
                shown.retain(|suite| results.verdict(&suite.name) == Verdict::Failed);
                results.judge(&shown)?;
                if chosen.is_empty() || run.time_left().is_zero() {
                    break;
                }
            }
            // The end of the time cuts a round short, so it counts whether a suite has ever passed.
            let (results, mut all) = (
                Results::load(&run.folder)?,
                table::named(&run.suites, &options.names)?,
            );
            all.retain(|suite| results.count(&suite.name, Verdict::Passed) == 0);
            results.judge(&all)
        },
    )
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
    if options.list {
        println!("{}", Results::load(&folder)?.table(&chosen));
        return Ok(());
    }
    std::fs::create_dir_all(&folder)?;
    let lock = File::create(folder.with_extension("lock"))?;
    lock.try_lock()
        .with_context(|| format!("another run uses {}", folder.display()))?;
    let programs = options.programs.clone();
    let programs = std::path::absolute(programs.unwrap_or(folder.join(table::PROGRAMS)))?;
    let run = Run {
        shell: shell_for(root, &programs)?,
        suites,
        folder,
        deadline: None,
        check_source: &|| Ok(()),
    };
    work(run, chosen)
}

fn shell_for(root: &Path, programs: &Path) -> Result<Shell> {
    e2e::provide(root, &std::env::current_exe()?, "xtask")?;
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

#[expect(clippy::disallowed_methods, reason = "suites have real limits")]
fn now() -> Instant {
    Instant::now()
}
