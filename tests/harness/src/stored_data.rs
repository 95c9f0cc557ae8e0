//! What must be the same after a restore or a conversion as before.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_client::{Client, Config};
use ferrod_proto::etcdserverpb::RangeRequest;

use crate::PATIENCE;
use crate::clock::poll;
use crate::users_and_roles::UsersAndRoles;

/// Keys that are read at once.
const PAGE: i64 = 500;

/// All keys, leases, users and roles of a member.
#[derive(Debug, PartialEq)]
pub struct StoredData {
    revision: i64,
    /// Hashes of the history, each with the compacted revision at which it begins.
    hashes: Vec<(u32, i64)>,
    objects: BTreeMap<Bytes, StoredObject>,
    /// TTL and keys of each lease.
    leases: BTreeMap<i64, (i64, Vec<Bytes>)>,
    users: UsersAndRoles,
}

#[derive(Debug, PartialEq)]
struct StoredObject {
    create_revision: i64,
    mod_revision: i64,
    version: i64,
    lease: i64,
    /// Instead of the value, of which there may be too many for the memory.
    value_hash: u64,
}

impl StoredData {
    /// Reads everything, with the hash of the whole history.
    pub async fn read(client: &Client) -> Result<StoredData> {
        StoredData::read_with(client, |newest| vec![newest]).await
    }

    /// The same for an idle member that needs no certificate and no password.
    pub async fn read_at(endpoint: &str) -> Result<StoredData> {
        StoredData::read_with_hashes(endpoint, &[0]).await
    }

    /// The same with the hashes of these revisions, where 0 is the newest.
    pub async fn read_with_hashes(endpoint: &str, revisions: &[i64]) -> Result<StoredData> {
        let config = Config {
            dial_timeout: PATIENCE,
            call_timeout: Some(PATIENCE),
            ..Config::new([endpoint])
        };
        StoredData::read_with(&Client::connect(config).await?, |_| revisions.to_vec()).await
    }

    async fn read_with(
        client: &Client,
        hashed: impl FnOnce(i64) -> Vec<i64>,
    ) -> Result<StoredData> {
        let (revision, objects) = read_objects(client).await?;
        let mut hashes = Vec::new();
        for revision in hashed(revision) {
            let found = client.hash_kv(revision).await?;
            hashes.push((found.hash, found.compact_revision));
        }
        let mut leases = BTreeMap::new();
        for lease in client.lease_list().await?.leases {
            let mut found = client.lease_time_to_live(lease.id, true).await?;
            found.keys.sort();
            leases.insert(lease.id, (found.granted_ttl, found.keys));
        }
        Ok(StoredData {
            revision,
            hashes,
            objects,
            leases,
            users: UsersAndRoles::read(client).await?,
        })
    }

    /// The newest revision.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// The number of keys.
    pub fn keys(&self) -> usize {
        self.objects.len()
    }

    /// Checks that nothing differs.
    pub fn compare(&self, after: &StoredData) -> Result<()> {
        self.compare_bumped(after, 0)
    }

    fn compare_bumped(&self, after: &StoredData, bump: i64) -> Result<()> {
        for (what, is_same) in [
            ("revision", after.revision == self.revision + bump),
            // After a bump the history is marked as compacted, which the hash includes.
            ("hash", bump > 0 || after.hashes == self.hashes),
            ("keys", after.objects == self.objects),
            ("leases", after.leases == self.leases),
            ("users or roles", after.users == self.users),
        ] {
            ensure!(is_same, "{what} changed:\n{self}\n{after}");
        }
        Ok(())
    }

    /// Checks that the members of these clients have these data, with a revision that is higher by
    /// `bump`.
    pub async fn check(&self, clients: &[Client], bump: i64) -> Result<()> {
        let first = clients.first().context("there is a member")?;
        let after = StoredData::read(first).await?;
        self.compare_bumped(&after, bump)?;
        for (member, client) in clients.iter().enumerate() {
            // It may have to catch up first.
            let hash = poll(PATIENCE, async || client.hash_kv(after.revision).await.ok());
            let hash = hash.await.context("a member has no hash")?.hash;
            ensure!(hash == after.hashes[0].0, "member {member} has other data");
        }
        Ok(())
    }
}

/// In short, because all keys would fill the screen.
impl std::fmt::Display for StoredData {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let StoredData {
            revision, hashes, ..
        } = self;
        let (keys, leases) = (self.objects.len(), self.leases.len());
        write!(
            f,
            "revision {revision}, {keys} keys, {leases} leases, hashes {hashes:?}"
        )
    }
}

/// Reads all keys at one revision, in pages.
async fn read_objects(client: &Client) -> Result<(i64, BTreeMap<Bytes, StoredObject>)> {
    let mut objects = BTreeMap::new();
    let mut request = RangeRequest {
        key: b"\0".as_slice().into(),
        range_end: b"\0".as_slice().into(),
        limit: PAGE,
        ..RangeRequest::default()
    };
    loop {
        let page = client.range(request.clone()).await?;
        if request.revision == 0 {
            request.revision = page.header.context("a response has a header")?.revision;
        }
        let last = page.kvs.last().map(|kv| kv.key.clone());
        for kv in page.kvs {
            let mut hasher = DefaultHasher::new();
            kv.value.hash(&mut hasher);
            let object = StoredObject {
                create_revision: kv.create_revision,
                mod_revision: kv.mod_revision,
                version: kv.version,
                lease: kv.lease,
                value_hash: hasher.finish(),
            };
            objects.insert(kv.key, object);
        }
        match last.filter(|_| page.more) {
            Some(last) => request.key = [&last[..], b"\0"].concat().into(),
            None => return Ok((request.revision, objects)),
        }
    }
}
