//! The entries that write files and directories as `/v2` would have written them.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ferrod_datadir::layout;
use ferrod_lease::{Ttl, dated};
use ferrod_mvcc::backend::{Lmdb, LmdbOptions};
use ferrod_mvcc::{Flusher, KeySpaceOptions};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    InternalRaftRequest, LeaseCheckpoint, LeaseCheckpointRequest, LeaseGrantRequest, PutRequest,
    RangeRequest, RequestHeader, RequestOp, TxnRequest, request_op, response_op,
};
use ferrod_raftlog::{Entry, EntryKind};
use ferrod_store::{Answer, ApiError, Store};
use prost::Message;

use super::tree::{V2Node, above};
use crate::Error;

/// The value of the key `NAME/`, which keeps a directory.
const MARKER: &str = "ferrod:directory";

/// A transaction ends when it has this many bytes.
const TXN_BYTES: usize = 64 << 10;
const CHECKPOINTS_MAX: usize = 1000;
/// Limit of the names in an error.
const NAMED_MAX: usize = 100;

/// Nodes by their paths.
type Nodes<'t> = BTreeMap<&'t str, &'t V2Node>;

/// The payloads of the entries that write these nodes. `now` is in seconds since 1970.
pub(super) fn payloads(nodes: &Nodes<'_>, now: i64) -> Vec<Bytes> {
    let mut payloads = Vec::new();
    let (mut leases, mut stamps) = (HashMap::new(), Vec::new());
    let random = RandomState::new();
    for (path, node) in nodes {
        let Some(end) = node.end else { continue };
        let end = i64::try_from(end / 1_000_000_000 + 1).unwrap_or(i64::MAX);
        let ttl = Ttl::new(end - now, 2).unwrap_or(Ttl::MAX);
        let id = dated::new_id(random.hash_one(path), ttl, now, false);
        leases.insert(*path, id.0);
        payloads.push(payload(Request::LeaseGrant(LeaseGrantRequest {
            ttl: ttl.seconds(),
            id: id.0,
        })));
        stamps.extend(dated::stamp(id, ttl, end).map(|stamp| LeaseCheckpoint {
            id: id.0,
            remaining_ttl: stamp.seconds(),
        }));
    }
    payloads.extend(stamps.chunks(CHECKPOINTS_MAX).map(|stamps| {
        let checkpoints = stamps.to_vec();
        payload(Request::LeaseCheckpoint(LeaseCheckpointRequest {
            checkpoints,
        }))
    }));

    let (mut puts, mut bytes) = (Vec::new(), 0);
    for (path, node) in nodes {
        let mut owners = [*path].into_iter().chain(above(path).rev());
        let lease = owners.find_map(|owner| leases.get(owner));
        let (key, value) = match &node.value {
            Some(value) => ((*path).to_owned(), value.clone()),
            None if needs_marker(nodes, path) => (format!("{path}/"), MARKER.to_owned()),
            None => continue,
        };
        if bytes + key.len() + value.len() > TXN_BYTES && !puts.is_empty() {
            payloads.push(txn(std::mem::take(&mut puts)));
            bytes = 0;
        }
        bytes += key.len() + value.len();
        puts.push(request_op::Request::RequestPut(PutRequest {
            key: key.into(),
            value: value.into(),
            lease: lease.copied().unwrap_or(0),
            ..PutRequest::default()
        }));
    }
    payloads.extend((!puts.is_empty()).then(|| txn(puts)));
    payloads
}

/// Whether a directory has a TTL, or is or may become empty.
fn needs_marker(nodes: &Nodes<'_>, directory: &str) -> bool {
    let (low, high) = (format!("{directory}/"), format!("{directory}0"));
    let mut content = nodes.range(low.as_str()..high.as_str()).peekable();
    let may_end =
        |(path, node): (&&str, &&V2Node)| node.end.is_some() && !path[low.len()..].contains('/');
    nodes[directory].end.is_some() || content.peek().is_none() || content.any(may_end)
}

fn txn(ops: Vec<request_op::Request>) -> Bytes {
    let ops = ops.into_iter().map(|op| RequestOp { request: Some(op) });
    payload(Request::Txn(TxnRequest {
        success: ops.collect(),
        ..TxnRequest::default()
    }))
}

