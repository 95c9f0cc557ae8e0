//! `bench kubernetes`: the traffic of the apiservers of a large cluster, on ferrod and on etcd.
//!
//! `traffic.rs` has the rates, `connection.rs` sends them, `cache.rs` checks each event, and
//! `rows.rs` has the measurements. `docs/benchmarks.md` describes the method.

mod cache;
mod cacher;
mod ceilings;
mod chart;
mod connection;
mod large_store;
mod objects;
mod rows;
mod run;
mod store;
mod timeline;
mod traffic;
mod writer;

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::ValueEnum;
use ferrod_harness::binaries;
use tokio::task::LocalSet;

use crate::measure::Measure;
pub(crate) use large_store::LargeStore;
use rows::Subject;

/// Options of the benchmark with the traffic of Kubernetes.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The server to measure; ferrod if not given, and `none` to measure the peer alone
    #[arg(long)]
    subject: Option<PathBuf>,
    /// The server to compare with; etcd if not given, and `none` for no comparison
    #[arg(long)]
    peer: Option<PathBuf>,
    /// What to measure
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "score-1,score-3,cpu,cold,compaction,file"
    )]
    only: Vec<Row>,
    /// Shortens the five minutes between compactions, and the hour that events live
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u32).range(1..=300))]
    factor: u32,
    /// Nodes at which the search for the subject's score of one member begins; a quarter for three
    #[arg(long, default_value_t = 32_000)]
    from: usize,
    /// The same for the peer
    #[arg(long, default_value_t = 4_000)]
    peer_from: usize,
    /// Runs only the first size, and does not search
    #[arg(long)]
    once: bool,
    /// A size counts if one of this many runs holds
    #[arg(long, default_value_t = 2)]
    attempts: u32,
    /// Values that do not shrink, like those of an apiserver that encrypts them
    #[arg(long)]
    encrypted: bool,
    /// Factor on the data of `cold`, `join` and `large`
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Folder for the data directories, on the disk to measure
    #[arg(long)]
    dir: Option<PathBuf>,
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
    /// Processor time of three members at 2,000 nodes, and idle
    Cpu,
    /// 2 GB that are not in the page cache; needs root
    Cold,
    /// Latency during compactions
    Compaction,
    /// The files after an hour of churn
    File,
    /// A fourth member joins 5 GB under load
    Join,
    /// 10 M objects and 30 GB with 8 GB of memory; needs root, and holds the rest of the memory
    Large,
    /// The writes at which each thread of ferrod would fill a core
    Ceilings,
}

impl Row {
    async fn measure(self, subject: &Subject<'_>, from: usize) -> Result<Vec<Measure>> {
        match self {
            Row::ScoreOfOne => subject.score(1, from).await,
            Row::ScoreOfThree => subject.score(3, from / 4).await,
            Row::Cpu => subject.cpu().await,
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
pub fn run(options: &Options) -> Result<()> {
    let subject = crate::binary(options.subject.as_deref(), binaries::ferrod)?;
    let peer = crate::binary(options.peer.as_deref(), || binaries::etcd("etcd"))?;
    let dir = options.dir.clone();
    let dir = dir.unwrap_or_else(|| binaries::target_dir().join("bench"));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let sides = [
        ("subject", subject, options.from),
        ("peer", peer, options.peer_from),
    ];
    let mut failed = Vec::new();
    println!("| Work | Measure | Subject | Peer | Ratio |\n|---|---|---:|---:|---:|");
    for row in &options.only {
        let work = row.to_possible_value().expect("no row is hidden");
        let [ours, theirs] = sides.each_ref().map(|(name, binary, from)| {
            let subject = Subject {
                name,
                binary: binary.as_deref()?,
                folder: dir.join(name),
                options,
            };
            let measured = LocalSet::new().block_on(&runtime, row.measure(&subject, *from));
            let note = |error| failed.push(format!("{} on the {name}: {error:#}", work.get_name()));
            measured.map_err(note).ok()
        });
        print_rows(
            work.get_name(),
            &ours.unwrap_or_default(),
            &theirs.unwrap_or_default(),
        );
    }
    ensure!(failed.is_empty(), "{}", failed.join("\n"));
    Ok(())
}

fn print_rows(work: &str, ours: &[Measure], theirs: &[Measure]) {
    let cell = |value: Option<f64>| match value {
        Some(value) if value >= 100.0 => format!("{value:.0}"),
        Some(value) => format!("{value:.*}", if value < 1.0 { 3 } else { 1 }),
        None => String::new(),
    };
    for (at, first) in ours
        .iter()
        .chain(theirs.iter().skip(ours.len()))
        .enumerate()
    {
        let [ours, theirs] = [ours, theirs].map(|side| side.get(at).map(|m| m.value));
        let ratio = cell(ours.zip(theirs).map(|(ours, theirs)| ours / theirs));
        let (name, unit, ours, theirs) = (&first.name, &first.unit, cell(ours), cell(theirs));
        println!("| {work} | {name}, {unit} | {ours} | {theirs} | {ratio} |");
    }
}
