//! `bench neighbours`: what a polite client sees beside a greedy one, on ferrod and on etcd.
//!
//! `greedy.rs` and `polite.rs` have the two clients, and `rows.rs` runs them together.
//! `docs/internals/benchmarks.md` describes the method.

mod greedy;
mod polite;
mod rows;

use anyhow::Result;
use clap::ValueEnum;

use crate::comparison::{Comparison, Table};
use crate::figure::Figure;

/// Options of the benchmark with a polite and a greedy client.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    comparison: Comparison,
    /// The greedy clients; all if not given
    #[arg(long, value_delimiter = ',')]
    only: Vec<Row>,
    /// How long the polite client is measured
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=3600))]
    seconds: u32,
    /// Factor on the keys, connections and watchers of the greedy client
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
}

/// What the greedy client does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Row {
    /// Nothing
    Alone,
    /// 300 connections list 100 pods
    Lists,
    /// 300 connections sort 8,000 small keys by value
    Sorts,
    /// 8 connections sort 5,000 pods by value
    PodSorts,
    /// 60 connections list 18,000 pods between them once, like an apiserver that restarts
    Restart,
    /// 300 connections put 64 KiB
    Writes,
    /// The same with 8 MB/s between the members
    SlowLink,
    /// The same, and puts with a deadline of 1.5 s among them
    Deadline,
    /// 100 connections send transactions that compare 60,000 keys
    SlowApplies,
    /// One delete of 300 MB under a watcher with previous values
    Delete,
    /// 50,000 equal watchers on one stream, and two puts a second
    Watchers,
    /// 100 connections list and watch, and read from their sockets once a second
    SlowReaders,
    /// Puts of 4 KiB at twice the rate that can be served
    Overload,
    /// The same with 8 MB/s between the members
    OverloadLink,
}

/// Runs the benchmark and prints its table.
///
/// # Errors
/// When a server does not start, or a measurement fails on it.
pub(crate) fn run(options: &Options) -> Result<Vec<Figure>> {
    let mut table = Table::begin(&options.comparison)?;
    let rows = if options.only.is_empty() {
        Row::value_variants()
    } else {
        &options.only
    };
    for row in rows {
        table.add(row, options.comparison.runs, async |side| {
            rows::measure_row(*row, side, options).await
        });
    }
    table.finish()
}
