//! Clients of `/v2` and `/kv` cannot compact, and write more than the quota.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::users::{Admin, FORM_OF_ANN};
use ferrod_harness::{Client, Cluster, Program, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DefragmentRequest, RangeRequest,
};

use super::requests::{node, send};

const QUOTA_BYTES: usize = 4 << 20;
const VALUE_BYTES: usize = 30_000;
/// As many writes fill the quota.
const WRITES: usize = QUOTA_BYTES / VALUE_BYTES;

fn program(ferrod: &Path) -> Program {
    Program::new(ferrod).flag(format!("--quota-backend-bytes={QUOTA_BYTES}"))
}

async fn raise_no_space(client: &Client) -> Result<()> {
    let alarm = AlarmRequest {
        action: AlarmAction::Activate as i32,
        member_id: 1,
        alarm: AlarmType::Nospace as i32,
    };
    client.maintenance().alarm(alarm).await?;
    Ok(())
}

/// Clients of different members write three times the quota.
///
/// # Errors
/// If a write is refused.
pub fn writers_go_on(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(program(ferrod), folder, 3).await?;
        cluster.put(0, "/v3", "once").await?;
        let value = "x".repeat(VALUE_BYTES);
        let [first, second, third] = [0, 1, 2].map(|member| cluster.setup(member).endpoint());
        for _ in 0..WRITES {
            node(&first, &format!("PUT /a value={value}")).await?;
            let put = pages::ask(&second, "PUT", "/kv/b", value.as_bytes()).await?;
            ensure!(put.status < 300, "{}", put.text());
            let queued = node(&third, &format!("POST /queue value={value}")).await?;
            let name = queued["key"].as_str().context("no name")?;
            node(&third, &format!("DELETE {name}")).await?;
        }
        ensure!(
            cluster
                .get(1, "/v3")
                .await?
                .is_some_and(|kept| kept == "once")
        );
        cluster.check_same_data().await
    })
}

/// An old version of a key of the v3 API stays until a client compacts it.
///
/// # Errors
/// If it is dropped, or the writers do not go on afterwards.
pub fn v3_history_stays(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(program(ferrod), folder)?.start()?;
        let url = member.setup().endpoint();
        let client = Client::connect(&url).await?;
        let request = format!("PUT /app/v2 value={}", "x".repeat(VALUE_BYTES));
        node(&url, &request).await?;
        node(&url, &request).await?;
        let old = client.put("/app/v3", "old").await?;
        let new = client.put("/app/v3", "new").await?;
        let mut last = (0, serde_json::Value::Null);
        for _ in 0..2 * WRITES {
            last = send(&url, &request).await?;
        }
        ensure!(last.1.to_string().contains("space exceeded"), "{}", last.0);
        let range = RangeRequest {
            key: "/app/v3".into(),
            revision: old,
            ..RangeRequest::default()
        };
        let found = client.kv().range(range).await?.into_inner();
        ensure!(found.kvs.first().is_some_and(|kv| kv.value == "old"));
        ensure!(member.setup().log().contains("not written through /v2"));

        let compaction = CompactionRequest {
            revision: new,
            physical: true,
        };
        client.kv().compact(compaction).await?;
        for _ in 0..WRITES {
            node(&url, &request).await?;
        }
        Ok(())
    })
}

/// A member restarts with an alarm, and has history of `/v2` to compact. The writers go on.
///
/// # Errors
/// If a write is refused.
pub fn an_old_alarm_is_cleared(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let setup = Setup::new(program(ferrod), folder)?;
        let (member, url) = (setup.start()?, setup.endpoint());
        node(&url, "PUT /a value=1").await?;
        node(&url, "PUT /a value=2").await?;
        raise_no_space(&Client::connect(&url).await?).await?;
        member.kill()?;
        let _member = setup.start()?;
        node(&url, "PUT /a value=3").await.map(drop)
    })
}

/// A write that would bring the store near its quota compacts nothing if it is refused for its user.
///
/// # Errors
/// If it does.
pub fn a_stranger_compacts_nothing(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(program(ferrod).flag("--bcrypt-cost=4"), folder)?.start()?;
        let url = member.setup().endpoint();
        let client = Client::connect(&url).await?;
        for _ in 0..WRITES * 5 / 8 {
            pages::ask(&url, "PUT", "/kv/a", &[b'x'; VALUE_BYTES]).await?;
        }
        // The quota counts what is in the database.
        client
            .maintenance()
            .defragment(DefragmentRequest {})
            .await?;
        raise_no_space(&client).await?;
        let admin = Admin::enable(client.clone()).await?;
        let put = pages::ask(&url, "PUT", "/kv/b", &vec![b'x'; QUOTA_BYTES / 3]).await?;
        ensure!(put.status == 401, "{}", put.text());
        // A lease needs no right, but making room for it does.
        admin.add_user_with("ann", Type::Read, "/a", "").await?;
        let path = "/v2/keys/a?value=1&ttl=50";
        let put = pages::ask_with(&url, "PUT", path, FORM_OF_ANN, b"").await?;
        ensure!(put.status >= 400, "{}", put.text());
        admin.disable().await?;
        let first = RangeRequest {
            key: "a".into(),
            revision: 2,
            ..RangeRequest::default()
        };
        client
            .kv()
            .range(first)
            .await
            .context("the first version is gone")?;
        Ok(())
    })
}
