//! Full disks, the quota, and what health reports about them.

use std::fs::File;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::disk::SmallDisk;
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::{Client, Cluster, PATIENCE, Program, pages, run_test};
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp,
    SnapshotRequest, TxnRequest,
};
use tonic::{Code, Status};

/// Values take their full length on disk.
pub(super) fn plain() -> Program {
    Program::new(*crate::FERROD).flag("--backend-compression=false")
}

/// Long values also need adjacent pages.
fn unpacked() -> Program {
    plain().flag("--max-cluster-level=4")
}

/// Puts 100 keys at once.
async fn put_many(
    client: &Client,
    key: impl Fn(usize) -> String,
    bytes: usize,
) -> Result<(), Status> {
    let put = |number| RequestOp {
        request: Some(Op::RequestPut(PutRequest {
            key: key(number).into(),
            value: vec![7; bytes].into(),
            ..PutRequest::default()
        })),
    };
    let txn = TxnRequest {
        success: (0..100).map(put).collect(),
        ..TxnRequest::default()
    };
    client.kv().txn(txn).await.map(drop)
}

pub(super) async fn delete(client: &Client, prefix: &str) -> Result<(), Status> {
    let request = DeleteRangeRequest {
        key: prefix.to_owned().into(),
        range_end: format!("{prefix}~").into(),
        ..DeleteRangeRequest::default()
    };
    client.kv().delete_range(request).await.map(drop)
}

pub(super) async fn compact(cluster: &Cluster, physical: bool) -> Result<()> {
    let revision = cluster
        .status(0)
        .await?
        .header
        .context("a header")?
        .revision;
    let mut kv = cluster.client(0).await?.kv();
    let compacted = kv.compact(CompactionRequest { revision, physical });
    tokio::time::timeout(PATIENCE, compacted)
        .await
        .context("compact")??;
    Ok(())
}

async fn raise_no_space(cluster: &Cluster, member: usize) -> Result<()> {
    let alarm = AlarmRequest {
        action: AlarmAction::Activate as i32,
        member_id: cluster.id(member).await?,
        alarm: AlarmType::Nospace as i32,
    };
    cluster
        .client(member)
        .await?
        .maintenance()
        .alarm(alarm)
        .await?;
    Ok(())
}

pub(super) async fn wait_for_page(
    cluster: &Cluster,
    member: usize,
    path: &str,
    words: &str,
) -> Result<()> {
    let found = poll(PATIENCE, async || {
        let page = pages::get(&cluster.setup(member).endpoint(), path)
            .await
            .ok()?;
        page.text().contains(words).then_some(())
    });
    found
        .await
        .with_context(|| format!("{path} does not say {words:?}"))
}

/// Runs a test with one member on a small disk.
fn on_small_disk(
    program: Program,
    test: impl AsyncFnOnce(&mut Cluster, &SmallDisk) -> Result<()>,
) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(program, folder, 1)?;
        let data_dir = cluster.setup(0).data_dir();
        // The log has room, so that the database is what runs out.
        let wal_dir = format!("--wal-dir={}", folder.join("wal").display());
        cluster.configure(|_, setup| setup.flag(&wal_dir));
        std::fs::create_dir_all(&data_dir)?;
        let disk = SmallDisk::mount(&data_dir, "128m")?;
        cluster.start_all().await?;
        test(&mut cluster, &disk).await
    })
}

#[test]
fn space_that_is_being_freed_raises_no_alarm() -> Result<()> {
    run_test(async |folder| {
        let program = plain()
            .flag("--quota-backend-bytes=4194304")
            .flag("--compaction-batch-limit=1")
            .flag("--compaction-sleep-interval=1h");
        let cluster = Cluster::start(program, folder, 1).await?;
        let client = cluster.client(0).await?;
        for _ in 0..6 {
            put_many(&client, |key| format!("same/{key}"), 8000).await?;
            compact(&cluster, false).await?;
        }
        // The quota still holds for what stays.
        for key in 0..4 {
            if client
                .put(format!("new/{key}"), vec![7; 1_400_000])
                .await
                .is_err()
            {
                return wait_for_page(&cluster, 0, "/health", "ALARM NOSPACE").await;
            }
        }
        anyhow::bail!("the quota does not hold")
    })
}

/// Each of these encrypted values would take two whole pages.
#[test]
fn a_restored_member_and_one_that_joins_it_pack_their_rows() -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(plain(), &folder.join("first"), 1).await?;
        let (client, mut value) = (cluster.client(0).await?, vec![0; 4200]);
        fastrand::Rng::with_seed(1).fill(&mut value);
        for key in 0..300 {
            client.put(key.to_string(), value.clone()).await?;
        }
        let (ferroctl, backup) = (Path::new(*crate::FERROCTL), folder.join("backup.db"));
        let endpoint = format!("--endpoints={}", cluster.setup(0).endpoint());
        tool(
            ferroctl,
            &[&endpoint, "snapshot", "save", &backup.display().to_string()],
        )?;
        let mut restored = Cluster::new(plain(), &folder.join("second"), 1)?;
        restore(ferroctl, &backup, restored.setup(0))?;
        restored.start_all().await?;
        restored.add(0, true).await?;
        restored.restart(1).await?;
        for member in [0, 1] {
            let used = restored.status(member).await?.db_size_in_use;
            ensure!(
                (4200..5250).contains(&(used / 300)),
                "member {member} uses {used} bytes"
            );
        }
        Ok(())
    })
}

