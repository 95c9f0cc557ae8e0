//! Checks that every metric that dashboards and alerts use exists and changes.
//!
//! The real etcd passes this test too.

mod cluster;
mod queries;
mod scrape;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::pages;
use ferrod_harness::{Client, Setup, block_on};
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, Compare, DefragmentRequest, DeleteRangeRequest,
    HashKvRequest, HashRequest, LeaseGrantRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    WatchCreateRequest, alarm_request::AlarmAction,
};

pub use cluster::run as run_with_cluster;
use scrape::Scrape;

/// Name, type and labels.
const FAMILIES: &str = include_str!("metrics/families.txt");

/// The least increase of each metric during [`work`]. Metrics that nothing else changes must
/// increase by exactly this much.
const EXACT: &[(&str, f64)] = &[
    ("etcd_mvcc_put_total", 5.0),
    ("etcd_mvcc_delete_total", 2.0),
    ("etcd_mvcc_txn_total", 1.0),
    ("etcd_debugging_mvcc_total_put_size_in_bytes", 10.0),
    ("etcd_debugging_lease_granted_total", 1.0),
    ("etcd_debugging_lease_revoked_total", 1.0),
    ("etcd_debugging_server_lease_expired_total", 1.0),
    ("etcd_disk_backend_defrag_duration_seconds_count", 1.0),
    ("etcd_mvcc_hash_duration_seconds_count", 1.0),
    ("etcd_server_apply_duration_seconds_count{op=Txn}", 1.0),
    (
        // Four of them are the reads of the health pages.
        "etcd_server_request_duration_seconds_count{type=Range}",
        5.0,
    ),
    ("etcd_server_client_requests_total{type=stream}", 1.0),
    (
        "grpc_server_msg_received_total{grpc_method=Watch,grpc_type=bidi_stream}",
        1.0,
    ),
    ("grpc_server_msg_sent_total{grpc_method=Put}", 3.0),
    ("grpc_server_handling_seconds_count{grpc_method=Put}", 3.0),
];

const AT_LEAST: &[(&str, f64)] = &[
    // The comparison counts too.
    ("etcd_mvcc_range_total", 2.0),
    ("etcd_debugging_mvcc_events_total", 1.0),
    ("etcd_debugging_mvcc_db_compaction_keys_total", 1.0),
    ("etcd_debugging_mvcc_db_compaction_last", 1.0),
    (
        "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count",
        1.0,
    ),
    (
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count",
        1.0,
    ),
    (
        "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_count",
        1.0,
    ),
    (
        "etcd_debugging_server_watch_send_loop_control_stream_duration_seconds_count",
        1.0,
    ),
    (
        "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds_count",
        1.0,
    ),
    ("etcd_disk_wal_write_duration_seconds_count", 5.0),
    ("etcd_disk_wal_fsync_duration_seconds_count", 5.0),
    ("etcd_disk_wal_write_bytes_total", 100.0),
    ("etcd_mvcc_hash_rev_duration_seconds_count", 1.0),
    ("etcd_network_client_grpc_received_bytes_total", 50.0),
    ("etcd_network_client_grpc_sent_bytes_total", 50.0),
    (
        "etcd_server_range_duration_seconds_count{success=true}",
        1.0,
    ),
    ("etcd_server_health_success", 1.0),
    (
        "grpc_server_msg_sent_total{grpc_method=Watch,grpc_type=bidi_stream}",
        2.0,
    ),
];

/// Runs it with a member of this binary.
///
/// # Errors
/// Names the first family that is not as it should be.
pub fn run(binary: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let setup = Setup::new(binary, folder.path())?.flag("--metrics=extensive");
    let _member = setup.start()?;
    block_on(judge(&setup.endpoint()))
}

