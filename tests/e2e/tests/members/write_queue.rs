//! Writes that exceed the window: who goes first, who is refused, and that all room returns.
//!
//! A paused disk or a paused majority keeps the window full, and the metrics tell when a request has
//! reached the queue or the log.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Cluster, PATIENCE, Program, pages, run_test};
use ferrod_proto::etcdserverpb::kv_client::KvClient;
use ferrod_proto::etcdserverpb::{AlarmRequest, CompactionRequest, LeaseGrantRequest, PutRequest};
use ferrod_proto::v3lockpb::LockRequest;
use ferrod_proto::v3lockpb::lock_client::LockClient;
use serde_json::Value;
use tokio::task::{JoinHandle, JoinSet};
use tonic::{Code, IntoRequest, Request, Status};

const QUEUED: &str = "ferrod_queue_requests";
const PROPOSED: &str = "etcd_server_proposals_pending";
const REFUSED: &str = r#"ferrod_refused_total{reason="queue_full"}"#;
/// Makes the server's timeout for requests longer than any test.
const PATIENT: &str = "--election-timeout=50000";

/// With 1, each write is larger than the window, and goes alone.
fn with_window(bytes: u64) -> Program {
    Program::new(*super::FERROD).flag(format!("--max-inflight-write-bytes={bytes}"))
}

/// A client of one member.
struct Scene {
    cluster: Cluster,
    member: usize,
    client: Client,
}

type RunningPut = JoinHandle<Result<i64, Status>>;

impl Scene {
    async fn alone(program: Program, folder: &Path) -> Result<Scene> {
        let mut cluster = Cluster::new(program, folder, 1)?;
        cluster.configure(|_, setup| setup.with_failpoints());
        cluster.start_all().await?;
        // Otherwise that entry may be the one that meets a paused disk.
        cluster.wait_for_version(0).await?;
        Scene::at(cluster, 0).await
    }

    async fn at(cluster: Cluster, member: usize) -> Result<Scene> {
        let client = cluster.client(member).await?;
        Ok(Scene {
            cluster,
            member,
            client,
        })
    }

    async fn set_disk(&self, terms: &str) -> Result<()> {
        self.cluster
            .setup(self.member)
            .set_failpoint("walBeforeSync", terms)
            .await
    }

    /// Pauses the disk with a write in the window.
    async fn block(&self, request: impl IntoRequest<PutRequest>) -> Result<RunningPut> {
        self.set_disk("pause").await?;
        self.send_until(PROPOSED, request).await
    }

    /// The task returns the revision.
    fn send(&self, request: impl IntoRequest<PutRequest>) -> RunningPut {
        let (mut kv, request) = (self.client.kv(), request.into_request());
        tokio::spawn(
            async move { Ok(kv.put(request).await?.into_inner().header.unwrap().revision) },
        )
    }

    /// Sends a put, and waits until it counts in this metric.
    async fn send_until(
        &self,
        name: &str,
        request: impl IntoRequest<PutRequest>,
    ) -> Result<RunningPut> {
        let before = self.metric(name).await?;
        let running = self.send(request);
        self.wait_for(name, |count| count > before).await?;
        Ok(running)
    }

    async fn metric(&self, name: &str) -> Result<u64> {
        Ok(self.cluster.metric(self.member, name).await? as u64)
    }

    async fn wait_for(&self, name: &str, is_right: impl Fn(u64) -> bool) -> Result<()> {
        let probe = async || is_right(self.metric(name).await.ok()?).then_some(());
        poll(PATIENCE, probe).await.context(name.to_owned())
    }

    async fn grant(&self, id: i64) -> Result<()> {
        self.client
            .lease()
            .lease_grant(LeaseGrantRequest { id, ttl: 600 })
            .await?;
        Ok(())
    }
}

fn put(key: &str, bytes: usize) -> PutRequest {
    PutRequest {
        key: key.to_owned().into(),
        value: vec![7; bytes].into(),
        ..PutRequest::default()
    }
}

fn within(seconds: u64, request: PutRequest) -> Request<PutRequest> {
    let mut request = Request::new(request);
    request.set_timeout(Duration::from_secs(seconds));
    request
}

