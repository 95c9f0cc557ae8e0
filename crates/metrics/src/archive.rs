//! `ferrod_backup_*`: the continuous backup to a bucket.

use std::sync::{Mutex, MutexGuard, PoisonError};

use prometheus::{Gauge, IntCounter, IntGauge, IntGaugeVec};

use crate::registrar::Registrar;

/// The values of the label `cause`. Their series exist from the start.
const CAUSES: [&str; 5] = ["unreachable", "denied", "refused", "damaged", "local"];

/// The continuous backup to a bucket. Only the member that ships sets the metrics of the window.
#[derive(Debug)]
pub struct ArchiveMetrics {
    /// 1 with `--backup-url`.
    pub enabled: IntGauge,
    /// 1 on the member that ships the log.
    pub shipping: IntGauge,
    /// The oldest point in time of the current window, in seconds since 1970.
    pub window_start_timestamp_seconds: IntGauge,
    /// The newest point in time of the current window, in seconds since 1970.
    pub window_end_timestamp_seconds: IntGauge,
    /// The oldest revision of the current window.
    pub window_start_revision: IntGauge,
    /// The newest revision of the current window; 0 while its generation has no full backup.
    pub window_end_revision: IntGauge,
    /// Age of the oldest applied entry that cannot be restored; 0 if there is none.
    pub lag_seconds: Gauge,
    /// Size of the log that is kept in memory.
    pub buffer_bytes: IntGauge,
    /// Time of the newest full backup in the bucket, in seconds since 1970.
    pub full_timestamp_seconds: IntGauge,
    /// Bytes that the bucket has accepted.
    pub uploaded_bytes_total: IntCounter,
    /// Uploads that have failed.
    pub upload_failures_total: IntCounter,
    /// Times that the buffer overflowed before it was shipped.
    pub gaps_total: IntCounter,
    /// Time of the last error, in seconds since 1970. The caller of
    /// [`set_error`](ArchiveMetrics::set_error) sets it, because this crate has no clock.
    pub last_error_timestamp_seconds: IntGauge,
    /// The value of `--backup-max-lag`.
    pub max_lag_seconds: Gauge,
    /// Time of the last check that found the current window restorable, or 0.
    pub checked_timestamp_seconds: IntGauge,
    /// Times that a file of the current window was found missing, damaged or unreadable.
    pub defects_total: IntCounter,
    /// Other histories with this cluster's ID under the same URL, among which a restore must choose.
    pub other_lines: IntGauge,
    /// Histories that a restore has replaced, and that no operator has retired.
    pub unconfirmed_lines: IntGauge,
    error: IntGaugeVec,
    last_error: Mutex<LastError>,
}

#[derive(Debug, Default)]
struct LastError {
    /// `None` once the error is over.
    cause: Option<&'static str>,
    text: Option<String>,
}

