//! Reads leases, members, alarms, users and the cluster version back from the database, at start
//! and after a snapshot, and checks each row.

use bytes::Bytes;
use ferrod_lease::{Grant, LeaseId, Leases, SortedKeys, Ttl};
use ferrod_mvcc::Attachment;
use ferrod_mvcc::backend::{Backend, Bucket, ReadTxn};
use ferrod_proto::leasepb;
use foldhash::HashMap;
use prost::Message;
use serde::{Deserialize, Serialize};

use crate::cluster::is_version;
use crate::small_buckets::{bad_row, rows};
use crate::{Alarms, Cluster, Error, Member, Members, StoredConfState, user_rows};

pub(crate) const CLUSTER_VERSION: &[u8] = b"clusterVersion";
pub(crate) const DOWNGRADE: &[u8] = b"downgrade";

/// The row [`DOWNGRADE`], JSON as in etcd.
#[derive(Serialize, Deserialize)]
pub(crate) struct DowngradeRow {
    /// Empty if there is no downgrade.
    #[serde(rename = "target-version")]
    target: String,
    enabled: bool,
}

impl DowngradeRow {
    pub(crate) fn new(target: Option<String>) -> DowngradeRow {
        DowngradeRow {
            enabled: target.is_some(),
            target: target.unwrap_or_default(),
        }
    }

    pub(crate) fn to_json(&self) -> Bytes {
        let json = serde_json::to_vec(self);
        json.expect("a text and a truth value have a JSON form")
            .into()
    }
}

/// The keys of each lease, collected while the key space is opened.
#[derive(Default)]
pub(crate) struct Attachments {
    found: HashMap<i64, SortedKeys>,
    /// The latest leases, each with the place of its key in `keys`.
    batch: Vec<(i64, usize, usize)>,
    keys: Vec<u8>,
}

/// Bytes of keys that are sorted by lease together. With thousands of leases, to add each key by
/// itself would wait for memory several times.
const BATCH_BYTES: usize = 4 << 20;

impl Attachments {
    pub(crate) fn visit(&mut self, found: Attachment<'_>) {
        let start = self.keys.len();
        self.keys.extend_from_slice(found.key);
        self.batch.push((found.lease, start, self.keys.len()));
        if self.keys.len() >= BATCH_BYTES {
            self.end_batch();
        }
    }

    fn end_batch(&mut self) {
        self.batch.sort_unstable();
        for of_lease in self.batch.chunk_by(|a, b| a.0 == b.0) {
            let keys = self.found.entry(of_lease[0].0).or_default();
            for &(_, start, end) in of_lease {
                keys.push(&self.keys[start..end]);
            }
        }
        self.batch.clear();
        self.keys.clear();
    }

    /// Joins what was collected from consecutive ranges of keys.
    pub(crate) fn joined(mut parts: Vec<Attachments>) -> Attachments {
        parts.iter_mut().for_each(Attachments::end_batch);
        let mut parts = parts.into_iter();
        let mut all = parts.next().unwrap_or_default();
        for (lease, keys) in parts.flat_map(|part| part.found) {
            all.found.entry(lease).or_default().append(keys);
        }
        all
    }

    /// Reads the stored leases and attaches their keys.
    ///
    /// A revocation deletes the lease and its keys in one entry. So a key whose lease does not
    /// exist means that the store is damaged.
    pub(crate) fn leases(mut self, read_txn: &dyn ReadTxn) -> Result<Leases, Error> {
        self.end_batch();
        let mut leases = Leases::new();
        for (key, value) in rows(read_txn, Bucket::Lease)? {
            let malformed = |reason: String| bad_row(Bucket::Lease, &key, reason);
            let row = leasepb::Lease::decode(value).map_err(|e| malformed(e.to_string()))?;
            if lease_row_key(LeaseId(row.id)) != key[..] {
                return Err(malformed(format!("the row is of lease {:x}", row.id)));
            }
            let grant = grant_of(&row).map_err(|e| malformed(e.to_string()))?;
            let keys = self.found.remove(&row.id).unwrap_or_default();
            leases
                .restore_with_keys(grant, keys)
                .map_err(|e| malformed(e.to_string()))?;
        }
        match self.found.iter().min_by_key(|(id, _)| **id) {
            Some((id, keys)) => Err(Error::Malformed {
                what: format!("lease {id:x} of key {}", keys.last().escape_ascii()),
                reason: ferrod_lease::Error::NotFound(LeaseId(*id)).to_string(),
            }),
            None => Ok(leases),
        }
    }
}

