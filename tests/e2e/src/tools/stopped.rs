//! Backups of a member that is stopped, or has no majority.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Cluster, Program, Setup, run_test};
use ferrod_recovery::unconfirmed;

use super::{Ferroctl, at, restore};

/// A member is killed with writes that are only in its log. All ways to name its directory give
/// them back, and nothing in the directory changes.
///
/// # Errors
/// When a write is missing, or data are accepted that are incomplete.
pub fn of_stopped_member(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    let ctl = &Ferroctl(ferroctl);
    run_test(async |folder| {
        let old = Setup::new(ferrod, &folder.join("old"))?;
        let (member, dir, on) = (old.start()?, old.data_dir(), at(&old));
        let name = dir.display();
        ctl.succeeds(&format!("{on} put flushed 1")).await?;
        ctl.succeeds(&format!("{on} put deleted 1")).await?;
        ctl.fails(&format!("snapshot status {name}"), "stop the member")
            .await?;
        member.stop()?;
        let member = old.start()?;
        for command in [
            "del deleted",
            "lease grant 600",
            "role add reader",
            "put last 2",
        ] {
            ctl.succeeds(&format!("{on} {command}")).await?;
        }
        let expected = state(ctl, &old).await?;
        member.kill()?;

        let before = files(&dir)?;
        let (file, wal) = (folder.join("backup.db"), dir.join("member/wal"));
        let save = format!("snapshot save {} --data-dir={name}", file.display());
        let said = ctl.run(&save).await?.errors;
        ensure!(said.contains("read stopped member"), "{said}");
        let is_flushed = said.contains("\"entries-from-log\": 0,");
        ensure!(!is_flushed, "the test needs entries that are not flushed");
        let status = ctl
            .succeeds(&format!("snapshot status {}", file.display()))
            .await?;
        let sources = [dir.clone(), dir.join("member/snap/db"), file.clone()];
        for (number, source) in sources.iter().enumerate() {
            let found = ctl
                .succeeds(&format!("snapshot status {}", source.display()))
                .await?;
            ensure!(found == status, "{found} instead of {status}");
            let new = Setup::new(ferrod, &folder.join(format!("new-{number}")))?;
            ctl.succeeds(&restore(source, &new)).await?;
            let mut restored = files(&new.data_dir())?.into_keys();
            let left = restored.find(|path| path.to_string_lossy().contains("member/."));
            ensure!(left.is_none(), "{left:?} is left");
            let _member = new.start()?;
            let found = state(ctl, &new).await?;
            ensure!(found == expected, "{found} instead of {expected}");
        }
        ensure!(files(&dir)? == before, "the directory has changed");

        let outside = folder.join("log");
        fs::rename(&wal, &outside)?;
        ctl.fails(&format!("snapshot status {name}"), "--wal-dir")
            .await?;
        ctl.succeeds(&format!("{save} --wal-dir={}", outside.display()))
            .await?;
        let found = ctl
            .succeeds(&format!("snapshot status {}", file.display()))
            .await?;
        ensure!(found == status, "{found} instead of {status}");
        let foreign = folder.join("new-0/data/member/wal");
        ctl.fails(
            &format!("{save} --wal-dir={}", foreign.display()),
            "belongs to",
        )
        .await?;
        fs::rename(&outside, &wal)?;

        ensure!(!said.contains("may lack data"), "{said}");
        unconfirmed::mark(&dir.join("member"))?;
        let outcome = ctl.run(&save).await?;
        let warns = outcome.is_success && outcome.errors.contains("may lack data");
        ensure!(warns, "{}", outcome.errors);

        let marker = dir.join("member/recovering");
        fs::write(&marker, "")?;
        ctl.fails(&save, "incomplete or wrong").await?;
        fs::remove_file(marker)?;
        damage(&wal, b"flushed")?;
        ctl.fails(&save, "read the log").await?;
        damaged_files(ctl, &file).await
    })
}

