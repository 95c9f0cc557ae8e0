//! `bench` without the name of a suite: runs the scenarios of `scenario.rs`.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use crate::comparison::{Comparison, Side, run_locally};
use crate::figure::{Figure, Label};
use crate::measure::{Measure, summarise};
use crate::report::Report;
use crate::scenario::{ALL, CLUSTER, Scenario};
use crate::target::{Size, Target};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    comparison: Comparison,
    /// Only these scenarios. A part of a name chooses all that contain it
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
    /// Lists the scenarios and ends
    #[arg(long)]
    list: bool,
}

/// Runs the benchmark and prints its table.
///
/// # Errors
/// When a server does not start, refuses the work or ends.
pub(crate) fn run(options: &Options) -> Result<Vec<Figure>> {
    let all = |members| if members > 1 { CLUSTER } else { ALL };
    if options.list {
        for scenario in options.members.iter().flat_map(|members| all(*members)) {
            println!("{:<18} {}", scenario.name, scenario.work);
        }
        return Ok(Vec::new());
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
    let (mut figures, mut failed) = (Vec::new(), Vec::new());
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
            let label = Label {
                row: scenario.name.to_owned(),
                work: scenario.work.to_owned(),
            };
            let [ours, theirs] =
                [&ours, &theirs].map(|side| side.get(at).map_or(&[][..], Vec::as_slice));
            for figure in label.figures(ours, theirs) {
                report.add(size.members, scenario, &figure);
                figures.push(figure);
            }
        }
    }
    print!("{}", report.table());
    if let Some(path) = &options.json {
        std::fs::write(path, report.json()?).with_context(|| path.display().to_string())?;
    }
    ensure!(
        failed.is_empty(),
        "some work could not be measured\n{}",
        failed.join("\n")
    );
    Ok(figures)
}

fn choose(all: &'static [Scenario], only: &[String]) -> Vec<&'static Scenario> {
    let chooses = |word: &str, name: &str| match all.iter().any(|s| s.name == word) {
        true => name == word,
        false => name.contains(word),
    };
    all.iter()
        .filter(|s| only.is_empty() || only.iter().any(|word| chooses(word, s.name)))
        .collect()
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
