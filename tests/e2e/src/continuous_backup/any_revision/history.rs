//! A random history of a cluster that ships its log: requests, and troubles between them.
//!
//! One client sends the requests one after the other, so the outcome of each is known. Troubles come
//! right after a request, whose entry is then not in the bucket yet.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_client::proto::PutRequest;
use ferrod_client::{Client, Config, Credentials};
use ferrod_harness::clock::poll;
use ferrod_harness::s3::Condition;
use ferrod_harness::users::password_of;
use ferrod_harness::{Cluster, PATIENCE};
use ferrod_proto::ApiError;

use super::super::bucket::Bucket;
use super::super::{Programs, wait_shipped};
use crate::model::{Change, Model, OUTSIDER, ROOT, Write};

/// The shortest time to live with the default election timeout.
const SHORT_TTL: i64 = 2;

const OUTAGES: [Condition; 5] = [
    Condition::Away,
    Condition::Hanging,
    Condition::Full,
    Condition::ReadOnly,
    Condition::Slow(Duration::from_millis(700)),
];

#[derive(Debug, Clone, Copy)]
enum Trouble {
    KillLeader,
    KillAll,
    StopLeader,
    MoveLeader,
    /// A fourth member comes, or one of four goes.
    Membership,
    /// An outage of the bucket begins or ends.
    Outage,
    Expiry,
}

/// They come in random order, each as often as it is here.
const TROUBLES: [Trouble; 10] = [
    Trouble::KillLeader,
    Trouble::KillLeader,
    Trouble::KillAll,
    Trouble::StopLeader,
    Trouble::MoveLeader,
    Trouble::Membership,
    Trouble::Membership,
    Trouble::Outage,
    Trouble::Outage,
    Trouble::Expiry,
];

/// What has happened.
#[derive(Debug, Default)]
pub(super) struct Record {
    pub(super) changes: Vec<Change>,
    /// `HashKV` of each revision, when it was the newest one.
    pub(super) hashes: BTreeMap<i64, u32>,
    /// The revisions at which there was a trouble.
    pub(super) troubled: Vec<i64>,
    /// Whether the member that shipped may have lacked entries: the buffer is small, or a member
    /// got a snapshot during an outage.
    pub(super) may_have_gap: bool,
}

struct History<'a> {
    rng: fastrand::Rng,
    bucket: &'a mut Bucket,
    cluster: Cluster,
    model: Model,
    record: Record,
}

/// Lets three members live through `requests` and `troubles`, and kills them when all is shipped.
pub(super) async fn live(
    programs: Programs<'_>,
    bucket: &mut Bucket,
    folder: &Path,
    seed: u64,
    [requests, troubles]: [usize; 2],
) -> Result<Record> {
    // With only one full backup, the whole history is replayed.
    let interval = ["1s", "3s", "1h"][(seed % 3) as usize];
    let interval = format!("--backup-interval={interval}");
    let mut flags = vec![
        &interval,
        "--backup-keep=0",
        "--bcrypt-cost=4",
        // Members can then change without waiting for seconds after each start.
        "--strict-reconfig-check=false",
    ];
    let may_have_gap = seed.is_multiple_of(4);
    flags.extend(may_have_gap.then_some("--backup-buffer-bytes=65536"));
    let mut history = History {
        rng: fastrand::Rng::with_seed(seed),
        cluster: programs.start(bucket, folder, 3, &flags).await?,
        bucket,
        model: Model::new(),
        record: Record {
            may_have_gap,
            ..Record::default()
        },
    };
    history.begin().await?;
    let mut coming = Vec::new();
    for _ in 0..troubles {
        history.requests(requests / (troubles + 1)).await?;
        if coming.is_empty() {
            coming = TROUBLES.to_vec();
            history.rng.shuffle(&mut coming);
        }
        let trouble = coming.pop().context("there are troubles")?;
        let revision = history.model.revision;
        history.record.troubled.push(revision);
        let passed = history.trouble(trouble).await;
        passed.with_context(|| format!("{trouble:?} at revision {revision}"))?;
    }
    if history.bucket.is_out() {
        history.trouble(Trouble::Outage).await?;
    }
    history.requests(requests / (troubles + 1)).await?;
    history.end().await
}

