//! A client that requests more than any member keeps for it, and reads nothing.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Client, Cluster, PATIENCE, run_test};
use ferrod_proto::etcdserverpb::RangeRequest;
use prost::Message;
use tokio::time::timeout;

const KEYS: usize = 16;
const VALUE_BYTES: usize = 1 << 20;
/// Far more responses than a member keeps for one client.
const READS_MAX: usize = 100;
/// A member that has sent nothing by then waits for the client.
const SILENCE: Duration = Duration::from_secs(2);
/// The proxy has several threads with connections of their own.
const OTHERS: usize = 8;

/// Neither other clients of the proxy nor small reads of the same client wait for it.
///
/// # Errors
/// When they do.
pub fn unread_reads(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(ferrod, folder, 1).await?;
        let endpoint = cluster.setup(0).endpoint();
        let proxy = Proxy::start(ferrod, "grpc-proxy", std::slice::from_ref(&endpoint), &[])?;
        let direct = cluster.client(0).await?;
        for number in 0..KEYS {
            let value = vec![7; VALUE_BYTES];
            direct.put(format!("large/{number}"), value).await?;
        }
        direct.put("small", "value").await?;
        let through_proxy = proxy.endpoint();
        let through_proxy = timeout(PATIENCE, beside_unread_reads(&through_proxy));
        through_proxy.await.context("another client waits")??;
        let small = timeout(PATIENCE, small_read_beside_unread_ones(&endpoint));
        small.await.context("a small read waits")?
    })
}

async fn beside_unread_reads(proxy: &str) -> Result<()> {
    let unread = Client::connect(proxy).await?;
    let _responses = read_nothing(&unread).await?;
    for _ in 0..OTHERS {
        let client = Client::connect(proxy).await?;
        ensure!(client.get("small").await?.is_some());
        let all = client.kv().range(all()).await?.into_inner();
        ensure!(all.kvs.len() == KEYS);
    }
    Ok(())
}

async fn small_read_beside_unread_ones(member: &str) -> Result<()> {
    let unread = Client::connect(member).await?;
    let _responses = read_nothing(&unread).await?;
    let count = RangeRequest {
        count_only: true,
        ..all()
    };
    let counted = unread.call_any(RANGE, count.encode_to_vec(), None).await?;
    ensure!(!counted.is_empty());
    Ok(())
}

const RANGE: &str = "/etcdserverpb.KV/Range";

/// Requests large responses until the member sends no more, and returns them unread.
async fn read_nothing(client: &Client) -> Result<Vec<impl Sized + use<>>> {
    let mut responses = Vec::new();
    while responses.len() < READS_MAX {
        let response = client.stream_any(RANGE, all().encode_to_vec(), None);
        match timeout(SILENCE, response).await {
            Ok(response) => responses.push(response?),
            Err(_) => return Ok(responses),
        }
    }
    anyhow::bail!("{READS_MAX} responses of {KEYS} MiB were sent to a client that reads nothing")
}

fn all() -> RangeRequest {
    RangeRequest {
        key: "large/".into(),
        range_end: "large0".into(),
        ..RangeRequest::default()
    }
}
