//! Formats the results: a table for the terminal, and JSON for programs.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use ferrod_harness::binaries::workspace;
use serde::Serialize;

use super::figure::{Figure, show};
use super::measure::{Demand, Verdict};
use super::scenario::Scenario;
use super::target::Size;

/// All results of a run.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    date: String,
    command: String,
    machine: String,
    commit: String,
    compiler: String,
    subject: String,
    peer: String,
    seconds: f64,
    scale: f64,
    members: usize,
    rows: Vec<Row>,
}

/// A result on both servers.
#[derive(Debug, Serialize)]
struct Row {
    members: usize,
    scenario: &'static str,
    work: &'static str,
    measure: String,
    unit: String,
    subject: Option<f64>,
    peer: Option<f64>,
    ratio: Option<f64>,
    demand: Option<Demand>,
    verdict: Option<Verdict>,
}

impl Report {
    pub(crate) fn new(subject: Option<&Path>, peer: Option<&Path>, size: Size) -> Result<Self> {
        Ok(Self {
            date: date(),
            command: command_line(),
            machine: machine(),
            commit: first_line(
                Command::new("git")
                    .current_dir(workspace())
                    .args(["describe", "--always", "--dirty"]),
            ),
            compiler: first_line(Command::new("rustc").arg("--version")),
            subject: subject.map_or_else(|| "none".to_owned(), version),
            peer: peer.map_or_else(|| "none".to_owned(), version),
            seconds: size.seconds,
            scale: size.scale,
            members: size.members,
            rows: Vec::new(),
        })
    }

    /// Adds a figure of a scenario.
    pub(crate) fn add(&mut self, members: usize, scenario: &Scenario, figure: &Figure) {
        let demand = scenario
            .demands
            .iter()
            .find(|(name, _)| *name == figure.measure);
        let demand = demand.map(|(_, demand)| *demand);
        self.rows.push(Row {
            members,
            scenario: scenario.name,
            work: scenario.work,
            measure: figure.measure.clone(),
            unit: figure.unit.clone(),
            subject: figure.ours,
            peer: figure.theirs,
            ratio: figure.ratio(),
            demand,
            verdict: demand.and_then(|d| d.judge(figure.ours, figure.ratio())),
        });
    }

    /// The table for the terminal.
    pub(crate) fn table(&self) -> String {
        let mut out = format!(
            "{:<17} {:<20} {:>12} {:>12} {:<11} {:>7}  {:<18} verdict\n",
            "scenario", "measure", "subject", "peer", "unit", "ratio", "must (aim)"
        );
        for (at, row) in self.rows.iter().enumerate() {
            if at > 0 && self.rows[at - 1].members != row.members {
                out.push_str(&format!("\n{} members\n", row.members));
            }
            let line = format!(
                "{:<17} {:<20} {:>12} {:>12} {:<11} {:>7}  {:<18} {}",
                row.scenario,
                row.measure,
                show(row.subject),
                show(row.peer),
                row.unit,
                show(row.ratio),
                text(row.demand),
                text(row.verdict),
            );
            out.push_str(line.trim_end());
            out.push('\n');
        }
        out
    }

    pub(crate) fn json(&self) -> Result<String> {
        Ok(serde_json::to_string_pretty(self)?)
    }
}

pub(crate) fn text(value: Option<impl std::fmt::Display>) -> String {
    value.map_or_else(String::new, |v| v.to_string())
}

pub(crate) fn date() -> String {
    first_line(Command::new("date").arg("+%Y-%m-%d"))
}

/// The command that gives this table again.
fn command_line() -> String {
    let args: Vec<String> = std::env::args().skip(1).collect();
    format!("cargo xtask bench {}", args.join(" "))
        .trim_end()
        .to_owned()
}

fn version(binary: &Path) -> String {
    first_line(Command::new(binary).arg("--version"))
}

pub(crate) fn machine() -> String {
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let cpu = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split_once(':'))
        .map_or("unknown processor", |(_, model)| model.trim())
        .to_owned();
    let memory = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let kibibytes = memory
        .split_whitespace()
        .nth(1)
        .and_then(|total| total.parse::<u64>().ok());
    format!(
        "{cores} cores of {model}, {} GiB of memory",
        kibibytes.unwrap_or(0) >> 20
    )
}

fn first_line(command: &mut Command) -> String {
    let output = command.output().map(|o| o.stdout).unwrap_or_default();
    String::from_utf8_lossy(&output)
        .lines()
        .next()
        .unwrap_or("unknown")
        .to_owned()
}
