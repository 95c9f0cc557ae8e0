//! Reads the history from the server: all of it by a watch from the past, and new events as they
//! happen.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::{
    LeaseTimeToLiveRequest, RangeRequest, WatchCreateRequest, WatchResponse,
};
use ferrod_proto::mvccpb::event::EventType;
use tokio::task::JoinHandle;
use tonic::{Code, Streaming};

use super::ledger::{Effects, LeaseFate, Ledger};

/// Maximum time in which the server must return its history.
const PATIENCE: Duration = Duration::from_secs(30);

/// Reads everything back and compares it with the ledger.
pub(super) async fn check(client: &Client, ledger: &mut Ledger) -> Result<()> {
    let (current, state) = everything(client).await?;
    let history = since(client, ledger.verified() + 1, current).await?;
    ledger.verify(current, history)?;
    ensure!(
        state == ledger.state,
        "the keys are not what their history makes them"
    );
    check_leases(client, ledger).await?;
    check_compaction(client, ledger).await
}

async fn everything(client: &Client) -> Result<(i64, Effects)> {
    let request = RangeRequest {
        key: "\0".into(),
        range_end: "\0".into(),
        ..Default::default()
    };
    let answer = client.kv().range(request).await?.into_inner();
    let revision = answer.header.context("an answer has a header")?.revision;
    Ok((
        revision,
        answer
            .kvs
            .into_iter()
            .map(|kv| (kv.key, Some(kv.value)))
            .collect(),
    ))
}

/// The events of `[first, last]` by revision.
async fn since(client: &Client, first: i64, last: i64) -> Result<BTreeMap<i64, Effects>> {
    let mut history = BTreeMap::new();
    if first > last {
        return Ok(history);
    }
    let mut stream = watch(client, first).await?;
    let reading = async {
        while history
            .keys()
            .next_back()
            .is_none_or(|revision| *revision < last)
        {
            let response = stream.message().await?.context("the watch ended")?;
            ensure!(!response.canceled, "the watch was cancelled: {response:?}");
            collect(&mut history, response)?;
        }
        Ok(())
    };
    match tokio::time::timeout(PATIENCE, reading).await {
        Ok(read) => read.map(|()| history),
        Err(_) => bail!("the watch from {first} to {last} stopped before its end"),
    }
}

async fn watch(client: &Client, start_revision: i64) -> Result<Streaming<WatchResponse>> {
    let create = WatchCreateRequest {
        range_end: "\0".into(),
        start_revision,
        ..Default::default()
    };
    Ok(client.start_watch(create).await?)
}

fn collect(history: &mut BTreeMap<i64, Effects>, response: WatchResponse) -> Result<()> {
    let last = history.keys().next_back().copied().unwrap_or(0);
    for event in response.events {
        let kind = event.r#type();
        let kv = event.kv.context("an event has a key")?;
        ensure!(
            kv.mod_revision > last,
            "revision {} came after {last}",
            kv.mod_revision
        );
        let value: Option<Bytes> = (kind == EventType::Put).then_some(kv.value);
        let effects: &mut Effects = history.entry(kv.mod_revision).or_default();
        ensure!(
            effects.insert(kv.key, value).is_none(),
            "a key came twice in one revision"
        );
    }
    Ok(())
}

async fn check_leases(client: &Client, ledger: &mut Ledger) -> Result<()> {
    let mut stub = client.lease();
    for (id, fate) in &mut ledger.leases {
        let request = LeaseTimeToLiveRequest {
            id: *id,
            keys: false,
        };
        let exists = stub.lease_time_to_live(request).await?.into_inner().ttl > 0;
        let wanted = match fate {
            LeaseFate::Granted => true,
            LeaseFate::Revoked => false,
            LeaseFate::Unknown => exists,
        };
        ensure!(
            exists == wanted,
            "lease {id} was {fate:?}, it exists: {exists}"
        );
        *fate = if exists {
            LeaseFate::Granted
        } else {
            LeaseFate::Revoked
        };
    }
    // Older leases were checked often enough.
    while ledger.leases.len() > 64 {
        ledger.leases.pop_first();
    }
    Ok(())
}

async fn check_compaction(client: &Client, ledger: &Ledger) -> Result<()> {
    if ledger.compacted < 2 {
        return Ok(());
    }
    let revision = ledger.compacted - 1;
    let request = RangeRequest {
        key: "c".into(),
        revision,
        ..Default::default()
    };
    match client.kv().range(request).await {
        Err(status) if status.code() == Code::OutOfRange => Ok(()),
        other => bail!("revision {revision} is compacted, reading it gives {other:?}"),
    }
}

/// A watcher of the present.
#[derive(Debug)]
pub(super) struct Listener {
    task: JoinHandle<BTreeMap<i64, Effects>>,
}

/// Starts to listen from `first` on.
pub(super) async fn listen(endpoint: &str, first: i64) -> Result<Listener> {
    let client = Client::connect(endpoint).await?;
    let mut stream = watch(&client, first).await?;
    let task = tokio::spawn(async move {
        let mut told = BTreeMap::new();
        // The stream ends with the server.
        while let Ok(Some(response)) = stream.message().await {
            if collect(&mut told, response).is_err() {
                // An entry that no history has, so that the fault is not lost.
                told.insert(i64::MAX, Effects::new());
                break;
            }
        }
        told
    });
    Ok(Listener { task })
}

impl Listener {
    /// Returns the events that arrived before the end.
    pub(super) async fn finish(self) -> BTreeMap<i64, Effects> {
        self.task.await.unwrap_or_default()
    }
}
