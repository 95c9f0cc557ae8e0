//! The gRPC proxy with a namespace, and its pages.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Client, Cluster, PATIENCE, run_test};
use ferrod_proto::etcdserverpb::{
    Compare, LeaseGrantRequest, LeaseTimeToLiveRequest, MemberListRequest, PutRequest,
    RangeRequest, RequestOp, TxnRequest, WatchCreateRequest, request_op,
};

const ALL: Bytes = Bytes::from_static(b"\0");

/// Clients see the keys of their namespace under the names that they gave them, and no others.
///
/// # Errors
/// When a key of one namespace is seen in another, or a page of the proxy is wrong.
pub fn grpc_proxy(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(ferrod, folder, 1).await?;
        let members = [cluster.setup(0).endpoint()];
        let start = |flags: &[&str]| Proxy::start(ferrod, "grpc-proxy", &members, flags);
        let registry = ["--resolver-prefix=/proxies", "--resolver-ttl=10"];
        let open = start(&registry)?;
        let confined = start(&[&registry[..], &["--namespace=blue/"]].concat())?;
        let direct = cluster.client(0).await?;
        let blue = Client::connect(&confined.endpoint()).await?;
        let all = Client::connect(&open.endpoint()).await?;

        direct.put("blue/old", "1").await?;
        direct.put("red", "2").await?;
        keys(&blue, &direct).await.context("keys")?;
        transactions(&blue, &direct).await.context("transactions")?;
        leases(&blue, &direct).await.context("leases")?;
        watches(&blue, &direct).await.context("watches")?;
        let through = all.get("blue/old").await?;
        ensure!(through == direct.get("blue/old").await?, "{through:?}");
        addresses(&blue, [&open, &confined]).await?;
        monitoring(&confined).await
    })
}

async fn list(client: &Client) -> Result<Vec<Bytes>> {
    let request = RangeRequest {
        key: ALL,
        range_end: ALL,
        ..RangeRequest::default()
    };
    let found = client.kv().range(request).await?.into_inner();
    Ok(found.kvs.into_iter().map(|kv| kv.key).collect())
}

async fn keys(blue: &Client, direct: &Client) -> Result<()> {
    blue.put("new", "3").await?;
    let seen = list(blue).await?;
    ensure!(seen == ["new", "old"], "{seen:?}");
    let stored = direct.get("blue/new").await?.context("not stored")?;
    ensure!(stored.value == "3" && direct.get("new").await?.is_none());
    let refused = blue.put("", "4").await.err().context("an empty key")?;
    ensure!(refused.message() == "etcdserver: key is not provided");
    Ok(())
}

async fn transactions(blue: &Client, direct: &Client) -> Result<()> {
    let put = |key: &'static str| RequestOp {
        request: Some(request_op::Request::RequestPut(PutRequest {
            key: key.into(),
            prev_kv: true,
            ..PutRequest::default()
        })),
    };
    // The first comparison is true for a key that does not exist.
    let request = TxnRequest {
        compare: vec![Compare {
            key: "red".into(),
            ..Compare::default()
        }],
        success: vec![put("old")],
        failure: vec![put("red")],
    };
    let done = blue.kv().txn(request).await?.into_inner();
    let text = format!("{:?}", done.responses);
    ensure!(done.succeeded && text.contains(r#"key: b"old""#), "{text}");
    let red = direct.get("red").await?.context("it was there")?;
    ensure!(red.version == 1, "{red:?}");
    Ok(())
}

async fn leases(blue: &Client, direct: &Client) -> Result<()> {
    let grant = LeaseGrantRequest { ttl: 100, id: 0 };
    let lease = blue.lease().lease_grant(grant).await?.into_inner().id;
    for (client, key) in [(blue, "leased"), (direct, "other")] {
        let request = PutRequest {
            key: key.into(),
            lease,
            ..PutRequest::default()
        };
        client.kv().put(request).await?;
    }
    let request = LeaseTimeToLiveRequest {
        id: lease,
        keys: true,
    };
    let left = blue.lease().lease_time_to_live(request).await?.into_inner();
    ensure!(left.keys == ["leased"], "{left:?}");
    Ok(())
}

async fn watches(blue: &Client, direct: &Client) -> Result<()> {
    let create = WatchCreateRequest {
        range_end: ALL,
        prev_kv: true,
        ..WatchCreateRequest::default()
    };
    let mut responses = blue.start_watch(create).await?;
    let created = responses.message().await?.context("no response")?;
    ensure!(created.created, "{created:?}");
    direct.put("zebra", "0").await?;
    direct.put("blue/new", "5").await?;
    let response = responses.message().await?.context("no response")?;
    let event = response.events.first().context("no event")?;
    let (now, before) = (event.kv.clone(), event.prev_kv.clone());
    let (now, before) = (now.context("a row")?, before.context("an old row")?);
    ensure!(now.key == "new" && now.value == "5", "{now:?}");
    ensure!(before.key == "new" && before.value == "3", "{before:?}");
    Ok(())
}

/// The list of members has the addresses of the proxies.
async fn addresses(client: &Client, proxies: [&Proxy; 2]) -> Result<()> {
    let mut expected = proxies.map(|proxy| proxy.address().to_owned());
    expected.sort();
    let listed = poll(PATIENCE, async || {
        let request = MemberListRequest { linearizable: true };
        let list = client.cluster().member_list(request).await.ok()?;
        let members = list.into_inner().members.into_iter();
        let mut urls: Vec<String> = members.flat_map(|member| member.client_urls).collect();
        urls.sort();
        (urls == expected).then_some(())
    });
    listed.await.context("the proxies are not listed")
}

async fn monitoring(proxy: &Proxy) -> Result<()> {
    let get = async |path| pages::get(&proxy.endpoint(), path).await;
    for (path, expected) in [
        ("/metrics", "etcd_server_has_leader 1"),
        ("/proxy/metrics", r#"grpc_method="Watch""#),
        ("/health", r#""health":"true""#),
        ("/proxy/health", r#""health":"true""#),
    ] {
        let page = get(path).await?;
        let is_right = page.status == 200 && page.text().contains(expected);
        ensure!(is_right, "{path}: {} {}", page.status, page.text());
    }
    ensure!(get("/v3/kv/range").await?.status == 404);
    Ok(())
}
