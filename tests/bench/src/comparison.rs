//! The two programs that are compared, and their repeated runs.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::ValueEnum;
use ferrod_harness::binaries;
use tokio::task::LocalSet;

use crate::figure::{Figure, Label};
use crate::measure::{Measure, summarise};

/// Options that all comparisons have.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Comparison {
    /// The server to measure; ferrod if not given, and `none` to measure the peer alone
    #[arg(long)]
    subject: Option<PathBuf>,
    /// The server to compare with; the etcd of `cargo xtask install` if not given, and `none` for
    /// no comparison
    #[arg(long)]
    peer: Option<PathBuf>,
    /// Measures the static programs of the packages, with those of `cargo build` as the peer
    #[arg(long, conflicts_with = "subject")]
    packaged: bool,
    /// Each figure is the median of this many runs
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) runs: u32,
    /// Folder for the data directories, on the disk to measure
    #[arg(long)]
    dir: Option<PathBuf>,
}

/// One of the two programs.
#[derive(Debug)]
pub(crate) struct Side {
    pub(crate) is_peer: bool,
    pub(crate) binary: PathBuf,
    dir: PathBuf,
}

/// Measures rows on both sides, and prints each as soon as it is done.
#[derive(Debug)]
pub(crate) struct Table {
    sides: [Option<Side>; 2],
    figures: Vec<Figure>,
    failures: Vec<String>,
}

impl Comparison {
    /// The subject and the peer.
    pub(crate) fn sides(&self) -> Result<[Option<Side>; 2]> {
        let subject = binary(self.subject.as_deref(), || match self.packaged {
            true => packaged(),
            false => binaries::ferrod(),
        })?;
        let peer = binary(self.peer.as_deref(), || match self.packaged {
            true => binaries::ferrod(),
            false => binaries::etcd("etcd"),
        })?;
        let dir = self.dir.clone();
        let dir = dir.unwrap_or_else(|| binaries::target_dir().join("bench"));
        Ok([(false, subject), (true, peer)].map(|(is_peer, binary)| {
            Some(Side {
                is_peer,
                binary: binary?,
                dir: dir.clone(),
            })
        }))
    }
}

impl Side {
    pub(crate) fn name(&self) -> &'static str {
        if self.is_peer { "peer" } else { "subject" }
    }

    /// For the data of its members.
    pub(crate) fn folder(&self) -> PathBuf {
        self.dir.join(self.name())
    }

    /// The command-line client that belongs to the server.
    pub(crate) fn ctl(&self) -> Result<PathBuf> {
        let is_etcd = self.binary.ends_with("etcd");
        let beside = self
            .binary
            .with_file_name(if is_etcd { "etcdctl" } else { "ferroctl" });
        if is_etcd || beside.exists() {
            Ok(beside)
        } else {
            binaries::ferroctl()
        }
    }
}

impl Table {
    pub(crate) fn begin(comparison: &Comparison) -> Result<Self> {
        let sides = comparison.sides()?;
        println!("| Work | Measure | Subject | Peer | Ratio |\n|---|---|---:|---:|---:|");
        Ok(Self {
            sides,
            figures: Vec::new(),
            failures: Vec::new(),
        })
    }

    /// The sides take turns, because the speed of a machine drifts. A side that fails in any run
    /// has no figures.
    pub(crate) fn add(
        &mut self,
        row: &impl ValueEnum,
        runs: u32,
        measure: impl AsyncFn(&Side) -> Result<Vec<Measure>>,
    ) {
        let label = Label::of(row);
        let work = &label.row;
        let mut results = self
            .sides
            .each_ref()
            .map(|side| Some((side.as_ref()?, Vec::new())));
        for run in 1..=runs {
            for result in &mut results {
                let Some((side, measured)) = result else {
                    continue;
                };
                let title = format!("{work} on the {}", side.name());
                eprintln!("{title}, run {run} of {runs}");
                match run_locally(measure(side)) {
                    Ok(measures) => measured.push(measures),
                    Err(error) => {
                        self.failures.push(format!("{title}: {error:#}"));
                        *result = None;
                    }
                }
            }
        }
        let [ours, theirs] =
            results.map(|side| side.map_or_else(Vec::new, |(_, runs)| summarise(&runs)));
        for figure in label.figures(&ours, &theirs) {
            println!(
                "| {work} | {}, {} | {} |",
                figure.measure,
                figure.unit,
                figure.cells()
            );
            self.figures.push(figure);
        }
    }

    pub(crate) fn finish(self) -> Result<Vec<Figure>> {
        ensure!(self.failures.is_empty(), "{}", self.failures.join("\n"));
        Ok(self.figures)
    }
}

/// Runs work on this thread. Its tasks end with it.
pub(crate) fn run_locally<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    ferrod_harness::block_on(async { LocalSet::new().run_until(work).await })
}

fn packaged() -> Result<PathBuf> {
    let path = binaries::target_dir().join("packages/programs/ferrod");
    ensure!(
        path.exists(),
        "{} is missing; `cargo xtask bench --packaged` builds it",
        path.display()
    );
    Ok(path)
}

/// The program that an option names, which may be `none`.
pub(crate) fn binary(
    given: Option<&Path>,
    default: impl FnOnce() -> Result<PathBuf>,
) -> Result<Option<PathBuf>> {
    match given {
        Some(path) if path.as_os_str() == "none" => Ok(None),
        Some(path) => Ok(Some(path.to_owned())),
        None => default().map(Some),
    }
}
