//! Members that cannot serve send their clients on, and all others serve.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use ferrod_client::Config;
use ferrod_harness::disk::{PausingDisk, SmallDisk};
use ferrod_harness::programs::tool;
use ferrod_harness::{Cluster, PATIENCE, Program, pages, run_test};
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, RangeRequest, WatchCreateRequest, WatchResponse,
};
use ferrod_proto::internal::UNSENT;
use futures_util::future::try_join_all;
use tokio::time::timeout;
use tonic::Streaming;

use super::space::{compact, delete, plain, wait_for_page};

const SICK: usize = 2;

/// The first one leads.
async fn three_on_small_disks(
    program: Program,
    folder: &Path,
) -> Result<(Cluster, Vec<SmallDisk>)> {
    let mut cluster = Cluster::new(program, folder, 3)?;
    let disks = cluster.members().map(|member| {
        std::fs::create_dir_all(cluster.setup(member).data_dir())?;
        SmallDisk::mount(&cluster.setup(member).data_dir(), "400m")
    });
    let disks = disks.collect::<Result<_>>()?;
    cluster.start_all().await?;
    cluster.move_leader(0).await?;
    Ok((cluster, disks))
}

async fn put_mebibytes(cluster: &Cluster, count: usize) -> Result<()> {
    let client = cluster.client(0).await?;
    for _ in 0..count {
        client.put("large", vec![7; 1 << 20]).await?;
    }
    Ok(())
}

async fn watch(cluster: &Cluster, member: usize) -> Result<Streaming<WatchResponse>> {
    let request = WatchCreateRequest {
        key: "watched".into(),
        ..WatchCreateRequest::default()
    };
    let mut events = cluster.client(member).await?.start_watch(request).await?;
    events.message().await?;
    Ok(events)
}

async fn check_ends(mut events: Streaming<WatchResponse>) -> Result<()> {
    let end = timeout(PATIENCE, events.message())
        .await
        .context("the watch is silent")?;
    ensure!(end.is_err_and(|status| status.message() == UNSENT));
    Ok(())
}

fn save_backup(cluster: &Cluster, folder: &Path) -> Result<()> {
    let (url, file) = (cluster.setup(SICK).endpoint(), folder.join("backup.db"));
    let args = [
        "--endpoints",
        &url,
        "snapshot",
        "save",
        &file.to_string_lossy(),
    ];
    tool(crate::FERROCTL.as_ref(), &args).map(drop)
}

/// A client with all endpoints loses no write, and an operator gets a backup.
async fn check_sends_on(cluster: &Cluster, folder: &Path) -> Result<()> {
    let endpoints = cluster
        .members()
        .map(|member| cluster.setup(member).endpoint());
    let client = ferrod_client::Client::connect(Config::new(endpoints)).await?;
    delete(&cluster.client(0).await?, "counted").await?;
    for _ in 0..20 {
        try_join_all((0..10).map(|_| client.put("counted", ""))).await?;
    }
    ensure!(
        cluster
            .client(0)
            .await?
            .get("counted")
            .await?
            .context("no key")?
            .version
            == 200
    );
    save_backup(cluster, folder)?;
    let url = cluster.setup(SICK).endpoint();
    for (path, status) in [
        ("/readyz", 503),
        ("/livez", 200),
        ("/health?serializable=true", 200),
    ] {
        ensure!(pages::get(&url, path).await?.status == status, "{path}");
    }
    Ok(())
}

/// covers: D-11
#[test]
fn a_full_follower_serves_until_it_is_left_behind() -> Result<()> {
    run_test(async |folder| {
        let (mut cluster, disks) = three_on_small_disks(plain(), folder).await?;
        let events = watch(&cluster, SICK).await?;
        save_backup(&cluster, folder)?;
        disks[SICK].fill()?;
        wait_for_page(&cluster, SICK, "/health", "the disk is full").await?;
        cluster.put(SICK, "key", "value").await?;
        put_mebibytes(&cluster, 20).await?;
        check_ends(events).await?;
        check_sends_on(&cluster, folder).await?;
        cluster.kill(SICK)?;
        cluster.spawn(SICK)?;
        wait_for_page(&cluster, SICK, "/livez", "ok").await?;
        check_sends_on(&cluster, folder).await?;
        disks[SICK].empty()?;
        wait_for_page(&cluster, SICK, "/health", "true").await?;
        cluster.put(SICK, "key", "value").await.map(drop)
    })
}

#[test]
fn a_full_follower_keeps_room_for_the_way_out() -> Result<()> {
    run_test(async |folder| {
        let (cluster, disks) = three_on_small_disks(plain(), folder).await?;
        // By then the log has segments of the full size.
        put_mebibytes(&cluster, 70).await?;
        disks[SICK].fill()?;
        wait_for_page(&cluster, SICK, "/health", "the disk is full").await?;
        let (client, mut noise) = (cluster.client(SICK).await?, vec![0; 256 << 10]);
        fastrand::fill(&mut noise);
        while client.put("large", noise.clone()).await.is_ok() {}
        ensure!(cluster.get(SICK, "large").await?.is_some());
        delete(&cluster.client(0).await?, "large").await?;
        compact(&cluster, true).await?;
        cluster.wait_writable().await
    })
}

