//! The benchmark: the same work on ferrod and on etcd, one after the other, on the same disk.
//!
//! On a small machine the rate depends on the load generator as much as on the server. So the
//! benchmark also measures the server's processor time per operation, its memory and its writes to
//! disk, and reports everything as a ratio to etcd. Start reading in `scenario.rs`; `link.rs`
//! explains why the benchmark has a client of its own.

pub mod backup;
mod comparison;
mod json;
pub mod kubernetes;
mod link;
mod load;
mod measure;
mod meter;
pub mod neighbours;
mod objects;
mod report;
mod requests;
mod scenario;
mod slow_sync;
pub(crate) mod target;
mod watchers;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use comparison::{Comparison, Side, run_locally};
use measure::{Measure, summarise};
use report::Report;
use scenario::{ALL, CLUSTER, Scenario};
use target::{Size, Target};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    #[command(flatten)]
    comparison: Comparison,
    /// Only scenarios whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Length of a window in seconds
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    /// Factor on the numbers of keys
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Members of the cluster, on loopback; with more than one, the scenarios of a cluster. `1,3`
    /// runs both
    #[arg(long, default_value = "1", value_delimiter = ',')]
    members: Vec<usize>,
    /// How often a leader is killed, and how often it is moved
    #[arg(long, default_value_t = 20)]
    repeats: u32,
    /// Also writes the numbers as JSON
    #[arg(long)]
    json: Option<PathBuf>,
    /// Also writes the results into this page, in place of its last run
    #[arg(long)]
    write: Option<PathBuf>,
    /// Lists the scenarios and ends
    #[arg(long)]
    list: bool,
}

/// Runs the benchmark and prints its table.
///
/// # Errors
/// When a server does not start, refuses the work or ends.
pub fn run(options: &Options) -> Result<()> {
    let all = |members| if members > 1 { CLUSTER } else { ALL };
    if options.list {
        for scenario in options.members.iter().flat_map(|members| all(*members)) {
            println!("{:<18} {}", scenario.name, scenario.work);
        }
        return Ok(());
    }
    let chosen = options
        .members
        .iter()
        .map(|members| (*members.max(&1), choose(all(*members), &options.only)));
    let chosen: Vec<_> = chosen.filter(|(_, chosen)| !chosen.is_empty()).collect();
    let members_max = chosen.iter().map(|(members, _)| *members).max();
    let members_max = members_max.context("no scenario is called like that; see --list")?;
    let sides = options.comparison.sides()?;
    let [subject, peer] = sides
        .each_ref()
        .map(|side| Some(side.as_ref()?.binary.as_path()));
    let size = Size {
        seconds: options.seconds,
        scale: options.scale,
        members: members_max,
        repeats: options.repeats,
    };
    let mut report = Report::new(subject, peer, size)?;
    let mut failed = Vec::new();
    let groups = chosen.iter().flat_map(|(members, chosen)| {
        let groups = chosen.chunk_by(|a, b| a.shares_with(b));
        groups.map(|group| {
            (
                Size {
                    members: *members,
                    ..size
                },
                group,
            )
        })
    });
    for (size, group) in groups {
        let [ours, theirs] =
            measure_group(&sides, group, size, options.comparison.runs, &mut failed);
        for (at, scenario) in group.iter().enumerate() {
            report.add(size.members, scenario, ours.get(at), theirs.get(at));
        }
    }
    print!("{}", report.table());
    if let Some(path) = &options.json {
        std::fs::write(path, report.json()?).with_context(|| path.display().to_string())?;
    }
    if let Some(path) = &options.write {
        let page = std::fs::read_to_string(path).unwrap_or_else(|_| "# Benchmarks\n\n".to_owned());
        std::fs::write(path, report.put_into(&page)?)
            .with_context(|| path.display().to_string())?;
    }
    ensure!(
        failed.is_empty(),
        "some work could not be measured\n{}",
        failed.join("\n")
    );
    Ok(())
}

fn choose(all: &'static [Scenario], only: &[String]) -> Vec<&'static Scenario> {
    all.iter()
        .filter(|s| only.is_empty() || only.iter().any(|word| s.name.contains(word.as_str())))
        .collect()
}

fn binary(
    given: Option<&Path>,
    default: impl FnOnce() -> Result<PathBuf>,
) -> Result<Option<PathBuf>> {
    match given {
        Some(path) if path.as_os_str() == "none" => Ok(None),
        Some(path) => Ok(Some(path.to_owned())),
        None => default().map(Some),
    }
}

/// Runs scenarios that share a server on the sides in turn. Each side has results up to the first
/// scenario that failed in any run.
fn measure_group(
    sides: &[Option<Side>; 2],
    group: &[&Scenario],
    size: Size,
    runs: u32,
    failed: &mut Vec<String>,
) -> [Vec<Vec<Measure>>; 2] {
    let mut results = [Vec::new(), Vec::new()];
    for _ in 0..runs {
        for (side, runs) in sides.iter().zip(&mut results) {
            let mut run = Vec::new();
            if let Some(side) = side
                && let Err(error) = run_locally(measure_all(side, group, size, &mut run))
            {
                failed.push(format!("{}: {error:#}", side.name()));
            }
            runs.push(run);
        }
    }
    results.map(|runs| {
        let of_scenario = |at: usize| runs.iter().map(|run| run.get(at).cloned()).collect();
        (0..group.len())
            .map_while(of_scenario)
            .map(|runs: Vec<_>| summarise(&runs))
            .collect()
    })
}

async fn measure_all(
    side: &Side,
    group: &[&Scenario],
    size: Size,
    all: &mut Vec<Vec<Measure>>,
) -> Result<()> {
    let mut target = Target::start(&side.binary, &side.folder(), size).await?;
    if group[0].keys > 0 {
        target
            .fill(size.keys(group[0].keys), group[0].content)
            .await?;
    }
    for scenario in group {
        eprintln!("{} on {}", scenario.name, side.binary.display());
        let measured = scenario.run(&mut target).await.with_context(|| {
            format!(
                "{} failed; the server said\n{}",
                scenario.name,
                target.cluster.log_tail(5)
            )
        })?;
        all.push(measured);
    }
    Ok(())
}