async fn revisions(puts: Vec<RunningPut>) -> Result<Vec<i64>> {
    let mut revisions = Vec::new();
    for put in puts {
        revisions.push(put.await??);
    }
    Ok(revisions)
}

#[test]
fn another_prefix_and_a_grant_pass_a_flood_which_keeps_its_order() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(with_window(1).flag(PATIENT), folder).await?;
        let mut flood = vec![scene.block(put("flood", 0)).await?];
        for _ in 0..8 {
            flood.push(scene.send_until(QUEUED, put("flood", 0)).await?);
        }
        let polite = scene.send_until(QUEUED, put("polite/a", 0)).await?;
        let (mut leases, request) = (scene.client.lease(), LeaseGrantRequest { id: 1, ttl: 60 });
        let grant = tokio::spawn(async move { leases.lease_grant(request).await });
        scene.wait_for(QUEUED, |count| count == 10).await?;
        scene.set_disk("off").await?;

        let flood = revisions(flood).await?;
        ensure!(flood.is_sorted() && polite.await?? < flood[2], "{flood:?}");
        ensure!(grant.await??.into_inner().header.unwrap().revision < flood[8]);
        ensure!(scene.metric("ferrod_queue_wait_seconds_count").await? == 10);
        Ok(())
    })
}

#[test]
fn more_prefixes_win_nothing_against_another_user() -> Result<()> {
    run_test(async |folder| {
        let program = with_window(1).flag(PATIENT).flag("--bcrypt-cost=4");
        let scene = Scene::alone(program, folder).await?;
        let admin = Admin::enable(scene.client.clone()).await?;
        admin.add_user("app").await?;
        admin.grant_role("app", "root").await?;
        let root = log_in(&scene.client, "root").await?;
        let app = log_in(&scene.client, "app").await?;
        let put_by = |token: &str, prefix: u8| {
            let mut request = Request::new(put(&format!("{prefix}/a"), 0));
            request
                .metadata_mut()
                .insert("token", token.parse().unwrap());
            request
        };
        let mut flood = vec![scene.block(put_by(&root, 0)).await?];
        for prefix in 1..6 {
            flood.push(scene.send_until(QUEUED, put_by(&root, prefix)).await?);
        }
        let polite = scene.send_until(QUEUED, put_by(&app, 5)).await?;
        scene.set_disk("off").await?;
        ensure!(polite.await?? < revisions(flood).await?[2]);
        Ok(())
    })
}

#[test]
fn a_small_write_a_compaction_and_an_alarm_do_not_wait_for_a_full_window() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(Program::new(*super::FERROD).flag(PATIENT), folder).await?;
        scene.set_disk("pause").await?;
        let mut puts = Vec::from([(); 5].map(|()| scene.send(put("flood/a", 1 << 20))));
        scene.wait_for(QUEUED, |count| count == 1).await?;
        puts.push(scene.send_until(PROPOSED, put("polite/a", 100)).await?);

        // These are more than the reserve would take.
        let mut others = JoinSet::new();
        for _ in 0..40 {
            let (mut kv, mut maintenance) = (scene.client.kv(), scene.client.maintenance());
            others.spawn(async move { drop(kv.compact(CompactionRequest::default()).await) });
            others.spawn(async move { drop(maintenance.alarm(AlarmRequest::default()).await) });
        }
        scene.wait_for(PROPOSED, |count| count >= 85).await?;
        ensure!(scene.metric(QUEUED).await? == 1);
        scene.set_disk("off").await?;
        revisions(puts).await.map(drop)
    })
}

#[test]
fn nothing_waits_without_a_limit() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(with_window(0).flag(PATIENT), folder).await?;
        scene.set_disk("pause").await?;
        let _puts = [(); 6].map(|()| scene.send(put("a", 1 << 20)));
        scene.wait_for(PROPOSED, |count| count >= 6).await
    })
}