#[test]
fn a_call_that_demands_a_leader_waits_for_the_election() -> Result<()> {
    run_test(async |folder| {
        let mut cluster =
            Cluster::start(plain().flag("--election-timeout=5000"), folder, 3).await?;
        cluster.move_leader(0).await?;
        let mut kv = cluster.client(1).await?.kv();
        cluster.process(2)?.pause()?;
        cluster.kill(0)?;
        wait_for_page(&cluster, 1, "/metrics", "etcd_server_has_leader 0").await?;
        let mut request = tonic::Request::new(RangeRequest {
            key: "key".into(),
            serializable: true,
            ..RangeRequest::default()
        });
        request.metadata_mut().insert("hasleader", "true".parse()?);
        let resume = async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            cluster.process(2)?.resume()
        };
        let (read, resumed) = tokio::join!(kv.range(request), resume);
        read?;
        resumed
    })
}

#[test]
fn a_follower_whose_disk_stalls_sends_its_clients_on() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(plain(), folder, 3)?;
        let (disk, program) = PausingDisk::under(plain(), folder)?;
        cluster.configure_one(SICK, |setup| setup.program(program.clone()));
        cluster.start_all().await?;
        cluster.move_leader(0).await?;
        let events = watch(&cluster, SICK).await?;
        disk.pause()?;
        put_mebibytes(&cluster, 2).await?;
        check_ends(events).await?;
        drop(disk);
        wait_for_page(&cluster, SICK, "/health", "true").await
    })
}

#[test]
fn a_member_that_restarts_without_a_leader_sends_its_clients_on() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(
            plain()
                .peers_over_tls()
                .flag("--peer-auto-tls")
                .flag("--tls-min-version=TLS1.3"),
            folder,
            3,
        )
        .await?;
        cluster.stop(SICK).await?;
        cluster.configure_one(SICK, |setup| {
            setup
                .flag("--tls-min-version=TLS1.2")
                .flag("--tls-max-version=TLS1.2")
        });
        cluster.spawn(SICK)?;
        cluster.wait_for_log(SICK, "found no leader").await?;
        check_sends_on(&cluster, folder).await
    })
}

#[test]
fn the_log_for_an_absent_member_does_not_fill_the_disk() -> Result<()> {
    run_test(async |folder| {
        let (mut cluster, _disks) = three_on_small_disks(plain(), folder).await?;
        cluster.stop(SICK).await?;
        for _ in 0..45 {
            put_mebibytes(&cluster, 10).await?;
            compact(&cluster, true).await?;
        }
        cluster.restart(SICK).await
    })
}

/// covers: D-11
#[test]
fn a_leader_with_room_stops_while_full_followers_can_still_compact() -> Result<()> {
    run_test(async |folder| {
        let (cluster, disks) = three_on_small_disks(plain(), folder).await?;
        // By then the log has segments of the full size.
        put_mebibytes(&cluster, 70).await?;
        disks[1..].iter().try_for_each(SmallDisk::fill)?;
        let refusal = put_mebibytes(&cluster, 30)
            .await
            .err()
            .context("it writes on")?;
        ensure!(
            format!("{refusal:#}").contains("database space exceeded"),
            "{refusal:#}"
        );
        wait_for_page(&cluster, 0, "/health", "full on other members").await?;
        delete(&cluster.client(1).await?, "large").await?;
        compact(&cluster, true).await?;
        cluster.wait_writable().await
    })
}

#[test]
fn a_replacement_is_ready_when_it_votes_and_a_spare_serves() -> Result<()> {
    run_test(async |folder| {
        const SPARE: usize = 3;
        let mut cluster = Cluster::new(plain(), folder, 4)?;
        cluster.init(3, &[]).await?;
        cluster.wipe(SICK)?;
        cluster.restart(SICK).await?;
        ensure!(
            !cluster.status(SICK).await?.is_learner,
            "it is ready without a vote"
        );

        cluster.distribute(&cluster.members_file(3, 0..4))?;
        cluster.restart(SPARE).await?;
        let mut events = watch(&cluster, SPARE).await?;
        cluster.put(SPARE, "watched", "value").await?;
        ensure!(
            events.message().await?.is_some() && cluster.get(SPARE, "watched").await?.is_some()
        );
        ensure!(cluster.status(SPARE).await?.is_learner);
        (0..3).try_for_each(|voter| cluster.process(voter)?.pause())?;
        wait_for_page(&cluster, SPARE, "/metrics", "etcd_server_has_leader 0").await
    })
}

#[test]
fn deletes_return_more_values_than_the_budget_holds() -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(plain().with_memory(256 << 20), folder, 1).await?;
        let client = cluster.client(0).await?;
        for key in 0..150 {
            client.put(key.to_string(), vec![7; 1 << 20]).await?;
        }
        let take = async |key: u32| {
            let request = DeleteRangeRequest {
                key: key.to_string().into(),
                prev_kv: true,
                ..DeleteRangeRequest::default()
            };
            anyhow::Ok(
                client
                    .kv()
                    .delete_range(request)
                    .await?
                    .into_inner()
                    .prev_kvs
                    .len(),
            )
        };
        ensure!(try_join_all((0..150).map(take)).await? == [1; 150]);
        Ok(())
    })
}