impl ArchiveMetrics {
    pub(crate) fn new(r: &Registrar<'_>) -> ArchiveMetrics {
        let error = r.gauges(
            "ferrod_backup_error",
            "1 for the cause of the continuous backup's last error while it lasts, else 0.",
            &["cause"],
        );
        for cause in CAUSES {
            error.with_label_values(&[cause]).set(0);
        }
        ArchiveMetrics {
            enabled: r.gauge(
                "ferrod_backup_enabled",
                "1 if this member was started with --backup-url, else 0.",
            ),
            shipping: r.gauge(
                "ferrod_backup_shipping",
                "1 if this member ships the log to the bucket, else 0.",
            ),
            window_start_timestamp_seconds: r.gauge(
                "ferrod_backup_window_start_timestamp_seconds",
                "Oldest point in time of the current restorable window, or 0.",
            ),
            window_end_timestamp_seconds: r.gauge(
                "ferrod_backup_window_end_timestamp_seconds",
                "Newest point in time of the current restorable window, or 0.",
            ),
            window_start_revision: r.gauge(
                "ferrod_backup_window_start_revision",
                "Oldest revision of the current restorable window, or 0.",
            ),
            window_end_revision: r.gauge(
                "ferrod_backup_window_end_revision",
                "Newest revision of the current restorable window, or 0.",
            ),
            lag_seconds: r.gauge_f64(
                "ferrod_backup_lag_seconds",
                "Age of the oldest applied entry that cannot be restored from the bucket, or 0.",
            ),
            buffer_bytes: r.gauge(
                "ferrod_backup_buffer_bytes",
                "Size of the log that this member keeps in memory for the bucket.",
            ),
            full_timestamp_seconds: r.gauge(
                "ferrod_backup_full_timestamp_seconds",
                "Time of the newest full backup in the bucket, or 0.",
            ),
            uploaded_bytes_total: r.counter(
                "ferrod_backup_uploaded_bytes_total",
                "Bytes that this member has uploaded to the bucket.",
            ),
            upload_failures_total: r.counter(
                "ferrod_backup_upload_failures_total",
                "Failed attempts to upload to the bucket.",
            ),
            gaps_total: r.counter(
                "ferrod_backup_gaps_total",
                "Times that the log in memory overflowed before it was shipped.",
            ),
            last_error_timestamp_seconds: r.gauge(
                "ferrod_backup_last_error_timestamp_seconds",
                "Time of the continuous backup's last error, or 0.",
            ),
            max_lag_seconds: r.gauge_f64(
                "ferrod_backup_max_lag_seconds",
                "The value of --backup-max-lag.",
            ),
            checked_timestamp_seconds: r.gauge(
                "ferrod_backup_checked_timestamp_seconds",
                "Time of the last check that found the current window restorable, or 0.",
            ),
            defects_total: r.counter(
                "ferrod_backup_defects_total",
                "Times that a file of the current window was found missing, damaged or unreadable.",
            ),
unconfirmed_lines: r.gauge("ferrod_backup_unconfirmed_lines", "Histories that a restore has replaced, and that `backup retire` has not confirmed as gone."),
other_lines: r.gauge(
                "ferrod_backup_other_lines",
                "Other histories with this cluster's ID under the same URL, among which a restore must choose.",
            ),
            error,
            last_error: Mutex::default(),
        }
    }

    /// Records the cause and the text of an error, or with `None` that it is over.
    ///
    /// The cause is `unreachable`, `denied`, `refused`, `damaged` or `local`. The dashboard shows the
    /// text without a login, so it must contain no secret.
    pub fn set_error(&self, error: Option<(&'static str, String)>) {
        let mut last = self.lock();
        let before = last.cause.take();
        if let Some((cause, text)) = error {
            // The new cause is set first, so that no scrape sees a lasting error as over.
            self.error.with_label_values(&[cause]).set(1);
            last.cause = Some(cause);
            last.text = Some(text);
        }
        if let Some(before) = before.filter(|before| last.cause != Some(*before)) {
            self.error.with_label_values(&[before]).set(0);
        }
    }

    /// The text of the last error, also after it is over.
    #[must_use]
    pub fn last_error(&self) -> Option<String> {
        self.lock().text.clone()
    }

    /// The cause of the last error while it lasts.
    #[must_use]
    pub fn error_cause(&self) -> Option<&'static str> {
        self.lock().cause
    }

    fn lock(&self) -> MutexGuard<'_, LastError> {
        self.last_error
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Metrics, MetricsOptions};

    #[test]
    fn an_error_shows_while_it_lasts_and_its_text_stays() {
        let metrics = Metrics::new(MetricsOptions::default());
        let raised = || -> Vec<String> {
            let text = metrics.text();
            let causes = text.lines().filter_map(|line| {
                line.strip_prefix("ferrod_backup_error{cause=\"")?
                    .strip_suffix("\"} 1")
            });
            causes.map(str::to_owned).collect()
        };
        let archive = &metrics.archive;
        assert_eq!((raised().len(), archive.last_error()), (0, None));
        for (cause, text) in [("denied", "a"), ("denied", "b"), ("unreachable", "c")] {
            archive.set_error(Some((cause, text.to_owned())));
            assert_eq!(raised(), [cause]);
            assert_eq!(archive.error_cause(), Some(cause));
        }
        archive.set_error(None);
        assert_eq!((raised().len(), archive.error_cause()), (0, None));
        assert_eq!(archive.last_error().as_deref(), Some("c"));
    }
}
