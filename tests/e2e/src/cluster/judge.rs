//! Compares the responses that clients received with the data of the members.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::Cluster;
use ferrod_harness::check::history;
use ferrod_harness::check::history::Operation;
use ferrod_harness::check::watch;
use ferrod_harness::check::watch::Subscription;
use ferrod_harness::check::{Change, Timeline};
use ferrod_proto::etcdserverpb::{RangeRequest, WatchCreateRequest};
use ferrod_proto::mvccpb::event::EventType;

use super::{far_behind, foreign};

/// Maximum time in which a member must return its history.
const PATIENCE: Duration = Duration::from_secs(30);

/// The changes of each revision.
type History = BTreeMap<i64, Vec<Change>>;

/// The number of checked operations and events.
#[derive(Debug, Clone, Default)]
pub(super) struct Summary {
    revision: i64,
    answered: usize,
    unknown: usize,
    found: usize,
    events: usize,
    pub(super) longest_gap: Duration,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} revisions, {} answers, {} calls without one of which {} took effect, {} events; longest time without a write {:.2} s",
            self.revision,
            self.answered,
            self.unknown,
            self.found,
            self.events,
            self.longest_gap.as_secs_f64()
        )
    }
}

/// Checks all operations against the history of one member, and compares that with the other
/// members. The responses to clients are first written to `report`, if it is given.
///
/// covers: C-01, C-04, C-05
pub(super) async fn judge(
    cluster: &Cluster,
    operations: &[Operation],
    subscriptions: &[Subscription],
    report: Option<&Path>,
) -> Result<Summary> {
    let client = cluster.client(0).await?;
    let request = RangeRequest {
        key: "k".into(),
        ..Default::default()
    };
    let answer = client.kv().range(request).await?.into_inner();
    let revision = answer.header.context("an answer has a header")?.revision;
    let mut told = Vec::new();
    for member in cluster.members() {
        told.push(changes(cluster, member, revision).await?);
    }
    let mut timeline = Timeline::default();
    let mut all = operations.to_vec();
    for (revision, changes) in agreed(told, revision)? {
        all.extend(far_behind::operation(&changes));
        timeline.push(revision, changes)?;
    }
    if let Some(folder) = report {
        foreign::write(folder, operations, subscriptions, &timeline)?;
    }
    cluster.check_same_data().await?;
    let judged = history::check(&timeline, &all)?;
    let mut events = 0;
    for subscription in subscriptions {
        events += watch::check(&timeline, subscription, false)?;
    }
    ensure!(events > 0, "no subscriber heard of anything");
    Ok(Summary {
        events,
        revision,
        answered: judged.answered,
        unknown: judged.unknown,
        found: judged.found,
        longest_gap: Duration::ZERO,
    })
}

/// Returns the history up to the revision `last`, which must be the same on all members.
///
/// A member that was asked later may have told more: TCP can deliver a write seconds after its
/// client has given up.
fn agreed(mut told: Vec<History>, last: i64) -> Result<History> {
    for (member, other) in told.iter().enumerate() {
        for revision in 0..=last {
            let (expected, found) = (told[0].get(&revision), other.get(&revision));
            ensure!(
                found == expected,
                "revision {revision} is {found:.2000} at member {member}, but {expected:.2000} at member 0",
                found = format!("{found:?}"),
                expected = format!("{expected:?}"),
            );
        }
    }
    let mut history = told.swap_remove(0);
    history.retain(|revision, _| *revision <= last);
    Ok(history)
}

/// Returns all changes at least up to a revision, as a watch on this member reports them.
async fn changes(cluster: &Cluster, member: usize, last: i64) -> Result<History> {
    let client = cluster.client(member).await?;
    let create = WatchCreateRequest {
        key: "\0".into(),
        range_end: "\0".into(),
        start_revision: 1,
        ..Default::default()
    };
    let stalled = || format!("the watch of the history stalls at member {member}");
    let started = tokio::time::timeout(PATIENCE, client.start_watch(create)).await;
    let mut stream = started.with_context(stalled)??;
    let mut all = History::new();
    while all.keys().next_back().is_none_or(|newest| *newest < last) {
        let next = tokio::time::timeout(PATIENCE, stream.message()).await;
        let response = next.with_context(stalled)??.context("the watch ended")?;
        ensure!(!response.canceled, "the watch was cancelled: {response:?}");
        for event in response.events {
            let put = event.r#type() == EventType::Put;
            let row = event.kv.context("an event has a key")?;
            let change = Change {
                key: row.key.clone(),
                row: put.then(|| row.clone()),
            };
            all.entry(row.mod_revision).or_default().push(change);
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deletes(keys: &[&'static str]) -> History {
        let delete = |key: &&'static str| {
            vec![Change {
                key: (*key).into(),
                row: None,
            }]
        };
        (2..).zip(keys.iter().map(delete)).collect()
    }

    #[test]
    fn a_write_that_arrives_while_members_are_compared_is_left_out() {
        let (early, late) = (deletes(&["a", "b"]), deletes(&["a", "b", "c"]));
        for told in [vec![early.clone(), late.clone()], vec![late.clone(), late]] {
            assert_eq!(agreed(told, 3).unwrap(), early);
        }
    }

    #[test]
    fn a_different_or_missing_revision_is_named() {
        for other in [deletes(&["a", "c"]), deletes(&["a"])] {
            let error = agreed(vec![deletes(&["a", "b"]), other], 3).unwrap_err();
            assert!(error.to_string().starts_with("revision 3 is"), "{error}");
        }
    }
}
