//! Writes to a cluster and to its model alike, and compares members with the model.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_client::proto::authpb::{Permission, permission};
use ferrod_client::proto::{
    EventType, PutRequest, RangeRequest, WatchCreateRequest, WatchResponse,
};
use ferrod_client::{Client, Config, Credentials, KeyRange, Watcher};
use ferrod_harness::PATIENCE;
use ferrod_harness::users::password_of;
use ferrod_proto::ApiError;

use crate::model::{Change, LONG_TTL, Model, RECOVERY_BUMP, ROOT, Write};

/// Number of different keys, so that they are overwritten and deleted, too.
const KEYS: u8 = 12;

/// One change of a key: revision, key, and the value unless it was deleted.
pub(super) type Event = (i64, Bytes, Option<Bytes>);

/// What each member must have. Each user has a role of the same name, which may read the key with
/// this name.
#[derive(Debug, Clone)]
pub(super) struct Contents {
    model: Model,
}

impl Contents {
    /// Those of a new cluster, to which this adds the user `root`.
    pub(super) async fn begin(endpoint: &str) -> Result<Contents> {
        let mut contents = Contents {
            model: Model::new(),
        };
        let client = contents.connect(endpoint).await?;
        contents.add_user(&client, ROOT.to_owned()).await?;
        Ok(contents)
    }

    /// A client of one member, with all rights.
    pub(super) async fn connect(&self, endpoint: &str) -> Result<Client> {
        self.connect_to_all(&[endpoint.to_owned()]).await
    }

    /// A client of several members, with all rights.
    pub(super) async fn connect_to_all(&self, endpoints: &[String]) -> Result<Client> {
        self.connect_as(endpoints, ROOT).await
    }

    pub(super) fn revision(&self) -> i64 {
        self.model.revision
    }

    /// Adds changes of others, which have left no key behind.
    pub(super) fn add_history(&mut self, changes: Vec<Event>) {
        let writes = changes
            .into_iter()
            .map(|(revision, key, value)| (revision, write_of(key, value.map(|value| (value, 0)))));
        self.note_writes(&writes.collect::<Vec<_>>());
    }

    /// Writes with the same revision are one transaction.
    fn note_writes(&mut self, writes: &[(i64, Write)]) {
        for transaction in writes.chunk_by(|one, next| one.0 == next.0) {
            self.model
                .write(transaction.iter().map(|(_, write)| write.clone()).collect());
        }
    }

    async fn send(&mut self, client: &Client, change: Change) -> Result<()> {
        self.model.apply(&change);
        change.send(client).await
    }

    async fn connect_as(&self, endpoints: &[String], user: &str) -> Result<Client> {
        let credentials = self.model.has_auth.then(|| Credentials::Password {
            name: user.to_owned(),
            password: password_of(user),
        });
        let config = Config {
            credentials,
            dial_timeout: PATIENCE,
            call_timeout: Some(PATIENCE),
            ..Config::new(endpoints)
        };
        Client::connect(config)
            .await
            .with_context(|| format!("connect as {user}"))
    }

    /// Changes some keys, leases and users. The last change is a put.
    pub(super) async fn write(&mut self, client: &Client, seed: u64) -> Result<()> {
        let mut rng = fastrand::Rng::with_seed(seed ^ self.model.revision.unsigned_abs() << 8);
        for left in (0..8).rev() {
            let key = Bytes::from(format!("key-{}", rng.u8(..KEYS)));
            let lease = rng.choice(self.model.leases.keys()).copied();
            match (rng.u8(..10), lease) {
                (0, _) if left > 0 => {
                    self.send(client, Change::Write(write_of(key, None)))
                        .await?
                }
                (1 | 2, _) if left > 0 => {
                    let id = client.lease_grant(LONG_TTL, 0).await?.id;
                    self.model.apply(&Change::Grant(id, LONG_TTL));
                }
                (3, Some(lease)) if left > 0 => self.send(client, Change::Revoke(lease)).await?,
                (4, _) if left > 0 => {
                    self.add_user(client, format!("user-{}", self.model.users.len()))
                        .await?
                }
                _ => self.put(client, key, lease.filter(|_| rng.bool())).await?,
            }
        }
        Ok(())
    }

    async fn put(&mut self, client: &Client, key: Bytes, lease: Option<i64>) -> Result<()> {
        let revision = self.model.revision + 1;
        // Every other one is long enough to be compressed.
        let value = format!("value-{revision}").repeat(1 + revision as usize % 2 * 100);
        let put = write_of(key, Some((value.into(), lease.unwrap_or(0))));
        self.send(client, Change::Write(put)).await
    }

