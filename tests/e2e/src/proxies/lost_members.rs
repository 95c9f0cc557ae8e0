//! The gRPC proxy over TLS, while members come and go.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_client::proto::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseKeepAliveResponse, WatchCreateRequest,
    WatchResponse,
};
use ferrod_client::tls::{ClientOptions, ClientTls};
use ferrod_client::{Client, Config, KeyRange};
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use ferrod_tls::sets::{Set, make};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

const ROUNDS: usize = 3;
const WRITES: usize = 20;

/// Both ways have TLS. Clients behind the proxy write and watch while one member after the other is
/// killed, and miss no event. Calls that were open before stay open.
///
/// # Errors
/// When an event is missing, repeated or out of order, an open call ends, or the proxy shows a
/// certificate that members take for a user's.
pub fn watches_and_certificates(ferrod: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let files = make(Set::Kubeadm, folder.path()).map_err(|error| anyhow!(error))?;
    let flag = |name: &str, path: &Path| format!("--{name}={}", path.display());
    let for_members = [flag("cacert", &files.ca)];
    let for_clients = [
        flag("cert-file", &files.server.cert),
        flag("key-file", &files.server.key),
    ];
    let named = [
        flag("cert", &files.client.cert),
        flag("key", &files.client.key),
    ];
    let refusal = Proxy::refusal(ferrod, "grpc-proxy", &named)?;
    ensure!(refusal.contains("empty common name"), "{refusal}");

    run_test(async |data| {
        let program = Program::new(ferrod).clients_over_tls();
        let program = for_clients.iter().cloned().fold(program, Program::flag);
        let program = program.flag("--election-timeout=500");
        let mut cluster = Cluster::new(program, data, 3)?;
        for member in cluster.members() {
            cluster.spawn(member)?;
        }
        for member in cluster.members() {
            cluster.wait_ready(member).await?;
        }
        let members: Vec<String> = cluster
            .members()
            .map(|member| cluster.setup(member).endpoint())
            .collect();
        let flags: Vec<&str> = for_members
            .iter()
            .chain(&for_clients)
            .map(String::as_str)
            .collect();
        let proxy = Proxy::start(ferrod, "grpc-proxy", &members, &flags)?;
        let plain = Proxy::start(ferrod, "grpc-proxy", &members, &[&for_members[0]])?;
        let tls = ClientTls::new(ClientOptions {
            trusted_ca_file: Some(files.ca.clone()),
            ..ClientOptions::default()
        })?;
        let endpoint = format!("https://{}", proxy.address());
        let client = Client::connect(Config {
            tls: Some(tls),
            call_timeout: Some(Duration::from_secs(30)),
            ..Config::new([endpoint])
        })
        .await?;
        let open = OpenCalls::begin(&plain.endpoint()).await?;
        let events = follow(&client, &mut cluster).await?;
        let checked = timeout(PATIENCE, open.check(&events)).await;
        checked.context("an open call hangs")?
    })
}

/// Writes and watches while members are lost. Returns the revisions and keys of all events.
async fn follow(client: &Client, cluster: &mut Cluster) -> Result<Vec<(i64, String)>> {
    let first = client.put("watched/", "first").await?;
    let (key, range_end) = KeyRange::prefix("watched/").into_parts();
    let mut watcher = client.watch(WatchCreateRequest {
        key,
        range_end,
        start_revision: first.header.context("no header")?.revision,
        ..WatchCreateRequest::default()
    });
    let mut written = 0;
    for member in 0..ROUNDS {
        cluster.kill(member)?;
        for _ in 0..WRITES {
            // A write that was interrupted may have taken effect, so it is repeated only if the key
            // is missing.
            let key = format!("watched/{written:04}");
            while client.put(key.clone(), "").await.is_err() {
                if client.get(KeyRange::single(key.clone())).await?.count > 0 {
                    break;
                }
            }
            written += 1;
        }
        cluster.restart(member).await?;
    }
    let mut seen: Vec<(i64, String)> = Vec::new();
    let last = format!("watched/{:04}", written - 1);
    while seen.last().is_none_or(|(_, key)| *key != last) {
        let response = timeout(PATIENCE, watcher.next()).await?;
        seen.extend(rows(response.context("the watch has ended")??));
    }
    let is_ordered = seen.windows(2).all(|pair| pair[0].0 < pair[1].0);
    ensure!(is_ordered, "repeated or out of order: {seen:?}");
    // A write that was repeated after all may have two events.
    let mut keys: Vec<&str> = seen.iter().map(|(_, key)| key.as_str()).collect();
    keys.dedup();
    ensure!(keys.len() == written + 1, "events are missing: {seen:?}");
    Ok(seen)
}

/// The revisions and keys of the events in a response.
fn rows(response: WatchResponse) -> impl Iterator<Item = (i64, String)> {
    let rows = response.events.into_iter().filter_map(|event| event.kv);
    rows.map(|row| {
        let key = String::from_utf8_lossy(&row.key).into_owned();
        (row.mod_revision, key)
    })
}

/// Calls of a client that never repeats one. Each member behind them is lost once.
struct OpenCalls {
    watch: Streaming<WatchResponse>,
    lease: i64,
    renewals: mpsc::Sender<LeaseKeepAliveRequest>,
    renewed: Streaming<LeaseKeepAliveResponse>,
}

impl OpenCalls {
    async fn begin(proxy: &str) -> Result<OpenCalls> {
        let client = ferrod_harness::Client::connect(proxy).await?;
        let (key, range_end) = KeyRange::prefix("watched/").into_parts();
        let create = WatchCreateRequest {
            key,
            range_end,
            start_revision: 1,
            ..WatchCreateRequest::default()
        };
        let mut watch = client.start_watch(create).await?;
        ensure!(watch.message().await?.is_some_and(|first| first.created));

        let grant = LeaseGrantRequest { ttl: 3_600, id: 0 };
        let lease = client.lease().lease_grant(grant).await?.into_inner().id;
        let (renewals, requests) = mpsc::channel(1);
        renewals.send(LeaseKeepAliveRequest { id: lease }).await?;
        let requests = ReceiverStream::new(requests);
        let renewed = client.lease().lease_keep_alive(requests).await?;
        let mut calls = OpenCalls {
            watch,
            lease,
            renewals,
            renewed: renewed.into_inner(),
        };
        calls.renewal().await?;
        Ok(calls)
    }

    async fn renewal(&mut self) -> Result<()> {
        let response = self.renewed.message().await?;
        let response = response.context("the keep-alives have ended")?;
        ensure!(response.ttl > 0, "{response:?}");
        Ok(())
    }

    /// Checks that the watch has the same events, and that the lease can still be renewed.
    async fn check(mut self, events: &[(i64, String)]) -> Result<()> {
        let mut seen = Vec::new();
        while seen.len() < events.len() {
            let response = self.watch.message().await?;
            seen.extend(rows(response.context("the open watch has ended")?));
        }
        // The last write may have been repeated, too.
        let is_same = seen.starts_with(events);
        ensure!(is_same, "{seen:?} instead of {events:?}");
        let renew = LeaseKeepAliveRequest { id: self.lease };
        self.renewals.send(renew).await?;
        self.renewal().await
    }
}
