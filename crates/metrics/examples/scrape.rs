//! Counts calls and syncs as a member does, and prints what Prometheus would read about them.

use ferrod_metrics::{GrpcCode, Metrics, MetricsOptions, Rpc};

fn main() {
    let metrics = Metrics::new(MetricsOptions::default());
    metrics.server.has_leader.set(1);
    let puts = metrics.grpc.method(Rpc::Put);
    for seconds in [0.0007, 0.003] {
        let call = puts.begin();
        metrics.disk.wal_fsync_duration_seconds.observe(seconds);
        call.end(GrpcCode::Ok, seconds);
    }

    let page = metrics.text();
    let value = |name: &str, labels: &[&str]| {
        let mut series = page.lines().filter(|line| line.starts_with(name));
        let line = series.find(|line| labels.iter().all(|label| line.contains(label)))?;
        println!("{line}");
        line.rsplit(' ').next()
    };
    assert_eq!(value("etcd_server_has_leader", &[]), Some("1"));
    assert_eq!(
        value("grpc_server_handled_total", &["\"OK\"", "\"Put\""]),
        Some("2")
    );
    assert_eq!(
        value(
            "etcd_disk_wal_fsync_duration_seconds_bucket",
            &["\"0.001\""]
        ),
        Some("1")
    );
}
