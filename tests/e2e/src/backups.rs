//! Backups of ferrod: etcd's own tools accept them, and etcd and ferrod restored from them serve
//! the same data.

mod full_disk;
mod history;
mod interrupted;
mod read;
mod schedule;
mod slow_client;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::users_and_roles::UsersAndRoles;
use ferrod_harness::{Client, PATIENCE, Program, Setup, block_on};
use ferrod_proto::etcdserverpb::{
    HashKvRequest, LeaseLeasesRequest, LeaseTimeToLiveRequest, RangeRequest,
};
use serde::Deserialize;

use history::History;

pub use schedule::{failures_do_not_stop_the_member, written_by_the_leader};
pub use slow_client::delays_no_other_client;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many seeds, each on fresh data; etcdctl and ferroctl take turns
    #[arg(long, default_value_t = 2)]
    pub seeds: u64,
    /// Random requests before each backup
    #[arg(long, default_value_t = 2000)]
    pub requests: usize,
    /// The server to test; ferrod if not given
    #[arg(long)]
    pub subject: Option<PathBuf>,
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
    let ferrod = Program::under_test(options.subject.as_deref())?;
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
    let wanted = StoredData::read(&client, &history).await?;
    ensure!(
        (status.revision, status.total_key, status.version.as_str())
            == (wanted.revision, wanted.rows.len() as u64, "3.7.0"),
        "{status:?}"
    );
    ensure!(status.total_size + 32 == std::fs::metadata(&file)?.len());

    for (restorer, program) in [(etcdutl, Program::etcd()?), (binaries::ferroctl()?, ferrod)] {
        let name = restorer.file_name().context("a program has a name")?;
        let restored = Setup::new(program, &folder.path().join(name))?;
        restore(&restorer, &file, &restored)?;
        let restored = restored.start()?;
        let client = Client::connect(&restored.setup().endpoint()).await?;
        // etcd may have to finish a compaction first.
        let same = poll(PATIENCE, async || {
            let got = StoredData::read(&client, &history).await.ok()?;
            (got == wanted).then_some(())
        });
        if same.await.is_none() {
            let got = StoredData::read(&client, &history).await?;
            bail!("{restorer:?} has restored {got:#?}\ninstead of {wanted:#?}");
        }
    }
    Ok(format!(
        "{} keys, {} leases and {} revisions came back",
        wanted.rows.len(),
        wanted.leases.len(),
        wanted.hashes.len()
    ))
}

/// Everything that must survive a backup.
#[derive(Debug, PartialEq)]
struct StoredData {
    revision: i64,
    /// The key-values now.
    rows: Vec<ferrod_proto::mvccpb::KeyValue>,
    /// Hash and compacted revision at some revisions.
    hashes: Vec<(i64, u32, i64)>,
    /// Id, TTL and keys of each lease.
    leases: Vec<(i64, i64, Vec<bytes::Bytes>)>,
    users: UsersAndRoles,
}

impl StoredData {
    async fn read(client: &Client, history: &History) -> Result<StoredData> {
        let all = RangeRequest {
            key: b"\0".as_slice().into(),
            range_end: b"\0".as_slice().into(),
            ..Default::default()
        };
        let now = client.kv().range(all).await?.into_inner();
        let mut hashes = Vec::new();
        for revision in history.comparable_revisions() {
            let request = HashKvRequest { revision };
            let hash = client.maintenance().hash_kv(request).await?.into_inner();
            hashes.push((revision, hash.hash, hash.compact_revision));
        }
        let mut leases = Vec::new();
        let listed = client.lease().lease_leases(LeaseLeasesRequest {}).await?;
        for lease in listed.into_inner().leases {
            let request = LeaseTimeToLiveRequest {
                id: lease.id,
                keys: true,
            };
            let found = client.lease().lease_time_to_live(request).await?;
            let mut found = found.into_inner();
            found.keys.sort();
            leases.push((found.id, found.granted_ttl, found.keys));
        }
        leases.sort();
        Ok(StoredData {
            revision: now.header.context("an answer has a header")?.revision,
            rows: now.kvs,
            hashes,
            leases,
            users: UsersAndRoles::read(client).await?,
        })
    }
}
