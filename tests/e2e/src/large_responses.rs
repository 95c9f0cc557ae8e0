//! Short requests that ask for far more than a member has memory. No member may build such a
//! response, neither the one that is asked, nor the others, nor any of them after a restart.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Cluster, Program, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::compare::CompareTarget;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    Compare, PutRequest, RangeRequest, RequestOp, TxnRequest, TxnResponse,
};
use futures_util::future::join_all;
use prost::Message;
use tonic::{Code, Status};

const MIB: usize = 1 << 20;
/// Each test asks for a GiB or more.
const MEMORY_BYTES_MAX: usize = 400 * MIB;

/// A user who may only read, and one who may write, each send a transaction that reads one key of
/// 1 MiB 1,024 times. A third one compares it 4,032 times.
///
/// # Errors
/// If one is not refused, has an effect, or makes a member grow.
pub fn are_refused_on_all_members_alike(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster =
            Cluster::start(Program::new(binary).flag("--bcrypt-cost=4"), folder, 3).await?;
        let revision = cluster.put(0, "large", vec![7; MIB]).await?;
        let client = cluster.client(cluster.follower().await?).await?;
        let admin = Admin::enable(client.clone()).await?;
        admin
            .add_user_with("reader", Type::Read, "large", "")
            .await?;
        admin
            .add_user_with("writer", Type::Readwrite, "a", "z")
            .await?;
        let reads = vec![Request::RequestTxn(txn(vec![read("large"); 64])); 16];
        let of_value = Compare {
            key: "large".into(),
            target: CompareTarget::Value as i32,
            ..Compare::default()
        };
        let comparing = TxnRequest {
            compare: vec![of_value; 64],
            ..TxnRequest::default()
        };
        let with_put = |ops: &[Request]| [ops, &[Request::RequestPut(put("other"))]].concat();
        for (user, ops, limit) in [
            ("reader", reads.clone(), "txn response is too large"),
            ("writer", with_put(&reads), "txn response is too large"),
            (
                "writer",
                with_put(&vec![Request::RequestTxn(comparing); 63]),
                "reads too much",
            ),
        ] {
            let token = log_in(&client, user).await?;
            let refused = send(&client, txn(ops), Some(&token)).await.map(drop).err();
            let refused = refused.with_context(|| format!("{user} is not told: {limit}"))?;
            ensure!(
                refused.code() == Code::ResourceExhausted && refused.message().contains(limit),
                "{refused}"
            );
        }
        admin.disable().await?;
        check_memory(&cluster)?;
        cluster.kill_all()?;
        cluster.start_all().await?;
        check_memory(&cluster)?;
        cluster.check_same_data().await?;
        ensure!(
            cluster.put(0, "next", "").await? == revision + 1,
            "a refused transaction has written"
        );
        Ok(())
    })
}

/// A client sends 256 transactions at once that each write and return 8 MiB, and reads no response.
///
/// # Errors
/// If a member keeps all of them, or another client has to wait.
pub fn that_are_not_read_are_bounded(binary: &Path) -> Result<()> {
    const CALLS: i64 = 256;
    run_test(async |folder| {
        let cluster = Cluster::start(binary, folder, 3).await?;
        let revision = cluster.put(0, "large", vec![7; MIB]).await?;
        let client = cluster.client(0).await?;
        let ops = [
            vec![read("large"); 8],
            vec![Request::RequestPut(put("other"))],
        ]
        .concat();
        let request = txn(ops).encode_to_vec();
        let unread = async {
            let calls = (0..CALLS).map(|_| client.stream_any(TXN, request.clone(), None));
            let _responses = join_all(calls).await;
            std::future::pending().await
        };
        let others = async {
            // Calls that came too late for the first entries wait, and write nothing.
            let is_congested = async || {
                (cluster.status(1).await.ok()?.header?.revision >= revision + 8).then_some(())
            };
            ferrod_harness::clock::poll(ferrod_harness::PATIENCE, is_congested)
                .await
                .context("nothing is applied")?;
            let other_client = cluster.client(0).await?;
            let ops = vec![read("large"), Request::RequestPut(put("own"))];
            for _ in 0..20 {
                let response = send(&other_client, txn(ops.clone()), None).await?;
                ensure!(
                    response.encoded_len() > MIB,
                    "another client lacks its rows"
                );
            }
            check_memory(&cluster)
        };
        tokio::select! {
            never = unread => never,
            checked = others => checked,
        }
    })
}

const TXN: &str = "/etcdserverpb.KV/Txn";

async fn send(
    client: &Client,
    request: TxnRequest,
    token: Option<&str>,
) -> Result<TxnResponse, Status> {
    let response = client.call_any(TXN, request.encode_to_vec(), token).await?;
    TxnResponse::decode(&response[..]).map_err(|error| Status::unknown(error.to_string()))
}

fn txn(ops: Vec<Request>) -> TxnRequest {
    let ops = ops.into_iter().map(|op| RequestOp { request: Some(op) });
    TxnRequest {
        success: ops.collect(),
        ..TxnRequest::default()
    }
}

fn read(key: &'static str) -> Request {
    Request::RequestRange(RangeRequest {
        key: key.into(),
        ..RangeRequest::default()
    })
}

fn put(key: &'static str) -> PutRequest {
    PutRequest {
        key: key.into(),
        ..PutRequest::default()
    }
}

/// Checks the most memory that each member has had.
fn check_memory(cluster: &Cluster) -> Result<()> {
    for member in cluster.members() {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", cluster.process(member)?.pid()))?;
        let peak = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:"))
            .context("the peak of memory")?;
        let bytes = peak.trim_end_matches("kB").trim().parse::<usize>()? << 10;
        ensure!(
            bytes < MEMORY_BYTES_MAX,
            "member {member} has taken {} MiB",
            bytes / MIB
        );
    }
    Ok(())
}
