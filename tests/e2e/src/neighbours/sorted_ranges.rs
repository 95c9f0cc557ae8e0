//! Ranges over the whole store, sorted by value, several at a time.

use std::convert::Infallible;

use anyhow::Result;
use ferrod_proto::etcdserverpb::RangeRequest;
use ferrod_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use tokio::task::JoinSet;

use super::Target;

const CALLS: usize = 8;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let clients = target.connect_to_all().await?;
    let mut calls = JoinSet::new();
    for client in clients.iter().cycle() {
        let mut kv = client.kv();
        calls.spawn(async move {
            let request = RangeRequest {
                key: "small/".into(),
                range_end: "small0".into(),
                sort_order: SortOrder::Ascend as i32,
                sort_target: SortTarget::Value as i32,
                ..Default::default()
            };
            kv.range(request).await
        });
        if calls.len() >= CALLS
            && let Some(call) = calls.join_next().await
        {
            call??;
        }
    }
    std::future::pending().await
}
