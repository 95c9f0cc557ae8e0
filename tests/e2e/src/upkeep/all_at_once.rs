//! All members compact, defragment, compare their data and send backups at the same time.

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Client, Cluster};
use ferrod_proto::etcdserverpb::{
    AlarmRequest, CompactionRequest, DefragmentRequest, HashKvRequest, SnapshotRequest,
};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};

const ROUNDS: usize = 3;
const VALUE_BYTES: usize = 1 << 10;
/// Puts at the same time.
const CONCURRENT: usize = 100;

pub(super) async fn run(cluster: &Cluster, keys: usize) -> Result<()> {
    let connecting = cluster.members().map(|member| cluster.client(member));
    let clients = try_join_all(connecting).await?;
    for round in 0..ROUNDS {
        let revision = overwrite(&clients[round % clients.len()], keys).await?;
        let compaction = CompactionRequest {
            revision,
            physical: true,
        };
        let mut kv = clients[0].kv();
        let compact = async {
            let compacted = kv.compact(compaction).await;
            compacted.context("compact").map(drop)
        };
        let members = try_join_all(clients.iter().map(maintain));
        tokio::try_join!(compact, members)?;
    }
    let list = AlarmRequest::default();
    let alarms = clients[0].maintenance().alarm(list).await?.into_inner();
    let alarms = alarms.alarms;
    ensure!(alarms.is_empty(), "there are alarms: {alarms:?}");
    Ok(())
}

/// Puts new values, and returns the last revision.
async fn overwrite(client: &Client, keys: usize) -> Result<i64> {
    let puts = stream::iter(0..keys).map(|number| {
        let value = vec![number as u8; VALUE_BYTES];
        client.put(format!("overwritten/{number}"), value)
    });
    let puts = puts.buffer_unordered(CONCURRENT);
    let last = puts.try_fold(0, async |last, revision| Ok(revision.max(last)));
    Ok(last.await?)
}

/// Everything that a member can be asked for.
async fn maintain(client: &Client) -> Result<()> {
    let defragment = async {
        let request = DefragmentRequest {};
        let done = client.maintenance().defragment(request).await;
        done.context("defragment").map(drop)
    };
    let back_up = async {
        let backup = client.maintenance().snapshot(SnapshotRequest {}).await?;
        let mut backup = backup.into_inner();
        let mut bytes = 0;
        while let Some(part) = backup.message().await.context("back up")? {
            bytes += part.blob.len();
        }
        ensure!(bytes > VALUE_BYTES, "a backup of {bytes} bytes");
        Ok(())
    };
    let compare = async {
        // At the newest revision.
        let request = HashKvRequest::default();
        let hash = client.maintenance().hash_kv(request).await;
        hash.context("hash").map(drop)
    };
    tokio::try_join!(defragment, back_up, compare).map(drop)
}
