//! Backups and data directories of a real etcd become members of ferrod with the same content.
//!
//! What both serve is compared: all keys with their revisions and leases, and the hash of the whole
//! history.

pub(crate) mod content;
mod damaged;
mod versions;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::programs::{restore, restore_with};
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{Cluster, Member, Program, Setup, block_on, run_test};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// How many random histories are backed up and restored
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// The first of their seeds
    #[arg(long, default_value_t = 0)]
    pub first_seed: u64,
    /// Let etcd 3.5 write the data
    #[arg(long)]
    pub from_3_5: bool,
}

/// The programs of the suite.
struct Programs {
    ferrod: Program,
    ferroctl: PathBuf,
    /// Writes the data, which `etcdctl` saves.
    source: Program,
    etcdctl: PathBuf,
    /// Restores them, too.
    etcd: Program,
    etcdutl: PathBuf,
}

/// Runs all parts.
///
/// # Errors
/// If a program is missing, or the content differs.
pub fn run(options: &Options) -> Result<()> {
    let source = match options.from_3_5 {
        true => |name| binaries::installed("etcd-3.5", name),
        false => binaries::etcd,
    };
    let programs = Programs {
        ferrod: Program::ferrod()?,
        ferroctl: binaries::ferroctl()?,
        source: Program::new(source("etcd")?),
        etcdctl: source("etcdctl")?,
        etcd: Program::etcd()?,
        etcdutl: binaries::etcd("etcdutl")?,
    };
    for seed in options.first_seed..options.first_seed + options.seeds {
        let part = || {
            let folder = tempfile::tempdir()?;
            let backup = backed_up(&programs, folder.path(), seed)?;
            same_status(&programs, &backup)?;
            restored(&programs, folder.path(), &backup, &[])?;
            let bump = ["--bump-revision=1000000", "--mark-compacted"];
            restored(&programs, folder.path(), &backup, &bump)?;
            if seed == options.first_seed {
                restored_cluster(&programs, folder.path(), &backup)?;
                damaged::run(&programs, folder.path(), &backup)?;
                versions::run(&programs, folder.path())?;
                restored_and_migrated(&programs, folder.path(), &backup)?;
            }
            migrated(&programs, folder.path(), seed)
        };
        part().with_context(|| format!("seed {seed}"))?;
        println!("seed {seed}: restored and migrated");
    }
    migrated_cluster(&programs)?;
    println!("a cluster of three was migrated");
    Ok(())
}

/// Runs a tool and returns its output.
///
/// # Errors
/// If it cannot be started.
fn output(tool: &Path, words: &[&str]) -> Result<Output> {
    let mut command = Command::new(tool);
    let output = command.args(words).env("ETCDCTL_API", "3").output();
    output.with_context(|| format!("start {}", tool.display()))
}

/// Runs a tool that must succeed, and returns its standard output.
fn succeed(tool: &Path, words: &[&str]) -> Result<String> {
    let output = output(tool, words)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    let (tool, status) = (tool.display(), output.status);
    ensure!(status.success(), "{tool} {words:?}: {status}\n{errors}");
    Ok(String::from_utf8(output.stdout)?)
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path that is text")
}

/// Fills an etcd with a random history, and saves a snapshot of it.
fn backed_up(programs: &Programs, folder: &Path, seed: u64) -> Result<PathBuf> {
    let setup = Setup::new(programs.source.clone(), &folder.join("etcd"))?;
    let member = setup.start()?;
    block_on(content::fill(&setup.endpoint(), seed))?;
    let endpoints = format!("--endpoints={}", setup.endpoint());
    let backup = folder.join("backup.db");
    succeed(
        &programs.etcdctl,
        &[&endpoints, "snapshot", "save", text(&backup)?],
    )?;
    member.stop()?;
    Ok(backup)
}

fn same_status(programs: &Programs, backup: &Path) -> Result<()> {
    for format in ["simple", "json", "fields", "table"] {
        let words = ["snapshot", "status", text(backup)?, "-w", format];
        let wanted = succeed(&programs.etcdutl, &words)?;
        let got = succeed(&programs.ferroctl, &words)?;
        ensure!(
            wanted == got,
            "status as {format}:\nwanted {wanted}\n   got {got}"
        );
    }
    Ok(())
}

fn content_of(member: &Member) -> Result<StoredData> {
    block_on(StoredData::read_at(&member.setup().endpoint()))
}

/// etcd and ferrod, each from the same backup by its own tool, serve the same.
///
/// covers: P-L-06, P-KV-04
fn restored(programs: &Programs, folder: &Path, backup: &Path, flags: &[&str]) -> Result<()> {
    let folder = folder.join(format!("restored-{}", flags.len()));
    let pairs = [
        (&programs.etcd, &programs.etcdutl),
        (&programs.ferrod, &programs.ferroctl),
    ];
    let mut contents = Vec::new();
    for (number, (server, tool)) in pairs.into_iter().enumerate() {
        let setup = Setup::new(server.clone(), &folder.join(number.to_string()))?;
        restore_with(tool, backup, &setup, flags)?;
        let member = setup.start()?;
        let before = content_of(&member)?;
        block_on(content::put(&setup.endpoint(), "later"))?;
        let after = content_of(&member)?;
        member.stop()?;
        contents.push([before, after]);
    }
    contents[0][0]
        .compare(&contents[1][0])
        .context("after a restore")?;
    contents[0][1]
        .compare(&contents[1][1])
        .context("after a restore and a put")
}