/// Encodes a request with the rights that members have.
fn payload(request: Request) -> Bytes {
    let entry = InternalRaftRequest {
        header: Some(RequestHeader {
            id: 0,
            username: "root".to_owned(),
            auth_revision: u64::MAX,
        }),
        request: Some(request),
        ..InternalRaftRequest::default()
    };
    entry.encode_to_vec().into()
}

/// The imported store after the last entry of etcd. It changes only in memory.
pub(super) struct Trial {
    store: Store,
    _flusher: Flusher,
}

impl Trial {
    /// Opens the store, and applies the entries that it lacks.
    ///
    /// # Errors
    /// [`Error::Storage`] if the store cannot be read.
    pub(super) fn open(member_dir: &Path, size: u64, entries: &[Entry]) -> Result<Trial, Error> {
        let backend = Lmdb::open(
            &layout::backend_dir(member_dir),
            LmdbOptions::for_quota(size),
        );
        let backend = Arc::new(backend.map_err(Error::storage)?);
        let opened = Store::open(backend, KeySpaceOptions::default());
        let (store, _flusher) = opened.map_err(Error::storage)?;
        let mut trial = Trial { store, _flusher };
        for entry in entries.iter().filter(|one| one.kind == EntryKind::Normal) {
            let _refusal_counts_too = trial.apply(entry.payload.clone())?;
        }
        Ok(trial)
    }

    /// Refuses nodes that would overwrite a key of the v3 API, or be a file for one API and a
    /// directory for the other.
    ///
    /// # Errors
    /// [`Error::NeedsEtcd`] with their names.
    pub(super) fn refuse_collisions(&mut self, nodes: &Nodes<'_>) -> Result<(), Error> {
        let mut names = Vec::new();
        for (path, node) in nodes {
            let end = match node.value {
                Some(_) => format!("{path}0"),
                None => String::new(),
            };
            let taken = [
                ((*path).to_owned(), String::new()),
                (format!("{path}/"), end),
            ];
            if self.has_any(taken)? {
                names.push(format!("{path:?}"));
            }
        }
        if names.is_empty() {
            return Ok(());
        }
        if names.len() > NAMED_MAX {
            let more = format!("and {} more", names.len() - NAMED_MAX);
            names.splice(NAMED_MAX.., [more]);
        }
        Err(Error::NeedsEtcd(format!(
            "the v2 API and the v3 API have the same keys in ferrod, but in etcd both use these names: {}: start etcd once more, and delete or rename them in one of the two",
            names.join(", ")
        )))
    }

    /// Checks that members will not refuse these entries.
    ///
    /// # Errors
    /// [`Error::NeedsEtcd`] if they would, because of an alarm.
    pub(super) fn check(&mut self, payloads: &[Bytes]) -> Result<(), Error> {
        for payload in payloads {
            self.apply(payload.clone())?.map_err(refused)?;
        }
        Ok(())
    }

    fn has_any(&mut self, ranges: [(String, String); 2]) -> Result<bool, Error> {
        let ranges = ranges.map(|(key, range_end)| {
            request_op::Request::RequestRange(RangeRequest {
                key: key.into(),
                range_end: range_end.into(),
                limit: 1,
                keys_only: true,
                ..RangeRequest::default()
            })
        });
        let Answer::Txn(found) = self.apply(txn(ranges.into()))?.map_err(refused)? else {
            return Err(refused(ApiError::NotCapable));
        };
        Ok(found.responses.iter().any(|found| {
            matches!(&found.response, Some(response_op::Response::ResponseRange(found)) if found.count > 0)
        }))
    }

    fn apply(&mut self, payload: Bytes) -> Result<Result<Answer, ApiError>, Error> {
        let entry = Store::decode(payload).map_err(Error::storage)?;
        let applied = self.store.apply(entry).map_err(Error::storage)?;
        Ok(applied.answer)
    }
}

fn refused(error: ApiError) -> Error {
    Error::NeedsEtcd(format!(
        "the keys of the v2 API cannot be written: {}: start etcd once more, and disarm its alarms",
        error.text()
    ))
}
