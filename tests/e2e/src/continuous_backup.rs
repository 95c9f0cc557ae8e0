//! The continuous backup: what members ship to a bucket, and what `ferroctl backup` makes of it.

pub mod accidents;
pub mod any_revision;
pub(crate) mod bucket;
pub mod credentials;
mod export;
pub mod generations;
pub mod handovers;
pub mod health;
pub mod lines;
pub mod now;
pub mod outages;
pub mod retention;
pub mod shipping;
pub mod standby;
pub mod transfers;

use std::path::Path;

use anyhow::{Context, Result};
use ferrod_client::Config;
use ferrod_harness::clock::poll;
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{Cluster, PATIENCE, Program};

use bucket::Bucket;
pub use bucket::Storage;

/// The programs under test.
#[derive(Debug, Clone, Copy)]
pub struct Programs<'a> {
    /// The server.
    pub ferrod: &'a Path,
    /// The command line client.
    pub ferroctl: &'a Path,
}

impl Programs<'_> {
    fn bucket(self, storage: Storage, folder: &Path) -> Result<Bucket> {
        Bucket::new(storage, folder, self.ferroctl)
    }

    /// Starts a cluster that ships to the bucket, and waits for its first full backup.
    async fn start(
        self,
        bucket: &Bucket,
        folder: &Path,
        members: usize,
        flags: &[&str],
    ) -> Result<Cluster> {
        let program = bucket.program(Program::new(self.ferrod));
        let program = (flags.iter()).fold(program, |program, flag| program.flag(*flag));
        let cluster = Cluster::start(program, &folder.join("source"), members).await?;
        wait_shipped(&cluster, 1).await?;
        Ok(cluster)
    }

    /// Restores a new cluster from the bucket, and starts it. It ships nothing.
    async fn restore(
        self,
        bucket: &Bucket,
        folder: &Path,
        members: usize,
        flags: &[&str],
    ) -> Result<Cluster> {
        let folder = tempfile::tempdir_in(folder)?.keep();
        let mut cluster = Cluster::new(self.ferrod, &folder, members)?;
        for member in cluster.members() {
            bucket.restore(cluster.setup(member), flags).await?;
        }
        cluster.start_all().await?;
        Ok(cluster)
    }

    /// Checks that a member which is restored with these flags has these data.
    async fn check_restore(
        self,
        bucket: &Bucket,
        folder: &Path,
        flags: &[&str],
        wanted: &StoredData,
    ) -> Result<()> {
        let restored = self.restore(bucket, folder, 1, flags).await?;
        let same = check_data(&restored, wanted).await;
        same.with_context(|| format!("after a restore with {flags:?}"))
    }
}

/// Waits until a member reports that this revision can be restored. It makes no request to the
/// bucket.
pub(crate) async fn wait_shipped(cluster: &Cluster, revision: i64) -> Result<()> {
    let name = "ferrod_backup_window_end_revision";
    wait_for_metric(cluster, name, |end| end >= revision as f64)
        .await
        .with_context(|| format!("revision {revision} is not shipped"))
}

/// Waits until the metric of any member has such a value.
pub(crate) async fn wait_for_metric(
    cluster: &Cluster,
    name: &str,
    fits: impl Fn(f64) -> bool,
) -> Result<()> {
    let found = poll(PATIENCE, async || {
        for member in cluster.running() {
            if cluster.metric(member, name).await.is_ok_and(&fits) {
                return Some(());
            }
        }
        // A scrape is more work for a member than most calls.
        tokio::time::sleep(std::time::Duration::from_millis(30)).await;
        None
    });
    let failure = || format!("{name} stays as it is\n{}", cluster.log_tail(6));
    found.await.with_context(failure)
}

/// Writes a last key through the leader, waits until it is shipped, and returns its revision and all
/// data.
async fn settle(cluster: &Cluster) -> Result<(i64, StoredData)> {
    let leader = cluster.leader().await?;
    let revision = cluster.put(leader, "last", "value").await?;
    wait_shipped(cluster, revision).await?;
    Ok((revision, read_data(cluster, leader).await?))
}

async fn read_data(cluster: &Cluster, member: usize) -> Result<StoredData> {
    StoredData::read(&connect(cluster, member).await?).await
}

/// Checks that all members have these data.
async fn check_data(cluster: &Cluster, wanted: &StoredData) -> Result<()> {
    let mut clients = Vec::new();
    for member in cluster.members() {
        clients.push(connect(cluster, member).await?);
    }
    wanted.check(&clients, 0).await
}

async fn connect(cluster: &Cluster, member: usize) -> Result<ferrod_client::Client> {
    let config = Config {
        dial_timeout: PATIENCE,
        ..Config::new([cluster.setup(member).endpoint()])
    };
    Ok(ferrod_client::Client::connect(config).await?)
}

/// Writes `count` values that cannot be compressed, and returns the last revision.
async fn put_noise(cluster: &Cluster, count: u64, bytes: usize) -> Result<i64> {
    let mut revision = 0;
    for number in 0..count {
        let mut value = vec![0; bytes];
        fastrand::Rng::with_seed(number).fill(&mut value);
        revision = cluster.put(0, &format!("noise/{number}"), value).await?;
    }
    Ok(revision)
}
