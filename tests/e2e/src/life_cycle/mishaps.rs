//! A bad day: one to three mishaps overlap, and ferrod must not do worse than etcd.
//!
//! A [`Script`] is played three times: on etcd, on ferrod, and on a mixed cluster. Each play is a
//! process with a network of its own (`play.rs`), and reports an [`Outcome`]. `judge.rs` compares
//! these. A new mishap needs a variant in `kind.rs`, and an arm in `mishap.rs`.

mod alerts;
mod bucket;
mod clients;
mod data;
mod flags;
mod judge;
mod kind;
mod mishap;
mod outcome;
mod play;
mod script;
mod site;
mod world;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::not_judged::NotJudged;
use ferrod_harness::parallel::side_by_side;
use ferrod_harness::{Program, block_on};

use bucket::Stranger;
use outcome::{Outcome, Phases};
use play::Play;
use script::{Deployment, Kind, Lineup, Members, Script};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many seeds
    #[arg(long, default_value_t = 10)]
    seeds: u64,
    /// Plays each mishap and each change of a flag alone, in place of seeds
    #[arg(long)]
    each: bool,
    /// Takes the mishaps of the continuous backup, for seeds and for --each
    #[arg(long)]
    bucket: bool,
    /// Gives ferrod a members file: then all members must come back while a majority has its data
    #[arg(long, conflicts_with = "bucket")]
    members_file: bool,
    /// Plays this script in place of seeds, as a failure has printed it
    #[arg(long)]
    replay: Vec<Script>,
    /// Leaves out the scripts with these mishaps: `old-image` needs the newest release
    #[arg(long, value_delimiter = ',')]
    without: Vec<Kind>,
    /// Only prints the scripts
    #[arg(long)]
    list: bool,
    /// How many scripts are played at a time; they mostly wait
    #[arg(long, default_value_t = 4)]
    jobs: usize,
    /// The server to test; ferrod if not given
    #[arg(long)]
    subject: Option<PathBuf>,
    /// The play for which this process was started
    #[arg(long, hide = true)]
    play: Option<String>,
    /// The other cluster of a play, for which this process was started
    #[arg(long, hide = true)]
    stranger: Option<String>,
}

/// Plays the scripts, and prints a line for each.
///
/// # Errors
/// If ferrod fails in one of them; [`NotJudged`] if the system allows no namespaces.
pub fn run(options: &Options) -> Result<()> {
    if let Some(play) = &options.play {
        let play: Play = serde_json::from_str(play)?;
        println!("{}", serde_json::to_string(&block_on(play.run())?)?);
        return Ok(());
    }
    if let Some(stranger) = &options.stranger {
        return block_on(serde_json::from_str::<Stranger>(stranger)?.run());
    }
    let scripts = scripts(options);
    if options.list {
        for (name, script) in scripts {
            println!("{name}: {script}");
        }
        return Ok(());
    }
    world::check().map_err(|error| NotJudged(format!("{error:#}")))?;
    let subject = Program::under_test(options.subject.as_deref())?;
    let results = side_by_side(&scripts, options.jobs, |(name, script)| {
        passes(name, script, subject.path())
    });
    let passed = results.into_iter().filter(|passed| *passed).count();
    let failed = scripts.len() - passed;
    println!("mishaps: {passed} passed, {failed} failed");
    ensure!(
        failed == 0,
        "repeat one with: cargo xtask e2e mishaps --replay SCRIPT"
    );
    Ok(())
}

fn scripts(options: &Options) -> Vec<(String, Script)> {
    let numbered = |scripts: Vec<Script>| {
        let count = scripts.len();
        (1..)
            .map(|n| format!("{n} of {count}"))
            .zip(scripts)
            .collect()
    };
    let mut scripts: Vec<_> = if options.each {
        let mut scripts = Script::each_alone();
        scripts.retain(|script| script.has_bucket() == options.bucket);
        numbered(scripts)
    } else if options.replay.is_empty() {
        let draw = match options.bucket {
            true => Script::draw_with_bucket,
            false => Script::draw,
        };
        let seeds = options.seed..options.seed.saturating_add(options.seeds);
        seeds
            .map(|seed| (format!("seed {seed}"), draw(seed)))
            .collect()
    } else {
        numbered(options.replay.clone())
    };
    scripts.retain(|(_, script)| !script.has(&options.without));
    if options.members_file {
        for (_, script) in &mut scripts {
            script.deployment = Deployment::MembersFile;
        }
    }
    scripts
}

fn passes(name: &str, script: &Script, subject: &Path) -> bool {
    let played = compare(script, subject);
    match &played {
        Ok(serving) => println!("{name}: {script}: {serving}"),
        Err(error) => println!("{name}: {script}: FAILED: {error:#}"),
    }
    played.is_ok()
}

/// Returns which members have served in each lineup.
fn compare(script: &Script, subject: &Path) -> Result<String> {
    let folder = tempfile::Builder::new().prefix("mishap-").tempdir()?;
    let play = |lineup: Lineup, awaited: Phases<Members>| -> Result<Outcome> {
        let play = Play {
            script: script.clone(),
            lineup,
            awaited,
            subject: subject.canonicalize()?,
            folder: folder.path().join(lineup.to_string()),
        };
        play.run_in_own_world().context(lineup)
    };
    let compared = play(Lineup::Etcd, [script.all(); 2]).and_then(|etcd| {
        let (mut serving, mut faults) = (format!("etcd {etcd}"), String::new());
        let outcomes = side_by_side(script.lineups(), usize::MAX, |&lineup| {
            play(lineup, judge::expected(script, lineup, &etcd))
        });
        for (&lineup, outcome) in script.lineups().iter().zip(outcomes) {
            let outcome = outcome?;
            serving += &format!(", {lineup} {outcome}");
            for fault in judge::faults(script, lineup, &outcome, &etcd) {
                faults += &format!("\n  {lineup}: {fault}");
            }
        }
        ensure!(faults.is_empty(), "{serving}{faults}");
        Ok(serving)
    });
    compared.with_context(|| format!("logs kept in {}", folder.keep().display()))
}
