//! A bucket that does not work stops no write.

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::run_test;
use ferrod_harness::s3::Condition;

use super::{Programs, Storage, put_noise, settle, wait_for_metric, wait_shipped};

const GAPS: &str = "ferrod_backup_gaps_total";
const ERROR: &str = "ferrod_backup_error";
const LAG: &str = "ferrod_backup_lag_seconds";
const BUFFER_BYTES: usize = 64 << 10;

/// Writes go on while the bucket is in this condition, and are shipped afterwards. The metrics show
/// the lag, and the `cause` of the error if there is one.
///
/// # Errors
/// If a write waits, the metrics are silent, or there is a gap.
pub fn a_short_one_leaves_no_gap(
    programs: Programs,
    condition: Condition,
    cause: Option<&str>,
) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let cluster = programs.start(&bucket, folder, 1, &[]).await?;
        let s3 = bucket.s3()?;
        s3.set(condition)?;
        put_noise(&cluster, 10, 1000).await?;
        // By then an upload has begun.
        wait_for_metric(&cluster, LAG, |seconds| seconds >= 1.0).await?;
        if let Some(cause) = cause {
            let error = format!("{ERROR}{{cause=\"{cause}\"}}");
            wait_for_metric(&cluster, &error, |is_set| is_set == 1.0).await?;
            let failures = "ferrod_backup_upload_failures_total";
            wait_for_metric(&cluster, failures, |count| count > 0.0).await?;
        }
        put_noise(&cluster, 10, 1000).await?;
        let end = cluster.metric(0, "ferrod_backup_window_end_revision");
        ensure!(end.await? == 1.0, "the window has grown without a bucket");

        s3.set(Condition::Healthy)?;
        let (revision, data) = settle(&cluster).await?;
        wait_for_metric(&cluster, ERROR, |errors| errors == 0.0).await?;
        wait_for_metric(&cluster, LAG, |seconds| seconds == 0.0).await?;
        ensure!(cluster.metric(0, GAPS).await? == 0.0);
        bucket.check_no_gap(revision).await?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}

/// More is written during an outage than the buffer holds.
///
/// # Errors
/// If the buffer grows, the gap is not reported, or one of the two windows cannot be restored.
pub fn a_long_one_begins_a_new_window(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let buffer = format!("--backup-buffer-bytes={BUFFER_BYTES}");
        let cluster = programs.start(&bucket, folder, 1, &[&buffer]).await?;
        let (before, data_before) = settle(&cluster).await?;
        bucket.s3()?.set(Condition::Away)?;
        let during = put_noise(&cluster, 40, BUFFER_BYTES / 8).await?;
        let counted = wait_for_metric(&cluster, GAPS, |gaps| gaps > 0.0).await;
        counted.context("while the bucket is away")?;
        let held = cluster.metric(0, "ferrod_backup_buffer_bytes").await?;
        ensure!(held <= BUFFER_BYTES as f64, "the buffer has {held} bytes");

        bucket.s3()?.set(Condition::Healthy)?;
        wait_shipped(&cluster, during).await?;
        let (after, data_after) = settle(&cluster).await?;
        let windows = bucket.windows().await?;
        let [old, new] = &windows[..] else {
            bail!("{windows:#?} instead of two windows");
        };
        ensure!(
            old.contains(before) && new.contains(after) && old.generation < new.generation,
            "{windows:#?}"
        );
        // An upload that was being repeated may have extended the old window.
        let lost = old.last_revision + 1;
        ensure!(lost < new.first_revision, "no gap in {windows:#?}");
        bucket.check_not_restorable(lost).await?;
        let to_before = format!("--to-revision={before}");
        (programs.check_restore(&bucket, folder, &[&to_before], &data_before)).await?;
        (programs.check_restore(&bucket, folder, &[], &data_after)).await
    })
}
