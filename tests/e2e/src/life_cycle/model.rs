//! What each member must have: keys, history, leases and users.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_client::proto::authpb::{Permission, permission};
use ferrod_client::proto::{
    AuthUserAddRequest, CompactionRequest, EventType, KeyValue, PutRequest, RangeRequest,
    WatchCreateRequest, WatchResponse,
};
use ferrod_client::{Client, Config, Credentials, KeyRange, Watcher};
use ferrod_harness::PATIENCE;
use ferrod_harness::users::password_of;
use ferrod_proto::ApiError;

/// Number of different keys, so that they are overwritten and deleted, too.
const KEYS: u8 = 12;
/// No lease expires during a test.
pub(super) const TTL: i64 = 100_000;
const ROOT: &str = "root";

/// One change of a key: revision, key, and the value unless it was deleted.
pub(super) type Change = (i64, Bytes, Option<Bytes>);

/// The state of a cluster.
#[derive(Debug, Clone)]
pub(super) struct Model {
    revision: i64,
    keys: BTreeMap<Bytes, KeyValue>,
    /// The changes after the latest compaction.
    history: Vec<Change>,
    leases: BTreeSet<i64>,
    /// Each of them has a role of the same name, which may read the key with this name.
    users: BTreeSet<String>,
    has_auth: bool,
}

impl Model {
    /// The model of a new cluster, to which this adds the user `root`.
    pub(super) async fn begin(endpoint: &str) -> Result<Model> {
        let mut model = Model {
            revision: 1,
            keys: BTreeMap::new(),
            history: Vec::new(),
            leases: BTreeSet::new(),
            users: BTreeSet::new(),
            has_auth: false,
        };
        let client = model.connect(endpoint).await?;
        model.add_user(&client, ROOT.to_owned()).await?;
        Ok(model)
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
        self.revision
    }

    /// Adds changes of others, which have left no key behind.
    pub(super) fn add_history(&mut self, changes: Vec<Change>) {
        self.revision = changes
            .last()
            .map_or(self.revision, |(revision, ..)| *revision);
        self.history.extend(changes);
    }

