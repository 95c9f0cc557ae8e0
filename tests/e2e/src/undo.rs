//! `ferroctl undo` sets keys back, on ferrod and on the real etcd.

mod relay;
mod run;
mod testbed;

mod from_backup;
mod histories;
mod limits;
mod many_keys;
mod meanwhile;
mod refusals;
mod times;

use anyhow::{Context, Result};
use ferrod_harness::{Program, binaries};

pub use from_backup::{behind_a_proxy, from_backup};
pub use histories::random_histories;
pub use limits::{large_values, small_limits};
pub use many_keys::many_keys;
pub use meanwhile::{changed_keys, interruption, lost_answer, lost_leases, newer_leases};
pub use refusals::{bad_input, missing_rights, question, two_clusters};
pub use testbed::Programs;
pub use times::to_a_time;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Keys of the large undo
    #[arg(long, default_value_t = 1_000_000)]
    pub keys: usize,
    /// Random histories for each server
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
}

type Scenario = fn(&Programs) -> Result<()>;

/// What needs only etcd's API.
const SCENARIOS: [(&str, Scenario); 11] = [
    ("changed keys", changed_keys),
    ("lost leases", lost_leases),
    ("newer leases", newer_leases),
    ("lost answer", lost_answer),
    ("dead leader", meanwhile::dead_leader),
    ("interruption", interruption),
    ("large values", large_values),
    ("small limits", small_limits),
    ("question", question),
    ("bad input", bad_input),
    ("missing rights", missing_rights),
];

/// Runs all scenarios on both servers.
///
/// # Errors
/// If a program is missing, or a key is not as it should be.
pub fn run(options: &Options) -> Result<()> {
    let ctl = binaries::ferroctl()?;
    let on = |server| Programs::new(server, &ctl);
    let (ferrod, etcd) = (on(Program::ferrod()?), on(Program::etcd()?));
    for (server, programs) in [("ferrod", &ferrod), ("etcd", &etcd)] {
        for (name, scenario) in SCENARIOS {
            scenario(programs).with_context(|| format!("{name} on {server}"))?;
        }
        random_histories(programs, 0..options.seeds).with_context(|| format!("on {server}"))?;
        println!(
            "{server}: {} scenarios and {} random histories",
            SCENARIOS.len(),
            options.seeds
        );
        many_keys(programs, options.keys).with_context(|| format!("many keys on {server}"))?;
    }
    times::without_times(&etcd)?;
    to_a_time(&ferrod)?;
    from_backup(&ferrod)?;
    many_keys::many_keys_from_backup(&ferrod, options.keys).context("many keys from a backup")
}