#[test]
fn a_write_that_times_out_or_is_cancelled_in_the_queue_is_never_applied() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(with_window(1).flag(PATIENT), folder).await?;
        // Its caller leaves, but it stays in the log, and keeps its room.
        ensure!(
            scene
                .block(within(1, put("first", 0)))
                .await?
                .await?
                .is_err()
        );
        scene.send_until(QUEUED, put("cancelled", 0)).await?.abort();
        scene.wait_for(QUEUED, |count| count == 0).await?;
        let late = scene.send(within(3, put("short/a", 0))).await?.unwrap_err();
        ensure!(late.code() != Code::ResourceExhausted, "{late}");
        scene.wait_for(QUEUED, |count| count == 0).await?;
        let last = scene.send_until(QUEUED, put("last", 0)).await?;
        scene.set_disk("off").await?;
        ensure!(last.await?? == 3 && scene.client.get("first").await?.is_some());
        Ok(())
    })
}

#[test]
fn each_protocol_times_out_in_the_queue() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(with_window(1), folder).await?;
        scene.grant(1).await?;
        let _first = scene.block(put("first", 0)).await?;
        let mut asking = JoinSet::new();
        for (method, path, body) in [
            ("POST", "/v3/kv/put", r#"{"key":"YQ=="}"#),
            ("POST", "/v3/kv/deleterange", r#"{"key":"Zmlyc3Q="}"#),
            ("POST", "/v3/lease/revoke", r#"{"ID":1}"#),
            ("POST", "/v3/lock/lock", r#"{"name":"YQ==","lease":1}"#),
            (
                "POST",
                "/v3/election/campaign",
                r#"{"name":"Yg==","lease":1}"#,
            ),
            ("PUT", "/kv/a", "value"),
            ("PUT", "/v2/keys/a?value=b", ""),
            ("PUT", "/v2/keys/b?value=b&ttl=60", ""),
        ] {
            let url = scene.cluster.setup(0).endpoint();
            asking.spawn(async move {
                let page = pages::ask(&url, method, path, body.as_bytes()).await?;
                let (status, text) = (page.status, page.text());
                ensure!(
                    status >= 500 && text.contains("request timed out"),
                    "{path}: {status} {text}"
                );
                Ok(())
            });
        }
        asking
            .join_all()
            .await
            .into_iter()
            .collect::<Result<()>>()?;
        scene.set_disk("off").await?;
        ensure!(scene.client.put("last", "").await? == 3);
        ensure!(
            scene
                .metric(r#"ferrod_refused_total{reason="deadline"}"#)
                .await?
                == 8
        );
        Ok(())
    })
}

#[test]
fn a_full_queue_counts_http_bodies_and_refuses_the_largest_flow() -> Result<()> {
    run_test(async |folder| {
        // The queues get 128 MiB, which is less than these values with their bodies.
        let limit = ["prlimit".to_owned(), format!("--data={}", 640 << 20)];
        let program = with_window(1)
            .flag(PATIENT)
            .launcher(limit.map(Into::into).into());
        let scene = Scene::alone(program, folder).await?;
        let _first = scene.block(put("first", 0)).await?;
        let mut flood = JoinSet::new();
        for _ in 0..72 {
            let url = scene.cluster.setup(0).endpoint();
            flood.spawn(
                async move { pages::ask(&url, "PUT", "/kv/flood/a", &vec![7; 1 << 20]).await },
            );
        }
        scene.wait_for(REFUSED, |count| count == 9).await?;
        let polite = [(); 2].map(|()| scene.send(put("polite/a", 1 << 20)));
        scene.wait_for(REFUSED, |count| count == 10).await?;
        scene.set_disk("off").await?;

        revisions(polite.into()).await?;
        let pages = flood.join_all().await.into_iter().flatten();
        ensure!(pages.filter(|page| page.status == 429).count() == 10);
        ensure!(
            scene
                .client
                .get("/flood/a")
                .await?
                .context("no key")?
                .version
                == 62
        );

        let line = r#""client":"127.0.0.1","prefix":"/flood/","refused":"#;
        scene.cluster.wait_for_log(0, line).await?;
        let url = scene.cluster.setup(0).endpoint();
        let args = [
            "--endpoints",
            &url,
            "usage",
            "--callers",
            "/flood/",
            "-w=json",
        ];
        let rows: Value = serde_json::from_str(&tool(Path::new(*super::FERROCTL), &args)?)?;
        ensure!(rows[0]["refused"] == 10 && rows[0]["queued_microseconds"].as_u64() > Some(0));
        let page: Value = serde_json::from_slice(&pages::get(&url, "/usage").await?.body)?;
        ensure!(
            page["callers"].as_array().unwrap().contains(&rows[0]),
            "{page}"
        );
        let top = tool(Path::new(*super::FERROCTL), &["--endpoints", &url, "top"])?;
        ensure!(top.contains("QUEUED REFUSED/S"), "{top}");
        let report = pages::get(&url, "/dashboard/members").await?.text();
        ensure!(report.contains(r#""refused":[["#) && report.contains(r#""queued":[["#));
        Ok(())
    })
}

#[test]
fn the_key_of_a_cancelled_lock_is_removed_without_a_turn() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(with_window(1).flag(PATIENT), folder).await?;
        let lock = async |lease| {
            scene.grant(lease).await?;
            let (mut locks, name) = (LockClient::new(scene.client.channel()), "lock".into());
            anyhow::Ok(tokio::spawn(async move {
                locks.lock(LockRequest { name, lease }).await
            }))
        };
        lock(1).await?.await??;
        let second = lock(2).await?;
        let key = async || scene.client.get("lock/2").await.unwrap();
        poll(PATIENCE, key).await.context("no key")?;
        let _first = scene.block(put("first", 0)).await?;
        second.abort();
        scene.wait_for(PROPOSED, |count| count >= 2).await?;
        ensure!(scene.metric(QUEUED).await? == 0);
        scene.set_disk("off").await?;
        let is_gone = async || key().await.is_none().then_some(());
        poll(PATIENCE, is_gone).await.context("the key stays")
    })
}

#[test]
fn queued_writes_outlast_a_leader_that_dies_with_a_full_window() -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(with_window(1), folder, 3).await?;
        let leader = cluster.leader().await?;
        let follower = cluster.other_than(leader);
        let third = cluster.other_than(follower);
        let mut scene = Scene::at(cluster, follower).await?;
        for member in [leader, third] {
            scene.cluster.process(member)?.pause()?;
        }
        // It is withdrawn and lost, and nothing reports that.
        scene.send_until(PROPOSED, put("lost", 0)).await?.abort();
        scene.cluster.kill(leader)?;
        scene
            .wait_for("etcd_server_has_leader", |has| has == 0)
            .await?;

        // A refusal would keep a client from trying another member.
        let late = scene.send(within(1, put("late", 0))).await?.unwrap_err();
        ensure!(scene.metric(REFUSED).await? == 0, "{late}");
        scene.wait_for(QUEUED, |count| count == 0).await?;
        let puts = [(); 3].map(|()| scene.send(put("a", 0)));
        scene.wait_for(QUEUED, |count| count == 3).await?;
        scene.cluster.process(third)?.resume()?;
        revisions(puts.into()).await?;
        ensure!(scene.client.get("late").await?.is_none());
        Ok(())
    })
}

