//! An etcd and a ferrod that take turns on the directory of one member.

use std::process::Command;

use anyhow::{Context, Result};
use ferrod_harness::{Program, Setup, binaries};

/// A version of etcd, and the ferrod that can go back to it.
pub(crate) struct ProgramPair {
    pub(crate) version: String,
    pub(crate) etcd: Program,
    pub(crate) ferrod: Program,
}

impl ProgramPair {
    pub(crate) fn of(mut etcd: Program) -> Result<ProgramPair> {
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
    pub(crate) fn quick(&self) -> ProgramPair {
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
    pub(crate) fn flag(&self, flag: &str) -> ProgramPair {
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