    async fn add_user(&mut self, client: &Client, name: String) -> Result<()> {
        let permission = Permission {
            perm_type: permission::Type::Read as i32,
            key: name.clone().into(),
            range_end: Bytes::new(),
        };
        for change in [
            Change::AddUser(name.clone()),
            Change::AddRole(name.clone()),
            Change::Permit(name.clone(), permission),
            Change::GrantRole(name.clone(), name),
        ] {
            self.send(client, change).await?;
        }
        Ok(())
    }

    /// Writes a large value and replaces it, so that the next compaction leaves free space.
    pub(super) async fn overwrite_large_value(&mut self, client: &Client) -> Result<()> {
        let mut value = vec![0; 1 << 20];
        fastrand::Rng::with_seed(1).fill(&mut value);
        let key = Bytes::from("key-0");
        let put = write_of(key.clone(), Some((value.into(), 0)));
        self.send(client, Change::Write(put)).await?;
        self.put(client, key, None).await.map(drop)
    }

    /// The flag with which ferroctl has all rights, if it needs one.
    pub(super) fn user_flag(&self) -> Option<String> {
        self.model
            .has_auth
            .then(|| format!("--user={ROOT}:{}", password_of(ROOT)))
    }

    /// Adds what an undo must have done: one event for each key that differs from the past, unless
    /// its lease is gone. Only their order and their revisions are taken from the cluster.
    pub(super) async fn follow_undo(
        &mut self,
        client: &Client,
        past: &Contents,
        prefix: &str,
    ) -> Result<()> {
        let content = |contents: &Contents, key: &Bytes| {
            let row = contents.model.keys.get(key)?;
            Some((row.value.clone(), row.lease))
        };
        let keys = past.model.keys.keys().chain(self.model.keys.keys());
        let mut due: BTreeMap<_, _> = keys.map(|key| (key.clone(), content(past, key))).collect();
        due.retain(|key, then| {
            let lease = then.as_ref().map_or(0, |(_, lease)| *lease);
            key.starts_with(prefix.as_bytes())
                && *then != content(self, key)
                && (lease == 0 || self.model.leases.contains_key(&lease))
        });
        let header = client.get(KeyRange::single("any")).await?.header;
        let end = header.context("an answer has a header")?.revision;
        let mut writes = Vec::new();
        for (revision, key, _) in changes_between(client, self.model.revision + 1, end).await? {
            let then = due.remove(&key);
            let then = then.with_context(|| format!("the undo has written {key:?}"))?;
            writes.push((revision, write_of(key, then)));
        }
        self.note_writes(&writes);
        ensure!(due.is_empty(), "the undo has left out {:?}", due.keys());
        Ok(())
    }

    /// Compacts the whole history.
    pub(super) async fn compact(&mut self, client: &Client) -> Result<()> {
        self.send(client, Change::Compact(self.model.revision))
            .await
    }

    /// Follows `cluster recover`, which raises the revision and marks it as compacted.
    pub(super) fn note_recovery(&mut self, revision: i64) -> Result<()> {
        anyhow::ensure!(
            revision >= self.model.revision + RECOVERY_BUMP,
            "the revision is only {revision}"
        );
        self.model.revision = revision;
        self.model.apply(&Change::Compact(revision));
        Ok(())
    }

    /// Enables or disables authentication.
    pub(super) async fn set_auth(&mut self, client: &Client, is_enabled: bool) -> Result<()> {
        self.send(client, Change::SetAuth(is_enabled)).await
    }

    /// The changes after the latest compaction.
    fn history(&self) -> Vec<Event> {
        let first = self.model.compacted.unwrap_or(0) + 1;
        let events = self.model.history.range((first, 0)..).map(|(place, row)| {
            (
                place.0,
                row.key.clone(),
                (row.version > 0).then(|| row.value.clone()),
            )
        });
        events.collect()
    }

    /// Compares one voter with the model.
    pub(super) async fn check(&self, endpoint: &str) -> Result<()> {
        let client = self.connect(endpoint).await?;
        let all = client.get(KeyRange::all()).await?;
        same(
            "keys",
            all.kvs.iter().collect::<Vec<_>>(),
            self.model.keys.values().collect(),
        )?;
        same(
            "revision",
            all.header.map(|header| header.revision),
            Some(self.model.revision),
        )?;
        let history = self.history();
        if let Some((first, ..)) = history.first() {
            same(
                "history",
                &changes_between(&client, *first, self.model.revision).await?,
                &history,
            )?;
        }
        let leases = client.lease_list().await?.leases;
        same_keys(
            "leases",
            leases.iter().map(|lease| lease.id),
            &self.model.leases,
        )?;
        same_keys("users", client.user_list().await?.users, &self.model.users)?;
        same_keys("roles", client.role_list().await?.roles, &self.model.roles)?;
        same("alarms", client.alarm_list().await?.alarms, Vec::new())?;
        if let Some(user) = self
            .model
            .users
            .keys()
            .next_back()
            .filter(|user| self.model.has_auth && *user != ROOT)
        {
            let client = self.connect_as(&[endpoint.to_owned()], user).await?;
            client
                .get(KeyRange::single(user.clone()))
                .await
                .context("a user's own key")?;
            let others = client
                .get(KeyRange::all())
                .await
                .map(drop)
                .map_err(|error| error.api());
            same(
                "answer to a user without rights",
                others,
                Err(Some(ApiError::PermissionDenied)),
            )?;
        }
        self.check_stranger(endpoint).await
    }

