//! Many cancelled calls beside others on the same connection, as from an application with short
//! timeouts.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::RangeRequest;
use tokio::task::JoinSet;

use super::Target;

const CALLS: usize = 30;

/// This client's library gives a connection up after a thousand answers to calls that it has
/// canceled.
const ROUNDS: usize = 30;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    loop {
        cancel(&target.connect().await?).await?;
    }
}

async fn cancel(client: &Client) -> Result<()> {
    for _ in 0..ROUNDS {
        let mut calls = JoinSet::new();
        for number in 0..CALLS {
            let mut kv = client.kv();
            calls.spawn(async move {
                let request = RangeRequest {
                    key: format!("small/{number:06}").into(),
                    ..Default::default()
                };
                kv.range(request).await
            });
        }
        tokio::time::sleep(Duration::from_micros(200)).await;
        calls.shutdown().await;
        let put = client.put("canceled/beside", "").await;
        put.context("a put beside calls that were canceled")?;
    }
    Ok(())
}
