//! Clients that write and one that watches while an operation is under way.
//!
//! The outcome of some writes is unknown, so the model learns the history from the watcher, once that
//! is found to agree with all that the writers were told. All writes belong to one lease. When it is
//! revoked, none of them can arrive late.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_client::Client;
use ferrod_client::proto::PutRequest;
use ferrod_harness::check::history::{Operation, Outcome};
use ferrod_harness::check::{Request, Response};
use ferrod_harness::{Load, PATIENCE};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::contents::{Contents, Event, changes_in};
use crate::model::LONG_TTL;

const WRITERS: usize = 4;
const PAUSE: Duration = Duration::from_millis(50);
/// Time after which a write is given up.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The clients, which use all members.
pub(super) struct Bystanders {
    lease: i64,
    writer: Load,
    changes: mpsc::UnboundedReceiver<Result<Vec<Event>>>,
    _watcher: JoinSet<()>,
}

impl Bystanders {
    pub(super) async fn begin(contents: &Contents, endpoints: &[String]) -> Result<Bystanders> {
        let client = contents.connect_to_all(endpoints).await?;
        let lease = client.lease_grant(LONG_TTL, 0).await?.id;
        let mut watch = Contents::watch_from(&client, contents.revision() + 1);
        let (sender, changes) = mpsc::unbounded_channel();
        let mut watcher = JoinSet::new();
        watcher.spawn(async move {
            while let Some(response) = watch.next().await {
                // The test may have failed.
                let _gone = sender.send(response.map_err(anyhow::Error::from).and_then(changes_in));
            }
        });
        let mut writer = Load::default();
        for number in 0..WRITERS {
            let client = client.clone();
            writer.add_writer(number, PAUSE, move |put| {
                let (client, put) = (client.clone(), PutRequest { lease, ..put });
                async move { Ok(tokio::time::timeout(TIMEOUT, client.put_request(put)).await??) }
            });
        }
        Ok(Bystanders {
            lease,
            writer,
            changes,
            _watcher: watcher,
        })
    }

    /// Ends them, checks what they have seen, and adds it to the model.
    pub(super) async fn end(mut self, contents: &mut Contents, client: &Client) -> Result<()> {
        if self.writer.acknowledged() == 0 {
            self.writer.progress(1).await?;
        }
        let operations = self.writer.stop().await?;
        let acknowledged = Vec::from_iter(operations.into_iter().filter_map(event_of));
        let header = client.lease_revoke(self.lease).await?.header;
        let end = header.context("an answer has a header")?.revision;
        let mut seen: Vec<Event> = Vec::new();
        while seen
            .last()
            .map_or(contents.revision(), |(revision, ..)| *revision)
            < end
        {
            let next = tokio::time::timeout(PATIENCE, self.changes.recv()).await;
            seen.extend(
                next.context("the watcher misses events")?
                    .context("the watch has ended")??,
            );
        }
        check(&seen, &acknowledged, contents.revision())?;
        contents.add_history(seen);
        Ok(())
    }
}

/// The event of a put that was acknowledged.
fn event_of(operation: Operation) -> Option<Event> {
    match (operation.request, operation.outcome) {
        (Request::Put(put), Outcome::Answered(Response::Put(response))) => {
            let revision = response.header.map_or(0, |header| header.revision);
            Some((revision, put.key, Some(put.value)))
        }
        _ => None,
    }
}

/// The watcher must have seen one put of a new key for each revision, among them all acknowledged
/// ones, and then the end of exactly these keys.
fn check(seen: &[Event], acknowledged: &[Event], before: i64) -> Result<()> {
    let (puts, deletes) = seen.split_at(seen.partition_point(|(.., value)| value.is_some()));
    let revisions = puts.iter().map(|(revision, ..)| *revision);
    let end = before + 1 + puts.len() as i64;
    ensure!(
        revisions.eq(before + 1..end),
        "the events have a gap: {seen:?}"
    );
    let keys: BTreeSet<&Bytes> = puts.iter().map(|(_, key, _)| key).collect();
    ensure!(
        keys.len() == puts.len(),
        "a put took effect twice: {puts:?}"
    );
    let lost: Vec<_> = acknowledged
        .iter()
        .filter(|put| !puts.contains(put))
        .collect();
    ensure!(lost.is_empty(), "acknowledged puts are lost: {lost:?}");
    let ended: Vec<Event> = keys
        .into_iter()
        .map(|key| (end, key.clone(), None))
        .collect();
    ensure!(deletes == ended, "the lease took {deletes:?} with it");
    Ok(())
}
