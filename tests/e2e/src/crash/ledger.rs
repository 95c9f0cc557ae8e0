//! What clients know: acknowledged writes, requests without a response, and the history so far.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use ferrod_harness::Client;
use ferrod_harness::check::history::{Operation, Outcome};
use ferrod_harness::check::{Request, Response};
use ferrod_proto::etcdserverpb::{
    CompactionRequest, LeaseGrantRequest, LeaseRevokeRequest, request_op,
};

/// The effect of a write: the new value of each key, or `None` if it is deleted, ordered by key.
pub(super) type Effects = BTreeMap<Bytes, Option<Bytes>>;

/// The state of a lease at the end of one run of the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LeaseFate {
    Granted,
    /// The revocation was sent, but not answered.
    Unknown,
    Revoked,
}

/// Everything since the first start.
///
/// covers: C-04
#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// Acknowledged in the last run.
    acknowledged: BTreeMap<i64, Effects>,
    /// Sent in the last run without an answer.
    open: Vec<Effects>,
    /// Events that a watcher got in the last run.
    delivered: BTreeMap<i64, Effects>,
    pub(super) leases: BTreeMap<i64, LeaseFate>,
    /// The keys at the last verified revision.
    pub(super) state: Effects,
    verified: i64,
    pub(super) compacted: i64,
    total: usize,
    unanswered_but_done: usize,
}

impl Ledger {
    /// The revision up to which history was compared.
    pub(super) fn verified(&self) -> i64 {
        self.verified.max(1)
    }

    pub(super) fn acknowledged(&self) -> usize {
        self.total
    }

    /// Adds the operations of one run of the member, in the order in which each client sent them.
    pub(super) fn add(&mut self, operations: Vec<Operation>) -> Result<()> {
        for Operation {
            request, outcome, ..
        } in operations
        {
            let response = match outcome {
                Outcome::Answered(response) => Some(response),
                Outcome::Refused(_) | Outcome::Unknown => None,
            };
            match &request {
                Request::LeaseGrant(LeaseGrantRequest { id, .. }) => {
                    let fate = response.map_or(LeaseFate::Unknown, |_| LeaseFate::Granted);
                    self.leases.insert(*id, fate);
                }
                Request::LeaseRevoke(LeaseRevokeRequest { id }) => {
                    let fate = response.map_or(LeaseFate::Unknown, |_| LeaseFate::Revoked);
                    self.leases.insert(*id, fate);
                }
                _ => self.add_write(effects(&request), response)?,
            }
        }
        Ok(())
    }

    fn add_write(&mut self, effects: Effects, response: Option<Response>) -> Result<()> {
        let Some(response) = response else {
            self.open.push(effects);
            return Ok(());
        };
        if matches!(&response, Response::DeleteRange(deleted) if deleted.deleted == 0) {
            // The key did not exist, so there is no revision of this request.
            return Ok(());
        }
        let (revision, _) = response.split();
        ensure!(
            revision > self.verified,
            "revision {revision} was acknowledged again, {} is history",
            self.verified
        );
        self.total += 1;
        if let Some(other) = self.acknowledged.insert(revision, effects) {
            bail!("revision {revision} was acknowledged twice, once for {other:?}");
        }
        Ok(())
    }

    /// Adds the events that a watcher has received before the crash.
    pub(super) fn delivered(&mut self, events: BTreeMap<i64, Effects>) {
        self.delivered = events;
    }

    /// Compares the history since the last call with the known writes. `revisions` must have no
    /// gaps.
    pub(super) fn verify(&mut self, current: i64, history: BTreeMap<i64, Effects>) -> Result<()> {
        let last = self.acknowledged.keys().next_back().copied().unwrap_or(0);
        ensure!(
            last <= current,
            "revision {last} was acknowledged, the store is at {current}"
        );
        for revision in self.verified() + 1..=current {
            let found = history
                .get(&revision)
                .with_context(|| format!("nothing happened at revision {revision} of {current}"))?;
            self.verify_one(revision, found)?;
            for (key, value) in found {
                match value {
                    Some(_) => self.state.insert(key.clone(), value.clone()),
                    None => self.state.remove(key),
                };
            }
        }
        if let Some((revision, lost)) = self.acknowledged.first_key_value() {
            bail!("revision {revision} was acknowledged and is lost: {lost:?}");
        }
        // The last revision may have been cut by the crash on its way to the watcher, but not
        // changed.
        for (revision, told) in std::mem::take(&mut self.delivered) {
            let kept = history.get(&revision);
            ensure!(
                kept == Some(&told),
                "a watcher was told {told:?} at {revision}, now {kept:?}"
            );
        }
        // A request that was not in the log at the start can no longer take effect.
        self.open.clear();
        self.verified = current;
        Ok(())
    }

