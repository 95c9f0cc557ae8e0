//! Tests of the comparison of members. A member whose data differs from the log must be found, and
//! members with equal data must never cause an alarm.

mod change_row;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::member_files::{change_marked_unnoticed, data_file, put_marked};
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, RangeRequest, SnapshotRequest,
    alarm_request::AlarmAction,
};
use tonic::Code;

pub use change_row::change_row;

const VALUES: i64 = 30;
const OFTEN: &str = "--compact-hash-check-time=500ms";

/// Alarms that are on, each with the ID of its member.
type Alarms = BTreeSet<(u64, AlarmType)>;

/// With etcd's check of compactions enabled by name, a value changes in the store of one of three members.
/// When it starts, the alarm names it, and it stops; its next start takes the others' state. The same again
/// with the leader while it runs, which finds out about itself when history is compacted.
///
/// # Errors
/// If another member is named, or none, or if it does not heal.
pub fn minority_is_named(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag(OFTEN);
        let program = program.flag("--feature-gates=CompactHashCheck=true");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        fill(&cluster).await?;
        let follower = cluster.follower().await?;
        let other = cluster.other_than(follower);
        let id = cluster.id(follower).await?;
        change_a_value(&mut cluster, follower).await?;
        is_named_and_heals(&mut cluster, follower, id, other).await?;

        let id = cluster.id(other).await?;
        cluster.move_leader(other).await?;
        change_values_while_running(&cluster, other).await?;
        let revision = cluster.put(other, "last", "true").await?;
        compact(&cluster, other, revision).await?;
        is_named_and_heals(&mut cluster, other, id, follower).await
    })
}

async fn is_named_and_heals(
    cluster: &mut Cluster,
    member: usize,
    id: u64,
    other: usize,
) -> Result<()> {
    let alarms = wait_for_alarms(cluster, other).await?;
    let named = (id, AlarmType::Corrupt);
    ensure!(
        alarms == Alarms::from([named]),
        "{alarms:x?} are raised, not {named:x?}"
    );
    refuses_writes(cluster, other).await?;
    let ended = cluster.wait_end(member).await;
    ended.with_context(|| format!("member {member} goes on although it must recover"))?;
    cluster.restart(member).await?;
    disarm(cluster, other, named).await?;
    cluster.put(member, "after", "all").await?;
    let value = own_value(cluster, member, "key-7").await?;
    ensure!(value == "true", "the healed member says {value:?}");
    Ok(())
}

/// With only two members it is unknown which one is wrong, so the alarm names neither.
///
/// # Errors
/// If one is named, or there is no alarm.
pub fn no_member_is_named_without_majority(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag(OFTEN);
        let mut cluster = Cluster::start(program, folder, 2).await?;
        fill(&cluster).await?;
        let follower = cluster.follower().await?;
        change_a_value(&mut cluster, follower).await?;
        let alarms = wait_for_alarms(&cluster, 0).await?;
        let whole_cluster = Alarms::from([(0, AlarmType::Corrupt)]);
        ensure!(alarms == whole_cluster, "{alarms:x?} are raised");
        let series = "etcd_debugging_server_alarms{alarm_type=\"CORRUPT\",server_id=\"0\"}";
        let counted = cluster.metric(0, series).await?;
        ensure!(counted > 0.0, "the metrics know of no alarm");
        Ok(())
    })
}

/// Values change in the store of a member that runs. The regular comparison finds it, without a
/// start or a compaction.
///
/// # Errors
/// If another member is named, or none.
pub fn found_while_running(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag("--corrupt-check-time=200ms");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        let follower = cluster.follower().await?;
        let id = cluster.id(follower).await?;
        change_values_while_running(&cluster, follower).await?;
        let ended = cluster.wait_end(follower).await;
        ended.context("a member goes on although it must recover")?;
        // The scrub begins after ten seconds. On a slow machine it may come first, and needs no alarm.
        if cluster
            .setup(follower)
            .log()
            .contains("failed to verify the rows")
        {
            return Ok(());
        }
        let alarms = wait_for_alarms(&cluster, cluster.other_than(follower)).await?;
        ensure!(
            alarms == Alarms::from([(id, AlarmType::Corrupt)]),
            "{alarms:x?} are raised, not one for {id:x}"
        );
        Ok(())
    })
}

/// If it is configured so, a member that differs from the others does not even begin to serve.
///
/// # Errors
/// If it does, or does not say why.
pub fn found_before_serving(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag("--feature-gates=InitialCorruptCheck=true");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        fill(&cluster).await?;
        let follower = cluster.follower().await?;
        stop(&mut cluster, follower).await?;
        cluster.restart(follower).await?;
        stop(&mut cluster, follower).await?;
        change_row(&cluster.setup(follower).data_dir(), b"key-7", b"lies")?;
        cluster.spawn(follower)?;
        let ended = cluster.wait_end(follower).await?;
        let log = cluster.setup(follower).log_tail(5);
        ensure!(
            !ended.success() && log.contains("found data inconsistency with peers"),
            "{ended}: {log}"
        );
        Ok(())
    })
}

