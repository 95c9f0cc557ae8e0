//! Watches from the past with previous values, over keys with large values.

use std::convert::Infallible;

use anyhow::{Context, Result};
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest};
use tokio::task::JoinSet;
use tokio_stream::StreamExt;

use super::{LARGE_KEYS, LARGE_VERSIONS, Target};

const WATCHES: usize = 8;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let mut watches = JoinSet::new();
    loop {
        while watches.len() < WATCHES {
            watches.spawn(catch_up(target.clone()));
        }
        if let Some(watch) = watches.join_next().await {
            watch??;
        }
    }
}

/// Hears of everything that has happened to the large values.
async fn catch_up(target: Target) -> Result<()> {
    let client = target.connect().await?;
    let create = WatchCreateRequest {
        key: "large/".into(),
        range_end: "large0".into(),
        start_revision: 1,
        prev_kv: true,
        ..Default::default()
    };
    let first = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let requests = tokio_stream::once(first).chain(tokio_stream::pending());
    // A client takes 4 MiB at a time, unless it says otherwise.
    let stub = client.watch().max_decoding_message_size(4 << 20);
    let mut answers = { stub }.watch(requests).await?.into_inner();
    let mut events = 0;
    while events < LARGE_KEYS * LARGE_VERSIONS {
        let answer = answers.next().await.context("the watch has ended")??;
        events += answer.events.len();
    }
    Ok(())
}