async fn judge(url: &str) -> Result<()> {
    let before = Scrape::of(url).await?;
    work(url).await?;
    let after = when(url, "etcd_debugging_server_lease_expired_total", 1.0).await?;
    for line in FAMILIES.lines() {
        let mut words = line.split(' ');
        let name = words.next().context("a family has a name")?;
        let (kind, labels) = after
            .family(name)
            .with_context(|| format!("{name} is missing"))?;
        let found = [kind].into_iter().chain(labels);
        ensure!(
            found.eq(words),
            "{name} has another type or other labels: {line}"
        );
    }
    let rise = |name: &str| after.value(name) - before.value(name);
    for (name, expected) in EXACT {
        let risen = rise(name);
        ensure!(
            risen == *expected,
            "{name} rose by {risen} instead of {expected}"
        );
    }
    for (name, expected) in AT_LEAST {
        let risen = rise(name);
        ensure!(
            risen >= *expected,
            "{name} rose by {risen}, less than {expected}"
        );
    }
    Ok(())
}

/// Does what moves the metrics. Its five puts have two bytes each.
async fn work(url: &str) -> Result<()> {
    let client = Client::connect(url).await?;
    let (mut kv, mut maintenance) = (client.kv(), client.maintenance());
    let put = |key: &'static str, lease| PutRequest {
        key: key.into(),
        value: "v".into(),
        lease,
        ..PutRequest::default()
    };
    let create = WatchCreateRequest {
        key: "a".into(),
        ..WatchCreateRequest::default()
    };
    let mut watch = client.start_watch(create).await?;
    watch.message().await?.context("the watch was created")?;
    let seen = Scrape::of(url).await?;
    for name in ["watch_stream_total", "watcher_total"] {
        let name = format!("etcd_debugging_mvcc_{name}");
        ensure!(seen.value(&name) == 1.0, "{name} is {}", seen.value(&name));
    }
    kv.put(put("a", 0)).await?;
    kv.put(put("a", 0)).await?;
    watch.message().await?.context("an event was sent")?;
    // The lease must outlive the next request, also on a busy machine.
    let grant = LeaseGrantRequest { ttl: 5, id: 0 };
    let lease = client.lease().lease_grant(grant).await?.into_inner().id;
    kv.put(put("l", lease)).await?;
    let puts = ["a", "b"].map(|key| RequestOp {
        request: Some(Op::RequestPut(put(key, 0))),
    });
    let txn = TxnRequest {
        // It has no version yet.
        compare: vec![Compare {
            key: "b".into(),
            ..Compare::default()
        }],
        success: puts.into(),
        failure: vec![],
    };
    kv.txn(txn).await?;
    let range = RangeRequest {
        key: "a".into(),
        ..RangeRequest::default()
    };
    kv.range(range).await?;
    let delete = DeleteRangeRequest {
        key: "b".into(),
        ..DeleteRangeRequest::default()
    };
    let deleted = kv.delete_range(delete).await?.into_inner();
    let revision = deleted.header.context("an answer has a header")?.revision;
    let compaction = CompactionRequest {
        revision,
        physical: true,
    };
    kv.compact(compaction).await?;
    maintenance.hash(HashRequest {}).await?;
    maintenance.hash_kv(HashKvRequest { revision: 0 }).await?;
    maintenance.defragment(DefragmentRequest {}).await?;
    for action in [AlarmAction::Activate, AlarmAction::Deactivate] {
        let alarm = AlarmRequest {
            action: action as i32,
            member_id: 0,
            alarm: AlarmType::Nospace as i32,
        };
        maintenance.alarm(alarm).await?;
    }
    for page in ["/health", "/livez", "/readyz"] {
        pages::get(url, page).await?;
    }
    Ok(())
}

/// The metrics once this one has risen so far.
async fn when(url: &str, name: &str, value: f64) -> Result<Scrape> {
    const LIMIT: Duration = Duration::from_secs(30);
    let deadline = now() + LIMIT;
    loop {
        let scrape = Scrape::of(url).await?;
        if scrape.value(name) >= value {
            return Ok(scrape);
        }
        ensure!(now() < deadline, "{name} stays below {value}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
