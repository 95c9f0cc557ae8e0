//! `bench kubernetes`: the traffic of the apiservers of a large cluster, on ferrod and on etcd.
//!
//! `traffic.rs` has the rates, `connection.rs` sends them, `cache.rs` checks each event, and
//! `rows.rs` has the measurements. `docs/internals/benchmarks.md` describes the method.

mod batches;
mod bulk_reads;
mod cache;
mod cacher;
mod ceilings;
mod chart;
mod connection;
mod consistent;
mod large_store;
mod rows;
mod run;
mod score;
mod space;
mod store;
mod timeline;
mod traffic;
mod writer;

use std::path::PathBuf;

use anyhow::Result;
use clap::ValueEnum;

use crate::comparison::{Comparison, Table};
use crate::figure::Figure;
use crate::measure::Measure;
pub(crate) use large_store::LargeStore;
use rows::Subject;
use traffic::Release;

/// Options of the benchmark with the traffic of Kubernetes.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    comparison: Comparison,
    /// What to measure
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "list,busy,cpu,space,file,cold,compaction,score-1,score-3"
    )]
    only: Vec<Row>,
    /// Shortens the five minutes between compactions, and the hour that events live
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u32).range(1..=300))]
    factor: u32,
    /// The release of Kubernetes whose traffic is sent
    #[arg(long, default_value = "1.37")]
    traffic: Release,
    /// Length of `cpu`, `idle` and `cold`
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Nodes at which the search for the subject's score begins; 24,000 for one member and 8,000 for
    /// three if not given
    #[arg(long, value_parser = clap::value_parser!(u32).range(score::NODES))]
    from: Option<u32>,
    /// The same for the peer; 3,000 and 1,500 if not given
    #[arg(long, value_parser = clap::value_parser!(u32).range(score::NODES))]
    peer_from: Option<u32>,
    /// Percent between the sizes that the search tries
    #[arg(long, default_value_t = 25, value_parser = clap::value_parser!(u32).range(1..=300))]
    step: u32,
    /// Runs only the first size, and does not search
    #[arg(long)]
    once: bool,
    /// Values that do not shrink, like those of an apiserver that encrypts them
    #[arg(long)]
    encrypted: bool,
    /// Factor on the stored data, except in the scores, `idle`, `compaction` and `ceilings`
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Folder for a chart of each run, with the latencies over time
    #[arg(long)]
    charts: Option<PathBuf>,
}

/// A measurement.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum Row {
    /// The most nodes on one member
    #[value(name = "score-1")]
    ScoreOfOne,
    /// The most nodes on three members
    #[value(name = "score-3")]
    ScoreOfThree,
    /// Processor time of three members at 2,000 nodes, their latencies and written bytes
    Cpu,
    /// Processor time of the same members without writes
    Idle,
    /// A warm list of 45,000 pods
    List,
    /// `snapshot save` of 45,000 pods
    Save,
    /// A list and a `snapshot save` of 18,000 pods beside three busy threads
    Busy,
    /// Bytes in use to those of the rows, for values from 1 to 100 KB
    Space,
    /// 2 GB that are not in the page cache; needs root
    Cold,
    /// Latency during compactions
    Compaction,
    /// The files after the churn of 2,500 nodes
    File,
    /// A fourth member joins 5 GB under load
    Join,
    /// 10 M objects and 30 GB with 8 GB of memory; needs root, and holds the rest of the memory
    Large,
    /// The writes at which each thread of ferrod would fill a core
    Ceilings,
}

impl Row {
    /// Whether one measurement has all runs: a search repeats each size, and reads share a store.
    fn repeats_itself(self) -> bool {
        matches!(
            self,
            Row::ScoreOfOne | Row::ScoreOfThree | Row::List | Row::Save | Row::Busy
        )
    }

    async fn measure(self, subject: &Subject<'_>) -> Result<Vec<Measure>> {
        match self {
            Row::ScoreOfOne => subject.score(1, [24_000, 3_000]).await,
            Row::ScoreOfThree => subject.score(3, [8_000, 1_500]).await,
            Row::Cpu => subject.cpu().await,
            Row::Idle => subject.idle().await,
            Row::List => subject.list().await,
            Row::Save => subject.save().await,
            Row::Busy => subject.busy().await,
            Row::Space => subject.space().await,
            Row::Cold => subject.cold().await,
            Row::Compaction => subject.compaction().await,
            Row::File => subject.file().await,
            Row::Join => subject.join().await,
            Row::Large => subject.large().await,
            Row::Ceilings => subject.ceilings().await,
        }
    }
}

/// Runs the benchmark and prints its table.
///
/// # Errors
/// When a server does not start, or a measurement fails on it.
pub(crate) fn run(options: &Options) -> Result<Vec<Figure>> {
    let mut table = Table::begin(&options.comparison)?;
    for row in &options.only {
        let runs = if row.repeats_itself() {
            1
        } else {
            options.comparison.runs
        };
        table.add(row, runs, async |side| {
            row.measure(&Subject { side, options }).await
        });
    }
    table.finish()
}