#[test]
fn the_backlog_has_room_for_the_windows_of_all_members() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::new(*super::FERROD), folder, 3)?;
        cluster.configure(|_, setup| setup.with_failpoints());
        cluster.start_all().await?;
        let leader = cluster.leader().await?;
        let (client, slow) = (cluster.client(leader).await?, cluster.other_than(leader));
        cluster
            .setup(slow)
            .set_failpoint("raftBeforeApply", "pause")
            .await?;
        for _ in 0..20 {
            let put = |mut kv: KvClient<_>| async move { kv.put(put("a", 0)).await };
            let puts: JoinSet<_> = (0..256).map(|_| put(client.kv())).collect();
            ensure!(puts.join_all().await.iter().all(Result::is_ok));
        }
        let scene = Scene::at(cluster, slow).await?;
        scene
            .wait_for("etcd_server_proposals_committed_total", |index| {
                index > 20 * 256
            })
            .await?;
        scene.send_until(PROPOSED, put("b", 0)).await.map(drop)
    })
}

#[test]
fn a_write_larger_than_the_window_needs_no_empty_one() -> Result<()> {
    run_test(async |folder| {
        let scene = Scene::alone(with_window(100_000).flag(PATIENT), folder).await?;
        let _light = scene.block(put("light", 0)).await?;
        scene
            .send_until(PROPOSED, put("large", 200_000))
            .await
            .map(drop)
    })
}
