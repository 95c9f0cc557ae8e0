//! Watchers whose events are counted without being decoded.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, watch_request::RequestUnion};

use crate::link::{Call, Keep, Link, ServerAddress};
use crate::meter::Meter;
use crate::requests::{PREFIX, PREFIX_END};

/// The stream of [`watch_link`], which is the first of its connection.
pub(crate) const STREAM: u32 = 1;

const WATCH_PAUSE: Duration = Duration::from_millis(1);
/// Number of the field `events` in a watch response, as it is encoded: length-delimited.
const EVENTS_TAG: u64 = (11 << 3) | 2;

/// A watcher of the keys of the benchmark.
pub(crate) fn watcher_of_all() -> WatchCreateRequest {
    WatchCreateRequest {
        key: PREFIX.into(),
        range_end: PREFIX_END.into(),
        ..Default::default()
    }
}

/// Opens a stream with `watchers` watchers and waits until all are created.
pub(crate) async fn watch_link(
    address: impl Into<ServerAddress>,
    watcher: WatchCreateRequest,
    watchers: u32,
) -> Result<Link> {
    let mut link = Link::connect(address).await?;
    let create = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(watcher)),
    };
    let call = Call {
        path: "/etcdserverpb.Watch/Watch",
        tag: 0,
        unary: false,
        keep: Keep::Count(created_or_events),
    };
    let stream = link.start(call, &create);
    for _ in 1..watchers {
        link.send(stream, &create);
    }
    let (mut events, mut created) = (Vec::new(), 0);
    while created < u64::from(watchers) {
        link.turn(&mut events).await?;
        ensure!(events.is_empty(), "the watch stream was refused");
        created += link.take_counted();
    }
    Ok(link)
}

pub(crate) async fn count_events(mut link: Link, meter: Meter) -> Result<()> {
    let mut events = Vec::new();
    loop {
        // Events gather meanwhile, so that the generator does not wake for each.
        tokio::time::sleep(WATCH_PAUSE).await;
        link.turn(&mut events).await?;
        ensure!(events.is_empty(), "the watch stream ended");
        meter.count(link.take_counted(), 0);
    }
}

/// Counts a message without events as one: while watchers are created there are no others.
fn created_or_events(body: &[u8]) -> u64 {
    events_in(body).unwrap_or(0).max(1)
}

/// Counts the events of an encoded response without decoding them.
fn events_in(mut body: &[u8]) -> Option<u64> {
    let mut count = 0;
    while !body.is_empty() {
        let tag = prost::encoding::decode_varint(&mut body).ok()?;
        let value = prost::encoding::decode_varint(&mut body).ok()?;
        if tag & 7 == 2 {
            body = body.get(usize::try_from(value).ok()?..)?;
        }
        count += u64::from(tag == EVENTS_TAG);
    }
    Some(count)
}
