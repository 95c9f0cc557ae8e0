//! Transactions that read and sort a large range 128 times.

use std::convert::Infallible;

use anyhow::{Result, bail};
use ferrod_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use ferrod_proto::etcdserverpb::{RangeRequest, RequestOp, TxnRequest, request_op::Request};
use tokio::task::JoinSet;

use super::Target;

const RANGES: usize = 128;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let range = RangeRequest {
        key: "small/".into(),
        range_end: "small0".into(),
        limit: 1,
        sort_order: SortOrder::Descend as i32,
        sort_target: SortTarget::Value as i32,
        ..Default::default()
    };
    let op = RequestOp {
        request: Some(Request::RequestRange(range)),
    };
    let request = TxnRequest {
        success: vec![op; RANGES],
        ..Default::default()
    };
    let mut clients = JoinSet::new();
    for client in target.connect_to_all().await? {
        let request = request.clone();
        clients.spawn(async move {
            loop {
                if let Err(refused) = client.kv().txn(request.clone()).await {
                    break refused;
                }
            }
        });
    }
    match clients.join_next().await {
        Some(refused) => Err(refused?.into()),
        None => bail!("there is no connection"),
    }
}
