//! One connection with ten thousand watch streams, which all receive the same put.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest};

use super::Target;
use super::raw::Raw;

const STREAMS: usize = 10_000;
/// Opened together.
const BATCH: usize = 100;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let mut raw = Raw::connect(&target).await?;
    let create = WatchCreateRequest {
        key: "streams/".into(),
        ..Default::default()
    };
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    for _ in 0..STREAMS / BATCH {
        for _ in 0..BATCH {
            let stream = raw.begin("/etcdserverpb.Watch/Watch");
            raw.message(stream, &request);
        }
        raw.send().await?;
        raw.take_in(Duration::from_millis(1)).await?;
    }
    let client = target.connect().await?;
    loop {
        client.put("streams/", "").await?;
        raw.take_in(Duration::from_millis(200)).await?;
    }
}
