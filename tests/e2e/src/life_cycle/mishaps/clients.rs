//! A client at each member, all the time. It reads what another member has acknowledged last, and
//! then writes.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use ferrod_harness::Client;
use ferrod_harness::clock::now;
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseLeasesRequest, RangeRequest};

use super::script::{Kind, Lineup, Members, Script};
use super::world::endpoint;
use crate::model::LONG_TTL;

pub(super) const PAUSE: Duration = Duration::from_millis(300);
/// Longer than the servers wait by default, so that their own errors are seen.
const TIMEOUT: Duration = Duration::from_secs(8);
/// A member serves if so many rounds in a row have succeeded: more than between two crashes.
const ROUNDS_TO_SERVE: u32 = 6;

/// The clients, and all that they were told. Each write has a number, which is in its key or is the
/// ID of its lease.
pub(super) struct Clients {
    writes_leases: bool,
    unreliable: Members,
    writes_count: Cell<i64>,
    /// Each write with the member that has acknowledged it.
    acknowledged: RefCell<Vec<(i64, usize)>>,
    last_write: Cell<Instant>,
    rounds: RefCell<BTreeMap<usize, u32>>,
    pub(super) errors: RefCell<BTreeMap<usize, String>>,
    pub(super) wrong: RefCell<BTreeMap<usize, String>>,
}

impl Clients {
    pub(super) fn new(script: &Script, lineup: Lineup) -> Clients {
        Clients {
            writes_leases: script.has(&[Kind::NoKeys]),
            unreliable: match script.keeps_data() {
                true => script.unreliable(lineup),
                false => Members::default(),
            },
            writes_count: Cell::new(0),
            acknowledged: RefCell::default(),
            last_write: Cell::new(now()),
            rounds: RefCell::default(),
            errors: RefCell::default(),
            wrong: RefCell::default(),
        }
    }

    /// Is the client of one member.
    pub(super) async fn work_at(&self, member: usize) -> Infallible {
        let mut connection = None;
        loop {
            match within_timeout(self.round(member, &mut connection)).await {
                Ok(()) => *self.rounds.borrow_mut().entry(member).or_default() += 1,
                Err(error) => {
                    connection = None;
                    self.note_error(member, &error);
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn round(&self, member: usize, connection: &mut Option<Client>) -> Result<()> {
        let client = match connection {
            Some(client) => client,
            None => connection.insert(Client::connect(&endpoint(member)).await?),
        };
        let latest = {
            let all = self.acknowledged.borrow();
            all.iter()
                .rfind(|(_, by)| *by != member)
                .or(all.last())
                .copied()
        };
        self.check(member, client, latest.as_slice()).await?;
        let id = self.writes_count.get() + 1;
        self.writes_count.set(id);
        if self.writes_leases {
            client
                .lease()
                .lease_grant(LeaseGrantRequest { id, ttl: LONG_TTL })
                .await?;
        } else {
            client.put(key(id), id.to_string()).await?;
        }
        self.last_write.set(now());
        if !self.unreliable.has(member) {
            self.acknowledged.borrow_mut().push((id, member));
        }
        Ok(())
    }

    /// Checks that a member has all writes that were acknowledged.
    pub(super) async fn check_all(&self, member: usize) -> Result<()> {
        let all = self.acknowledged.borrow().clone();
        self.check(member, &Client::connect(&endpoint(member)).await?, &all)
            .await
    }

    async fn check(&self, member: usize, client: &Client, writes: &[(i64, usize)]) -> Result<()> {
        let request = RangeRequest {
            key: key(writes.iter().map(|(id, _)| *id).min().unwrap_or(0)).into(),
            range_end: key(i64::MAX).into(),
            ..RangeRequest::default()
        };
        // This also makes the list of leases linearizable.
        let rows = client.kv().range(request).await?.into_inner().kvs;
        let ids = rows
            .iter()
            .filter_map(|row| str::from_utf8(&row.value).ok()?.parse().ok());
        let mut found: BTreeSet<i64> = ids.collect();
        if self.writes_leases {
            let list = client.lease().lease_leases(LeaseLeasesRequest {}).await?;
            found.extend(list.into_inner().leases.iter().map(|lease| lease.id));
        }
        match writes.iter().find(|(id, _)| !found.contains(id)) {
            Some((id, by)) => {
                let what = format!("lacks write {id}, which member {} has acknowledged", by + 1);
                self.note_wrong(member, what)
            }
            None => Ok(()),
        }
    }

    /// Records a wrong answer, and returns it as an error.
    pub(super) fn note_wrong(&self, member: usize, what: String) -> Result<()> {
        if !self.unreliable.has(member) {
            self.wrong
                .borrow_mut()
                .entry(member)
                .or_insert(what.clone());
        }
        bail!(what)
    }

    pub(super) fn note_error(&self, member: usize, error: &anyhow::Error) {
        let text = match error.downcast_ref::<tonic::Status>() {
            Some(status) => status.message().to_owned(),
            None => error.to_string(),
        };
        self.rounds.borrow_mut().remove(&member);
        self.errors.borrow_mut().insert(member, text);
    }

    /// Gives up the writes so far, because a majority has lost them.
    pub(super) fn forget_writes(&self) {
        self.acknowledged.take();
    }

    /// From now on, only new rounds count.
    pub(super) fn forget_rounds(&self) {
        self.rounds.take();
    }

    pub(super) fn serving(&self) -> Members {
        let rounds = self.rounds.borrow();
        let serving = rounds
            .iter()
            .filter(|(_, rounds)| **rounds >= ROUNDS_TO_SERVE);
        serving.map(|(member, _)| *member).collect()
    }

    /// The time since any member has acknowledged a write.
    pub(super) fn outage(&self) -> Duration {
        now() - self.last_write.get()
    }
}

/// Gives up a request that a member does not answer.
pub(super) async fn within_timeout<T>(request: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::time::timeout(TIMEOUT, request)
        .await
        .context("no answer")?
}

fn key(id: i64) -> String {
    format!("write/{id:019}")
}
