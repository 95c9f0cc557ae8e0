//! Any revision of a random history comes back from the bucket.
//!
//! Its export, and the snapshot of a member that is restored to it, must have the rows of a model.
//! That member, and a real etcd that is restored from the export, must have the hash that the cluster
//! had then.

mod history;
mod rows;

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use ferrod_client::{Client, KeyRange};
use ferrod_harness::{Program, Setup, binaries, programs, run_test};

use super::bucket::{Bucket, Window};
use super::export::Export;
use super::{Programs, Storage, handovers, transfers};
use crate::model::{LONG_TTL, Model, ROOT};
use history::Record;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many seeds, each with a new cluster and a new bucket
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// What holds the bucket
    #[arg(long, value_enum, default_value_t = Storage::S3)]
    pub storage: Storage,
    /// Whether there is a key file; without this option, odd seeds have one
    #[arg(long)]
    pub encrypted: Option<bool>,
    /// Random requests for each seed
    #[arg(long, default_value_t = 1000)]
    pub requests: usize,
    /// Kills, changes of members and outages between them
    #[arg(long, default_value_t = 10)]
    pub troubles: usize,
    /// Random revisions that are restored, besides the first and the last of each window
    #[arg(long, default_value_t = 10)]
    pub revisions: usize,
    /// Also restore a full backup that is uploaded in parts, and one that follows a snapshot, and
    /// remove old files
    #[arg(long)]
    pub large: bool,
}

/// Runs the seeds.
///
/// covers: P-B-04, P-B-05
///
/// # Errors
/// If a program is missing, there is a gap without a reason, or a restored revision differs.
pub fn run(options: &Options) -> Result<()> {
    let ferrod = Program::ferrod()?;
    let ferroctl = binaries::ferroctl()?;
    let programs = Programs {
        ferrod: ferrod.path(),
        ferroctl: &ferroctl,
    };
    if options.large {
        transfers::a_large_backup_goes_in_parts(programs, options.storage)?;
        println!("a full backup in parts came back");
        handovers::a_leader_begins_after_a_snapshot(programs, options.storage)?;
        println!("a backup began after a snapshot");
        transfers::old_files_are_removed(programs, options.storage)?;
        println!("old files were removed");
    }
    let storage = options.storage.to_possible_value();
    let storage = storage.context("each storage has a name")?;
    for seed in options.seed..options.seed.saturating_add(options.seeds) {
        let encrypted = options.encrypted.unwrap_or(seed % 2 == 1);
        let done = run_test(async |folder| {
            let bucket = programs.bucket(options.storage, folder)?;
            let bucket = match encrypted {
                true => bucket.encrypted(folder)?,
                false => bucket,
            };
            run_seed(options, programs, bucket, folder, seed).await
        });
        let repeat = format!(
            "repeat with: cargo xtask e2e any-revision --seed={seed} --storage={} --encrypted={encrypted} --requests={} --troubles={} --revisions={}",
            storage.get_name(),
            options.requests,
            options.troubles,
            options.revisions
        );
        println!("seed {seed}: {}", done.context(repeat)?);
    }
    Ok(())
}

