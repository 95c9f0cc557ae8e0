//! Many clients behind one gRPC proxy: what they share, and one that reads nothing.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::usage::anonymous_memory;
use ferrod_harness::{Client, Cluster, PATIENCE, run_test};
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use tokio::time::timeout;
use tokio_stream::StreamExt;
use tonic::Streaming;

const WATCHERS: usize = 10;
const LARGE_BYTES: usize = 1 << 20;
const LARGE_PUTS: usize = 24;
/// Without a limit it would be 240 MiB: each watcher's own copy of all large values.
const GROWTH_MAX: u64 = 120 << 20;

/// Clients with the same watch need one watcher at the member.
///
/// # Errors
/// When there are more, or a client misses an event.
pub fn shared_watches(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(ferrod, folder, 1).await?;
        let members = [cluster.setup(0).endpoint()];
        let proxy = Proxy::start(ferrod, "grpc-proxy", &members, &[])?;
        one_watch_for_all(&cluster, &proxy).await
    })
}

/// A client that reads nothing delays no other, and costs little memory.
///
/// # Errors
/// When others wait, or the proxy keeps too much for that client.
pub fn unread_watches(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(ferrod, folder, 1).await?;
        let members = [cluster.setup(0).endpoint()];
        let proxy = Proxy::start(ferrod, "grpc-proxy", &members, &[])?;
        let beside = beside_an_unread_client(&cluster, &proxy);
        let done = timeout(PATIENCE, beside).await;
        done.context("a client that reads nothing delays others")?
    })
}

async fn one_watch_for_all(cluster: &Cluster, proxy: &Proxy) -> Result<()> {
    let direct = cluster.client(0).await?;
    let mut watches = Vec::new();
    for _ in 0..WATCHERS {
        let client = Client::connect(&proxy.endpoint()).await?;
        // Without further requests, dropping the responses ends the call.
        let create = tokio_stream::once(create(range("shared/", "shared0")));
        watches.push(client.watch().watch(create).await?.into_inner());
    }
    for watch in &mut watches {
        ensure!(watch.message().await?.is_some_and(|first| first.created));
    }
    let watchers = async || {
        let count = cluster.metric(0, "etcd_debugging_mvcc_watcher_total");
        count.await.ok()
    };
    // A watcher moves to the shared watch after an event, if not before.
    let first = direct.put("shared/key", "").await?;
    let merged = poll(PATIENCE, async || {
        direct.put("shared/key", "").await.ok()?;
        (watchers().await? == 1.0).then_some(())
    });
    merged
        .await
        .context("the member still has several watchers")?;
    let last = direct.put("shared/key", "").await?;
    for watch in &mut watches {
        let seen = events_until(watch, last).await?;
        let expected: Vec<i64> = (first..=last).collect();
        ensure!(seen == expected, "{seen:?} instead of {first} to {last}");
    }
    let metrics = pages::get(&proxy.endpoint(), "/proxy/metrics")
        .await?
        .text();
    let spared = format!(
        "etcd_grpc_proxy_watchers_coalescing_total {}\n",
        WATCHERS - 1
    );
    let is_counted = metrics.contains(&spared)
        && !metrics.contains("etcd_grpc_proxy_events_coalescing_total 0\n");
    ensure!(is_counted, "{metrics}");

    drop(watches);
    let ended = poll(PATIENCE, async || (watchers().await? == 0.0).then_some(()));
    ended.await.context("a watcher without clients remains")
}

/// The revisions of all events up to this one.
async fn events_until(watch: &mut Streaming<WatchResponse>, last: i64) -> Result<Vec<i64>> {
    let mut seen = Vec::new();
    while seen.last() != Some(&last) {
        let response = watch.message().await?.context("the watch has ended")?;
        let rows = response.events.into_iter().filter_map(|event| event.kv);
        seen.extend(rows.map(|row| row.mod_revision));
    }
    Ok(seen)
}

async fn beside_an_unread_client(cluster: &Cluster, proxy: &Proxy) -> Result<()> {
    let direct = cluster.client(0).await?;
    let unread = Client::connect(&proxy.endpoint()).await?;
    let mut streams = Vec::new();
    for number in 0..WATCHERS {
        // Half of them are the same.
        let end = format!("large0{}", number.min(WATCHERS / 2));
        streams.push(ask_without_end(&unread, range("large/", &end)).await?);
    }
    // The proxy has several threads with connections of their own.
    let mut others = Vec::new();
    for number in 0..4 {
        let client = Client::connect(&proxy.endpoint()).await?;
        let key = format!("calm/{number}");
        let mut watch = client.start_watch(range(&key, "")).await?;
        ensure!(watch.message().await?.is_some_and(|first| first.created));
        others.push((client, key, watch));
    }
    let before = anonymous_memory(proxy.pid())?;
    for _ in 0..LARGE_PUTS {
        direct.put("large/value", vec![b'x'; LARGE_BYTES]).await?;
        for (client, key, watch) in &mut others {
            let revision = client.put(key.clone(), "").await?;
            events_until(watch, revision).await?;
        }
    }
    let growth = anonymous_memory(proxy.pid())?.saturating_sub(before);
    ensure!(
        growth < GROWTH_MAX,
        "the proxy grew by {} MiB",
        growth >> 20
    );
    Ok(())
}

/// Opens a watch stream whose responses are never read, and asks for more than a member would take.
async fn ask_without_end(
    client: &Client,
    first: WatchCreateRequest,
) -> Result<Streaming<WatchResponse>> {
    const KEY_BYTES: usize = 10_000;
    const REQUESTS: usize = 300;
    let long = "k".repeat(KEY_BYTES);
    let others = (0..REQUESTS).map(move |number| range(&format!("{long}{number}"), ""));
    let requests = std::iter::once(first).chain(others).map(create);
    let requests = tokio_stream::iter(requests).chain(tokio_stream::pending());
    Ok(client.watch().watch(requests).await?.into_inner())
}

fn create(create: WatchCreateRequest) -> WatchRequest {
    WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    }
}

fn range(key: &str, range_end: &str) -> WatchCreateRequest {
    WatchCreateRequest {
        key: key.to_owned().into(),
        range_end: range_end.to_owned().into(),
        ..WatchCreateRequest::default()
    }
}