impl History<'_> {
    async fn begin(&mut self) -> Result<()> {
        let client = self.client(ROOT).await?;
        let revision = self.model.revision;
        let hash = client.hash_kv(revision).await?.hash;
        self.record.hashes.insert(revision, hash);
        for change in [
            Change::AddUser(ROOT.into()),
            Change::AddUser(OUTSIDER.into()),
            Change::AddRole(ROOT.into()),
            Change::GrantRole(ROOT.into(), ROOT.into()),
        ] {
            self.send(&client, change).await?;
        }
        Ok(())
    }

    /// Ends with a revision that is newer than any full backup after a gap.
    async fn end(mut self) -> Result<Record> {
        let client = self.client(ROOT).await?;
        wait_shipped(&self.cluster, self.model.revision).await?;
        self.send(&client, put("last", 0)).await?;
        wait_shipped(&self.cluster, self.model.revision).await?;
        Ok(self.record)
    }

    /// Authentication is disabled at the end, because the troubles do not log in.
    async fn requests(&mut self, count: usize) -> Result<()> {
        let mut client = self.client(ROOT).await?;
        for _ in 0..count {
            let serial = self.serial();
            let change = Change::draw(&mut self.rng, &self.model, serial);
            match change {
                Change::PutWithoutRight => {
                    let outsider = self.client(OUTSIDER).await?;
                    self.send(&outsider, change).await?;
                }
                Change::SetAuth(_) => {
                    self.send(&client, change).await?;
                    client = self.client(ROOT).await?;
                }
                _ => self.send(&client, change).await?,
            }
        }
        if self.model.has_auth {
            self.send(&client, Change::SetAuth(false)).await?;
        }
        Ok(())
    }

    fn serial(&self) -> i64 {
        self.record.changes.len() as i64
    }

    async fn send(&mut self, client: &Client, change: Change) -> Result<()> {
        let sent = change.clone().send(client).await;
        sent.with_context(|| format!("{:.200}", format!("{change:?}")))?;
        self.note(client, change).await
    }

    /// Records a change that the member of this client has applied.
    async fn note(&mut self, client: &Client, change: Change) -> Result<()> {
        let before = self.model.revision;
        self.model.apply(&change);
        self.record.changes.push(change);
        if self.model.revision > before {
            let hash = client.hash_kv(self.model.revision).await?.hash;
            self.record.hashes.insert(self.model.revision, hash);
        }
        Ok(())
    }

    /// A client of a random member, which has applied all changes.
    async fn client(&mut self, user: &str) -> Result<Client> {
        let member = self.rng.usize(self.cluster.members());
        let read = poll(PATIENCE, async || {
            let client = self.cluster.client(member).await.ok()?;
            // It also waits for the leader if it then refuses a stranger.
            let refusal = client.get("any").await.err();
            let is_stranger = |text: &str| text == ApiError::UserNameIsEmpty.text();
            let is_right = match refusal {
                None => !self.model.has_auth,
                Some(status) => self.model.has_auth && is_stranger(status.message()),
            };
            is_right.then_some(())
        });
        read.await.context("a member answers no read")?;
        let endpoint = self.cluster.setup(member).endpoint();
        connect(&endpoint, self.model.has_auth.then_some(user)).await
    }

    async fn trouble(&mut self, trouble: Trouble) -> Result<()> {
        let leader = self.cluster.leader().await?;
        let other = self.cluster.other_than(leader);
        match trouble {
            Trouble::KillLeader | Trouble::StopLeader => {
                match trouble {
                    Trouble::KillLeader => self.cluster.kill(leader)?,
                    _ => drop(self.cluster.stop(leader).await?),
                }
                self.cluster.leader().await?;
                self.cluster.restart(leader).await?;
            }
            Trouble::KillAll => {
                self.cluster.kill_all()?;
                self.cluster.start_all().await?;
            }
            Trouble::MoveLeader => self.cluster.move_leader(other).await?,
            Trouble::Membership if self.cluster.members().len() > 3 => {
                let leaving = self.rng.usize(self.cluster.members());
                let through = self.cluster.other_than(leaving);
                let process = self.cluster.remove(leaving, through).await?;
                tokio::task::spawn_blocking(|| process.end()).await??;
            }
            Trouble::Membership => {
                self.cluster.add(other, false).await?;
                self.cluster.restart(3).await?;
                match self.bucket.is_out() {
                    true => self.record.may_have_gap = true,
                    false => self.ship_a_put().await?,
                }
            }
            Trouble::Outage => {
                let kind = OUTAGES[self.rng.usize(..OUTAGES.len())];
                self.bucket.toggle_outage(kind)?;
            }
            Trouble::Expiry => self.let_a_lease_expire().await?,
        }
        self.cluster.wait_in_step().await
    }

    async fn ship_a_put(&mut self) -> Result<()> {
        let client = self.client(ROOT).await?;
        self.send(&client, put("joined", 0)).await?;
        wait_shipped(&self.cluster, self.model.revision).await
    }

    /// The leader revokes it through the log, as a client would.
    async fn let_a_lease_expire(&mut self) -> Result<()> {
        let (client, id) = (self.client(ROOT).await?, self.serial());
        self.send(&client, Change::Grant(id, SHORT_TTL)).await?;
        let mut keeping = client.keep_alive(id);
        let keep = async { while let Ok(Some(_)) = keeping.next().await {} };
        tokio::select! {
            sent = self.send(&client, put("expiring", id)) => sent?,
            () = keep => anyhow::bail!("the lease has ended although it is kept alive"),
        }
        drop(keeping);
        let expired = poll(PATIENCE, async || {
            let found = client.get(ferrod_client::KeyRange::single("expiring"));
            found.await.ok()?.kvs.is_empty().then_some(())
        });
        ensure!(expired.await.is_some(), "the lease does not expire");
        self.note(&client, Change::Revoke(id)).await
    }
}

fn put(key: &'static str, lease: i64) -> Change {
    Change::Write(Write::Put(PutRequest {
        key: key.into(),
        lease,
        ..PutRequest::default()
    }))
}

/// Connects as a user, or as a stranger.
pub(super) async fn connect(endpoint: &str, user: Option<&str>) -> Result<Client> {
    let config = Config {
        credentials: user.map(|name| Credentials::Password {
            name: name.to_owned(),
            password: password_of(name),
        }),
        dial_timeout: PATIENCE,
        call_timeout: Some(PATIENCE),
        ..Config::new([endpoint])
    };
    Ok(Client::connect(config).await?)
}
