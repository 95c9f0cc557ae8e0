//! `bench backup`: what the continuous backup loses, what it costs, and how fast it is replayed.
//!
//! Each row has a file of its own. `docs/internals/benchmarks.md` describes the method.

mod bucket;
mod fresh_puts;
mod loss;
mod memory;
mod replay;
mod standby;
mod transfer;
mod week;
mod writes;

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use ferrod_harness::{Program, binaries};
use tokio::task::LocalSet;

use crate::comparison::binary;
use crate::figure::{Figure, Label};
use crate::measure::{Demand, Measure};
use crate::report::text;
use crate::target::{QUOTA, Size, Target};
use bucket::{BackupBucket, BucketService};

/// In megabytes.
const EXTRA_MEMORY: Demand = Demand::Below {
    must: 128.0,
    aim: 64.0,
};

/// Options of the benchmark of the continuous backup.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Options {
    /// The server to measure; ferrod if not given
    #[arg(long)]
    subject: Option<PathBuf>,
    /// The server whose writes a replay is compared with; etcd if not given, and `none` for no
    /// comparison
    #[arg(long)]
    peer: Option<PathBuf>,
    /// What to measure
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "loss,writes,replay,memory"
    )]
    only: Vec<BackupRow>,
    /// Where the backup goes. An S3 server shares the processors with the members
    #[arg(long, default_value = "file")]
    bucket: BucketService,
    /// Encrypts the backup
    #[arg(long)]
    encrypted: bool,
    /// Members of the cluster in `loss` and `writes`
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    members: u8,
    /// How often all members are killed
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    trials: u32,
    /// How often the writes are measured with the backup, and without
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Length of a window of `writes` in seconds
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// Factor on the puts of `replay`, on the 10 GB of `transfer`, on the files of `week`, and on
    /// the data, the buffer and the load of `memory`
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Nodes of Kubernetes whose traffic `transfer` has
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(50..))]
    nodes: u16,
    /// Folder for the data directories and the bucket, on the disk to measure
    #[arg(long)]
    dir: Option<PathBuf>,
}

/// A measurement.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum BackupRow {
    /// Acknowledged writes that are lost with all members
    Loss,
    /// Rate and latency of puts, with the backup against without
    Writes,
    /// Replay of the log
    Replay,
    /// Memory of a member, with the backup against without
    Memory,
    /// Full backup and restore on `distant-s3`, without and with faults
    Transfer,
    /// Requests of a standby whose cluster is idle
    Standby,
    /// LIST requests for `--to-time` in a week of files
    Week,
}

/// What all rows need.
struct BackupBench<'o> {
    options: &'o Options,
    subject: PathBuf,
    folder: PathBuf,
}

/// A line of the table.
struct Compared {
    ours: Measure,
    /// The same without the backup, or on the peer.
    theirs: Option<f64>,
    demand: Option<Demand>,
}

impl Compared {
    fn new(ours: Measure, theirs: impl Into<Option<f64>>) -> Compared {
        Compared {
            ours,
            theirs: theirs.into(),
            demand: None,
        }
    }

    fn demand(mut self, demand: Demand) -> Compared {
        self.demand = Some(demand);
        self
    }

    /// Prints the line, and returns its figure.
    fn report(&self, label: &Label) -> Figure {
        let figure = label.figure(&self.ours, Some(self.ours.value), self.theirs);
        let verdict = self
            .demand
            .and_then(|d| d.judge(figure.ours, figure.ratio()));
        let (demand, verdict, cells) = (text(self.demand), text(verdict), figure.cells());
        let Measure { name, unit, .. } = self.ours;
        println!(
            "| {} | {name}, {unit} | {cells} | {demand} | {verdict} |",
            label.row
        );
        figure
    }
}

impl BackupBench<'_> {
    /// The subject without a backup.
    fn plain(&self) -> Program {
        Program::new(&self.subject).flag(QUOTA)
    }

    /// An empty bucket.
    fn bucket(&self, service: BucketService) -> Result<BackupBucket> {
        BackupBucket::start(service, &self.folder.join("bucket"), self.options.encrypted)
    }

    /// A new cluster.
    async fn start(&self, program: Program, members: u8) -> Result<Target> {
        let size = Size {
            seconds: self.options.seconds,
            scale: self.options.scale,
            members: members.into(),
            repeats: self.options.trials,
        };
        Target::of_program(program, &self.folder.join("members"), size).await
    }

    async fn measure(&self, row: BackupRow, lines: &mut Vec<Compared>) -> Result<()> {
        *lines = match row {
            BackupRow::Loss => loss::run(self).await?,
            BackupRow::Writes => writes::run(self).await?,
            BackupRow::Replay => replay::run(self).await?,
            BackupRow::Memory => memory::run(self).await?,
            BackupRow::Transfer => return transfer::run(self, lines).await,
            BackupRow::Standby => standby::run(self).await?,
            BackupRow::Week => week::run(self)?,
        };
        Ok(())
    }
}

/// Runs the benchmark and prints its table.
///
/// # Errors
/// When a server does not start, or a measurement fails on it.
pub(crate) fn run(options: &Options) -> Result<Vec<Figure>> {
    let subject = binary(options.subject.as_deref(), binaries::ferrod)?;
    let dir = options.dir.clone();
    let dir = dir.unwrap_or_else(|| binaries::target_dir().join("bench"));
    let bench = BackupBench {
        options,
        subject: subject.context("this benchmark needs a subject")?,
        folder: std::path::absolute(dir.join("backup"))?,
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let (mut figures, mut failed) = (Vec::new(), Vec::new());
    println!("| Work | Measure | With the backup | Compared with | Ratio | Must (aim) | Verdict |");
    println!("|---|---|---:|---:|---:|---|---|");
    for row in &options.only {
        let label = Label::of(row);
        let mut lines = Vec::new();
        if let Err(error) = LocalSet::new().block_on(&runtime, bench.measure(*row, &mut lines)) {
            failed.push(format!("{}: {error:#}", label.row));
        }
        figures.extend(lines.iter().map(|line| line.report(&label)));
    }
    ensure!(failed.is_empty(), "{}", failed.join("\n"));
    Ok(figures)
}

/// The smallest of the values that at least this share of them does not exceed.
fn quantile(values: impl IntoIterator<Item = f64>, share: f64) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values[(values.len() as f64 * share).ceil() as usize - 1]
}
