//! The bucket of a measurement, and the programs that use it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use ferrod_harness::clock::poll;
use ferrod_harness::s3::{Condition, Network, S3Server, Seaweed};
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, binaries, programs};

/// The network of [`BucketService::DistantS3`].
pub(super) const DISTANT: Network = Network {
    delay: Duration::from_millis(30),
    bytes_per_second: Some(50_000_000),
    failing_share: 0.0,
    hanging_share: 0.0,
};

/// What keeps the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum BucketService {
    /// A directory on the disk of the members
    File,
    /// A small S3 server in the process of the benchmark
    S3,
    /// The same with a delay of 30 ms, and 50 MB/s for each connection
    DistantS3,
    /// SeaweedFS
    Seaweedfs,
}

enum StartedService {
    File,
    S3(S3Server),
    Seaweedfs(Seaweed),
}

/// A bucket that exists until it is dropped.
pub(super) struct BackupBucket {
    service: StartedService,
    folder: PathBuf,
    key_flag: Option<String>,
}

impl BackupBucket {
    pub(super) fn start(service: BucketService, folder: &Path, encrypted: bool) -> Result<Self> {
        if folder.exists() {
            std::fs::remove_dir_all(folder).context("remove the last run")?;
        }
        std::fs::create_dir_all(folder)?;
        let keys = folder.join("keys");
        let key: String = (0..64).map(|_| fastrand::digit(16)).collect();
        std::fs::write(&keys, key)?;
        let files = folder.join("files");
        Ok(BackupBucket {
            service: match service {
                BucketService::File => StartedService::File,
                BucketService::S3 => StartedService::S3(S3Server::start(&files)?),
                BucketService::DistantS3 => {
                    let server = S3Server::start(&files)?;
                    server.set_network(DISTANT);
                    StartedService::S3(server)
                }
                BucketService::Seaweedfs => StartedService::Seaweedfs(Seaweed::start(&files)?),
            },
            folder: folder.to_owned(),
            key_flag: encrypted.then(|| format!("--backup-key-file={}", keys.display())),
        })
    }

    /// The URL of a prefix. Each cluster gets one of its own.
    fn url(&self, prefix: &str) -> String {
        let base = match &self.service {
            StartedService::File => format!("file://{}/files", self.folder.display()),
            StartedService::S3(server) => server.url(),
            StartedService::Seaweedfs(server) => server.url(),
        };
        format!("{base}/{prefix}")
    }

    fn variables(&self) -> Vec<(String, String)> {
        match &self.service {
            StartedService::File => Vec::new(),
            StartedService::S3(server) => server.env(),
            StartedService::Seaweedfs(server) => server.env(),
        }
    }

    pub(super) fn s3(&self) -> Result<&S3Server> {
        match &self.service {
            StartedService::S3(server) => Ok(server),
            _ => bail!("this bucket is not on the small server"),
        }
    }

    fn flags(&self, prefix: &str) -> impl Iterator<Item = String> {
        std::iter::once(format!("--backup-url={}", self.url(prefix))).chain(self.key_flag.clone())
    }

    /// The program with a continuous backup below this prefix.
    pub(super) fn used_by(&self, program: Program, prefix: &str) -> Program {
        self.flags(prefix)
            .fold(program, Program::flag)
            .variables(self.variables())
    }

    /// The same for a member that exists.
    pub(super) fn used_by_member(&self, member: Setup, prefix: &str) -> Setup {
        let member = self.flags(prefix).fold(member, Setup::flag);
        let variables = self.variables().into_iter();
        variables.fold(member, |member, (name, value)| member.variable(name, value))
    }

    /// A command of `ferroctl backup`.
    pub(super) fn command(&self, verb: &str, prefix: &str) -> Result<Command> {
        let mut command = Command::new(binaries::ferroctl()?);
        command.args(["backup", verb, &self.url(prefix)]);
        command.args(&self.key_flag).envs(self.variables());
        Ok(command)
    }

    /// Runs it with these flags, and returns the revision that it has reached.
    pub(super) fn ferroctl(&self, verb: &str, prefix: &str, flags: &[String]) -> Result<i64> {
        run_ferroctl(self.command(verb, prefix)?.args(flags))
    }

    /// Lets all requests wait, or answers them again.
    pub(super) fn set_hanging(&self, is_hanging: bool) -> Result<()> {
        match (&self.service, is_hanging) {
            (StartedService::File, _) => bail!("a directory cannot hang"),
            (StartedService::S3(server), true) => server.set(Condition::Hanging),
            (StartedService::S3(server), false) => server.set(Condition::Healthy),
            (StartedService::Seaweedfs(server), true) => server.pause(),
            (StartedService::Seaweedfs(server), false) => server.resume(),
        }
    }
}

impl Drop for BackupBucket {
    fn drop(&mut self) {
        // The server ends before its files go. What is left, the next run removes.
        self.service = StartedService::File;
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

/// Returns the revision that the command has reached.
pub(super) fn run_ferroctl(command: &mut Command) -> Result<i64> {
    let output = command.output()?;
    let said = programs::text(&output);
    ensure!(output.status.success(), "ferroctl: {said}");
    last_revision(&String::from_utf8_lossy(&output.stdout))
        .with_context(|| format!("ferroctl names no revision: {said}"))
}

fn last_revision(output: &str) -> Option<i64> {
    let (_, rest) = output.lines().last()?.split_once("revision ")?;
    rest.split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// Waits until the present revision of the cluster can be restored, and returns it.
pub(super) async fn wait_shipped(cluster: &Cluster) -> Result<i64> {
    let leader = cluster.leader().await?;
    let header = cluster.status(leader).await?.header;
    let revision = header.context("an answer has a header")?.revision;
    let shipped = poll(5 * PATIENCE, async || {
        // Scrapes must not take the processor from the backup.
        tokio::time::sleep(Duration::from_millis(100)).await;
        let end = cluster.metric(leader, "ferrod_backup_window_end_revision");
        (end.await.ok()? >= revision as f64).then_some(revision)
    });
    let shipped = shipped.await;
    shipped.with_context(|| {
        format!(
            "revision {revision} is not shipped\n{}",
            cluster.log_tail(5)
        )
    })
}

/// How often the log of any member has overflowed.
pub(super) async fn gaps(cluster: &Cluster) -> Result<f64> {
    let mut gaps = 0.0;
    for member in cluster.members() {
        gaps += cluster.metric(member, "ferrod_backup_gaps_total").await?;
    }
    Ok(gaps)
}
