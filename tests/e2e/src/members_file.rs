//! Clusters with `--members-file`: members join and replace themselves, and only a person founds a
//! cluster or gives up data. Clients write meanwhile, and no acknowledged write may be lost.

mod admission;
mod disks;
mod files;
mod init;
mod recover;
mod steps;
mod testbed;

use anyhow::{Result, ensure};
use clap::builder::PossibleValuesParser;
use ferrod_harness::clock::now;
use ferrod_harness::parallel::side_by_side;

type Scenario = (&'static str, fn() -> Result<()>);

const SCENARIOS: &[Scenario] = &[
    ("lost-disk", disks::lost_disk),
    ("separate-log", disks::separate_log),
    ("one-of-two-disks", disks::one_of_two_disks),
    ("all-unmounted", disks::all_unmounted),
    ("all-lost", disks::all_lost),
    ("stale-address", admission::stale_address),
    ("twin", admission::twin),
    ("stranger", admission::stranger),
    ("passwords", admission::passwords),
    ("adoption", admission::adoption),
    ("beside-etcd", admission::beside_etcd),
    ("beside-release", admission::beside_release),
    ("dead-voter", steps::dead_voter),
    ("never-replace", steps::never_replace),
    ("scaling", steps::scaling),
    ("paused", steps::paused),
    ("tie-breaker", steps::tie_breaker),
    ("dying-leaders", steps::dying_leaders),
    ("all-features", steps::all_features),
    ("saved-forms", files::saved_forms),
    ("broken-file", files::broken_file),
    ("refused-starts", files::refused_starts),
    ("init-needs-all", init::init_needs_all),
    ("init-sees-backups", init::init_sees_backups),
    ("two-lost", recover::two_lost),
    ("recover-refusals", recover::recover_refusals),
    ("old-majority", recover::old_majority),
    ("spare-survives", recover::spare_survives),
    ("killed-recovery", recover::killed_recovery),
];

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Runs only these scenarios; `beside-release` needs the newest release
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(SCENARIOS.iter().map(|it| it.0)))]
    only: Vec<String>,
    /// How many scenarios run at a time; they mostly wait
    #[arg(long, default_value_t = 8)]
    jobs: usize,
}

/// Runs the scenarios, and prints a line for each.
///
/// # Errors
/// If one fails.
pub fn run(options: &Options) -> Result<()> {
    let mut chosen = SCENARIOS.to_vec();
    chosen.retain(|(name, _)| {
        options.only.is_empty() || options.only.iter().any(|only| only == name)
    });
    let failed = side_by_side(&chosen, options.jobs, |(name, scenario)| {
        let (began, outcome) = (now(), scenario());
        match &outcome {
            Ok(()) => println!("{name}: ok, {} s", (now() - began).as_secs()),
            Err(error) => println!("{name}: FAILED: {error:#}"),
        }
        outcome.is_err().then_some(*name)
    });
    let failed: Vec<_> = failed.into_iter().flatten().collect();
    ensure!(
        failed.is_empty(),
        "repeat with: cargo xtask e2e members-file --only={}",
        failed.join(",")
    );
    Ok(())
}
