//! The metrics of a member, and the rates between two samples.

use std::collections::BTreeMap;

use tokio::time::Instant;

/// The metrics of a member at one time.
pub(crate) struct Sample {
    at: Instant,
    /// The values by name. Each has the labels of its series as they are in the text.
    series: BTreeMap<String, Vec<(String, f64)>>,
}

/// The numbers that are shown of a member.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MemberRates {
    pub(crate) endpoint: String,
    /// Why there are no numbers.
    pub(crate) error: Option<String>,
    pub(crate) role: &'static str,
    pub(crate) version: String,
    /// Calls, ranges and changed keys per second.
    pub(crate) calls: f64,
    pub(crate) reads: f64,
    pub(crate) writes: f64,
    /// Shares of one processor.
    pub(crate) cpu: f64,
    /// 99th percentiles in seconds; `None` if nothing was measured since the last sample.
    pub(crate) request: Option<f64>,
    pub(crate) sync: Option<f64>,
    pub(crate) apply: Option<f64>,
    pub(crate) db_bytes: f64,
    pub(crate) memory_bytes: f64,
    pub(crate) watchers: f64,
    /// Committed entries that are not applied.
    pub(crate) lag: f64,
    /// What it says about the programs of the members, if one of them runs etcd.
    pub(crate) programs: Vec<String>,
}

impl Sample {
    /// Parses Prometheus' text format. Lines that are no metrics are skipped.
    pub(crate) fn parse(text: &str, at: Instant) -> Sample {
        let mut series: BTreeMap<String, Vec<(String, f64)>> = BTreeMap::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            // A time may follow the value, but neither ferrod nor etcd writes one.
            let Some((name, value)) = line.rsplit_once(' ') else {
                continue;
            };
            let (name, labels) = name.split_once('{').unwrap_or((name, ""));
            if let Ok(value) = value.parse() {
                let all = series.entry(name.to_owned()).or_default();
                all.push((labels.to_owned(), value));
            }
        }
        Sample { at, series }
    }

    pub(crate) fn all(&self, name: &str) -> &[(String, f64)] {
        self.series.get(name).map_or(&[], Vec::as_slice)
    }

    /// The sum of all series with this name.
    pub(crate) fn sum(&self, name: &str) -> f64 {
        // An empty `sum` would be printed as -0.
        self.all(name)
            .iter()
            .fold(0.0, |sum, (_, value)| sum + value)
    }

    /// Why writes fail. A member that has no log yet only tells that it recovers.
    pub(crate) fn outage(&self) -> Option<String> {
        let mut causes = self.all("ferrod_server_writes_refused").iter();
        let worst = causes.find(|(_, value)| *value > 0.0);
        let reason = worst.and_then(|(labels, _)| label(labels, "reason"));
        let is_recovering = self.sum("ferrod_server_recovering") > 0.0;
        let reason = reason.or(is_recovering.then_some("it recovers from its peers"));
        reason.map(str::to_owned)
    }

    /// The upper bound of the bucket with the 99th percentile of a histogram.
    pub(crate) fn p99_since_start(&self, name: &str) -> Option<f64> {
        quantile(0.99, &[], &self.buckets(name))
    }

    /// The counts of a histogram by their upper bounds, of all series together.
    fn buckets(&self, name: &str) -> Vec<(f64, f64)> {
        let mut buckets: Vec<(f64, f64)> = Vec::new();
        for (labels, count) in self.all(&format!("{name}_bucket")) {
            let Some(bound) = label(labels, "le").and_then(|bound| bound.parse().ok()) else {
                continue;
            };
            match buckets.iter_mut().find(|(found, _)| *found == bound) {
                Some((_, sum)) => *sum += count,
                None => buckets.push((bound, *count)),
            }
        }
        buckets.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        buckets
    }
}

/// The value of a label.
pub(crate) fn label<'l>(labels: &'l str, name: &str) -> Option<&'l str> {
    let (_, rest) = labels.split_once(&format!("{name}=\""))?;
    rest.split('"').next()
}

