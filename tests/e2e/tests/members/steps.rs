//! Work that a member divides, or does not wait for.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Client, Cluster, Program, run_test};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest,
    LeaseTimeToLiveRequest, PutRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
};

use crate::FERROD;

const TTL: i64 = 600;

async fn grant(client: &Client, id: i64) -> Result<()> {
    client
        .lease()
        .lease_grant(LeaseGrantRequest { id, ttl: TTL })
        .await?;
    Ok(())
}

async fn renew(client: Client, id: i64) -> Result<i64> {
    let request = tokio_stream::once(LeaseKeepAliveRequest { id });
    let mut answers = client.lease().lease_keep_alive(request).await?.into_inner();
    Ok(answers.message().await?.context("no answer")?.ttl)
}

/// The leader applies nothing, while a follower acknowledges a revocation and a grant.
///
/// covers: P-L-04
#[test]
fn a_renewal_waits_only_for_the_entries_of_its_lease() {
    let [kept, revoked, granted, unknown] = [1, 2, 3, 4];
    run_test(async |folder| {
        let program = Program::new(*FERROD).flag("--election-timeout=3000");
        let mut cluster = Cluster::new(program, folder, 3)?;
        cluster.configure(|_, setup| setup.with_failpoints());
        cluster.start_all().await?;
        let leads = cluster.leader().await?;
        let (leader, follower) = (
            cluster.client(leads).await?,
            cluster.client(cluster.other_than(leads)).await?,
        );
        grant(&leader, kept).await?;
        grant(&leader, revoked).await?;

        cluster
            .setup(leads)
            .set_failpoint("raftBeforeApply", "pause")
            .await?;
        follower
            .lease()
            .lease_revoke(LeaseRevokeRequest { id: revoked })
            .await?;
        grant(&follower, granted).await?;
        let waiting = [&leader, &follower]
            .map(|client| [revoked, granted].map(|id| tokio::spawn(renew(client.clone(), id))));
        for client in [&leader, &follower].repeat(5) {
            ensure!(renew(client.clone(), kept).await? == TTL);
            ensure!(renew(client.clone(), unknown).await? == 0);
        }
        ensure!(!waiting.iter().flatten().any(|task| task.is_finished()));
        cluster
            .setup(leads)
            .set_failpoint("raftBeforeApply", "off")
            .await?;
        for [of_revoked, of_granted] in waiting {
            ensure!((of_revoked.await??, of_granted.await??) == (0, TTL));
        }
        Ok(())
    })
    .unwrap();
}

/// Each of these responses is made on another thread.
///
/// covers: P-W-04, P-W-09
#[test]
fn long_responses_are_whole() {
    const KEYS: usize = 10_000;
    run_test(async |folder| {
        // The timeout of requests follows that of elections.
        let program = Program::new(*FERROD).flag("--election-timeout=10000");
        let cluster = Cluster::start(program.flag("--max-txn-ops=10000"), folder, 1).await?;
        let client = cluster.client(0).await?;
        grant(&client, 1).await?;
        let put = |number| RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key: format!("a{number:05}").into(),
                value: "value".into(),
                lease: 1,
                ..PutRequest::default()
            })),
        };
        // In a debug build, one transaction with all keys would take much of its timeout.
        for first in (0..KEYS).step_by(KEYS / 10) {
            let success = (first..first + KEYS / 10).map(put).collect();
            client
                .kv()
                .txn(TxnRequest {
                    success,
                    ..TxnRequest::default()
                })
                .await?;
        }
        let of_lease = client
            .lease()
            .lease_time_to_live(LeaseTimeToLiveRequest { id: 1, keys: true })
            .await?;
        ensure!(of_lease.get_ref().keys.len() == KEYS);

        let watch = async |start_revision| {
            let create = WatchCreateRequest {
                key: "a".into(),
                range_end: "b".into(),
                prev_kv: true,
                start_revision,
                ..WatchCreateRequest::default()
            };
            let request_union = Some(RequestUnion::CreateRequest(create));
            let mut responses = client
                .watch()
                .watch(tokio_stream::once(WatchRequest { request_union }))
                .await?
                .into_inner();
            ensure!(
                responses
                    .message()
                    .await?
                    .is_some_and(|first| first.created)
            );
            Ok(responses)
        };
        let live = watch(0).await?;
        let delete = DeleteRangeRequest {
            key: "a".into(),
            range_end: "b".into(),
            prev_kv: true,
        };
        let deleted = client
            .kv()
            .delete_range(delete)
            .await?
            .into_inner()
            .prev_kvs;
        ensure!(deleted.len() == KEYS);
        for mut responses in [live, watch(12).await?] {
            let events = responses.message().await?.context("no events")?.events;
            ensure!(events.iter().flat_map(|event| &event.prev_kv).eq(&deleted));
        }
        Ok(())
    })
    .unwrap();
}

#[test]
fn the_metrics_show_a_long_step() {
    const SLEEP: Duration = Duration::from_millis(200);
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::new(*FERROD), folder, 1)?;
        cluster.configure(|_, setup| setup.with_failpoints());
        cluster.start_all().await?;
        let sleep = format!("sleep({})", SLEEP.as_millis());
        cluster
            .setup(0)
            .set_failpoint("beforeSendWatchResponse", &sleep)
            .await?;
        let request_union = Some(RequestUnion::CreateRequest(WatchCreateRequest::default()));
        let client = cluster.client(0).await?;
        let mut responses = client
            .watch()
            .watch(tokio_stream::once(WatchRequest { request_union }))
            .await?
            .into_inner();
        responses.message().await?;
        // After another call on the same thread, that step has surely ended.
        client.get("key").await?;
        let longest = cluster
            .metric(0, "ferrod_server_longest_step_seconds")
            .await?;
        ensure!(longest >= SLEEP.as_secs_f64(), "{longest}");
        Ok(())
    })
    .unwrap();
}
