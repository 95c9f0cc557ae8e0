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

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use ferrod_harness::check::Request;
use ferrod_harness::{Client, Endpoints, Load, Program, block_on};

use foreign::Foreign;
use scenario::Scenario;
use testbed::Testbed;
use workload::SharedKeys;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Only these scenarios
    #[arg(long, value_enum)]
    pub scenario: Vec<Scenario>,
    /// How often each scenario runs
    #[arg(long, default_value_t = 1)]
    pub rounds: u32,
    /// Chooses the work
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How long trouble lasts, in milliseconds
    #[arg(long, default_value_t = 4000)]
    pub trouble: u64,
    /// The server under test, built with failpoints; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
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

impl Default for Options {
    fn default() -> Self {
        Self {
            scenario: Vec::new(),
            rounds: 1,
            seed: 1,
            trouble: 4000,
            subject: None,
            etcds: 0,
            etcd: None,
            export: None,
        }
    }
}

/// Work before trouble and after it.
const CALM: Duration = Duration::from_millis(1500);

/// Runs the scenarios and prints a line for each.
///
/// # Errors
/// The first broken promise; the members' data and logs are kept then.
pub fn run(options: &Options) -> Result<()> {
    if let Err(reason) = network::can_make() {
        println!(
            "cluster: NOT RUN: {reason:#}. Nothing was proved about members that lose each other."
        );
        return Ok(());
    }
    let all = Scenario::value_variants().iter().copied();
    let all = all.filter(|scenario| options.etcds == 0 || scenario.suits_etcd());
    let (by_default, others): (Vec<_>, Vec<_>) = all.partition(|scenario| scenario.by_default());
    let scenarios = if options.scenario.is_empty() {
        for scenario in others {
            let name = scenario.name();
            println!("cluster: NOT RUN: {name}; ask for it with --scenario {name}");
        }
        by_default
    } else {
        options.scenario.clone()
    };
    let mut foreign = Foreign::find();
    let mut total = judge::Summary::default();
    for round in 0..options.rounds {
        for scenario in &scenarios {
            let folder = tempfile::tempdir()?;
            let seed = options.seed + u64::from(round);
            let report = report_folder(options, *scenario, seed);
            let done = block_on(run_one(options, *scenario, seed, folder.path(), &report));
            match done.and_then(|summary| abroad(foreign.as_mut(), &report, summary)) {
                Ok(summary) => {
                    println!("cluster: {:<28} {summary}", scenario.name());
                    total.add(&summary);
                    if options.export.is_none() && report.exists() {
                        std::fs::remove_dir_all(&report)?;
                    }
                }
                Err(error) => {
                    let kept = folder.keep();
                    return Err(error).context(format!(
                        "scenario {}, seed {seed}; data kept in {}, what clients were told in {}",
                        scenario.name(),
                        kept.display(),
                        report.display()
                    ));
                }
            }
        }
    }
    println!(
        "cluster: {} scenarios; {total}",
        scenarios.len() * options.rounds as usize
    );
    match foreign {
        Some(foreign) => println!("cluster: {} of them by etcd's judge, too", foreign.judged),
        None => println!(
            "cluster: NOT JUDGED by etcd's own judge, which `cargo xtask install judge` brings"
        ),
    }
    Ok(())
}

fn report_folder(options: &Options, scenario: Scenario, seed: u64) -> PathBuf {
    let own = || ferrod_harness::binaries::target_dir().join("reports");
    let base = options.export.clone().unwrap_or_else(own);
    base.join(format!("{}-{seed}", scenario.name()))
}

/// Runs etcd's checker on a scenario.
fn abroad(
    foreign: Option<&mut Foreign>,
    report: &std::path::Path,
    summary: judge::Summary,
) -> Result<judge::Summary> {
    if let Some(foreign) = foreign
        && report.exists()
    {
        foreign.judge(report)?;
    }
    Ok(summary)
}

async fn run_one(
    options: &Options,
    scenario: Scenario,
    seed: u64,
    folder: &std::path::Path,
    report: &std::path::Path,
) -> Result<judge::Summary> {
    let binary = match &options.subject {
        Some(path) => path.clone(),
        None => ferrod_harness::binaries::ferrod_with_failpoints()?,
    };
    let mut testbed = Testbed::start(&binary, &etcds(options)?, folder, scenario, seed).await?;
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
