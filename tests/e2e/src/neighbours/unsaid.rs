//! Clients that begin a request and never finish it.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use ferrod_proto::etcdserverpb::PutRequest;

use super::Target;
use super::raw::Raw;

const CONNECTIONS: usize = 200;
const STREAMS: usize = 10;

/// Puts of 6 kB that stop in the middle.
pub(super) async fn half_messages(target: Target) -> Result<Infallible> {
    let request = PutRequest {
        key: "half".into(),
        value: vec![b'v'; 6_000].into(),
        ..Default::default()
    };
    let mut open = Vec::new();
    for _ in 0..CONNECTIONS {
        let mut raw = Raw::connect(&target).await?;
        for _ in 0..STREAMS {
            let stream = raw.begin("/etcdserverpb.KV/Put");
            raw.half_message(stream, &request);
        }
        raw.send().await?;
        open.push(raw);
    }
    std::future::pending().await
}

/// Requests of which a byte comes now and then.
pub(super) async fn slow_headers(target: Target) -> Result<Infallible> {
    let mut open = Vec::new();
    for _ in 0..CONNECTIONS {
        let mut raw = Raw::connect(&target).await?;
        raw.send().await?;
        raw.begin("/etcdserverpb.KV/Put");
        open.push(raw);
    }
    loop {
        for raw in &mut open {
            // The member may have had enough of it.
            let _closed = raw.send_byte().await;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
