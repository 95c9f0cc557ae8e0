//! Certificates, backups, and data that were set aside.

use super::{Finding, FindingId as Id};
use crate::overview::Overview;
use crate::report::{BackupReport, Report};

const DAY_SECONDS: u64 = 86_400;
const EXPIRES_SOON_SECONDS: u64 = 30 * DAY_SECONDS;
/// A lag that exceeds `--backup-max-lag` by more is not normal.
const LONG_LAG_SECONDS: f64 = 10.0;
/// Time for writing a backup, however short the interval is.
const BACKUP_SECONDS: u64 = 60;

pub(super) fn judge(cluster: &Overview) -> Vec<Finding> {
    let mut found = Vec::from_iter(scheduled_backups(cluster));
    found.extend(continuous_backup(cluster));
    for (member, report) in cluster.reports() {
        let own = [
            certificate(member.name(), report, cluster.time),
            set_aside(member.name(), report),
        ];
        found.extend(
            own.into_iter()
                .flatten()
                .map(|finding| finding.about(member)),
        );
    }
    found
}

fn certificate(name: &str, report: &Report, now: i64) -> Option<Finding> {
    const RENEW: &str =
        "Renew `--cert-file` and `--peer-cert-file`. The member loads them without a restart.";
    let expires = report.certificate_expires;
    let seconds = expires.abs_diff(now);
    if expires != 0 && expires < now {
        return Some(Id::Certificate.problem(
            format!(
                "A certificate of {name} expired {} ago, so new connections fail.",
                span(seconds)
            ),
            format!(
                "{RENEW} If it does not, its log names the cause. Restart no member until then."
            ),
        ));
    }
    if report.is_certificate_outdated {
        return Some(Id::Certificate.warning(
            format!("{name} cannot load its new certificate files, and still uses the old ones."),
            "Its log names the cause. Repair the files before it restarts.",
        ));
    }
    (expires != 0 && seconds < EXPIRES_SOON_SECONDS).then(|| {
        Id::Certificate.warning(
            format!("A certificate of {name} expires in {}.", span(seconds)),
            RENEW,
        )
    })
}

fn set_aside(name: &str, report: &Report) -> Option<Finding> {
    (!report.set_aside.is_empty()).then(|| {
        Id::SetAside.warning(
            format!("{name} keeps data that it no longer uses."),
            format!(
                "Once you are sure that the cluster has all its data, delete {}.",
                report.set_aside.join(", ")
            ),
        )
    })
}

fn scheduled_backups(cluster: &Overview) -> Option<Finding> {
    let newest = cluster
        .reports()
        .map(|(_, report)| report.last_backup)
        .max()?;
    let age = |time| u64::try_from(cluster.time.saturating_sub(time)).unwrap_or(0);
    let (member, _) = cluster.reports().find(|(_, report)| {
        report.backup_interval_seconds.is_some_and(|interval| {
            let patience = interval.saturating_mul(2).saturating_add(BACKUP_SECONDS);
            let has_failed =
                report.backup_failures > 0 && age(newest) > interval.saturating_add(BACKUP_SECONDS);
            has_failed || age(newest.max(report.started_at)) > patience
        })
    })?;
    let summary = match newest {
        0 => "No scheduled backup has been written.".to_owned(),
        _ => format!("The newest scheduled backup is {} old.", span(age(newest))),
    };
    let advice = format!(
        "See the log of {}, and check that `--backup-dir` is writable and has room.",
        member.name()
    );
    Some(Id::Backup.warning(summary, advice).about(member))
}

fn continuous_backup(cluster: &Overview) -> Option<Finding> {
    let reports = cluster.reports();
    let enabled = reports.filter_map(|(member, report)| {
        Some((member, report.term, report.continuous_backup.as_ref()?))
    });
    // A former leader may not know yet that it was replaced.
    let (member, _, backup) =
        enabled.max_by_key(|(_, term, backup)| (backup.is_shipping, *term))?;
    if backup.is_shipping {
        return Some(shipping(member.name(), backup)?.about(member));
    }
    cluster.has_quorum().then(|| {
        Id::Backup.warning(
            "No member that answers ships the continuous backup.",
            "If this lasts, give all members the same `--backup-url`.",
        )
    })
}

fn shipping(name: &str, backup: &BackupReport) -> Option<Finding> {
    let (summary, advice) = if let Some(cause) = &backup.error_cause {
        (
            format!("The continuous backup is failing ({cause})."),
            format!("Check the bucket and the credentials of {name}. Its log has the whole error."),
        )
    } else if backup.other_lines > 0 {
        (
            "The bucket has another history with the ID of this cluster.".to_owned(),
            "A restore must choose one. `ferroctl backup list` shows them.".to_owned(),
        )
    } else if backup.end_revision == 0 {
        (
            "The current window of the continuous backup cannot be restored yet.".to_owned(),
            format!(
                "Its full backup must be complete and checked. If this lasts, see the log of {name}."
            ),
        )
    } else if backup.lag_seconds > backup.max_lag_seconds + LONG_LAG_SECONDS {
        (
            format!(
                "The writes of the last {} are not in the bucket.",
                span(backup.lag_seconds as u64)
            ),
            format!("Check the connection from {name} to the bucket."),
        )
    } else if backup.unconfirmed_lines > 0 {
        (
            "This cluster has replaced another in the bucket, and nobody has confirmed that.".to_owned(),
            "If it is a drill, give it its own `--backup-url`. Otherwise run the `ferroctl backup retire` that `ferroctl backup verify` prints.".to_owned(),
        )
    } else {
        return None;
    };
    Some(Id::Backup.warning(summary, advice))
}

/// A long time in its largest unit.
fn span(seconds: u64) -> String {
    let mut units = [("days", DAY_SECONDS), ("hours", 3600), ("minutes", 60)].into_iter();
    let (unit, length) = units
        .find(|(_, length)| seconds >= 2 * length)
        .unwrap_or(("s", 1));
    format!("{} {unit}", seconds / length)
}
