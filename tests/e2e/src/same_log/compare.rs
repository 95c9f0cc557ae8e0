//! Compares the backups of two members, bucket by bucket.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_harness::clock::poll;
use ferrod_harness::{Client, PATIENCE};
use ferrod_proto::etcdserverpb::{
    AlarmRequest, CompactionRequest, HashKvRequest, HashKvResponse, SnapshotRequest,
};
use ferrod_proto::leasepb::Lease;
use ferrod_proto::mvccpb::KeyValue;
use prost::Message;

use super::mixed::Mixed;
use crate::differential::generate::ALARMED;

/// The shortest time to live with the default election timeout.
const TTL_MIN: i64 = 2;
/// Length of the checksum at the end of a backup.
const CHECKSUM_BYTES: usize = 32;
/// Length of the key of a row that deletes: a revision and a mark.
const TOMBSTONE_BYTES: usize = 18;
/// Limit of the differences that are shown.
const SHOWN_MAX: usize = 8;

/// The value of each row, by the name of its bucket and its key.
type Rows = BTreeMap<(Bytes, Bytes), Bytes>;

/// Compares an etcd and a ferrod once both have applied the same entry, and returns the number of
/// rows. Authentication must be disabled.
pub(super) async fn members(mixed: &Mixed, etcd: usize, ferrod: usize) -> Result<usize> {
    let applied = async || {
        let index = async |member| {
            mixed
                .cluster
                .status(member)
                .await
                .map(|s| s.raft_applied_index)
        };
        let (one, other) = (index(etcd).await.ok()?, index(ferrod).await.ok()?);
        (one == other).then_some(one)
    };
    let [etcd, ferrod] = [etcd, ferrod].map(|member| &mixed.clients[member]);
    check_alarms(ferrod).await?;
    finish_compactions(etcd).await?;
    finish_compactions(ferrod).await?;
    // Leases may expire at any time.
    let at_rest = poll(PATIENCE, async || {
        let before = applied().await?;
        let states = tokio::join!(state(etcd), state(ferrod));
        (applied().await? == before).then_some(states)
    });
    let (of_etcd, of_ferrod) = at_rest.await.context("the members do not come to rest")?;
    let ((etcd_rows, etcd_hash), (ferrod_rows, ferrod_hash)) = (of_etcd?, of_ferrod?);
    let keys: BTreeSet<_> = etcd_rows.keys().chain(ferrod_rows.keys()).collect();
    let differs = |key: &&(Bytes, Bytes)| etcd_rows.get(key) != ferrod_rows.get(key);
    let different: Vec<_> = keys.into_iter().filter(differs).collect();
    if !different.is_empty() {
        let show = |key| {
            let value = |rows: &Rows| format!("{:.300}", format!("{:?}", rows.get(key)));
            let (etcd, ferrod) = (value(&etcd_rows), value(&ferrod_rows));
            format!("{key:?}\n    etcd: {etcd}\n  ferrod: {ferrod}")
        };
        let shown: Vec<_> = different
            .iter()
            .copied()
            .take(SHOWN_MAX)
            .map(show)
            .collect();
        bail!("{} rows differ:\n{}", different.len(), shown.join("\n"));
    }
    ensure!(
        etcd_hash == ferrod_hash,
        "etcd has {etcd_hash:?}, and ferrod {ferrod_hash:?}"
    );
    Ok(etcd_rows.len())
}

/// The remaining time that a member has stored for a lease; 0 if there is none.
pub(super) async fn checkpoint_of(client: &Client, id: i64) -> Result<i64> {
    let (rows, _) = state(client).await?;
    let row = rows.get(&("lease".into(), id.to_be_bytes().to_vec().into()));
    Ok(Lease::decode(&row.context("the lease has a row")?[..])?.remaining_ttl)
}

/// A member raises an alarm if it has found a difference by itself.
async fn check_alarms(client: &Client) -> Result<()> {
    let listed = client.maintenance().alarm(AlarmRequest::default()).await?;
    let mut alarms = listed.into_inner().alarms;
    alarms.retain(|alarm| alarm.member_id != ALARMED);
    ensure!(alarms.is_empty(), "a member has raised {alarms:?}");
    Ok(())
}

/// A physical compaction waits for the earlier ones, even if it is refused.
async fn finish_compactions(client: &Client) -> Result<()> {
    let request = CompactionRequest {
        revision: -1,
        physical: true,
    };
    match client.kv().compact(request).await {
        Err(status) if status.message().contains("has been compacted") => Ok(()),
        other => bail!("a compaction at -1 is answered with {other:?}"),
    }
}

async fn state(client: &Client) -> Result<(Rows, HashKvResponse)> {
    let mut maintenance = client.maintenance();
    let mut pieces = maintenance.snapshot(SnapshotRequest {}).await?.into_inner();
    let mut backup = Vec::new();
    while let Some(piece) = pieces.message().await? {
        backup.extend_from_slice(&piece.blob);
    }
    backup.truncate(backup.len().saturating_sub(CHECKSUM_BYTES));
    let database = Database::from_bytes(backup.into())?;
    let mut rows = Rows::new();
    for bucket in database.buckets() {
        let (name, bucket) = bucket?;
        for row in bucket.entries() {
            let (key, value) = row?;
            if let Some(value) = normal(&name, &key, value)? {
                rows.insert((name.clone(), key), value);
            }
        }
    }
    remove_unreadable(&mut rows)?;
    let hash = maintenance.hash_kv(HashKvRequest::default()).await?;
    let hash = HashKvResponse {
        header: None,
        ..hash.into_inner()
    };
    Ok((rows, hash))
}

/// Removes the puts that the compacted revision itself has deleted again. ferrod keeps them for a watch
/// that starts there, and etcd does not. No read sees them, and no hash counts them.
fn remove_unreadable(rows: &mut Rows) -> Result<()> {
    let Some(compacted) = rows.get(&("meta".into(), "finishedCompactRev".into())) else {
        return Ok(());
    };
    let main = compacted.slice(..size_of::<i64>());
    let (mut deleted, mut unreadable) = (BTreeSet::new(), Vec::new());
    for (row @ (bucket, revision), value) in rows.iter().rev() {
        if bucket == "key" && revision.starts_with(&main) {
            let key = KeyValue::decode(value.clone())?.key;
            if revision.len() == TOMBSTONE_BYTES {
                deleted.insert(key);
            } else if deleted.contains(&key) {
                unreadable.push(row.clone());
            }
        }
    }
    rows.retain(|row, _| !unreadable.contains(row));
    Ok(())
}

/// A value without what may differ between members; `None` if the whole row may.
fn normal(bucket: &[u8], key: &[u8], value: Bytes) -> Result<Option<Bytes>> {
    Ok(match (bucket, key) {
        // etcd raises the time to live when it stores a lease, and ferrod when it uses one.
        (b"lease", _) => {
            let mut lease = Lease::decode(value)?;
            lease.ttl = lease.ttl.max(TTL_MIN);
            Some(lease.encode_to_vec().into())
        }
        // ferrod stores the first auth revision by leaving out the row.
        (b"auth", b"authRevision") if value[..] == 1_u64.to_be_bytes() => None,
        // Each version writes other fields that are not set.
        (b"meta", b"confState") => {
            let conf: serde_json::Value = serde_json::from_slice(&value)?;
            let ids = |role: &str| conf[role].as_array().cloned().unwrap_or_default();
            Some(format!("{:?} {:?}", ids("voters"), ids("learners")).into())
        }
        // Each etcd writes it by itself, some time after the version of the cluster.
        (b"meta", b"storageVersion") => None,
        _ => Some(value),
    })
}
