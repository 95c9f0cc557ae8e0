//! Data directories that are damaged, replaced or lost, and the way out of each refusal.

mod advice;
mod quoted_messages;

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_datadir::DirLock;
use ferrod_harness::clock::poll;
use ferrod_harness::disk::contents;
use ferrod_harness::member_files::{data_file, files, member_dir, used_segments};
use ferrod_harness::programs::{ends, refuses, restore, text, tool};
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, run_test};
use ferrod_recovery::internal::Doubt;
use ferrod_recovery::{RecoveryMarker, ReplacementPlan};

use crate::{FERROCTL, FERROD};

/// A cluster with one key. Without the check, a change of members need not wait five seconds.
async fn with_a_key(folder: &Path, count: usize) -> Result<Cluster> {
    let program = Program::new(*FERROD).flag("--strict-reconfig-check=false");
    let cluster = Cluster::start(program, folder, count).await?;
    cluster.put(0, "key", "first value").await?;
    cluster.wait_in_step().await?;
    Ok(cluster)
}

fn ctl(member: &Setup, args: &[&str]) -> Result<String> {
    tool(
        FERROCTL.as_ref(),
        &[&["--endpoints", &member.endpoint()], args].concat(),
    )
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    ensure!(
        Command::new("cp")
            .arg("-a")
            .args([from, to])
            .status()?
            .success()
    );
    Ok(())
}

/// Starts a member, which must end with these words. Returns all that it has said.
async fn refusal(member: &Setup, words: &str) -> Result<String> {
    let mut command = member.command();
    let output = tokio::task::spawn_blocking(move || ends(&mut command)).await??;
    refuses(&output, &[words])?;
    Ok(text(&output))
}

/// Starts an only member, which must have exactly these keys.
fn serves(member: &Setup, keys: &[&str]) -> Result<()> {
    let running = member.start()?;
    let found = ctl(member, &["get", "", "--prefix", "--keys-only"])?;
    ensure!(
        found.split_whitespace().eq(keys.iter().copied()),
        "it has {found}"
    );
    running.stop().map(drop)
}

/// Runs the command that a message names. It must change nothing, and its backup must have these keys.
fn salvages(member: &Setup, said: &str, keys: &[&str]) -> Result<String> {
    let command = said.split('`').find(|part| part.contains("--salvage"));
    let words = command.with_context(|| said.to_owned())?.split(' ').skip(1);
    let (folder, before) = (tempfile::tempdir()?, contents(&member.data_dir())?);
    let output = Command::new(*FERROCTL)
        .args(words)
        .current_dir(&folder)
        .output()?;
    ensure!(output.status.success(), "{}", text(&output));
    ensure!(
        before == contents(&member.data_dir())?,
        "the directory has changed"
    );
    let restored = Setup::new(Program::new(*FERROD), folder.path())?;
    restore(
        FERROCTL.as_ref(),
        &folder.path().join("salvaged.db"),
        &restored,
    )?;
    serves(&restored, keys)?;
    Ok(text(&output))
}

/// Overwrites two bytes wherever a file has this value. Returns whether it had.
fn damage(file: &Path, value: &[u8]) -> Result<bool> {
    let mut bytes = fs::read(file)?;
    let places: Vec<_> = (0..bytes.len())
        .filter(|at| bytes[*at..].starts_with(value))
        .collect();
    for at in &places {
        bytes[*at..at + 2]
            .iter_mut()
            .for_each(|byte| *byte = !*byte);
    }
    fs::write(file, bytes)?;
    Ok(!places.is_empty())
}

fn damage_log(member: &Setup, value: &str) -> Result<()> {
    for segment in files(&member_dir(member).join("wal"), ".wal")? {
        if damage(&segment, value.as_bytes())? {
            return Ok(());
        }
    }
    anyhow::bail!("{value} is not in the log")
}

/// What the start scripts of HyperShift, k0smotron, Bitnami and others test.
fn looks_used(member: &Setup) -> Result<()> {
    let script = "cd member && test -d snap -a -f snap/db -a -s snap/db && ls wal/*.wal";
    let output = Command::new("sh")
        .args(["-c", script])
        .current_dir(member.data_dir())
        .output()?;
    ensure!(
        output.status.success(),
        "a script takes {} for empty",
        member.name()
    );
    Ok(())
}

