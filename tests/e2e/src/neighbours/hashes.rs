//! Many requests for hashes of the whole store at a time, as from a monitoring script with too
//! short an interval.

use std::convert::Infallible;

use anyhow::Result;
use ferrod_proto::etcdserverpb::HashKvRequest;
use tokio::task::JoinSet;

use super::Target;

const CALLS: usize = 32;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let client = target.connect().await?;
    let mut calls = JoinSet::new();
    loop {
        while calls.len() < CALLS {
            let mut maintenance = client.maintenance();
            calls.spawn(async move { maintenance.hash_kv(HashKvRequest { revision: 0 }).await });
        }
        if let Some(call) = calls.join_next().await {
            call??;
        }
    }
}
