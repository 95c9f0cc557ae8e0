//! Backups of ferrod: etcd's own tools accept them, and etcd and ferrod restored from them serve
//! the same data.

mod follower;
mod full_disk;
mod history;
mod interrupted;
mod read;
mod schedule;
mod slow_client;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::users_and_roles::UsersAndRoles;
use ferrod_harness::{Client, PATIENCE, Program, Setup, block_on};
use serde::Deserialize;

use history::History;

pub use follower::of_a_follower_are_current;
pub use schedule::{failures_do_not_stop_the_member, written_by_the_leader};
pub use slow_client::delays_no_other_client;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many seeds, each on fresh data; etcdctl and ferroctl take turns
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// Random requests before each backup
    #[arg(long, default_value_t = 2000)]
    pub requests: usize,
}

/// What `etcdutl snapshot status --write-out=json` prints.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SnapshotStatus {
    revision: i64,
    total_key: u64,
    total_size: u64,
    version: String,
}

/// Saves backups of random histories with both clients, and restores each into etcd and into
/// ferrod.
///
/// # Errors
/// When a program is missing, refuses, or the restored etcd differs.
pub fn run(options: &Options) -> Result<()> {
    block_on(interrupted::leaves_nothing(&binaries::ferroctl()?))?;
    println!("an interrupted save leaves nothing");
    block_on(full_disk::leaves_nothing(&binaries::ferroctl()?))?;
    println!("a save on a full disk leaves nothing");
    for seed in options.seed..options.seed + options.seeds {
        let saver = match seed % 2 {
            0 => binaries::ferroctl()?,
            _ => binaries::etcd("etcdctl")?,
        };
        let done = block_on(run_seed(options, seed, &saver));
        let repeat = format!(
            "repeat with: cargo xtask e2e backups --seed {seed} --seeds 1 --requests {}",
            options.requests
        );
        println!("seed {seed}: {}", done.context(repeat)?);
    }
    Ok(())
}

async fn run_seed(options: &Options, seed: u64, saver: &Path) -> Result<String> {
    let ferrod = Program::ferrod()?;
    let folder = tempfile::tempdir()?;
    let source = Setup::new(ferrod.clone(), &folder.path().join("source"))?.start()?;
    let client = Client::connect(&source.setup().endpoint()).await?;
    let mut history = History::new(seed);
    for _ in 0..options.requests {
        history.step(&client).await?;
    }
    UsersAndRoles::add(&client).await?;
    history.end(&client).await?;
    let file = folder.path().join("backup.db");
    let file_name = file.to_str().context("the folder has a readable name")?;
    let endpoints = format!("--endpoints={}", source.setup().endpoint());
    let said = tool(saver, &[&endpoints, "snapshot", "save", file_name])?;
    ensure!(
        said == format!("Snapshot saved at {file_name}\nServer version 3.7.0\n"),
        "{}: {said}",
        saver.display()
    );
    let etcdutl = binaries::etcd("etcdutl")?;
    let status = tool(&etcdutl, &["snapshot", "status", file_name, "-w", "json"])?;
    let status: SnapshotStatus = serde_json::from_str(&status)?;
    let revisions = history.comparable_revisions();
    let wanted = StoredData::read_with_hashes(&source.setup().endpoint(), &revisions).await?;
    ensure!(
        (status.revision, status.total_key, status.version.as_str())
            == (wanted.revision(), wanted.keys() as u64, "3.7.0"),
        "{status:?}"
    );
    ensure!(status.total_size + 32 == std::fs::metadata(&file)?.len());

    for (restorer, program) in [(etcdutl, Program::etcd()?), (binaries::ferroctl()?, ferrod)] {
        let name = restorer.file_name().context("a program has a name")?;
        let restored = Setup::new(program, &folder.path().join(name))?;
        restore(&restorer, &file, &restored)?;
        let restored = restored.start()?;
        let endpoint = restored.setup().endpoint();
        let read = async || StoredData::read_with_hashes(&endpoint, &revisions).await;
        // etcd may have to finish a compaction first.
        poll(PATIENCE, async || wanted.compare(&read().await.ok()?).ok()).await;
        let same = wanted.compare(&read().await?);
        same.with_context(|| format!("restored by {restorer:?}"))?;
    }
    Ok(format!(
        "{} keys and {} revisions came back",
        wanted.keys(),
        revisions.len()
    ))
}
