//! The names, types and labels of the metrics.

use anyhow::Result;
use ferrod_harness::Setup;
use ferrod_harness::pages;
use ferrod_metrics::{Metrics, MetricsOptions, Operation, StreamApi, StreamFailure};

use super::Lines;

/// Lines such as `metric etcd_server_id gauge` and `label etcd_server_id server_id`.
pub(super) async fn offered(member: &Setup) -> Result<Lines> {
    let page = pages::get(&member.endpoint(), "/metrics").await?.text() + &after_rare_events();
    let mut lines = Lines::new();
    let mut family = "";
    for line in page.lines() {
        if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
            family = name_and_type.split(' ').next().unwrap_or_default();
            lines.insert(format!("metric {name_and_type}"));
        } else if !line.starts_with('#') {
            lines.extend(labels(line).map(|label| format!("label {family} {label}")));
        }
    }
    Ok(lines)
}

/// The labels of a sample, except for the bounds of buckets.
fn labels(sample: &str) -> impl Iterator<Item = &str> {
    let pairs = sample.split_once('{').map_or("", |(_, pairs)| pairs);
    let names = pairs.split("\",").filter_map(|pair| pair.split_once("=\""));
    names.map(|(name, _)| name).filter(|name| *name != "le")
}

/// A family with labels shows only after its first event, and a sole member has few of them. So
/// the library is told of each event here.
fn after_rare_events() -> String {
    let metrics = Metrics::new(MetricsOptions { extensive: true });
    let (server, network) = (&metrics.server, &metrics.network);
    server.set_cluster_version("3.7");
    server.add_alarm("1", "NOSPACE", 1);
    server.count_promote_failure("reason");
    server.range_duration_seconds.observe(true, 1.0);
    for durations in [
        &server.request_duration_seconds,
        &server.apply_duration_seconds,
    ] {
        durations.observe(Operation::Put, true, 1.0);
    }
    network.count_stream_failure(StreamFailure::Send, StreamApi::Watch);
    for gauges in [&network.known_peers, &network.active_peers] {
        gauges.with_label_values(&["1", "2"]).set(1);
    }
    for counters in [
        &network.disconnected_peers_total,
        &network.peer_refused_messages_total,
    ] {
        counters.with_label_values(&["1", "2"]).inc();
    }
    for counters in [
        &network.peer_sent_bytes_total,
        &network.peer_received_bytes_total,
        &network.peer_sent_failures_total,
        &network.peer_received_failures_total,
        &network.snapshot_send_success,
        &network.snapshot_send_failures,
        &network.snapshot_receive_success,
        &network.snapshot_receive_failures,
    ] {
        counters.get("2").inc();
    }
    for gauges in [
        &network.snapshot_send_inflights_total,
        &network.snapshot_receive_inflights_total,
    ] {
        gauges.get("2").set(1);
    }
    for histograms in [
        &network.peer_round_trip_time_seconds,
        &network.snapshot_send_total_duration_seconds,
        &network.snapshot_receive_total_duration_seconds,
    ] {
        histograms.get("2").observe(1.0);
    }
    metrics.text()
}