/// Leaves the cluster with this member alone, as `docs/disaster.md` says, and adds a new one.
async fn goes_on_with(mut cluster: Cluster, survivor: usize) -> Result<()> {
    cluster.kill_all()?;
    serves(
        &cluster.setup(survivor).clone().flag("--force-new-cluster"),
        &["key"],
    )?;
    for member in cluster.members().rev().filter(|member| *member != survivor) {
        cluster.forget(member);
    }
    cluster.restart(0).await?;
    cluster.add(0, false).await?;
    cluster.restart(1).await?;
    looks_used(cluster.setup(1))?;
    cluster.check_same_data().await
}

/// covers: P-15
#[test]
fn scripts_find_etcds_database_and_a_copy_of_the_placeholder_is_no_backup() -> Result<()> {
    run_test(async |folder| {
        // Without its third member, the cluster stays at level 1. The flag keeps layout 1.
        let program = Program::new(*FERROD).flag("--max-cluster-level=5");
        let mut cluster = Cluster::new(program.clone(), folder, 3)?;
        cluster.spawn(1)?;
        cluster.restart(0).await?;
        cluster.put(0, "key", "value").await?;
        cluster.kill_all()?;
        looks_used(cluster.setup(0))?;
        let database = member_dir(cluster.setup(0)).join("snap/db");
        let new = Setup::new(program, &folder.join("new"))?;
        fs::copy(&database, folder.join("copy"))?;
        for command in [
            "snapshot status",
            "snapshot restore",
            "snapshot restore --skip-hash-check",
            "hashkv",
        ] {
            let output = Command::new(*FERROCTL)
                .args(command.split(' '))
                .arg("copy")
                .current_dir(folder)
                .output()?;
            refuses(&output, &["is no backup"])?;
        }
        fs::create_dir_all(member_dir(&new).join("snap"))?;
        fs::copy(&database, member_dir(&new).join("snap/db"))?;
        refusal(&new, "is no backup").await?;
        fs::remove_dir_all(new.data_dir())?;
        restore(FERROCTL.as_ref(), &database, &new)?;
        looks_used(&new)?;
        serves(&new, &["key"])?;

        let snap = member_dir(&new).join("snap");
        fs::write(snap.join("db"), "what an etcd has written")?;
        refusal(&new, "etcd has since served there").await?;
        fs::rename(snap, folder.join("snap"))?;
        serves(&new, &["key"])?;
        looks_used(&new)
    })
}

#[test]
fn an_only_member_with_a_damaged_or_missing_log_is_salvaged() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let member = cluster.setup(0).clone();
        let (wal, backend) = (
            member_dir(&member).join("wal"),
            member_dir(&member).join("db"),
        );
        cluster.stop(0).await?;
        copy(&backend, &folder.join("flushed"))?;
        cluster.restart(0).await?;
        cluster.put(0, "later", "second value").await?;
        cluster.put(0, "latest", "third value").await?;
        cluster.stop(0).await?;

        fs::write(data_file(&member)?, [7; 16384])?;
        let said = refusal(&member, "cannot get them from peers").await?;
        salvages(&member, &said, &["key", "later", "latest"])?;

        // As after a crash, the later writes are only in the log.
        fs::remove_dir_all(&backend)?;
        fs::rename(folder.join("flushed"), &backend)?;
        damage_log(&member, "first value")?;
        let said = refusal(&member, "cannot get them from peers").await?;
        salvages(&member, &said, &["key", "later", "latest"])?;
        damage_log(&member, "third value")?;
        let report = salvages(&member, &said, &["key", "later"])?;
        ensure!(report.contains("reach revision 3"), "{report}");

        fs::remove_dir_all(wal)?;
        let said = refusal(&member, "the log is missing").await?;
        salvages(&member, &said, &["key"]).map(drop)
    })
}

#[test]
fn a_database_that_no_log_can_rebuild_loses_only_its_damaged_rows() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let (member, backup) = (cluster.setup(0).clone(), folder.join("backup.db"));
        let granted = ctl(&member, &["lease", "grant", "600"])?;
        let lease = granted.split(' ').nth(1).context("the id of the lease")?;
        ctl(
            &member,
            &["put", "leased", &"long".repeat(5000), "--lease", lease],
        )?;
        ctl(&member, &["snapshot", "save", &backup.to_string_lossy()])?;
        cluster.stop(0).await?;
        fs::remove_dir_all(member.data_dir())?;
        restore(FERROCTL.as_ref(), &backup, &member)?;
        let file = data_file(&member)?;
        ensure!(
            damage(&file, b"first value")?
                && damage(&file, &u64::from_str_radix(lease, 16)?.to_be_bytes())?
        );
        let said = refusal(&member, "cannot get them from peers").await?;
        let report = salvages(&member, &said, &["leased"])?;
        ensure!(
            report.contains("key has lost 1 of") && report.contains(lease),
            "{report}"
        );
        Ok(())
    })
}