/// Keys are overwritten while the history is compacted and members stop, crash and start again. No
/// member may cause an alarm, and all must have been compared.
///
/// # Errors
/// If there is an alarm, or there was no comparison.
pub fn no_member_is_accused_in_peace(binary: &Path, length: Duration) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag("--compact-hash-check-time=100ms");
        let program = program.flag("--corrupt-check-time=300ms");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        let end = now() + length;
        let mut round = 0;
        while now() < end {
            round += 1;
            let victim = round % 3;
            let other = cluster.other_than(victim);
            write_and_compact(&cluster, other, round).await?;
            match round % 4 {
                1 => cluster.kill(victim)?,
                3 => stop(&mut cluster, victim).await?,
                _ => continue,
            }
            write_and_compact(&cluster, other, round).await?;
            cluster.restart(victim).await?;
        }
        // On a busy machine there may have been little time between two deaths.
        let compared = poll(PATIENCE, async || {
            let logs = cluster.members().map(|member| cluster.setup(member).log());
            let message = "successfully checked hash on whole cluster";
            let times: usize = logs.map(|log| log.matches(message).count()).sum();
            (times > 3).then_some(())
        });
        compared.await.context("members are hardly ever compared")?;
        let alarms = alarms(&cluster, 0).await?;
        ensure!(alarms.is_empty(), "{alarms:x?} are raised");
        Ok(())
    })
}

async fn write_and_compact(cluster: &Cluster, member: usize, round: usize) -> Result<()> {
    let mut revision = 0;
    for key in 0..40 {
        let key = format!("key-{}", key % 25);
        revision = cluster.put(member, &key, round.to_string()).await?;
    }
    // If the first attempt succeeded without a response, the second one reports that the revision
    // is compacted.
    let _compacted = compact(cluster, member, revision - 7).await;
    Ok(())
}

/// Writes, and returns the revision after which all is written.
async fn fill(cluster: &Cluster) -> Result<i64> {
    let mut revision = 0;
    for value in 0..VALUES {
        revision = cluster.put(0, &format!("key-{value}"), "true").await?;
    }
    Ok(revision)
}

async fn change_a_value(cluster: &mut Cluster, member: usize) -> Result<()> {
    stop(cluster, member).await?;
    change_row(&cluster.setup(member).data_dir(), b"key-7", b"lies")?;
    cluster.restart(member).await
}

async fn change_values_while_running(cluster: &Cluster, member: usize) -> Result<()> {
    let client = cluster.client(member).await?;
    put_marked(&client).await?;
    // A backup begins with a flush of the database.
    drop(client.maintenance().snapshot(SnapshotRequest {}).await?);
    change_marked_unnoticed(&data_file(cluster.setup(member))?)
}

/// Stops a member normally, so that its database contains all changes.
async fn stop(cluster: &mut Cluster, member: usize) -> Result<()> {
    cluster.stop(member).await?;
    let log = cluster.setup(member).log_tail(1);
    ensure!(
        log.contains("closed etcd server"),
        "member {member} did not stop well: {log}"
    );
    Ok(())
}

/// Checks that the alarm stops writes on this member. The accused member may have been the leader,
/// so this may take an election.
async fn refuses_writes(cluster: &Cluster, member: usize) -> Result<()> {
    let refused = poll(PATIENCE, async || {
        let client = cluster.client(member).await.ok()?;
        match client.put("key-1", "more").await {
            Ok(_) => Some(None),
            Err(status) if status.code() == Code::DataLoss => Some(Some(status)),
            Err(_) => None,
        }
    });
    let refused = refused.await.flatten();
    ensure!(
        refused.is_some_and(|status| status.message() == "etcdserver: corrupt cluster"),
        "a write in a corrupt cluster was taken"
    );
    let read = poll(PATIENCE, async || {
        own_value(cluster, member, "key-1").await.ok()
    });
    let read = read.await;
    ensure!(
        read.as_deref() == Some("true"),
        "a read in a corrupt cluster: {read:?}"
    );
    Ok(())
}

/// The value of a key in this member's own store.
async fn own_value(cluster: &Cluster, member: usize, key: &str) -> Result<String> {
    let request = RangeRequest {
        key: key.to_owned().into(),
        serializable: true,
        ..RangeRequest::default()
    };
    let mut kv = cluster.client(member).await?.kv();
    let kvs = kv.range(request).await?.into_inner().kvs;
    let value = kvs.first().context("the key is not there")?.value.to_vec();
    Ok(String::from_utf8(value)?)
}

async fn compact(cluster: &Cluster, member: usize, revision: i64) -> Result<()> {
    let request = CompactionRequest {
        revision,
        physical: false,
    };
    cluster.client(member).await?.kv().compact(request).await?;
    Ok(())
}

/// Returns all active alarms at a member.
async fn alarms(cluster: &Cluster, member: usize) -> Result<Alarms> {
    let mut maintenance = cluster.client(member).await?.maintenance();
    let answer = maintenance.alarm(AlarmRequest::default()).await?;
    let alarms = answer.into_inner().alarms;
    Ok(alarms.iter().map(|a| (a.member_id, a.alarm())).collect())
}

/// Waits until an alarm is on, and returns all that are.
async fn wait_for_alarms(cluster: &Cluster, member: usize) -> Result<Alarms> {
    let raised = poll(PATIENCE, async || {
        let alarms = alarms(cluster, member).await.ok()?;
        (!alarms.is_empty()).then_some(alarms)
    });
    raised.await.context("no alarm was raised")
}

async fn disarm(cluster: &Cluster, member: usize, alarm: (u64, AlarmType)) -> Result<()> {
    let request = AlarmRequest {
        action: AlarmAction::Deactivate as i32,
        member_id: alarm.0,
        alarm: alarm.1 as i32,
    };
    let mut maintenance = cluster.client(member).await?.maintenance();
    maintenance.alarm(request).await?;
    Ok(())
}
