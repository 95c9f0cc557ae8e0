//! Real members in separate network namespaces, under load, while processes are killed or paused
//! and connections fail.
//!
//! Each scenario runs clients on all members, injects a fault, and ends it. Then the cluster must
//! accept writes again, all members must have the same data, and all responses to clients must be
//! strictly serializable.
//!
//! Network namespaces need Linux and the right to create them. Without it the suite reports that it
//! did not run.

pub(crate) mod conversions;
mod crashes;
mod far_behind;
mod foreign;
mod judge;
mod leases;
mod network;
mod scenario;
mod subscribers;
mod testbed;
mod workload;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::ValueEnum;
use ferrod_harness::check::Request;
use ferrod_harness::{Cases, Client, Endpoints, Load, Program, run_alone, run_test};

use foreign::Foreign;
use scenario::Scenario;
use testbed::Testbed;
use workload::SharedKeys;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Only these scenarios. Otherwise all but far-behind-deaths, far-behind-cut and leases-recorded
    #[arg(long, value_enum, value_delimiter = ',')]
    pub scenario: Vec<Scenario>,
    /// Leaves out the scenarios that repeat a fault at the other kind of member
    #[arg(long)]
    pub quick: bool,
    /// This process has a network of its own already
    #[arg(long, hide = true)]
    pub is_alone: bool,
    /// How often each scenario runs
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// Chooses the work
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How long trouble lasts, in milliseconds
    #[arg(long, default_value_t = 4000)]
    pub trouble: u64,
    /// How many of the members are real etcds. In rounds with an odd seed, one of them leads at first
    #[arg(long, default_value_t = 0)]
    pub etcds: usize,
    /// Their program; that of `cargo xtask install` if not given
    #[arg(long)]
    pub etcd: Option<PathBuf>,
    /// Keeps what clients were told, in the layout of etcd's robustness reports; of a failed
    /// scenario it is kept anyway
    #[arg(long)]
    pub export: Option<PathBuf>,
}

/// Work before trouble and after it.
const CALM: Duration = Duration::from_millis(1500);

/// Runs the scenarios and prints a line for each.
///
/// # Errors
/// A broken promise; the members' data and logs are kept then.
pub fn run(options: &Options) -> Result<()> {
    if !options.is_alone {
        return run_alone();
    }
    network::prepare()?;
    let mut scenarios = options.scenario.clone();
    if scenarios.is_empty() {
        scenarios.extend(Scenario::value_variants());
        scenarios.retain(|it| it.by_default() && (options.etcds == 0 || it.suits_etcd()));
    }
    scenarios.retain(|scenario| !(options.quick && scenario.repeats_a_fault()));
    let (cases, mut foreign) = (Cases::default(), Foreign::find()?);
    for seed in (options.seed..).take(options.rounds as usize) {
        for scenario in &scenarios {
            let name = format!("{}-{seed}", scenario.name());
            let test = async |folder: &std::path::Path| {
                let report = options.export.as_deref().unwrap_or(folder).join(&name);
                let summary = run_one(options, *scenario, seed, folder, &report).await?;
                println!("{name}: {summary}");
                match scenario.has_report() {
                    true => foreign.judge(&report),
                    false => Ok(()),
                }
            };
            cases.run(&name, || run_test(test));
        }
    }
    cases.finish()
}

async fn run_one(
    options: &Options,
    scenario: Scenario,
    seed: u64,
    folder: &std::path::Path,
    report: &std::path::Path,
) -> Result<judge::Summary> {
    let mut testbed = Testbed::start(&etcds(options)?, folder, scenario, seed).await?;
    let endpoints = testbed.cluster.members();
    let endpoints: Vec<_> = endpoints
        .map(|member| testbed.cluster.setup(member).endpoint())
        .collect();
    let load = start_load(&endpoints, seed).await?;
    let subscribers = subscribers::Subscribers::start(&endpoints, seed);
    tokio::time::sleep(CALM).await;
    ensure!(
        load.acknowledged() > 0,
        "no write was answered before any trouble"
    );
    scenario
        .bring(&mut testbed, Duration::from_millis(options.trouble))
        .await?;
    testbed.cluster.wait_writable().await?;
    let healed = load.acknowledged();
    tokio::time::sleep(CALM).await;
    ensure!(
        load.acknowledged() > healed,
        "no write was answered after the trouble was over"
    );
    let longest_gap = load.longest_gap();
    let operations = load.stop().await?;
    let subscriptions = subscribers.stop().await?;
    let report = scenario.has_report().then_some(report);
    let mut summary = judge::judge(&testbed.cluster, &operations, &subscriptions, report).await?;
    summary.longest_gap = longest_gap;
    Ok(summary)
}

/// The program of each member that is an etcd.
fn etcds(options: &Options) -> Result<Vec<Program>> {
    let etcd = |_| {
        options
            .etcd
            .as_ref()
            .map(Program::new)
            .map_or_else(Program::etcd, Ok)
    };
    (0..options.etcds).map(etcd).collect()
}

/// Starts clients that always use the same member, after one read of the empty store, which etcd's
/// checker expects.
async fn start_load(endpoints: &[String], seed: u64) -> Result<Load> {
    const CLIENTS_PER_MEMBER: usize = 3;
    let mut load = Load::default();
    let first = Client::connect(&endpoints[0]).await?;
    load.call(&first, Request::Range(workload::all(false)))
        .await?;
    let mut rng = fastrand::Rng::with_seed(seed);
    let clients = CLIENTS_PER_MEMBER * endpoints.len();
    for endpoint in endpoints.iter().cycle().take(clients) {
        load.add(Endpoints::one(endpoint.clone()), SharedKeys(rng.fork()));
    }
    Ok(load)
}