#[test]
fn a_member_in_doubt_is_not_forced_but_salvaged() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        cluster.stop(0).await?;
        let forced = cluster.setup(0).clone().flag("--force-new-cluster");
        let (dir, mut said) = (member_dir(&forced), String::new());
        for doubt in [
            Doubt::Unconfirmed,
            Doubt::Differs,
            Doubt::Replacing,
            Doubt::Recovering,
        ] {
            fs::write(dir.join(doubt.file_name()), "")?;
            said = refusal(&forced, &format!("cannot be used with a member {doubt}")).await?;
        }
        salvages(&forced, &said, &["key"])?;

        // The peers are lost just after a recovery has put the files aside.
        for name in ["db", "wal"] {
            fs::rename(dir.join(name), dir.join(format!("{name}.damaged-1")))?;
        }
        let plan = ReplacementPlan {
            cluster: 1,
            member: 1,
            term: 1,
            until: 1,
            number: 1,
            aside: true,
        };
        RecoveryMarker {
            reason: String::new(),
            plan: Some(plan),
        }
        .write(&dir)?;
        salvages(&forced, &said, &["key"]).map(drop)
    })
}

#[test]
fn a_directory_that_replaces_a_running_members_stays_untouched() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let member = cluster.setup(0).clone();
        let (backup, old) = (folder.join("backup.db"), folder.join("old"));
        ctl(&member, &["snapshot", "save", &backup.to_string_lossy()])?;
        fs::rename(member.data_dir(), &old)?;
        cluster.wait_for_log(0, "move its files back").await?;
        cluster.put(0, "later", "").await?;
        cluster.process(0)?.pause()?;
        restore(FERROCTL.as_ref(), &backup, &member)?;
        let restored = contents(&member.data_dir())?;
        cluster.process(0)?.resume()?;
        ensure!(ctl(&member, &["defrag", "--command-timeout=1s"]).is_err());
        cluster.wait_for_log(0, "was moved or replaced").await?;
        ensure!(!cluster.wait_end(0).await?.success());
        ensure!(
            restored == contents(&member.data_dir())?,
            "it has written there"
        );
        serves(&member, &["key"])?;
        serves(
            &member.flag(format!("--data-dir={}", old.display())),
            &["key", "later"],
        )
    })
}

#[test]
fn a_member_whose_files_are_deleted_saves_its_data_and_stops() -> Result<()> {
    let deletions: [fn(&Setup) -> Result<()>; 3] = [
        |member| {
            Ok(fs::remove_file(
                &used_segments(&member_dir(member).join("wal"))?[0],
            )?)
        },
        |member| Ok(fs::remove_file(data_file(member)?)?),
        |member| Ok(fs::remove_dir_all(member.data_dir())?),
    ];
    deletions.into_iter().try_for_each(|delete| {
        run_test(async |folder| {
            let mut cluster = with_a_key(folder, 1).await?;
            let member = cluster.setup(0).clone();
            // This deletes a database too, which is no loss.
            ctl(&member, &["defrag"])?;
            cluster.put(0, "later", "").await?;
            cluster.process(0)?.pause()?;
            delete(&member)?;
            cluster.process(0)?.resume()?;
            cluster
                .wait_for_log(0, "has saved its data up to revision 3")
                .await?;
            ensure!(!cluster.wait_end(0).await?.success());
            let _maybe_gone = fs::remove_dir_all(member_dir(&member));
            refusal(&member, "were moved or deleted while it ran").await?;
            restore(
                FERROCTL.as_ref(),
                &member.data_dir().join("rescued-1.db"),
                &member,
            )?;
            serves(&member, &["key", "later"])
        })
    })
}

#[test]
fn a_member_without_a_place_for_its_deleted_data_serves_a_backup() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let (member, backup) = (cluster.setup(0).clone(), folder.join("backup.db"));
        let obstacle = member.data_dir().join("rescued-backup.part");
        fs::create_dir(obstacle)?;
        fs::remove_file(data_file(&member)?)?;
        cluster.wait_for_log(0, "end with its process").await?;
        ctl(&member, &["snapshot", "save", &backup.to_string_lossy()])?;
        cluster.stop(0).await?;
        fs::remove_dir_all(member.data_dir())?;
        restore(FERROCTL.as_ref(), &backup, &member)?;
        serves(&member, &["key"])
    })
}

#[test]
fn a_start_waits_for_a_locked_directory() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        cluster.stop(0).await?;
        let lock = DirLock::shared(&cluster.setup(0).data_dir())?.context("lock")?;
        cluster.spawn(0)?;
        cluster
            .wait_for_log(0, "waiting for another process")
            .await?;
        drop(lock);
        cluster.wait_ready(0).await
    })
}