    /// What a voter lacks of the model, in a cluster to which others have written too.
    pub(super) async fn lost_at(&self, endpoint: &str) -> Result<Option<&'static str>> {
        let client = self.connect(endpoint).await?;
        let keys = client.get(KeyRange::prefix("key-")).await?.kvs;
        let leases = client.lease_list().await?.leases;
        let leases = BTreeSet::from_iter(leases.iter().map(|lease| lease.id));
        let users = BTreeSet::from_iter(client.user_list().await?.users);
        let roles = BTreeSet::from_iter(client.role_list().await?.roles);
        let kept = [
            ("keys", keys.iter().eq(self.model.keys.values())),
            (
                "leases",
                self.model.leases.keys().all(|it| leases.contains(it)),
            ),
            (
                "users",
                self.model.users.keys().all(|it| users.contains(it)),
            ),
            (
                "roles",
                self.model.users.keys().all(|it| roles.contains(it)),
            ),
        ];
        Ok(kept
            .iter()
            .find(|(_, is_kept)| !is_kept)
            .map(|(what, _)| *what))
    }

    /// Checks that a voter or a learner refuses a client without a password, if it must.
    pub(super) async fn check_stranger(&self, endpoint: &str) -> Result<()> {
        let request = RangeRequest {
            key: "key-0".into(),
            serializable: true,
            ..RangeRequest::default()
        };
        let answer = ferrod_harness::Client::connect(endpoint)
            .await?
            .kv()
            .range(request)
            .await;
        let refusal = answer.err().map(|status| status.message().to_owned());
        same(
            "answer to a stranger",
            refusal,
            self.model
                .has_auth
                .then(|| ApiError::UserNameIsEmpty.to_string()),
        )
    }

    /// Watches all keys.
    pub(super) fn watch_from(client: &Client, start_revision: i64) -> Watcher {
        let (key, range_end) = KeyRange::all().into_parts();
        client.watch(WatchCreateRequest {
            key,
            range_end,
            start_revision,
            ..WatchCreateRequest::default()
        })
    }
}

/// Puts a value with its lease, or deletes the key.
fn write_of(key: Bytes, content: Option<(Bytes, i64)>) -> Write {
    match content {
        Some((value, lease)) => Write::Put(PutRequest {
            key,
            value,
            lease,
            ..PutRequest::default()
        }),
        None => Write::Delete(key.clone(), [&key[..], b"\0"].concat().into()),
    }
}

/// The changes of these revisions, and of all between them.
async fn changes_between(client: &Client, first: i64, last: i64) -> Result<Vec<Event>> {
    let mut watcher = Contents::watch_from(client, first);
    let mut changes: Vec<Event> = Vec::new();
    while changes.last().map_or(first - 1, |(revision, ..)| *revision) < last {
        let next = tokio::time::timeout(PATIENCE, watcher.next()).await;
        let next = next.context("the history ends early")?;
        changes.extend(changes_in(next.context("the watch has ended")??)?);
    }
    Ok(changes)
}

pub(super) fn changes_in(response: WatchResponse) -> Result<Vec<Event>> {
    let changes = response.events.into_iter().map(|event| {
        let is_put = event.r#type() == EventType::Put;
        let row = event.kv.context("an event has a key")?;
        Ok((row.mod_revision, row.key, is_put.then_some(row.value)))
    });
    changes.collect()
}

fn same_keys<K: Ord + Clone + Debug, V>(
    what: &str,
    found: impl IntoIterator<Item = K>,
    expected: &BTreeMap<K, V>,
) -> Result<()> {
    same(
        what,
        BTreeSet::from_iter(found),
        expected.keys().cloned().collect(),
    )
}

fn same<T: PartialEq + Debug>(what: &str, found: T, expected: T) -> Result<()> {
    ensure!(
        found == expected,
        "{what}: {found:?}\ninstead of {expected:?}"
    );
    Ok(())
}
