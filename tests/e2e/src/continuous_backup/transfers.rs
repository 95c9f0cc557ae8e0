//! How files get to the bucket: in parts, over TLS, and with faults.

use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use ferrod_harness::certificates::Certificates;
use ferrod_harness::clock::poll;
use ferrod_harness::s3::{Condition, Fault, Operation};
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use rustix::process::{Pid, Signal, kill_process};

use super::bucket::Bucket;
use super::{Programs, Storage, put_noise, read_data, settle, wait_for_metric, wait_shipped};

/// Two parts of 6 MiB, and a small one.
const LARGE_MIB: u64 = 13;

/// A member that already has data begins to ship, so that all of them are in its full backup.
///
/// # Errors
/// If that is not uploaded in parts, or cannot be restored.
pub(super) fn a_large_backup_goes_in_parts(programs: Programs, storage: Storage) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(storage, folder)?.encrypted(folder)?;
        let (cluster, revision) = start_with_data(programs, &bucket, folder).await?;
        wait_shipped(&cluster, revision).await?;
        if storage == Storage::S3 {
            let requests = bucket.s3()?.requests();
            ensure!(requests.parts >= 2, "{requests:?}");
        }
        let data = read_data(&cluster, 0).await?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}

/// The parts of a full backup keep failing, and then the member is stopped.
///
/// # Errors
/// If the metrics are silent while the parts are repeated, or the upload is left in the bucket.
pub fn failing_parts_are_reported_and_aborted(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let s3 = bucket.s3()?;
        s3.inject(Fault::Reset, 1000, Some(Operation::Part));
        let (mut cluster, _) = start_with_data(programs, &bucket, folder).await?;
        let error = r#"ferrod_backup_error{cause="unreachable"}"#;
        wait_for_metric(&cluster, error, |is_set| is_set == 1.0).await?;
        ensure!(s3.unfinished_uploads() == 1, "the upload was given up");
        cluster.stop(0).await?;
        let aborted = poll(PATIENCE, async || {
            (s3.unfinished_uploads() == 0).then_some(())
        });
        aborted.await.context("the upload is abandoned")
    })
}

/// The bucket fails for good while a standby follows.
///
/// # Errors
/// If the standby waits in silence, or for minutes after its signal.
pub fn a_standby_takes_over_without_its_bucket(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        drop(programs.start(&bucket, folder, 1, &[]).await?);
        let (log, mut command) = (
            folder.join("standby.log"),
            bucket.command(&["backup", "restore"]),
        );
        command
            .args(["--follow", "--data-dir"])
            .arg(folder.join("standby"));
        let mut standby = command
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(&log)?)
            .spawn()?;
        let said = || std::fs::read_to_string(&log).unwrap_or_default();
        let says = |words| poll(PATIENCE, async move || said().contains(words).then_some(()));
        let ended = async {
            says("Following from").await?;
            bucket.s3().ok()?.set(Condition::Overloaded).ok()?;
            says("; trying again").await?;
            kill_process(Pid::from_child(&standby), Signal::TERM).ok()?;
            poll(PATIENCE, async || standby.try_wait().ok()?).await
        };
        let ended = ended.await;
        standby.kill()?;
        standby.wait()?;
        ensure!(ended.is_some_and(|status| status.success()), "{}", said());
        Ok(())
    })
}

/// Each provider has its own request to remove many files.
pub(super) fn old_files_are_removed(programs: Programs, storage: Storage) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(storage, folder)?;
        let flags = ["--backup-interval=1s", "--backup-keep=1"];
        let cluster = programs.start(&bucket, folder, 1, &flags).await?;
        let (_, data) = settle(&cluster).await?;
        let start = "ferrod_backup_window_start_revision";
        wait_for_metric(&cluster, start, |revision| revision > 1.0).await?;
        bucket.check_not_restorable(1).await?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}

/// A member that gets the bucket after its data, and its revision.
async fn start_with_data(
    programs: Programs<'_>,
    bucket: &Bucket,
    folder: &Path,
) -> Result<(Cluster, i64)> {
    let mut cluster = Cluster::start(programs.ferrod, &folder.join("source"), 1).await?;
    let revision = put_noise(&cluster, LARGE_MIB, 1 << 20).await?;
    cluster.stop(0).await?;
    let program = bucket.program(Program::new(programs.ferrod));
    cluster.configure(|_, setup| setup.program(program.clone()));
    cluster.restart(0).await?;
    Ok((cluster, revision))
}

/// The certificate of the bucket comes from a private CA.
///
/// # Errors
/// If a program trusts it without `--backup-ca-file`, or does not with that flag.
pub fn a_private_ca_must_be_named(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let certificates = Certificates::new()?;
        let bucket = Bucket::over_tls(folder, programs.ferroctl, &certificates)?;
        let program = bucket.program(Program::new(programs.ferrod));
        let distrustful = Cluster::start(program, &folder.join("distrustful"), 1).await?;
        wait_for_metric(&distrustful, "ferrod_backup_error", |errors| errors > 0.0).await?;
        distrustful.wait_for_log(0, "certificate").await?;
        drop(distrustful);
        let refusal = bucket.windows().await.err().context("ferroctl trusts it")?;
        ensure!(refusal.to_string().contains("certificate"), "{refusal}");
        let requests = bucket.s3()?.requests();
        ensure!(requests == Default::default(), "{requests:?}");

        let ca_file = certificates.files.ca.display();
        let bucket = bucket.flag(format!("--backup-ca-file={ca_file}"));
        let cluster = programs.start(&bucket, folder, 1, &[]).await?;
        let (_, data) = settle(&cluster).await?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}