/// Each copy knows of a later start of the members that were copied before it.
async fn reverted(folder: &Path, count: usize) -> Result<Cluster> {
    let mut cluster = with_a_key(folder, count).await?;
    let copy_of = |member| folder.join(format!("copy-{member}"));
    for member in cluster.members() {
        cluster.stop(member).await?;
        copy(&cluster.setup(member).data_dir(), &copy_of(member))?;
        cluster.restart(member).await?;
        // Only a leader is sure to have met all others.
        cluster.move_leader(member).await?;
        cluster.wait_in_step().await?;
    }
    cluster.kill_all()?;
    for member in cluster.members().rev() {
        fs::remove_dir_all(cluster.setup(member).data_dir())?;
        fs::rename(copy_of(member), cluster.setup(member).data_dir())?;
        cluster.spawn(member)?;
    }
    Ok(cluster)
}

/// covers: D-17
#[test]
fn three_reverted_volumes_go_on_with_the_member_that_the_log_names() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = reverted(folder, 3).await?;
        for member in [0, 1] {
            cluster.wait_end(member).await?;
            cluster.spawn(member)?;
        }
        cluster
            .wait_for_log(0, "stop all members, start member m3")
            .await?;
        goes_on_with(cluster, 2).await
    })
}

/// covers: D-17
#[test]
fn two_reverted_volumes_go_on_with_the_newer_one() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = reverted(folder, 2).await?;
        cluster.wait_for_log(0, "--force-new-cluster").await?;
        cluster.wait_end(0).await?;
        goes_on_with(cluster, 1).await
    })
}

#[test]
fn a_damaged_member_without_peers_names_the_salvage_and_can_be_replaced() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let (member, id) = (cluster.setup(2).clone(), cluster.id(2).await?);
        cluster.stop(2).await?;
        ctl(cluster.setup(0), &["member", "remove", &format!("{id:x}")])?;
        damage_log(&member, "first value")?;
        cluster.get(1, "key").await?;
        cluster.kill_all()?;
        cluster.spawn(2)?;
        cluster.wait_for_log(2, "cannot recover yet").await?;
        cluster.spawn(0)?;
        cluster.restart(1).await?;
        cluster.wait_ready(0).await?;
        cluster
            .wait_for_log(2, "is not in the cluster any more")
            .await?;
        cluster.forget(2);
        salvages(&member, &member.log(), &["key"])?;
        cluster.add(0, false).await?;
        cluster.restart(2).await?;
        cluster.check_same_data().await
    })
}

#[test]
fn a_member_that_joins_wrongly_gets_in_by_following_each_refusal() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let joining = cluster.prepare_joining()?;
        let member = cluster.setup(joining).clone();
        refusal(&member, "`ferroctl member add`").await?;
        ctl(
            cluster.setup(0),
            &[
                "member",
                "add",
                member.name(),
                "--learner",
                "--peer-urls",
                &member.peer_url(),
            ],
        )?;
        refusal(
            &member.clone().flag("--initial-cluster-state=new"),
            "start it with --initial-cluster-state=existing",
        )
        .await?;
        refusal(
            &member.clone().flag("--max-learners=0"),
            "the --max-learners of the others",
        )
        .await?;
        ensure!(
            !member_dir(&member).exists(),
            "a script takes it for a member with data"
        );
        cluster.restart(joining).await
    })
}

#[test]
fn a_copy_of_a_running_member_does_not_take_its_place() {
    const WORDS: &str = "is a copy of the directory of member";
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let (real, twin) = (cluster.setup(0).clone(), cluster.setup(2).clone());
        cluster.kill(2)?;
        let own = folder.join("own");
        fs::rename(member_dir(&twin), &own)?;
        cluster.process(0)?.pause()?;
        copy(&member_dir(&real), &member_dir(&twin))?;
        cluster.process(0)?.resume()?;
        refusal(&twin, WORDS).await?;
        let mark = fs::read_to_string(member_dir(&twin).join("copy"))?;
        ensure!(mark.starts_with("ferrod copy 1 "), "{mark}");

        // A supervisor tries again just while the real member restarts.
        cluster.kill(0)?;
        refusal(&twin, WORDS).await?;
        cluster.restart(0).await?;
        cluster.put(0, "key", "second value").await?;

        fs::remove_dir_all(member_dir(&twin))?;
        fs::rename(own, member_dir(&twin))?;
        cluster.restart(2).await?;
        cluster.check_same_data().await
    })
    .unwrap();
}