#[test]
fn a_slow_backup_gives_way_at_the_quota() -> Result<()> {
    run_test(async |folder| {
        let program = plain().flag("--quota-backend-bytes=33554432");
        let cluster = Cluster::start(program, folder, 1).await?;
        let (client, reader) = (cluster.client(0).await?, cluster.client(0).await?);
        for batch in 0..25 {
            put_many(&client, |key| format!("{batch}/{key}"), 8000).await?;
        }
        let mut unread = reader.maintenance().snapshot(SnapshotRequest {}).await?;
        unread.get_mut().message().await?;
        for _ in 0..25 {
            put_many(&client, |key| format!("0/{key}"), 8000).await?;
            compact(&cluster, false).await?;
        }
        Ok(())
    })
}

/// covers: D-11
#[test]
fn long_rows_do_not_end_a_member_whose_free_pages_are_scattered() -> Result<()> {
    write_long_rows_between_scattered_pages(plain(), |_| Ok(()))?;
    write_long_rows_between_scattered_pages(unpacked(), |_| Ok(()))
}

/// covers: D-11
#[test]
fn a_commit_that_finds_no_reserve_is_written_later() -> Result<()> {
    write_long_rows_between_scattered_pages(unpacked(), |data_dir| {
        // A copy of the file has no blocks behind its end either.
        let file = File::options()
            .write(true)
            .open(data_dir.join("member/db/1/data.mdb"))?;
        Ok(file.set_len(file.metadata()?.len())?)
    })
}

fn write_long_rows_between_scattered_pages(
    program: Program,
    while_stopped: fn(&Path) -> Result<()>,
) -> Result<()> {
    on_small_disk(program, async |cluster, disk| {
        let client = cluster.client(0).await?;
        for batch in 0..180 {
            put_many(&client, |key| format!("{}/{batch}/{key}", key % 2), 3000).await?;
        }
        delete(&client, "0/").await?;
        compact(cluster, true).await?;
        cluster.stop(0).await?;
        while_stopped(&cluster.setup(0).data_dir())?;
        disk.fill()?;
        cluster.restart(0).await?;
        let client = cluster.client(0).await?;
        let mut written = 0;
        while client
            .put(format!("long/{written}"), vec![7; 200_000])
            .await
            .is_ok()
        {
            written += 1;
        }
        wait_for_page(cluster, 0, "/health", "the disk is full").await?;
        cluster.kill(0)?;
        cluster.restart(0).await?;
        disk.empty()?;
        cluster.wait_writable().await?;
        compact(cluster, true).await?;
        for key in 0..written {
            ensure!(
                cluster.get(0, &format!("long/{key}")).await?.is_some(),
                "{key} is lost"
            );
        }
        Ok(())
    })
}

/// covers: D-11
#[test]
fn a_delete_that_would_block_a_full_disk_is_refused_and_works_in_parts() -> Result<()> {
    on_small_disk(plain(), async |cluster, disk| {
        let client = cluster.client(0).await?;
        for batch in 0..200 {
            put_many(&client, |key| format!("junk/{batch:03}/{key:0900}"), 1).await?;
        }
        compact(cluster, true).await?;
        disk.fill()?;
        let refusal = delete(&client, "junk/")
            .await
            .err()
            .context("it cannot fit")?;
        ensure!(refusal.code() == Code::ResourceExhausted, "{refusal}");
        ensure!(
            refusal.message().contains("delete fewer keys at a time"),
            "{refusal}"
        );
        for part in 0..20 {
            delete(&client, &format!("junk/{part:02}")).await?;
            compact(cluster, true).await?;
        }
        cluster.wait_writable().await
    })
}

#[test]
fn an_alarm_shows_everywhere_after_a_restart() -> Result<()> {
    run_test(async |folder| {
        const REASON: &str = "alarm NOSPACE is raised";
        let mut cluster = Cluster::start(plain(), folder, 1).await?;
        raise_no_space(&cluster, 0).await?;
        cluster.stop(0).await?;
        cluster.restart(0).await?;
        let ferroctl = Path::new(*crate::FERROCTL);
        let endpoints = format!("--endpoints={}", cluster.setup(0).endpoint());
        let gauges = async || -> Result<[f64; 2]> {
            let alarms = cluster.metric(0, "etcd_debugging_server_alarms").await?;
            Ok([
                alarms,
                cluster.metric(0, "ferrod_server_writes_refused").await?,
            ])
        };
        wait_for_page(&cluster, 0, "/dashboard/members", REASON).await?;
        ensure!(gauges().await? == [1.0; 2]);
        let top = tool(ferroctl, &[&endpoints, "top"])?;
        ensure!(
            top.lines()
                .next()
                .is_some_and(|first| first.contains(REASON)),
            "{top}"
        );
        tool(ferroctl, &[&endpoints, "alarm", "disarm"])?;
        ensure!(gauges().await? == [0.0; 2]);
        Ok(())
    })
}

#[test]
fn the_alarm_of_a_removed_member_ends() -> Result<()> {
    run_test(async |folder| {
        let program = plain().flag("--strict-reconfig-check=false");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        let (leader, follower) = (cluster.leader().await?, cluster.follower().await?);
        raise_no_space(&cluster, follower).await?;
        let _removed = cluster.remove(follower, leader).await?;
        cluster.wait_writable().await
    })
}
