//! Clusters with `--members-file`: members join and replace themselves, and only a person founds a
//! cluster or gives up data. Clients write meanwhile, and no acknowledged write may be lost.

mod admission;
mod disks;
mod files;
mod init;
mod mistakes;
mod recover;
mod steps;
mod testbed;

use anyhow::Result;
use clap::builder::PossibleValuesParser;
use ferrod_harness::Cases;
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
    ("stray-store", mistakes::stray_store),
    ("invalid-at-restart", mistakes::invalid_at_restart),
    ("peer-tls", mistakes::peer_tls),
    ("added-by-hand", mistakes::added_by_hand),
    ("mount-point", mistakes::mount_point),
    ("back-to-0.1.1", mistakes::back_to_0_1_1),
    ("two-lost", recover::two_lost),
    ("recover-refusals", recover::recover_refusals),
    ("old-majority", recover::old_majority),
    ("lost-ones-first", recover::lost_ones_first),
    ("spare-survives", recover::spare_survives),
    ("killed-recovery", recover::killed_recovery),
];

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Only scenarios whose name contains one of these; `beside-release` needs 0.1.0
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
    let cases = Cases::only(&options.only);
    side_by_side(SCENARIOS, options.jobs, |(name, scenario)| {
        cases.run(name, scenario)
    });
    cases.finish()
}