/// Each of three members restores the same backup, and together they serve it.
fn restored_cluster(programs: &Programs, folder: &Path, backup: &Path) -> Result<()> {
    let mut cluster = Cluster::new(programs.ferrod.clone(), &folder.join("three"), 3)?;
    for member in cluster.members() {
        restore(&programs.ferroctl, backup, cluster.setup(member))?;
    }
    block_on(async {
        cluster.start_all().await?;
        content::put(&cluster.setup(0).endpoint(), "together").await?;
        let wanted = StoredData::read_at(&cluster.setup(0).endpoint()).await?;
        all_have(&cluster, &wanted).await
    })
}

async fn all_have(cluster: &Cluster, wanted: &StoredData) -> Result<()> {
    for member in cluster.members() {
        let got = StoredData::read_at(&cluster.setup(member).endpoint()).await?;
        wanted
            .compare(&got)
            .with_context(|| format!("at member {member}"))?;
    }
    Ok(())
}

/// An etcd that was killed in the middle of its work becomes a ferrod that has everything.
fn migrated(programs: &Programs, folder: &Path, seed: u64) -> Result<()> {
    let folder = folder.join("migrated");
    let setup = Setup::new(programs.source.clone(), &folder)?;
    let member = setup.start()?;
    let ferrod = setup.clone().program(programs.ferrod.clone());
    block_on(content::fill(&setup.endpoint(), seed + 1000))?;
    let migrate = ["migrate", "--data-dir", text(&setup.data_dir())?].map(str::to_owned);
    let migrate: Vec<&str> = migrate.iter().map(String::as_str).collect();
    let running = output(&programs.ferroctl, &migrate)?;
    let errors = String::from_utf8_lossy(&running.stderr);
    ensure!(
        errors.contains("is in use"),
        "migrated a running etcd: {errors}"
    );
    block_on(content::put(&setup.endpoint(), "last"))?;
    member.kill()?;

    // A start converts only the directories of later versions.
    if programs.source.path() != programs.etcd.path() {
        let ended = ferrod.spawn()?.end()?;
        let log = ferrod.log_tail(3);
        ensure!(
            !ended.success() && log.contains("ferroctl migrate --data-dir"),
            "{ended}\n{log}"
        );
    }

    // etcd says what the log has that the database does not have yet.
    let copied = Command::new("cp")
        .arg("-R")
        .arg(setup.data_dir())
        .arg(folder.join("copy"))
        .status()?;
    ensure!(copied.success(), "the data were not copied");
    let member = setup.start()?;
    let wanted = content_of(&member)?;
    member.stop()?;
    std::fs::remove_dir_all(setup.data_dir())?;
    std::fs::rename(folder.join("copy"), setup.data_dir())?;

    succeed(&programs.ferroctl, &migrate)?;
    let member = ferrod.start()?;
    wanted
        .compare(&content_of(&member)?)
        .context("after a migration")?;
    member.stop()?;
    Ok(())
}

/// An etcd that was restored as another cluster becomes a ferrod that has everything.
fn restored_and_migrated(programs: &Programs, folder: &Path, backup: &Path) -> Result<()> {
    let setup = Setup::new(programs.etcd.clone(), &folder.join("restored-and-migrated"))?;
    let flags = ["--initial-cluster-token=another"];
    restore_with(&programs.etcdutl, backup, &setup, &flags)?;
    let member = setup.start()?;
    let wanted = content_of(&member)?;
    member.stop()?;
    let data_dir = setup.data_dir();
    let migrate = ["migrate", "--data-dir", text(&data_dir)?];
    succeed(&programs.ferroctl, &migrate)?;
    let member = setup.program(programs.ferrod.clone()).start()?;
    let same = wanted.compare(&content_of(&member)?);
    same.context("after a restore and a migration")?;
    member.stop()?;
    Ok(())
}

/// All members of an etcd cluster are killed and migrated, and go on as a cluster of ferrod.
fn migrated_cluster(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(programs.source.clone(), folder, 3).await?;
        content::fill(&cluster.setup(0).endpoint(), 7).await?;
        let wanted = StoredData::read_at(&cluster.setup(0).endpoint()).await?;
        cluster.kill_all()?;
        for member in cluster.members() {
            let data_dir = cluster.setup(member).data_dir();
            let migrate = ["migrate", "--data-dir", text(&data_dir)?];
            succeed(&programs.ferroctl, &migrate)?;
        }
        cluster.configure(|_, etcd| etcd.program(programs.ferrod.clone()));
        cluster.start_all().await?;
        let same = all_have(&cluster, &wanted).await;
        same.context("after a migration of three")
    })
}

#[cfg(test)]
mod tests {
    use ferrod_config::{ProcessInput, Startup};

    use super::*;

    #[test]
    fn the_page_has_the_successors_of_removed_flags() {
        let page = binaries::workspace().join("docs/moving-from-etcd.md");
        let page = std::fs::read_to_string(page).unwrap();
        let rows = page
            .lines()
            .filter(|line| line.starts_with("| `--experimental-"));
        let mut checked = 0;
        for row in rows {
            let cells: Vec<&str> = row.split('`').collect();
            let [_, removed, _, successor, _] = cells[..] else {
                panic!("{row}");
            };
            let flag = format!(
                "{removed}={}",
                if successor.contains('=') {
                    "true"
                } else {
                    "5s"
                }
            );
            let Startup::Prepared(start) = Startup::read(&ProcessInput::from_flags(&[&flag]))
            else {
                panic!("{removed} is refused");
            };
            let named = format!("{:?}", successor.trim_end_matches("=true"));
            let mut events = start.events.iter().map(ToString::to_string);
            assert!(events.any(|event| event.contains(&named)), "{row}");
            checked += 1;
        }
        assert!(checked >= 5);
    }
}