    fn verify_one(&mut self, revision: i64, found: &Effects) -> Result<()> {
        if let Some(effects) = self.acknowledged.remove(&revision) {
            ensure!(
                effects == *found,
                "revision {revision} was acknowledged for {effects:?} and holds {found:?}"
            );
            return Ok(());
        }
        let at = self.open.iter().position(|effects| effects == found);
        let at = at.with_context(|| format!("no write put {found:?} at revision {revision}"))?;
        self.open.swap_remove(at);
        self.unanswered_but_done += 1;
        Ok(())
    }

    /// Compacts the history that was verified.
    pub(super) async fn compact(&mut self, client: &Client) -> Result<()> {
        let revision = self.verified();
        if revision > self.compacted {
            client
                .kv()
                .compact(CompactionRequest {
                    revision,
                    physical: false,
                })
                .await?;
            self.compacted = revision;
        }
        Ok(())
    }

    pub(super) fn summary(&self, rounds: u32) -> String {
        format!(
            "{rounds} kills, {} acknowledged writes, {} unanswered ones that took effect, revision {}, {} leases",
            self.total,
            self.unanswered_but_done,
            self.verified,
            self.leases.len()
        )
    }
}

/// The effect of a write without conditions.
fn effects(request: &Request) -> Effects {
    match request {
        Request::Put(put) => [(put.key.clone(), Some(put.value.clone()))].into(),
        Request::DeleteRange(delete) => [(delete.key.clone(), None)].into(),
        Request::Txn(txn) => {
            let puts = txn.success.iter().filter_map(|op| match &op.request {
                Some(request_op::Request::RequestPut(put)) => Some(put),
                _ => None,
            });
            puts.map(|put| (put.key.clone(), Some(put.value.clone())))
                .collect()
        }
        _ => Effects::new(),
    }
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::{PutRequest, PutResponse, ResponseHeader};

    use super::*;

    fn effects(key: &str, value: &str) -> Effects {
        [(key.to_owned().into(), Some(value.to_owned().into()))].into()
    }

    /// Returns a put with the revision in its response, if there was one.
    fn put(key: &str, value: &str, revision: Option<i64>) -> Vec<Operation> {
        let answer = |revision| {
            let header = Some(ResponseHeader {
                revision,
                ..ResponseHeader::default()
            });
            Outcome::Answered(Response::Put(PutResponse {
                header,
                ..PutResponse::default()
            }))
        };
        let request = PutRequest {
            key: key.to_owned().into(),
            value: value.to_owned().into(),
            ..PutRequest::default()
        };
        vec![Operation {
            client: 0,
            request: Request::Put(request),
            called: 0,
            returned: 0,
            outcome: revision.map_or(Outcome::Unknown, answer),
        }]
    }

    #[test]
    fn a_lost_write_is_noticed() {
        let mut ledger = Ledger::default();
        ledger.add(put("a", "1", Some(2))).unwrap();
        assert!(ledger.verify(1, BTreeMap::new()).is_err());
    }

    #[test]
    fn an_unanswered_write_may_appear_once() {
        let mut ledger = Ledger::default();
        ledger.add(put("a", "1", None)).unwrap();
        let once = BTreeMap::from([(2, effects("a", "1"))]);
        ledger.verify(2, once).unwrap();
        let again = BTreeMap::from([(3, effects("a", "1"))]);
        assert!(ledger.verify(3, again).is_err());
    }

    #[test]
    fn a_revision_is_not_used_again() {
        let mut ledger = Ledger::default();
        ledger.add(put("a", "1", Some(2))).unwrap();
        assert!(ledger.add(put("a", "2", Some(2))).is_err());
    }

    #[test]
    fn a_delivered_event_must_stay_true() {
        let mut ledger = Ledger::default();
        ledger.add(put("a", "1", None)).unwrap();
        ledger.delivered(BTreeMap::from([(2, effects("a", "1"))]));
        assert!(ledger.verify(1, BTreeMap::new()).is_err());
    }
}
