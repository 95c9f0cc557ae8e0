//! Copies, drills and twins run beside the real cluster, with its id and its URL.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::programs::{output, restore, tool};
use ferrod_harness::s3::Condition;
use ferrod_harness::{Cluster, Program, binaries, run_test};

use super::accidents::Standby;
use super::bucket::Bucket;
use super::{Programs, Storage, put_noise, settle, wait_for_metric, wait_shipped};

const OTHER_LINES: &str = "ferrod_backup_other_lines";
const CHECK_OFTEN: &str = "--backup-check-interval=1s";

/// How a second cluster comes by its data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Double {
    /// It runs on a copy of the directory.
    Copy,
    /// The same, with `--force-new-cluster`.
    ForcedCopy,
    /// It is restored from the bucket.
    Drill,
    /// It is restored from a snapshot file.
    Snapshot,
    /// It has none.
    Twin,
}

/// A second cluster writes while the real one is idle, and keeps only one full backup.
///
/// # Errors
/// If nothing reports it, a command takes its data unasked, or one of the two cannot be restored.
pub fn a_double_is_told_apart(programs: Programs, kind: Double) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?.encrypted(folder)?;
        let real = programs.start(&bucket, folder, 1, &[CHECK_OFTEN]).await?;
        real.put(0, "owner", "real").await?;
        settle(&real).await?;
        let standby = Standby::start(&bucket, folder).await?;
        let mut double = start_double(programs, &bucket, folder, &real, kind).await?;
        wait_for_metric(&real, OTHER_LINES, |count| count == 1.0).await?;
        double.put(0, "owner", "double").await?;
        put_noise(&double, 9, 10).await?;
        let (last_of_double, data_of_double) = settle(&double).await?;
        double.kill_all()?;

        let (good, _) = settle(&real).await?;
        real.put(0, "owner", "mistake").await?;
        let mut undo =
            bucket.command(&["undo", "owner", "--yes", "--command-timeout=60s", "--from"]);
        undo.arg(format!("--to-revision={good}"));
        undo.arg(format!("--endpoints={}", real.setup(0).endpoint()));
        output(undo).await?;
        ensure!(real.get(0, "owner").await? == Some("real".into()));

        let (last, data) = settle(&real).await?;
        let refusal = bucket
            .verify(&[])
            .await
            .err()
            .context("a line was chosen")?;
        let parts = ["choose one", "with 2 keys", "with 11 keys"];
        ensure!(
            parts.iter().all(|it| refusal.to_string().contains(it)),
            "{refusal}"
        );

        let windows = bucket.windows().await?;
        let window = windows.iter().find(|it| it.last_revision == last_of_double);
        let window = window.with_context(|| format!("{windows:#?}"))?;
        let began = match kind {
            Double::Copy | Double::Twin => "nothing",
            Double::ForcedCopy => "forced",
            Double::Drill | Double::Snapshot => "restore",
        };
        ensure!(window.began == began, "{windows:#?}");
        let mut retire = bucket.command(&["backup", "retire"]);
        retire.args(window.flags());
        output(retire).await?;
        ensure!(standby.finish().await? == last);
        let branch = format!("--branch={}", window.branch);
        programs
            .check_restore(&bucket, folder, &[&branch], &data_of_double)
            .await?;
        programs.check_restore(&bucket, folder, &[], &data).await?;
        ensure!(bucket.verify(&["--to-revision=2"]).await? == 2);
        wait_for_metric(&real, OTHER_LINES, |count| count == 0.0).await
    })
}

async fn start_double(
    programs: Programs<'_>,
    bucket: &Bucket,
    folder: &Path,
    real: &Cluster,
    kind: Double,
) -> Result<Cluster> {
    let flags: &[&str] = match kind {
        Double::Copy => &[],
        Double::ForcedCopy => &[
            "--force-new-cluster",
            "--backup-interval=1s",
            "--backup-keep=1",
        ],
        _ => &["--backup-interval=1s", "--backup-keep=1"],
    };
    let program = bucket.program(Program::new(programs.ferrod));
    let program = flags.iter().copied().fold(program, Program::flag);
    let (mut double, original) = (
        Cluster::new(program, &folder.join("double"), 1)?,
        real.setup(0),
    );
    double.configure(|_, it| it.advertise(format!("{}:{}", original.host(), original.peer_port())));
    let setup = double.setup(0);
    match kind {
        Double::Twin => {}
        Double::Drill => drop(bucket.restore(setup, &[]).await?),
        Double::Snapshot => {
            let file = folder.join("snapshot.db");
            bucket.export(&file, &[]).await?;
            restore(programs.ferroctl, &file, setup)?;
        }
        Double::Copy | Double::ForcedCopy => {
            let [from, to] = [original, setup].map(|it| it.data_dir().display().to_string());
            std::fs::create_dir_all(&to)?;
            real.process(0)?.pause()?;
            tool("cp".as_ref(), &["-aT", &from, &to])?;
            real.process(0)?.resume()?;
        }
    }
    double.start_all().await?;
    wait_shipped(&double, 1).await?;
    Ok(double)
}