/// `snapshot status` refuses what a restore refuses.
async fn damaged_files(ctl: &Ferroctl<'_>, file: &Path) -> Result<()> {
    let (whole, name) = (fs::read(file)?, file.display());
    fs::write(file, &whole[..whole.len() - 1])?;
    ctl.fails(&format!("snapshot status {name}"), "checksum not found")
        .await?;
    fs::write(file, &whole[..whole.len() - 32])?;
    let outcome = ctl.run(&format!("snapshot status {name}")).await?;
    ensure!(outcome.is_success && outcome.errors.contains("no checksum"));
    fs::write(file, whole)?;
    damage(file, b"flushed")?;
    let outcome = ctl.run(&format!("snapshot status -w json {name}")).await?;
    ensure!(!outcome.is_success && outcome.errors.contains("is damaged"));
    ensure!(outcome.output.contains("\"revision\":"));
    ctl.fails(&format!("hashkv {name}"), "expected sha256")
        .await?;
    Ok(())
}

/// Two of three members are lost, and the third restarts. It sends a backup and answers nothing
/// else, until another member returns.
///
/// # Errors
/// When the backup lacks a write, or the member serves too early or never.
pub fn of_last_survivor(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    let ctl = &Ferroctl(ferroctl);
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--election-timeout=500");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        let survivor = cluster.leader().await?;
        cluster.put(survivor, "key", "saved").await?;
        cluster.stop(survivor).await?;
        cluster.kill_all()?;
        let announced = |cluster: &Cluster| {
            let log = cluster.setup(survivor).log();
            log.matches("serving client traffic").count()
        };
        let before = announced(&cluster);
        cluster.spawn(survivor)?;
        let (on, file) = (at(cluster.setup(survivor)), folder.join("backup.db"));
        ctl.succeeds(&format!("{on} snapshot save {}", file.display()))
            .await?;
        let new = Setup::new(ferrod, &folder.join("new"))?;
        ctl.succeeds(&restore(&file, &new)).await?;
        let _member = new.start()?;
        let found = ctl.succeeds(&format!("{} get key", at(&new))).await?;
        ensure!(found == "key\nsaved\n", "{found}");

        let read = "get key --consistency=s";
        ctl.fails(&format!("{on} {read} --command-timeout=300ms"), "deadline")
            .await?;
        ensure!(announced(&cluster) == before, "the log says that it serves");
        let line = format!("{on} {read}");
        let (found, _) = tokio::try_join!(ctl.succeeds(&line), async {
            cluster.spawn(
                cluster
                    .members()
                    .find(|&other| other != survivor)
                    .context("three")?,
            )
        })?;
        ensure!(found == "key\nsaved\n", "{found}");
        cluster.wait_ready(survivor).await?;
        ensure!(
            announced(&cluster) > before,
            "the log does not say that it serves"
        );
        Ok(())
    })
}

/// Keys with their revisions, leases and roles.
async fn state(ctl: &Ferroctl<'_>, member: &Setup) -> Result<String> {
    let on = at(member);
    let keys = ctl
        .succeeds(&format!("{on} get a z --write-out=json"))
        .await?;
    let (_header, keys) = keys.split_once("\"kvs\"").context("no keys")?;
    let leases = ctl.succeeds(&format!("{on} lease list")).await?;
    let roles = ctl.succeeds(&format!("{on} role list")).await?;
    Ok(format!("{keys}{leases}{roles}"))
}

/// The time of the last change and the checksum of all that is in a directory.
fn files(dir: &Path) -> Result<BTreeMap<PathBuf, (SystemTime, u32)>> {
    let mut all = BTreeMap::from([(dir.to_owned(), (dir.metadata()?.modified()?, 0))]);
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            all.extend(files(&path)?);
        } else {
            let content = (
                path.metadata()?.modified()?,
                crc32c::crc32c(&fs::read(&path)?),
            );
            all.insert(path, content);
        }
    }
    Ok(all)
}

/// Changes one byte of a key, in this file or in the one of this directory that has it.
fn damage(place: &Path, key: &[u8]) -> Result<()> {
    let paths = match place.is_dir() {
        true => files(place)?.into_keys().collect(),
        false => vec![place.to_owned()],
    };
    for path in paths.iter().filter(|path| path.is_file()) {
        let mut bytes = fs::read(path)?;
        if let Some(at) = memchr::memmem::find(&bytes, key) {
            bytes[at] ^= 1;
            return Ok(fs::write(path, bytes)?);
        }
    }
    anyhow::bail!("{} does not have the key", place.display())
}