impl MemberRates {
    /// Compares two samples. Without the first one, there are no rates.
    pub(crate) fn new(
        endpoint: String,
        before: Option<&Sample>,
        now: &Result<Sample, String>,
    ) -> MemberRates {
        let now = match now {
            Ok(now) => now,
            Err(error) => {
                return MemberRates {
                    endpoint,
                    error: Some(error.clone()),
                    ..MemberRates::default()
                };
            }
        };
        let rate = |name: &str| {
            let Some(before) = before else { return 0.0 };
            let seconds = (now.at - before.at).as_secs_f64();
            // After a restart, the counters begin at zero again.
            ((now.sum(name) - before.sum(name)) / seconds.max(0.001)).max(0.0)
        };
        let p99 = |name: &str| quantile(0.99, &before?.buckets(name), &now.buckets(name));
        let is = |name: &str| now.sum(name) == 1.0;
        let version = now.all("etcd_server_version").first();
        let version = version.and_then(|(labels, _)| label(labels, "server_version"));
        MemberRates {
            endpoint,
            error: None,
            role: match () {
                () if is("etcd_server_is_leader") => "leader",
                () if !is("etcd_server_has_leader") => "no leader",
                () if is("etcd_server_is_learner") => "learner",
                () => "follower",
            },
            version: version.unwrap_or_default().to_owned(),
            calls: rate("grpc_server_handled_total"),
            reads: rate("etcd_mvcc_range_total"),
            writes: rate("etcd_mvcc_put_total") + rate("etcd_mvcc_delete_total"),
            cpu: rate("process_cpu_seconds_total"),
            request: p99("etcd_server_request_duration_seconds"),
            sync: p99("etcd_disk_wal_fsync_duration_seconds"),
            apply: p99("etcd_server_apply_duration_seconds"),
            db_bytes: now.sum("etcd_mvcc_db_total_size_in_use_in_bytes"),
            memory_bytes: now.sum("process_resident_memory_bytes"),
            watchers: now.sum("etcd_debugging_mvcc_watcher_total"),
            programs: Vec::new(),
            lag: now.sum("etcd_server_proposals_committed_total")
                - now.sum("etcd_server_proposals_applied_total"),
        }
    }
}

/// The value that this share of the observations between two histograms stays below. The upper
/// bound of its bucket, as nothing more is known; the last bound for higher ones. `None` if there
/// are no observations.
fn quantile(share: f64, before: &[(f64, f64)], now: &[(f64, f64)]) -> Option<f64> {
    let count_before = |bound: f64| {
        let found = before.iter().find(|(found, _)| *found == bound);
        found.map_or(0.0, |(_, count)| *count)
    };
    let counts: Vec<(f64, f64)> = now
        .iter()
        .map(|(bound, count)| (*bound, count - count_before(*bound)))
        .collect();
    let total = counts.last().map_or(0.0, |(_, count)| *count);
    if total <= 0.0 {
        return None;
    }
    let bounds = counts.iter().filter(|(bound, _)| bound.is_finite());
    let last = bounds.clone().next_back()?.0;
    let mut reached = bounds.filter(|(_, count)| *count >= total * share);
    Some(reached.next().map_or(last, |(bound, _)| *bound))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const BEFORE: &str = r#"# TYPE etcd_mvcc_put_total counter
etcd_mvcc_put_total 100
etcd_server_has_leader 1
etcd_server_is_leader 0
etcd_server_version{server_version="3.7.4"} 1
grpc_server_handled_total{grpc_code="OK",grpc_method="Put"} 10
grpc_server_handled_total{grpc_code="OK",grpc_method="Range"} 10
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 5
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 5
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 5
nonsense
"#;

    #[test]
    fn rates_are_differences() {
        let at = Instant::now();
        let before = Sample::parse(BEFORE, at);
        let now = BEFORE
            .replace("put_total 100", "put_total 300")
            .replace("\"Put\"} 10", "\"Put\"} 50")
            .replace("0.002\"} 5", "0.002\"} 105")
            .replace("+Inf\"} 5", "+Inf\"} 105");
        let now = Ok(Sample::parse(&now, at + Duration::from_secs(2)));
        let rates = MemberRates::new("a:1".to_owned(), Some(&before), &now);
        assert_eq!((rates.role, &*rates.version), ("follower", "3.7.4"));
        assert_eq!((rates.writes, rates.calls), (100.0, 20.0));
        assert_eq!((rates.sync, rates.apply), (Some(0.002), None));

        let first = MemberRates::new("a:1".to_owned(), None, &now);
        assert_eq!((first.writes, first.sync), (0.0, None));
    }

    #[test]
    fn durations_above_all_bounds_have_the_last_one() {
        let now = [(0.001, 1.0), (8.192, 2.0), (f64::INFINITY, 10.0)];
        assert_eq!(quantile(0.99, &[], &now), Some(8.192));
        assert_eq!(quantile(0.1, &[], &now), Some(0.001));
        assert_eq!(quantile(0.99, &now, &now), None);
    }
}
