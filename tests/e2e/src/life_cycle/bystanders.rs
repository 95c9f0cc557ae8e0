//! A client that writes and one that watches while an operation is under way.
//!
//! The outcome of some writes is unknown, so the model learns the history from the watcher, once that
//! is found to agree with all that the writer was told. All writes belong to one lease. When it is
//! revoked, none of them can arrive late.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_client::Client;
use ferrod_client::proto::PutRequest;
use ferrod_harness::PATIENCE;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::contents::{Contents, Event, changes_in};
use crate::model::LONG_TTL;

const PAUSE: Duration = Duration::from_millis(20);
/// Time after which a write is given up.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The two clients, which use all members.
pub(super) struct Bystanders {
    lease: i64,
    is_over: Arc<AtomicBool>,
    /// Returns the acknowledged writes.
    writer: JoinSet<Vec<Event>>,
    changes: mpsc::UnboundedReceiver<Result<Vec<Event>>>,
    _watcher: JoinSet<()>,
}

impl Bystanders {
    pub(super) async fn begin(contents: &Contents, endpoints: &[String]) -> Result<Bystanders> {
        let client = contents.connect_to_all(endpoints).await?;
        let lease = client.lease_grant(LONG_TTL, 0).await?.id;
        let mut watch = Contents::watch_from(&client, contents.revision() + 1);
        let (sender, changes) = mpsc::unbounded_channel();
        let (mut writer, mut watcher) = (JoinSet::new(), JoinSet::new());
        watcher.spawn(async move {
            while let Some(response) = watch.next().await {
                // The test may have failed.
                let _gone = sender.send(response.map_err(anyhow::Error::from).and_then(changes_in));
            }
        });
        let is_over = Arc::<AtomicBool>::default();
        writer.spawn(write(client, lease, is_over.clone()));
        Ok(Bystanders {
            lease,
            is_over,
            writer,
            changes,
            _watcher: watcher,
        })
    }

    /// Ends both, checks what they have seen, and adds it to the model.
    pub(super) async fn end(mut self, contents: &mut Contents, client: &Client) -> Result<()> {
        self.is_over.store(true, Ordering::Relaxed);
        let ended = tokio::time::timeout(PATIENCE, self.writer.join_next()).await;
        let ended = ended.context("no write is acknowledged")?;
        let acknowledged = ended.context("there is a writer")??;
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

/// Writes until the operation is over and one write is acknowledged.
async fn write(client: Client, lease: i64, is_over: Arc<AtomicBool>) -> Vec<Event> {
    let mut acknowledged = Vec::new();
    for number in 0_u64.. {
        if is_over.load(Ordering::Relaxed) && !acknowledged.is_empty() {
            break;
        }
        let key = Bytes::from(format!("bystander-{number}"));
        let request = PutRequest {
            key: key.clone(),
            value: key.clone(),
            lease,
            ..PutRequest::default()
        };
        if let Ok(Ok(response)) = tokio::time::timeout(TIMEOUT, client.put_request(request)).await {
            let revision = response.header.map_or(0, |header| header.revision);
            acknowledged.push((revision, key.clone(), Some(key)));
        }
        tokio::time::sleep(PAUSE).await;
    }
    acknowledged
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
