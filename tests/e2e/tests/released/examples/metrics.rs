//! The front page of `ferrod-metrics`.

use ferrod_metrics::{GrpcCode, Metrics, Options, Rpc};

#[test]
fn works() {
    let metrics = Metrics::new(Options::default());
    metrics.disk.wal_fsync_duration_seconds.observe(0.0007);
    metrics.server.has_leader.set(1);
    metrics
        .grpc
        .method(Rpc::Put)
        .begin()
        .end(GrpcCode::Ok, 0.002);

    let text = metrics.text();
    assert!(text.contains("etcd_server_has_leader 1\n"));
    assert!(text.contains("etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 1\n"));
}