    async fn connect_as(&self, endpoints: &[String], user: &str) -> Result<Client> {
        let credentials = self.has_auth.then(|| Credentials::Password {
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
        let mut rng = fastrand::Rng::with_seed(seed ^ self.revision.unsigned_abs() << 8);
        for left in (0..8).rev() {
            let key = Bytes::from(format!("key-{}", rng.u8(..KEYS)));
            let lease = rng.choice(&self.leases).copied();
            match (rng.u8(..10), lease) {
                (0, _) if left > 0 => self.delete(client, key).await?,
                (1 | 2, _) if left > 0 => {
                    self.leases.extend([client.lease_grant(TTL, 0).await?.id])
                }
                (3, Some(lease)) if left > 0 => self.revoke(client, lease).await?,
                (4, _) if left > 0 => {
                    self.add_user(client, format!("user-{}", self.users.len()))
                        .await?
                }
                _ => self.put(client, key, lease.filter(|_| rng.bool())).await?,
            }
        }
        Ok(())
    }

    async fn put(&mut self, client: &Client, key: Bytes, lease: Option<i64>) -> Result<()> {
        let revision = self.revision + 1;
        // Every other one is long enough to be compressed.
        let value = format!("value-{revision}").repeat(1 + revision as usize % 2 * 100);
        self.put_value(client, key, value.into(), lease.unwrap_or(0))
            .await
    }

    async fn put_value(
        &mut self,
        client: &Client,
        key: Bytes,
        value: Bytes,
        lease: i64,
    ) -> Result<()> {
        self.revision += 1;
        self.note_put(key.clone(), value.clone(), lease);
        client
            .put_request(PutRequest {
                key,
                value,
                lease,
                ..PutRequest::default()
            })
            .await?;
        Ok(())
    }

    fn note_put(&mut self, key: Bytes, value: Bytes, lease: i64) {
        let before = self.keys.get(&key);
        let row = KeyValue {
            key: key.clone(),
            create_revision: before.map_or(self.revision, |before| before.create_revision),
            mod_revision: self.revision,
            version: before.map_or(0, |before| before.version) + 1,
            value: value.clone(),
            lease,
        };
        self.keys.insert(key.clone(), row);
        self.history.push((self.revision, key, Some(value)));
    }

    async fn delete(&mut self, client: &Client, key: Bytes) -> Result<()> {
        self.remove(|row| row.key == key);
        client.delete(KeyRange::single(key)).await?;
        Ok(())
    }

    async fn revoke(&mut self, client: &Client, lease: i64) -> Result<()> {
        self.leases.remove(&lease);
        self.remove(|row| row.lease == lease);
        client.lease_revoke(lease).await?;
        Ok(())
    }

    fn remove(&mut self, which: impl Fn(&KeyValue) -> bool) {
        let removed: Vec<Bytes> = self
            .keys
            .values()
            .filter(|row| which(row))
            .map(|row| row.key.clone())
            .collect();
        self.revision += i64::from(!removed.is_empty());
        for key in removed {
            self.keys.remove(&key);
            self.history.push((self.revision, key, None));
        }
    }

    async fn add_user(&mut self, client: &Client, name: String) -> Result<()> {
        let user = AuthUserAddRequest {
            name: name.clone(),
            password: password_of(&name),
            ..AuthUserAddRequest::default()
        };
        client.user_add(user).await?;
        client.role_add(&name).await?;
        let permission = Permission {
            perm_type: permission::Type::Read as i32,
            key: name.clone().into(),
            range_end: Bytes::new(),
        };
        client.role_grant_permission(&name, permission).await?;
        client.user_grant_role(&name, &name).await?;
        self.users.insert(name);
        Ok(())
    }

    /// Writes a large value and replaces it, so that the next compaction leaves free space.
    pub(super) async fn overwrite_large_value(&mut self, client: &Client) -> Result<()> {
        let mut value = vec![0; 1 << 20];
        fastrand::Rng::with_seed(1).fill(&mut value);
        let key = Bytes::from("key-0");
        self.put_value(client, key.clone(), value.into(), 0).await?;
        self.put(client, key, None).await.map(drop)
    }

    /// The flag with which ferroctl has all rights, if it needs one.
    pub(super) fn user_flag(&self) -> Option<String> {
        self.has_auth
            .then(|| format!("--user={ROOT}:{}", password_of(ROOT)))
    }

    /// Adds what an undo must have done: one event for each key that differs from the past, unless
    /// its lease is gone. Only their order and their revisions are taken from the cluster.
    pub(super) async fn follow_undo(
        &mut self,
        client: &Client,
        past: &Model,
        prefix: &str,
    ) -> Result<()> {
        let content = |model: &Model, key: &Bytes| {
            let row = model.keys.get(key)?;
            Some((row.value.clone(), row.lease))
        };
        let keys = past.keys.keys().chain(self.keys.keys());
        let mut due: BTreeMap<_, _> = keys.map(|key| (key.clone(), content(past, key))).collect();
        due.retain(|key, then| {
            let lease = then.as_ref().map_or(0, |(_, lease)| *lease);
            key.starts_with(prefix.as_bytes())
                && *then != content(self, key)
                && (lease == 0 || self.leases.contains(&lease))
        });
        let header = client.get(KeyRange::single("any")).await?.header;
        let end = header.context("an answer has a header")?.revision;
        for (revision, key, _) in changes_between(client, self.revision + 1, end).await? {
            self.revision = revision;
            let then = due.remove(&key);
            match then.with_context(|| format!("the undo has written {key:?}"))? {
                Some((value, lease)) => self.note_put(key, value, lease),
                None => {
                    self.keys.remove(&key);
                    self.history.push((revision, key, None));
                }
            }
        }
        ensure!(due.is_empty(), "the undo has left out {:?}", due.keys());
        Ok(())
    }

    /// Compacts the whole history.
    pub(super) async fn compact(&mut self, client: &Client) -> Result<()> {
        self.history.clear();
        client
            .compact(CompactionRequest {
                revision: self.revision,
                physical: false,
            })
            .await?;
        Ok(())
    }

    /// Enables or disables authentication.
    pub(super) async fn set_auth(&mut self, client: &Client, is_enabled: bool) -> Result<()> {
        self.has_auth = is_enabled;
        match is_enabled {
            true => client.auth_enable().await.map(drop)?,
            false => client.auth_disable().await.map(drop)?,
        }
        Ok(())
    }

    /// Compares one voter with the model.
    pub(super) async fn check(&self, endpoint: &str) -> Result<()> {
        let client = self.connect(endpoint).await?;
        let all = client.get(KeyRange::all()).await?;
        same(
            "keys",
            all.kvs.iter().collect::<Vec<_>>(),
            self.keys.values().collect(),
        )?;
        same(
            "revision",
            all.header.map(|header| header.revision),
            Some(self.revision),
        )?;
        if let Some((first, ..)) = self.history.first() {
            let history = changes_between(&client, *first, self.revision).await?;
            same("history", &history, &self.history)?;
        }
        let leases = client.lease_list().await?.leases;
        same(
            "leases",
            &leases.iter().map(|lease| lease.id).collect(),
            &self.leases,
        )?;
        same(
            "users",
            &client.user_list().await?.users.into_iter().collect(),
            &self.users,
        )?;
        same(
            "roles",
            &client.role_list().await?.roles.into_iter().collect(),
            &self.users,
        )?;
        same("alarms", client.alarm_list().await?.alarms, Vec::new())?;
        if let Some(user) = self
            .users
            .last()
            .filter(|user| self.has_auth && *user != ROOT)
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
        let leases = leases.iter().map(|lease| lease.id).collect();
        let users = BTreeSet::from_iter(client.user_list().await?.users);
        let roles = BTreeSet::from_iter(client.role_list().await?.roles);
        let kept = [
            ("keys", keys.iter().eq(self.keys.values())),
            ("leases", self.leases.is_subset(&leases)),
            ("users", self.users.is_subset(&users)),
            ("roles", self.users.is_subset(&roles)),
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
            self.has_auth.then(|| ApiError::UserNameIsEmpty.to_string()),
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

/// The changes of these revisions, and of all between them.
async fn changes_between(client: &Client, first: i64, last: i64) -> Result<Vec<Change>> {
    let mut watcher = Model::watch_from(client, first);
    let mut changes: Vec<Change> = Vec::new();
    while changes.last().map_or(first - 1, |(revision, ..)| *revision) < last {
        let next = tokio::time::timeout(PATIENCE, watcher.next()).await;
        let next = next.context("the history ends early")?;
        changes.extend(changes_in(next.context("the watch has ended")??)?);
    }
    Ok(changes)
}

pub(super) fn changes_in(response: WatchResponse) -> Result<Vec<Change>> {
    let changes = response.events.into_iter().map(|event| {
        let is_put = event.r#type() == EventType::Put;
        let row = event.kv.context("an event has a key")?;
        Ok((row.mod_revision, row.key, is_put.then_some(row.value)))
    });
    changes.collect()
}

fn same<T: PartialEq + Debug>(what: &str, found: T, expected: T) -> Result<()> {
    ensure!(
        found == expected,
        "{what}: {found:?}\ninstead of {expected:?}"
    );
    Ok(())
}
