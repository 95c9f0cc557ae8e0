//! What a member reports about its continuous backup.

use ferrod_dashboard::internal::BackupReport;
use ferrod_metrics::ArchiveMetrics;

/// An error may quote a whole page of the storage service, and each open dashboard asks every second.
const ERROR_CHARS_MAX: usize = 1000;

/// `None` without `--backup-url`.
pub(super) fn report(metrics: &ArchiveMetrics) -> Option<BackupReport> {
    let shorten = |text: String| text.chars().take(ERROR_CHARS_MAX).collect();
    (metrics.enabled.get() == 1).then(|| BackupReport {
        is_shipping: metrics.shipping.get() == 1,
        start_time: metrics.window_start_timestamp_seconds.get(),
        end_time: metrics.window_end_timestamp_seconds.get(),
        start_revision: metrics.window_start_revision.get(),
        end_revision: metrics.window_end_revision.get(),
        lag_seconds: metrics.lag_seconds.get(),
        full_time: metrics.full_timestamp_seconds.get(),
        gaps: metrics.gaps_total.get(),
        max_lag_seconds: metrics.max_lag_seconds.get(),
        checked_time: metrics.checked_timestamp_seconds.get(),
        defects: metrics.defects_total.get(),
        other_lines: metrics.other_lines.get(),
        unconfirmed_lines: metrics.unconfirmed_lines.get(),
        error: metrics.last_error().map(shorten),
        error_time: metrics.last_error_timestamp_seconds.get(),
        error_cause: metrics.error_cause().map(str::to_owned),
    })
}
