//! Watchers beside writes to other keys.

use anyhow::Context;
use ferrod_harness::{Cluster, Program, run_test};
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest};
use tokio_stream::StreamExt as _;

use crate::FERROD;

/// The writes go to another member, so nothing but the watch wakes its runtime.
#[test]
fn a_watcher_learns_the_revision_of_other_keys_and_then_gets_its_own() {
    let program = Program::new(*FERROD).flag("--watch-progress-notify-interval=100ms");
    run_test(async |folder| {
        let cluster = Cluster::start(program, folder, 2).await?;
        let create = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
                key: "own".into(),
                progress_notify: true,
                ..WatchCreateRequest::default()
            })),
        };
        let requests = tokio_stream::once(create).chain(tokio_stream::pending());
        let client = cluster.client(0).await?;
        let mut responses = client.watch().watch(requests).await?.into_inner().take(200);
        responses.next().await.context("no watcher")??;
        for (key, events) in [("other", 0), ("own", 1)] {
            let revision = cluster.put(1, key, "value").await?;
            loop {
                let response = responses.next().await.context("no progress")??;
                if response.header.context("no header")?.revision == revision {
                    assert_eq!(response.events.len(), events);
                    break;
                }
            }
        }
        Ok(())
    })
    .unwrap();
}
