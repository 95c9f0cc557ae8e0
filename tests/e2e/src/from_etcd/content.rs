//! Random histories.

use anyhow::{Context, Result};
use ferrod_harness::Client;
use ferrod_harness::users_and_roles::UsersAndRoles;
use ferrod_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
    RangeRequest, RequestOp, TxnRequest, request_op::Request,
};

/// Transactions of a history.
const CHANGES: usize = 400;
const KEYS: usize = 60;

pub(crate) async fn put(endpoint: &str, key: &str) -> Result<()> {
    let client = Client::connect(endpoint).await?;
    let request = PutRequest {
        key: key.to_owned().into(),
        value: "value".into(),
        ..PutRequest::default()
    };
    client.kv().put(request).await?;
    Ok(())
}

/// Makes a random history with leases, deletions and a compaction, and a user.
pub(crate) async fn fill(endpoint: &str, seed: u64) -> Result<()> {
    let client = Client::connect(endpoint).await?;
    let mut random = fastrand::Rng::with_seed(seed);
    let mut leases = vec![0];
    for change in 0..CHANGES {
        match random.u8(0..20) {
            0..=10 => {
                let put = random_put(&mut random, &leases);
                client.kv().put(put).await?;
            }
            11..=14 => {
                let key = random_key(&mut random);
                let request = DeleteRangeRequest {
                    key: key.into(),
                    ..DeleteRangeRequest::default()
                };
                client.kv().delete_range(request).await?;
            }
            15..=16 => transact(&client, &mut random, &leases).await?,
            17 => {
                let ttl = random.i64(10_000..1_000_000);
                let id = random.i64(1..i64::MAX) * if random.bool() { 1 } else { -1 };
                client
                    .lease()
                    .lease_grant(LeaseGrantRequest { ttl, id })
                    .await?;
                leases.push(id);
            }
            18 if leases.len() > 1 => {
                let id = leases.swap_remove(random.usize(1..leases.len()));
                client
                    .lease()
                    .lease_revoke(LeaseRevokeRequest { id })
                    .await?;
            }
            _ if change > CHANGES / 2 => {
                let any = RangeRequest {
                    key: "any".into(),
                    ..RangeRequest::default()
                };
                let range = client.kv().range(any).await?.into_inner();
                let revision = range.header.context("a header")?.revision;
                let request = CompactionRequest {
                    revision: revision - random.i64(0..30),
                    physical: random.bool(),
                };
                // It may be compacted already.
                let _refused = client.kv().compact(request).await;
            }
            _ => {}
        }
    }
    // Last, so that a killed etcd has these changes only in its log.
    UsersAndRoles::add(&client).await
}

/// Puts different keys in one transaction.
async fn transact(client: &Client, random: &mut fastrand::Rng, leases: &[i64]) -> Result<()> {
    let puts = (0..3).map(|number| {
        let mut put = random_put(random, leases);
        put.key = format!("txn {number}").into();
        RequestOp {
            request: Some(Request::RequestPut(put)),
        }
    });
    let request = TxnRequest {
        success: puts.collect(),
        ..TxnRequest::default()
    };
    client.kv().txn(request).await?;
    Ok(())
}

fn random_key(random: &mut fastrand::Rng) -> String {
    format!("key {}", random.usize(0..KEYS))
}

/// Some values are longer than a page of etcd's database.
fn random_put(random: &mut fastrand::Rng, leases: &[i64]) -> PutRequest {
    let length = if random.u8(0..10) == 0 { 20_000 } else { 200 };
    PutRequest {
        key: random_key(random).into(),
        value: vec![random.u8(..); random.usize(0..length)].into(),
        lease: leases[random.usize(0..leases.len())],
        ..PutRequest::default()
    }
}
