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
mod reference;
mod script;
mod security;
mod site;
mod world;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::parallel::side_by_side;
use ferrod_harness::{Cases, alone, binaries, block_on};

use bucket::Stranger;
use outcome::{Outcome, Phases};
use play::Play;
use reference::Reference;
use script::{Deployment, Kind, Lineup, Members, Script};

/// Seeds that find faults of release 0.1.0.
const OLD_FAULTS: [u64; 5] = [2, 14, 82, 235, 312];
/// Scripts that find faults of release 0.1.1.
const NEWER_FAULTS: [&str; 3] = [
    "systemd+tls/3/leader=1/etcd=3/wrong-certificate@2",
    "systemd/3/leader=1/etcd=3/full-disk@2,churn@1",
    "systemd/3/leader=1/etcd=3/down@3,long-churn@2",
];

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many seeds
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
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
    /// Tests the test: plays scripts that must fail on this release, and pass now
    #[arg(long, value_parser = ["0.1.0", "0.1.1"])]
    old_faults: Option<String>,
    /// Only prints the scripts
    #[arg(long)]
    list: bool,
    /// How many scripts are played at a time; they mostly wait
    #[arg(long, default_value_t = 4)]
    jobs: usize,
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
/// If ferrod fails in one of them; "not run" if the system allows no namespaces.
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
    alone()?;
    let (cases, reference) = (Cases::default(), Reference::open()?);
    side_by_side(&scripts, options.jobs, |(name, script)| {
        cases.run(name, || {
            let folder = tempfile::Builder::new().prefix("mishap-").tempdir()?;
            check(
                script,
                options.old_faults.as_deref(),
                &reference,
                folder.path(),
            )
            .with_context(|| {
                let kept = folder.keep();
                format!("--replay={script}, logs in {}", kept.display())
            })
        });
    });
    cases.finish()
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
    } else if options.old_faults.as_deref() == Some("0.1.1") {
        numbered(
            NEWER_FAULTS
                .map(|text| text.parse().expect("it is a script"))
                .into(),
        )
    } else if options.replay.is_empty() {
        let draw = match options.bucket {
            true => Script::draw_with_bucket,
            false => Script::draw,
        };
        let seeds = options.seed..options.seed.saturating_add(options.seeds);
        let seeds = match options.old_faults.is_some() {
            true => OLD_FAULTS.to_vec(),
            false => seeds.collect(),
        };
        seeds
            .into_iter()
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

fn check(
    script: &Script,
    faulty_release: Option<&str>,
    reference: &Reference,
    folder: &Path,
) -> Result<()> {
    // A packaged server is static, and so would not load the library with the wrong clock.
    let subject = match script.has(&[Kind::ClockAhead, Kind::ClockBehind]) {
        true => binaries::ferrod_with_failpoints()?,
        false => binaries::ferrod()?,
    };
    let faults = compare(script, &subject, reference, folder)?;
    ensure!(faults.is_empty(), "\n  {}", faults.join("\n  "));
    if let Some(release) = faulty_release {
        let old = binaries::installed(&format!("ferrod-{release}"), "ferrod")?;
        let faults = compare(script, &old, reference, &folder.join("old"))?;
        let fault = faults
            .first()
            .context("it finds no fault of the old release")?;
        println!("{script}: found in {release}: {fault}");
    }
    Ok(())
}

/// Prints which members have served in each lineup, and returns what ferrod has done wrong.
fn compare(
    script: &Script,
    subject: &Path,
    reference: &Reference,
    folder: &Path,
) -> Result<Vec<String>> {
    let play = |lineup: Lineup, awaited: Phases<Members>| -> Result<Outcome> {
        let play = Play {
            script: script.clone(),
            lineup,
            awaited,
            subject: subject.canonicalize()?,
            folder: folder.join(lineup.to_string()),
        };
        play.run_in_own_world().context(lineup)
    };
    let play_etcd = || play(Lineup::Etcd, [script.all(); 2]);
    let recalled = reference.recall(script);
    let mut etcd = recalled.clone().map_or_else(play_etcd, Ok)?;
    reference.keep(script, &etcd)?;
    let outcomes = side_by_side(script.lineups(), usize::MAX, |&lineup| {
        Ok((
            lineup,
            play(lineup, judge::expected(script, lineup, &etcd))?,
        ))
    });
    let outcomes: Vec<_> = outcomes.into_iter().collect::<Result<_>>()?;
    let faults = |etcd: &Outcome| {
        Vec::from_iter(outcomes.iter().flat_map(|(lineup, outcome)| {
            let faults = judge::faults(script, *lineup, outcome, etcd).into_iter();
            faults.map(move |fault| format!("{lineup}: {fault}"))
        }))
    };
    // Only etcd plays again. Its new outcome is not kept, or the worst one would prevail in time.
    if recalled.is_some() && !faults(&etcd).is_empty() {
        etcd = play_etcd()?;
    }
    let serving = outcomes
        .iter()
        .map(|(lineup, outcome)| format!(", {lineup} {outcome}"));
    println!("{script}: etcd {etcd}{}", String::from_iter(serving));
    Ok(faults(&etcd))
}