async fn run_seed(
    options: &Options,
    programs: Programs<'_>,
    mut bucket: Bucket,
    folder: &Path,
    seed: u64,
) -> Result<String> {
    let lengths = [options.requests, options.troubles];
    let record = history::live(programs, &mut bucket, folder, seed, lengths).await?;
    let last = *record.hashes.keys().last().context("there is a history")?;
    if !record.may_have_gap {
        let unbroken = bucket.check_no_gap(last).await;
        unbroken.with_context(|| format!("troubles at revisions {:?}", record.troubled))?;
    }
    ensure!(bucket.verify(&[]).await? == last);
    let windows = bucket.windows().await?;
    let mut revisions = choose(&windows, &record, options.revisions, seed);
    // The full backup after a gap may have users and leases that came after its revision.
    for Window {
        first_revision: first,
        ..
    } in &windows[1..]
    {
        revisions.remove(first);
        let file = folder.join(format!("first-{first}.db"));
        bucket
            .export(&file, &[&format!("--to-revision={first}")])
            .await?;
        let export = Export::new(std::fs::read(file)?)?;
        ensure!(
            rows::has_passed(*first, &record.changes, &export),
            "the window at revision {first} begins with a state that never existed"
        );
    }
    for revision in &revisions {
        let own = folder.join(format!("revision-{revision}"));
        let checked = check(programs, &bucket, &own, &record, *revision).await;
        checked.with_context(|| format!("revision {revision} of {windows:#?}"))?;
        std::fs::remove_dir_all(own)?;
    }
    let is_lost = |revision: &i64| !windows.iter().any(|window| window.contains(*revision));
    let lost = (1..=last + 1)
        .find(is_lost)
        .context("a window has an end")?;
    bucket.check_not_restorable(lost).await?;
    let sum = |count: fn(&Window) -> usize| windows.iter().map(count).sum::<usize>();
    Ok(format!(
        "{} of {last} revisions came back; windows: {}, full backups: {}, log files: {}",
        revisions.len(),
        windows.len(),
        sum(|window| window.full_backups),
        sum(|window| window.log_files)
    ))
}

/// The ends of the windows and `count` other revisions, half of them next to a trouble.
fn choose(windows: &[Window], record: &Record, count: usize, seed: u64) -> BTreeSet<i64> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let is_listed = |revision: &i64| windows.iter().any(|window| window.contains(*revision));
    let troubled = record.troubled.iter().flat_map(|at| [*at, at + 1]);
    let mut chosen = rng.choose_multiple(troubled.filter(is_listed), count / 2);
    let all = record.hashes.keys().copied().filter(is_listed);
    chosen.extend(rng.choose_multiple(all, count - chosen.len()));
    let ends = windows.iter().map(|w| [w.first_revision, w.last_revision]);
    ends.flatten().chain(chosen).collect()
}

async fn check(
    programs: Programs<'_>,
    bucket: &Bucket,
    folder: &Path,
    record: &Record,
    revision: i64,
) -> Result<()> {
    let model = Model::at(revision, &record.changes);
    let hash = *record.hashes.get(&revision).context("it never existed")?;
    let to_revision = format!("--to-revision={revision}");
    let etcd = Setup::new(Program::etcd()?, &folder.join("etcd"))?;
    let file = folder.join("export.db");
    ensure!(bucket.export(&file, &[&to_revision]).await? == revision);
    let export = Export::new(std::fs::read(&file)?)?;
    rows::check(&model, &export).context("the export")?;

    programs::restore(&binaries::etcd("etcdutl")?, &file, &etcd)?;
    let ferrod = Setup::new(programs.ferrod, &folder.join("ferrod"))?;
    ensure!(bucket.restore(&ferrod, &[&to_revision]).await? == revision);
    // A new etcd waits for most of an election timeout.
    let etcd = etcd.flag("--heartbeat-interval=20");
    let members = [
        ferrod.spawn()?,
        etcd.flag("--election-timeout=200").spawn()?,
    ];
    // A short lease may end before a member is asked, and raise its revision.
    let is_stable = model.leases.values().all(|ttl| *ttl >= LONG_TTL);
    for (name, member) in ["ferrod", "etcd"].into_iter().zip(members) {
        let member = member.wait()?;
        let user = model.has_auth.then_some(ROOT);
        let client = history::connect(&member.setup().endpoint(), user).await?;
        let header = client.get(KeyRange::single("any")).await?.header;
        let newest = header.context("an answer has a header")?.revision;
        ensure!(newest == revision || !is_stable, "{name} is at {newest}");
        let found = client.hash_kv(revision).await?.hash;
        ensure!(found == hash, "{name} has hash {found} instead of {hash}");
        if is_stable {
            let same = rows::check(&model, &snapshot(&client).await?);
            same.with_context(|| format!("the restored {name}"))?;
        }
    }
    Ok(())
}

async fn snapshot(client: &Client) -> Result<Export> {
    let (mut stream, mut file) = (client.snapshot().await?, Vec::new());
    while let Some(piece) = stream.next().await? {
        file.extend_from_slice(&piece.blob);
    }
    Export::new(file)
}
