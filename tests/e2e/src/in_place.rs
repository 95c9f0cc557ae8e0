//! Members of a real etcd become ferrod by a start on their directories, and go back by
//! `ferroctl migrate --to-etcd`.

mod interrupted;
mod refusals;
mod round_trips;

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use clap::ValueEnum;
use ferrod_harness::{Program, Setup, binaries};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The etcd to convert; that of `cargo xtask install` if not given
    #[arg(long)]
    pub etcd: Option<PathBuf>,
    /// Only these parts
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<InPlacePart>,
    /// Chooses the work
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// A part of the suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum InPlacePart {
    /// One member changes its program several times, with writes in between
    RoundTrips,
    /// What speaks against a conversion is found before a file is touched
    Refusals,
    /// Both programs are started on what each step of a conversion leaves
    Interrupted,
    /// Three members change one at a time under load, and conversions are killed
    ThreeMembers,
}

/// A version of etcd, and the ferrod that can go back to it.
pub(crate) struct ProgramPair {
    pub(crate) version: String,
    pub(crate) etcd: Program,
    pub(crate) ferrod: Program,
}

/// Runs the parts.
///
/// # Errors
/// If a program is missing, or a member loses anything.
pub fn run(options: &Options) -> Result<()> {
    let parts = match options.only.is_empty() {
        true => InPlacePart::value_variants(),
        false => &options.only,
    };
    let etcd = options.etcd.as_ref().map(Program::new);
    let pair = ProgramPair::of(etcd.map_or_else(Program::etcd, Ok)?)?;
    for part in parts {
        let summary = match part {
            InPlacePart::RoundTrips => round_trips::run(&pair.quick(), options.seed),
            InPlacePart::Refusals => refusals::run(&pair.quick()),
            InPlacePart::Interrupted => interrupted::run(&pair.quick(), options.seed),
            InPlacePart::ThreeMembers => crate::cluster::conversions::run(&pair, options.seed),
        };
        let summary = summary.with_context(|| format!("{part:?} with etcd {}", pair.version))?;
        println!("in place, etcd {}: {summary}", pair.version);
    }
    Ok(())
}

impl ProgramPair {
    fn of(mut etcd: Program) -> Result<ProgramPair> {
        let report = succeeds(Command::new(etcd.path()).arg("--version"))?;
        let release = report.split_whitespace().nth(2).context("etcd's version")?;
        let mut ferrod = Program::ferrod()?;
        let version = release.split('.').take(2).collect::<Vec<_>>().join(".");
        if version == "3.6" {
            // As kubeadm writes it.
            let old_flag = "--experimental-watch-progress-notify-interval=5s";
            etcd = etcd.flag(old_flag);
            ferrod = ferrod.flag(old_flag).flag("--max-cluster-version=3.6");
        }
        Ok(ProgramPair {
            version,
            etcd,
            ferrod,
        })
    }

    /// For a sole voter, which no short timeout can depose.
    fn quick(&self) -> ProgramPair {
        let quick = |program: &Program| {
            let program = program.clone().flag("--heartbeat-interval=10");
            program
                .flag("--election-timeout=50")
                .flag("--bcrypt-cost=4")
        };
        ProgramPair {
            version: self.version.clone(),
            etcd: quick(&self.etcd),
            ferrod: quick(&self.ferrod),
        }
    }

    /// The same programs with one more flag.
    fn flag(&self, flag: &str) -> ProgramPair {
        ProgramPair {
            version: self.version.clone(),
            etcd: self.etcd.clone().flag(flag),
            ferrod: self.ferrod.clone().flag(flag),
        }
    }

    /// The command that converts a member's directory back.
    pub(crate) fn to_etcd(&self, member: &Setup) -> Result<Command> {
        let mut command = Command::new(binaries::ferroctl()?);
        command.args(["migrate", "--to-etcd", &self.version, "--data-dir"]);
        command.arg(member.data_dir());
        let start = member.command();
        let is_wal_dir = |arg: &&std::ffi::OsStr| arg.to_string_lossy().starts_with("--wal-dir=");
        command.args(start.get_args().filter(is_wal_dir));
        Ok(command)
    }
}

/// Runs a command that must succeed, and returns what it has printed.
pub(crate) fn succeeds(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    let text = ferrod_harness::programs::text(&output);
    anyhow::ensure!(output.status.success(), "{command:?}: {text}");
    Ok(text)
}

/// `ferroctl` for a running member.
fn ferroctl(member: &Setup, words: &[&str]) -> Result<Command> {
    let mut command = Command::new(binaries::ferroctl()?);
    command.arg(format!("--endpoints={}", member.endpoint()));
    command
        .args(["--dial-timeout=60s", "--command-timeout=60s"])
        .args(words);
    Ok(command)
}
