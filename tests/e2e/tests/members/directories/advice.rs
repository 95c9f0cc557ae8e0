//! Provokes rare refusals of `docs/troubleshooting.md`, and follows their advice.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::{files, member_dir};
use ferrod_harness::programs::{restore, text};
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, run_test};
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::{AlarmRequest, AlarmType};

use super::{copy, ctl, refusal, salvages, serves, with_a_key};
use crate::{FERROCTL, FERROD};

/// Runs the first command that a message quotes.
fn follow(member: &Setup, said: &str) -> Result<()> {
    let command = said
        .split('`')
        .find_map(|part| part.strip_prefix("ferroctl "));
    let words: Vec<_> = command
        .with_context(|| said.to_owned())?
        .split(' ')
        .collect();
    ctl(member, &words).map(drop)
}

/// Replaces the last of three members, which has stopped.
async fn replace_last(cluster: &mut Cluster, id: u64) -> Result<()> {
    cluster.forget(2);
    cluster.wait_writable().await?;
    ctl(cluster.setup(0), &["member", "remove", &format!("{id:x}")])?;
    cluster.add(0, false).await?;
    cluster.get(1, "key").await?;
    cluster.restart(2).await?;
    cluster.check_same_data().await
}

async fn wait_for_version(cluster: &Cluster, version: &str) -> Result<()> {
    let reached = async || (cluster.status(0).await.ok()?.storage_version == version).then_some(());
    poll(PATIENCE, reached)
        .await
        .with_context(|| format!("the cluster does not reach {version}"))
}

/// A copy of the program that calls itself etcd 3.8.
fn later_release(folder: &Path, version: &str) -> Result<PathBuf> {
    let path = folder.join("later");
    let script = format!(
        "s/{}/{}/g",
        version.replace('.', r"\."),
        version.replacen("3.7", "3.8", 1)
    );
    copy(FERROD.as_ref(), &path)?;
    ensure!(
        Command::new("sed")
            .env("LC_ALL", "C")
            .args(["-i", &script])
            .arg(&path)
            .status()?
            .success()
    );
    Ok(path)
}

#[test]
fn a_contradicted_member_has_the_lost_writes_and_can_be_replaced() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let (witness, id) = (cluster.setup(2).clone(), cluster.id(2).await?);
        let copy_of = |member| folder.join(format!("copy-{member}"));
        for member in 0..2 {
            cluster.process(member)?.pause()?;
            copy(&cluster.setup(member).data_dir(), &copy_of(member))?;
            cluster.process(member)?.resume()?;
        }
        cluster.wait_in_step().await?;
        cluster.put(2, "lost", "by a majority").await?;
        cluster.stop(2).await?;
        cluster.kill_all()?;
        for member in 0..2 {
            fs::remove_dir_all(cluster.setup(member).data_dir())?;
            fs::rename(copy_of(member), cluster.setup(member).data_dir())?;
            cluster.spawn(member)?;
        }
        for member in 0..2 {
            cluster.wait_ready(member).await?;
        }
        cluster.put(0, "instead", "").await?;
        // The second start is that of a supervisor.
        refusal(&witness, "logs of members contradict each other").await?;
        let said = refusal(&witness, "logs of members contradict each other").await?;
        let backup = folder.join("backup.db");
        let filled = format!(
            "{} --data-dir {}",
            backup.display(),
            witness.data_dir().display()
        );
        follow(&witness, &said.replace("FILE --data-dir DIR", &filled))?;
        replace_last(&mut cluster, id).await?;

        let restored = Setup::new(*FERROD, &folder.join("restored"))?;
        restore(FERROCTL.as_ref(), &backup, &restored)?;
        serves(&restored, &["key", "lost"])
    })
}

#[test]
fn a_member_whose_log_has_lost_its_identity_is_salvaged_or_replaced() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 3).await?;
        let (member, id) = (cluster.setup(2).clone(), cluster.id(2).await?);
        cluster.stop(2).await?;
        for segment in files(&member_dir(&member).join("wal"), ".wal")? {
            fs::write(segment, [7; 16384])?;
        }
        let said = refusal(&member, "so this member cannot recover").await?;
        salvages(&member, &said, &["key"])?;
        replace_last(&mut cluster, id).await
    })
}

#[test]
fn a_later_cluster_takes_only_its_own_release_until_it_is_downgraded() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let earlier = cluster.setup(0).clone();
        let later = later_release(folder, &cluster.status(0).await?.version)?;
        cluster.stop(0).await?;
        cluster.configure(|_, setup| setup.program(&later).flag("--strict-reconfig-check=false"));
        cluster.restart(0).await?;
        wait_for_version(&cluster, "3.8.0").await?;
        let learner = cluster.add(0, true).await?;
        refusal(cluster.setup(1), "it has version 3.8; install the release").await?;
        ctl(&earlier, &["member", "remove", &format!("{learner:x}")])?;
        cluster.forget(1);

        cluster.stop(0).await?;
        let said = refusal(&earlier, "invalid downgrade; server version is lower").await?;
        cluster.restart(0).await?;
        follow(&earlier, &said)?;
        wait_for_version(&cluster, "3.7.0").await?;
        cluster.stop(0).await?;
        serves(&earlier, &["key"])
    })
}