const WAITS_FOR_OWNER: &str = "waiting for the owner of this data directory";

#[test]
fn a_copy_waits_for_an_owner_that_is_down() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let (real, twin) = (cluster.setup(0).clone(), cluster.setup(2).clone());
        cluster.kill_all()?;
        fs::remove_dir_all(member_dir(&twin))?;
        copy(&member_dir(&real), &member_dir(&twin))?;
        cluster.spawn(2)?;
        cluster.wait_for_log(2, WAITS_FOR_OWNER).await?;
        cluster.spawn(0)?;
        ensure!(!cluster.wait_end(2).await?.success());
        ensure!(twin.log().contains("is a copy of the directory of member"));
        cluster.restart(1).await?;
        cluster.wait_ready(0).await?;
        cluster.put(0, "key", "second value").await.map(drop)
    })
}

/// Waits until a member has begun to talk to the others this many times.
async fn has_started(member: &Setup, times: usize) -> Result<()> {
    let count = || {
        member
            .log()
            .matches("now serving peer/client/metrics")
            .count()
    };
    let started = poll(PATIENCE, async || (count() >= times).then_some(()));
    started.await.with_context(|| member.log_tail(8))
}

#[test]
fn swapped_directories_start_together_or_alone() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let (one, other) = (cluster.setup(0).clone(), cluster.setup(1).clone());
        cluster.kill_all()?;
        let aside = folder.join("aside");
        fs::rename(member_dir(&one), &aside)?;
        fs::rename(member_dir(&other), member_dir(&one))?;
        fs::rename(aside, member_dir(&other))?;
        cluster.spawn(0)?;
        cluster.wait_for_log(0, WAITS_FOR_OWNER).await?;

        // Each half answers the other, even without a majority.
        cluster.spawn(1)?;
        has_started(&one, 2).await?;
        has_started(&other, 2).await?;
        cluster.kill_all()?;

        // With the name of the owner, it does not wait.
        let renamed = one
            .clone()
            .flag(format!("--name={}", other.name()))
            .spawn()?;
        has_started(&one, 3).await?;
        drop(renamed);

        // One half is enough for a majority.
        cluster.spawn(2)?;
        cluster.restart(0).await?;
        cluster.put(0, "key", "second value").await.map(drop)
    })
}

#[test]
fn a_member_from_before_a_restore_does_not_stop_the_restored_ones() {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let backup = folder.join("backup.db");
        ctl(
            cluster.setup(0),
            &["snapshot", "save", &backup.to_string_lossy()],
        )?;
        cluster.put(0, "key", "an accident").await?;
        cluster.kill_all()?;
        for member in 0..2 {
            fs::remove_dir_all(cluster.setup(member).data_dir())?;
            restore(FERROCTL.as_ref(), &backup, cluster.setup(member))?;
            cluster.spawn(member)?;
        }
        for member in 0..2 {
            cluster.wait_ready(member).await?;
        }
        cluster.spawn(2)?;
        for member in cluster.members() {
            cluster
                .wait_for_log(member, "the two began with different data")
                .await?;
        }
        ensure!(cluster.get(1, "key").await? == Some("first value".into()));
        cluster.put(0, "key", "second value").await.map(drop)
    })
    .unwrap();
}

#[test]
fn the_log_from_before_a_restore_is_not_applied_to_it() {
    run_test(async |folder| {
        let (wal, backup) = (folder.join("wal"), folder.join("backup.db"));
        let member = Setup::new(*FERROD, folder)?.flag(format!("--wal-dir={}", wal.display()));
        let running = member.start()?;
        ctl(&member, &["put", "key", "value"])?;
        ctl(&member, &["snapshot", "save", &backup.to_string_lossy()])?;
        ctl(&member, &["del", "key"])?;
        running.stop()?;
        fs::remove_dir_all(member.data_dir())?;
        restore(FERROCTL.as_ref(), &backup, &member)?;
        refusal(&member, "but --wal-dir holds another log").await?;
        fs::rename(&wal, folder.join("aside"))?;
        fs::rename(member_dir(&member).join("wal"), &wal)?;
        serves(&member, &["key"])
    })
    .unwrap();
}

#[test]
fn an_empty_directory_in_the_place_of_a_running_members_is_not_served() {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let member = cluster.setup(0).clone();
        fs::rename(member_dir(&member), folder.join("aside"))?;
        fs::create_dir(member_dir(&member))?;
        cluster.wait_end(0).await?;
        refusal(&member, "were moved or deleted while it ran")
            .await
            .map(drop)
    })
    .unwrap();
}
