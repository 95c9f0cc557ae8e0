//! Watches over the whole history whose clients do not read the events.

use std::convert::Infallible;

use anyhow::Result;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest};

use super::Target;
use super::raw::Raw;

const WATCHES: usize = 50;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let mut open = Vec::new();
    for number in 0..WATCHES {
        let mut raw = Raw::connect(&target).await?;
        let create = WatchCreateRequest {
            key: vec![0].into(),
            range_end: vec![0].into(),
            // One half begins in the past.
            start_revision: (number % 2) as i64,
            prev_kv: true,
            ..Default::default()
        };
        let request = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        };
        let stream = raw.begin("/etcdserverpb.Watch/Watch");
        raw.message(stream, &request);
        raw.send().await?;
        open.push(raw);
    }
    std::future::pending().await
}