#[test]
fn a_member_joins_once_a_downgrade_is_canceled() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        wait_for_version(&cluster, "3.7.0").await?;
        ctl(cluster.setup(0), &["downgrade", "enable", "3.6"])?;
        wait_for_version(&cluster, "3.6.0").await?;
        cluster.add(0, true).await?;
        let said = refusal(
            cluster.setup(1),
            "incompatible with current running cluster",
        )
        .await?;
        follow(cluster.setup(0), &said)?;
        cluster.restart(1).await
    })
}

#[test]
fn discovery_succeeds_with_a_new_token_of_the_right_size() -> Result<()> {
    run_test(async |folder| {
        let service = Setup::new(*FERROD, &folder.join("service"))?.start()?;
        let endpoint = service.setup().endpoint();
        let set_size = |token, size| {
            ctl(
                service.setup(),
                &[
                    "put",
                    &format!("/_etcd/registry/{token}/_config/size"),
                    size,
                ],
            )
        };
        let mut cluster = Cluster::new(*FERROD, folder, 1)?;
        cluster.configure(|_, setup| setup.discover_by_token("blue", &endpoint));
        refusal(cluster.setup(0), "failed to join discovery cluster").await?;
        set_size("blue", "2")?;
        cluster.spawn(0)?;
        cluster
            .wait_for_log(0, "waiting for peers from discovery service")
            .await?;
        cluster.stop(0).await?;
        set_size("green", "1")?;
        cluster.configure(|_, setup| setup.discover_by_token("green", &endpoint));
        cluster.restart(0).await?;

        let second =
            Setup::new(*FERROD, &folder.join("second"))?.discover_by_token("green", &endpoint);
        refusal(&second, "cluster is full").await?;
        set_size("red", "1")?;
        serves(&second.discover_by_token("red", &endpoint), &[])
    })
}

#[test]
fn a_founder_that_was_refused_takes_a_restore() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = with_a_key(folder, 1).await?;
        let founder = Setup::new(*FERROD, &folder.join("founder"))?;
        let extended = founder
            .clone()
            .others(vec![cluster.setup(0).name_and_url()]);
        let waiting = extended.spawn()?;
        let says = async || {
            extended
                .log()
                .contains("it would begin a second, empty cluster")
                .then_some(())
        };
        ensure!(
            ferrod_harness::clock::poll(ferrod_harness::PATIENCE, says)
                .await
                .is_some()
        );
        ensure!(member_dir(&founder).join("other-cluster").exists());
        cluster.kill_all()?;
        restore(FERROCTL.as_ref(), &cluster.setup(0).data_dir(), &founder)?;
        waiting.wait()?.stop()?;
        serves(&founder, &["key"])
    })
}

#[test]
fn each_restore_names_the_alarms_of_its_backup_and_how_to_end_them() -> Result<()> {
    run_test(async |folder| {
        let url = format!("file://{}/bucket", folder.display());
        let program = Program::new(*FERROD).flag(format!("--backup-url={url}"));
        let mut cluster = Cluster::start(program, folder, 1).await?;
        let member_id = cluster.id(0).await?;
        for alarm in [AlarmType::Nospace, AlarmType::Corrupt] {
            let request = AlarmRequest {
                action: AlarmAction::Activate.into(),
                member_id,
                alarm: alarm.into(),
            };
            cluster
                .client(0)
                .await?
                .maintenance()
                .alarm(request)
                .await?;
        }
        let warns = |line: &str| {
            let output = Command::new(*FERROCTL)
                .args(line.split(' '))
                .current_dir(folder)
                .output()?;
            let said = text(&output);
            ensure!(
                output.status.success()
                    && said.contains("a CORRUPT alarm")
                    && said.contains("a NOSPACE alarm"),
                "{line}: {said}"
            );
            Ok(said)
        };
        let shipped = poll(PATIENCE, async || {
            warns(&format!("backup verify {url}")).ok()
        });
        shipped.await.context("verify does not warn")?;
        cluster.stop(0).await?;
        warns(&format!("backup restore {url} --data-dir=first"))?;
        warns(&format!("backup export {url} file.db"))?;
        let said = warns("snapshot restore file.db --data-dir=second")?;

        let restored = Setup::new(*FERROD, &folder.join("restored"))?;
        restore(FERROCTL.as_ref(), &folder.join("file.db"), &restored)?;
        let _running = restored.start()?;
        ensure!(ctl(&restored, &["put", "key", "value"]).is_err());
        follow(&restored, &said)?;
        ctl(&restored, &["put", "key", "value"]).map(drop)
    })
}
