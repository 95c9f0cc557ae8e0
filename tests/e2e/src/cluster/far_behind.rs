//! A follower that lags so far behind that it needs a snapshot.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::check::history::{Operation, Outcome};
use ferrod_harness::check::{Change, Request};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE};
use ferrod_proto::etcdserverpb::PutRequest;

use super::testbed::Testbed;

/// Enough writes to exceed the log that members keep for others: 256 MiB on disk, and the open
/// segments.
const WRITES: usize = 480;
const VALUE_BYTES: usize = 1 << 20;
/// Few keys, so that the copy is far smaller than the log.
const KEYS: usize = 10;

/// Position in a snapshot at which its connection breaks: not near the beginning, and far from the
/// end.
const CUT_AT: u64 = 200 << 20;

/// Prefix of the keys that these writes use.
const PREFIX: &[u8] = b"big/";

const RECEIVED: &str = "etcd_network_snapshot_receive_success";
/// Other metrics that are counted by the member that receives a snapshot, and by the one that sends
/// it.
const RECEIVER: [&str; 3] = [
    "etcd_network_snapshot_receive_total_duration_seconds_count",
    "etcd_snap_db_fsync_duration_seconds_count",
    "etcd_snap_db_save_total_duration_seconds_count",
];
const SENDER: [&str; 2] = [
    "etcd_network_snapshot_send_success",
    "etcd_network_snapshot_send_total_duration_seconds_count",
];

/// Places that a copy comes to, from its arrival to its use.
const PLACES: [&str; 5] = [
    "snapshotBeforeFinish",
    "snapshotAfterFinish",
    "snapshotBeforeRename",
    "snapshotAfterRename",
    "snapshotBeforePublish",
];

/// covers: N-09, P-03
pub(super) async fn killed(cluster: &mut Cluster) -> Result<()> {
    let follower = fall_behind(cluster).await?;
    cluster.restart(follower).await?;
    received(cluster, follower).await
}

/// covers: P-W-05, P-W-07, R-028, R-032
pub(super) async fn paused(cluster: &mut Cluster) -> Result<()> {
    let leader = cluster.leader().await?;
    let follower = cluster.other_than(leader);
    cluster.process(follower)?.pause()?;
    write(cluster, leader, KEYS, &vec![0; VALUE_BYTES]).await?;
    cluster.process(follower)?.resume()?;
    received(cluster, follower).await
}

/// covers: P-03, D-21, R-004, Q-16
pub(super) async fn deaths(cluster: &mut Cluster) -> Result<()> {
    for place in PLACES {
        let follower = fall_behind(cluster).await?;
        cluster.spawn(follower)?;
        let setup = cluster.setup(follower).clone();
        let armed = poll(PATIENCE, async || {
            setup.set_failpoint(place, "panic").await.ok()
        });
        armed.await.context("the follower does not start")?;
        let died = poll(PATIENCE, async || {
            (!cluster.is_running(follower)).then_some(())
        });
        let died = died.await;
        ensure!(died.is_some(), "member {follower} never came to {place}");
        cluster.kill(follower)?;
        cluster.restart(follower).await?;
        cluster.wait_writable().await?;
    }
    Ok(())
}

/// After its connection broke, the snapshot continues at the same position, and does not start
/// again.
// covers: N-09
pub(super) async fn cut(testbed: &mut Testbed) -> Result<()> {
    let leader = testbed.cluster.leader().await?;
    let follower = testbed.cluster.other_than(leader);
    testbed.cluster.kill(follower)?;
    // Values that do not compress make the snapshot as large as the log.
    let mut noise = vec![0; VALUE_BYTES];
    fastrand::Rng::with_seed(1).fill(&mut noise);
    write(&testbed.cluster, leader, WRITES, &noise).await?;
    let before = testbed.faults()?.carried(follower);
    testbed.faults()?.cut_once(follower, CUT_AT);
    testbed.cluster.restart(follower).await?;
    received(&testbed.cluster, follower).await?;
    let faults = testbed.faults()?;
    ensure!(
        faults.cuts(follower) == 1,
        "no connection carried {CUT_AT} bytes"
    );
    let carried = faults.carried(follower) - before;
    let whole = (WRITES * VALUE_BYTES) as u64;
    ensure!(
        carried < whole + CUT_AT / 2,
        "the copy began again: {carried} bytes for {whole}"
    );
    Ok(())
}

/// Kills a follower and writes more than the others keep for it.
async fn fall_behind(cluster: &mut Cluster) -> Result<usize> {
    let leader = cluster.leader().await?;
    let follower = cluster.other_than(leader);
    cluster.kill(follower)?;
    write(cluster, leader, KEYS, &vec![0; VALUE_BYTES]).await?;
    Ok(follower)
}

/// Returns the write that caused these changes, if it was made by this scenario, whose writes are
/// not recorded.
pub(super) fn operation(changes: &[Change]) -> Option<Operation> {
    let [
        Change {
            key,
            row: Some(row),
        },
    ] = changes
    else {
        return None;
    };
    let put = PutRequest {
        key: key.clone(),
        value: row.value.clone(),
        ..Default::default()
    };
    key.starts_with(PREFIX).then_some(Operation {
        client: u64::MAX,
        request: Request::Put(put),
        called: 0,
        returned: u64::MAX,
        outcome: Outcome::Unknown,
    })
}

/// A large unique value.
fn value(padding: &[u8]) -> Bytes {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    [number.to_string().as_bytes(), padding].concat().into()
}

/// Writes the same keys again and again, in addition to the writes of the clients.
async fn write(cluster: &Cluster, member: usize, keys: usize, padding: &[u8]) -> Result<()> {
    let client = cluster.client(member).await?;
    let mut writes = 0;
    while writes < WRITES {
        let key = [PREFIX, (writes % keys).to_string().as_bytes()].concat();
        // Another leader may be elected meanwhile.
        match client.put(key, value(padding)).await {
            Ok(_) => writes += 1,
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
    Ok(())
}

/// Waits until a member has been given a copy.
async fn received(cluster: &Cluster, member: usize) -> Result<()> {
    let copies = poll(PATIENCE, async || {
        let copies = cluster.metric(member, RECEIVED).await.ok()?;
        (copies > 0.0).then_some(())
    });
    copies
        .await
        .with_context(|| format!("member {member} has received no snapshot"))?;
    for name in RECEIVER {
        counted(cluster, &[member], name).await?;
    }
    for name in SENDER {
        counted(cluster, &cluster.running(), name).await?;
    }
    Ok(())
}

/// Waits until a metric has increased on one of these members.
async fn counted(cluster: &Cluster, members: &[usize], name: &str) -> Result<()> {
    let counted = poll(PATIENCE, async || {
        for member in members {
            if cluster.metric(*member, name).await.ok()? > 0.0 {
                return Some(());
            }
        }
        None
    });
    counted.await.with_context(|| format!("{name} stays 0"))
}
