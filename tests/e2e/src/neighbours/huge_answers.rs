//! Requests whose response would exceed the message limit. They are refused, and sent again.

use std::convert::Infallible;

use anyhow::{Result, bail};
use ferrod_proto::etcdserverpb::{RangeRequest, RequestOp, TxnRequest, request_op::Request};

use super::{LARGE_BYTES, LARGE_KEYS, Target};

/// So that the answer has more than 2 GiB.
const RANGES: usize = (2 << 30) / (LARGE_KEYS * LARGE_BYTES) + 1;
const _: () = assert!(RANGES <= 128, "a transaction has no more operations");

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let client = target.connect().await?;
    let range = RangeRequest {
        key: "large/".into(),
        range_end: "large0".into(),
        ..Default::default()
    };
    let op = RequestOp {
        request: Some(Request::RequestRange(range)),
    };
    let request = TxnRequest {
        success: vec![op; RANGES],
        ..Default::default()
    };
    loop {
        let answer = client.kv().txn(request.clone()).await;
        match answer.map_err(|status| status.code()) {
            Err(tonic::Code::ResourceExhausted) => {}
            Ok(_) => bail!("an answer of more than 2 GiB was sent"),
            Err(other) => bail!("refused with {other:?}"),
        }
    }
}