/// All members restart during a long outage, and one that has never shipped leads afterwards.
///
/// # Errors
/// If it does not know the last generation as its parent.
pub fn a_gap_keeps_the_descent(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let mut cluster = programs
            .start(&bucket, folder, 3, &["--backup-buffer-bytes=65536"])
            .await?;
        let (before, _) = settle(&cluster).await?;
        let next = cluster.follower().await?;
        bucket.s3()?.set(Condition::Away)?;
        put_noise(&cluster, 20, 8 << 10).await?;
        cluster.kill_all()?;
        cluster.start_all().await?;
        cluster.move_leader(next).await?;
        bucket.s3()?.set(Condition::Healthy)?;
        let (after, _) = settle(&cluster).await?;
        let windows = bucket.windows().await?;
        ensure!(
            windows.last().is_some_and(|it| it.began == "gap"),
            "{windows:#?}"
        );
        ensure!(bucket.verify(&[]).await? == after);
        ensure!(bucket.verify(&[&format!("--to-revision={before}")]).await? == before);
        ensure!(cluster.metric(next, OTHER_LINES).await? == 0.0);
        Ok(())
    })
}

/// A standby is stopped as by a reboot, and started again.
///
/// # Errors
/// If it does not go on, or takes a directory that a member has used.
pub fn a_standby_survives_a_reboot(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let cluster = programs.start(&bucket, folder, 1, &[]).await?;
        for _ in 0..2 {
            let standby = Standby::start(&bucket, folder).await?;
            let (revision, _) = settle(&cluster).await?;
            ensure!(standby.finish().await? == revision);
        }
        let dir = format!("--data-dir={}", folder.join("standby").display());
        let mut promoted = Cluster::new(programs.ferrod, &folder.join("promoted"), 1)?;
        promoted.configure(|_, setup| setup.flag(&dir));
        promoted.start_all().await?;
        ensure!(promoted.get(0, "last").await?.is_some());
        promoted.stop(0).await?;
        let again = output(bucket.command(&["backup", "restore", "--follow", &dir])).await;
        ensure!(again.is_err_and(|error| error.to_string().contains("cannot follow again")));
        Ok(())
    })
}

/// The cluster is gone, so all requests are those of the standby.
///
/// # Errors
/// If it looks every second, or a look takes more than two requests.
pub fn an_idle_standby_backs_off(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        programs.start(&bucket, folder, 1, &[]).await?.kill_all()?;
        let _standby = Standby::start(&bucket, folder).await?;
        let (before, clock) = (bucket.s3()?.requests().total(), tokio::time::Instant::now());
        tokio::time::sleep(std::time::Duration::from_secs(8)).await;
        let requests = bucket.s3()?.requests().total() - before;
        // The first look lists the clusters and reads the descent. A slow machine only makes fewer requests.
        let allowed = 6.0 + 0.2 * clock.elapsed().as_secs_f64();
        ensure!(requests as f64 <= allowed, "{requests} requests");
        Ok(())
    })
}

/// One member is upgraded, and the leadership goes back and forth.
///
/// # Errors
/// If the window breaks, a standby falls behind, or a second line is reported.
pub fn an_upgrade_keeps_the_window(release: &str, programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?.encrypted(folder)?;
        let released = binaries::installed(release, "ferrod")?;
        let old = Programs {
            ferrod: &released,
            ..programs
        };
        let mut cluster = old.start(&bucket, folder, 3, &[]).await?;
        let standby = Standby::start(&bucket, folder).await?;
        cluster.stop(0).await?;
        cluster.configure(|member, setup| match member {
            0 => setup.program(bucket.program(Program::new(programs.ferrod))),
            _ => setup,
        });
        cluster.restart(0).await?;
        for leader in [0, 1, 0, 2, 0] {
            put_noise(&cluster, 3, 10).await?;
            cluster.move_leader(leader).await?;
            let (revision, data) = settle(&cluster).await?;
            bucket.check_no_gap(revision).await?;
            programs.check_restore(&bucket, folder, &[], &data).await?;
            ensure!(cluster.metric(0, OTHER_LINES).await? == 0.0);
        }
        ensure!(
            cluster
                .metric(0, "ferrod_backup_window_start_revision")
                .await?
                == 1.0
        );
        let (revision, _) = settle(&cluster).await?;
        ensure!(standby.finish().await? == revision);
        Ok(())
    })
}

/// A cluster is set back, and then restored under a new ID, while its standbys run.
///
/// # Errors
/// If one reports success with other data than a restore gives, or nothing asks for `backup retire`.
pub fn a_standby_ends_where_a_restore_would(programs: Programs) -> Result<()> {
    const UNCONFIRMED: &str = "ferrod_backup_unconfirmed_lines";
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let mut cluster = programs.start(&bucket, folder, 1, &[CHECK_OFTEN]).await?;
        put_noise(&cluster, 9, 10).await?;
        settle(&cluster).await?;
        let old = cluster
            .status(0)
            .await?
            .header
            .context("a header")?
            .cluster_id;
        let standby = async |name| {
            std::fs::create_dir(folder.join(name))?;
            Standby::start(&bucket, &folder.join(name)).await
        };
        let (first, second, third) = (
            standby("a").await?,
            standby("b").await?,
            standby("c").await?,
        );
        let mut restore = async |flag| {
            cluster.wipe(0)?;
            bucket.restore(cluster.setup(0), &[flag]).await?;
            cluster.start_all().await?;
            wait_for_metric(&cluster, UNCONFIRMED, |count| count > 0.0).await?;
            settle(&cluster).await.map(|(revision, _)| revision)
        };
        let set_back = restore("--to-revision=2").await?;
        ensure!(first.finish().await? == set_back);
        let newest = restore("--initial-cluster-token=new").await?;
        ensure!(second.end_with(1).await? == set_back);
        let mut retire = bucket.command(&["backup", "retire"]);
        retire.arg(format!("--cluster-id={old:x}"));
        output(retire).await?;
        ensure!(third.finish().await? == newest && bucket.verify(&[]).await? == newest);
        wait_for_metric(&cluster, UNCONFIRMED, |count| count == 0.0).await
    })
}