fn grant_of(row: &leasepb::Lease) -> Result<Grant, ferrod_lease::Error> {
    let ttl = Ttl::new(row.ttl, 0)?;
    let remaining = Ttl::new(row.remaining_ttl, 0)?;
    Ok(Grant {
        id: LeaseId(row.id),
        ttl,
        checkpoint: (row.remaining_ttl > 0).then_some(remaining),
    })
}

/// The key of a lease's row.
pub(crate) fn lease_row_key(id: LeaseId) -> [u8; 8] {
    id.0.to_be_bytes()
}

/// Reads only the members from a backend.
///
/// # Errors
/// [`Error::Malformed`] or [`Error::Storage`] if one of their rows is damaged.
pub fn stored_members(backend: &dyn Backend) -> Result<Members, Error> {
    members(&*backend.read_txn().map_err(Error::Storage)?)
}

/// Reads members, alarms, users, the cluster version and the downgrade.
pub(crate) fn cluster(read_txn: &dyn ReadTxn) -> Result<Cluster, Error> {
    let members = members(read_txn)?;
    StoredConfState::stored(read_txn)?.check(&members)?;
    Ok(Cluster {
        members,
        alarms: alarms(read_txn)?,
        version: version(read_txn)?,
        downgrade: downgrade(read_txn)?,
        auth: user_rows::read(read_txn)?,
    })
}

/// The version to which the cluster is being downgraded.
fn downgrade(read_txn: &dyn ReadTxn) -> Result<Option<String>, Error> {
    let row = read_txn
        .get(Bucket::Cluster, DOWNGRADE)
        .map_err(Error::Storage)?;
    let Some(row) = row else {
        return Ok(None);
    };
    let bad = |reason: String| bad_row(Bucket::Cluster, DOWNGRADE, reason);
    let row: DowngradeRow = serde_json::from_slice(row).map_err(|e| bad(e.to_string()))?;
    if row.enabled && !is_version(&row.target) {
        return Err(bad("the target is not a version".to_owned()));
    }
    Ok(row.enabled.then_some(row.target))
}

fn version(read_txn: &dyn ReadTxn) -> Result<Option<String>, Error> {
    let row = read_txn
        .get(Bucket::Cluster, CLUSTER_VERSION)
        .map_err(Error::Storage)?;
    let text = |row: &[u8]| {
        let text = std::str::from_utf8(row).ok().map(str::to_owned);
        let reason = || "the value is not a version".to_owned();
        text.filter(|text| is_version(text))
            .ok_or_else(|| bad_row(Bucket::Cluster, CLUSTER_VERSION, reason()))
    };
    row.map(text).transpose()
}

fn members(read_txn: &dyn ReadTxn) -> Result<Members, Error> {
    let mut members = Members::default();
    for (key, value) in rows(read_txn, Bucket::Members)? {
        let bad = |reason| bad_row(Bucket::Members, &key, reason);
        let member: Member = serde_json::from_slice(&value).map_err(|e| bad(e.to_string()))?;
        if Member::row_key(member.id) != key[..] {
            return Err(bad(format!("the row is of member {:x}", member.id)));
        }
        members.present.insert(member.id, member);
    }
    for (key, _) in rows(read_txn, Bucket::MembersRemoved)? {
        let text = std::str::from_utf8(&key).ok();
        let id = text.and_then(|text| u64::from_str_radix(text, 16).ok());
        // An id in another spelling could not be found by its key later.
        let id = id.filter(|id| Member::row_key(*id) == key[..]);
        let reason = || "the key is not an id in lower-case hex".to_owned();
        let id = id.ok_or_else(|| bad_row(Bucket::MembersRemoved, &key, reason()))?;
        members.removed.insert(id);
    }
    Ok(members)
}

fn alarms(read_txn: &dyn ReadTxn) -> Result<Alarms, Error> {
    let mut alarms = Alarms::default();
    for (key, _) in rows(read_txn, Bucket::Alarm)? {
        let reason = || "the key is not an alarm".to_owned();
        alarms
            .restore(&key)
            .ok_or_else(|| bad_row(Bucket::Alarm, &key, reason()))?;
    }
    Ok(alarms)
}
