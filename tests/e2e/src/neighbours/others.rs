//! Ordinary clients: each renews a lease, puts keys and watches them.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrod_harness::Client;
use ferrod_harness::clock::now;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest, RangeRequest,
    WatchCreateRequest,
};
use tokio::task::JoinSet;
use tokio_stream::{StreamExt, wrappers::UnboundedReceiverStream};

const CLIENTS: usize = 8;
/// Seconds that a lease lives without renewal.
const TTL: i64 = 5;
const RENEWALS: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(20);
/// When an answer counts as lost.
const PATIENCE: Duration = Duration::from_secs(20);
/// The value that ends it all.
const LAST: &[u8] = b"last";

/// Lets them live for so long. Returns the time of their slowest put.
///
/// # Errors
/// When one has lost its lease, an event, or a call.
pub(crate) async fn live(url: &str, length: Duration) -> Result<Duration> {
    let mut clients = JoinSet::new();
    for number in 0..CLIENTS {
        let client = Client::connect(url).await?;
        let client = OrdinaryClient {
            prefix: format!("others/{number}/"),
            client,
        };
        clients.spawn(async move {
            let lived = tokio::time::timeout(length + PATIENCE, client.live(now() + length));
            lived.await.context("calls are not answered any more")?
        });
    }
    let mut slowest_put = Duration::ZERO;
    while let Some(client) = clients.join_next().await {
        slowest_put = slowest_put.max(client??);
    }
    Ok(slowest_put)
}

struct OrdinaryClient {
    client: Client,
    prefix: String,
}

impl OrdinaryClient {
    async fn live(self, end: Instant) -> Result<Duration> {
        let grant = LeaseGrantRequest { ttl: TTL, id: 0 };
        let lease = self
            .client
            .lease()
            .lease_grant(grant)
            .await?
            .into_inner()
            .id;
        let registration = PutRequest {
            key: format!("{}registration", self.prefix).into(),
            lease,
            ..Default::default()
        };
        self.client.kv().put(registration.clone()).await?;
        let (heard, slowest) = tokio::select! {
            ended = self.renew(lease) => match ended? {},
            lived = async { tokio::try_join!(self.watch(), self.put(end)) } => lived?,
        };
        ensure!(heard, "a watch has ended");
        let request = RangeRequest {
            key: registration.key,
            ..Default::default()
        };
        let found = self.client.kv().range(request).await?.into_inner();
        ensure!(found.count == 1, "a key has gone with its lease");
        let revoke = LeaseRevokeRequest { id: lease };
        self.client.lease().lease_revoke(revoke).await?;
        Ok(slowest)
    }

    async fn renew(&self, lease: i64) -> Result<Infallible> {
        let (ask, requests) = tokio::sync::mpsc::unbounded_channel();
        let request = LeaseKeepAliveRequest { id: lease };
        ask.send(request)?;
        let requests = UnboundedReceiverStream::new(requests);
        let answers = self.client.lease().lease_keep_alive(requests).await?;
        let mut answers = answers.into_inner();
        loop {
            let answer = answers.next().await.context("renewals have ended")??;
            ensure!(answer.ttl > 0, "a lease has run out");
            tokio::time::sleep(RENEWALS).await;
            ask.send(request)?;
        }
    }

    /// Puts numbers, and gives the time of the slowest put.
    async fn put(&self, end: Instant) -> Result<Duration> {
        let mut slowest = Duration::ZERO;
        let mut number = 0;
        loop {
            let is_last = now() >= end;
            let value = if is_last {
                LAST.to_vec()
            } else {
                format!("{number}").into_bytes()
            };
            let key = format!("{}count", self.prefix);
            let began = now();
            self.client.put(key, value).await.context("put")?;
            slowest = slowest.max(now() - began);
            if is_last {
                return Ok(slowest);
            }
            number += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Receives each number in order, up to the last one. Returns false if the watch ends before.
    async fn watch(&self) -> Result<bool> {
        let key = format!("{}count", self.prefix);
        let create = WatchCreateRequest {
            key: key.clone().into(),
            start_revision: 0,
            ..Default::default()
        };
        let mut answers = self.client.start_watch(create).await?;
        let mut expected = None;
        while let Some(answer) = answers.next().await {
            for event in answer.context("watch")?.events {
                let kv = event.kv.context("an event has a key")?;
                if kv.value == LAST {
                    return Ok(true);
                }
                let number: u64 = std::str::from_utf8(&kv.value)?.parse()?;
                let wanted = expected.unwrap_or(number);
                ensure!(number == wanted, "heard of {number} instead of {wanted}");
                expected = Some(number + 1);
            }
        }
        Ok(false)
    }
}
