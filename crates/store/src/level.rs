//! The level of a cluster: which of ferrod's own kinds of entries, rules of applying and formats its
//! members may use.
//!
//! The cluster version cannot say that, because it is etcd's. Each member tells the others its level,
//! and the leader commits the lowest one. It holds from that entry on, and never falls.
//!
//! The entry is a `LeaseCheckpoint` for the lease 0, whose remaining time is the level. No lease has
//! this id and no client can propose a checkpoint, so etcd and releases without levels apply it to no
//! effect. An entry of a new kind would stop etcd. The level is stored in bucket `meta` as a decimal
//! number; without the row it is 1.

use std::fmt;

use ferrod_mvcc::LEVEL_KEY;
use ferrod_mvcc::backend::{Bucket, ReadTxn};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{LeaseCheckpoint, LeaseCheckpointRequest};
use ferrod_proto::nested::decode_entry;

use crate::Error;
use crate::small_buckets::bad_row;

/// The level of a cluster, or the highest one that a program supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterLevel(pub u32);

impl ClusterLevel {
    /// The level of releases that know no levels, and of a cluster that has committed none.
    pub const FIRST: ClusterLevel = ClusterLevel(1);

    /// The highest level that this program supports.
    ///
    /// At level 2, all members stop at what they do not know, and programs of level 1 are kept out.
    pub const SUPPORTED: ClusterLevel = ClusterLevel::PACKED_ROWS;

    /// From this level on, members compress values, write checkpoints of the key index, and compare
    /// large stores by digests.
    pub const LARGE_STORES: ClusterLevel = ClusterLevel(3);

    /// From this level on, entries are applied exactly as etcd applies them, and so etcd may be a
    /// member. A state that comes from a running etcd has this level from its beginning.
    pub const ETCD_PEERS: ClusterLevel = ClusterLevel(4);

    /// From this level on, databases and snapshots have format 3. The rules of applying stay the same.
    pub const PACKED_ROWS: ClusterLevel = ClusterLevel(5);

    /// The request that raises a cluster to this level.
    #[must_use]
    pub fn to_request(self) -> Request {
        let checkpoint = LeaseCheckpoint {
            id: 0,
            remaining_ttl: self.0.into(),
        };
        Request::LeaseCheckpoint(LeaseCheckpointRequest {
            checkpoints: vec![checkpoint],
        })
    }

    /// The level to which a request raises the cluster, if it is of that kind.
    pub(crate) fn in_request(request: &LeaseCheckpointRequest) -> Option<ClusterLevel> {
        match request.checkpoints[..] {
            [
                LeaseCheckpoint {
                    id: 0,
                    remaining_ttl,
                },
            ] => remaining_ttl.try_into().ok().map(ClusterLevel),
            _ => None,
        }
    }

    /// The same for the payload of an entry. Decodes only short ones.
    pub(crate) fn in_payload(payload: &bytes::Bytes) -> Option<ClusterLevel> {
        /// More than a header and this request take.
        const BYTES_MAX: usize = 64;
        let entry = (payload.len() <= BYTES_MAX).then(|| decode_entry(payload.clone()).ok())??;
        match entry.request? {
            Request::LeaseCheckpoint(request) => ClusterLevel::in_request(&request),
            _ => None,
        }
    }

    /// Checks that this program can run in a cluster of this level.
    ///
    /// # Errors
    /// One for which [`Error::is_from_newer_version`] is true.
    pub fn check_supported(self) -> Result<(), Error> {
        if self <= ClusterLevel::SUPPORTED {
            return Ok(());
        }
        let supported = ClusterLevel::SUPPORTED;
        let what = format!("data of cluster level {self} (this program supports {supported})");
        Err(Error::from_newer_version(what))
    }

    pub(crate) fn to_row(self) -> bytes::Bytes {
        self.to_string().into()
    }

    /// Reads the level of a database, and checks it.
    pub(crate) fn stored(read_txn: &dyn ReadTxn) -> Result<ClusterLevel, Error> {
        let row = read_txn.get(Bucket::Meta, LEVEL_KEY);
        let Some(row) = row.map_err(Error::Storage)? else {
            return Ok(ClusterLevel::FIRST);
        };
        let number = std::str::from_utf8(row)
            .ok()
            .and_then(|text| text.parse().ok());
        let bad = || {
            bad_row(
                Bucket::Meta,
                LEVEL_KEY,
                "the value is not a level".to_owned(),
            )
        };
        let level = number
            .map(ClusterLevel)
            .filter(|level| *level >= ClusterLevel::FIRST)
            .ok_or_else(bad)?;
        level.check_supported()?;
        Ok(level)
    }
}

impl Default for ClusterLevel {
    fn default() -> ClusterLevel {
        ClusterLevel::FIRST
    }
}

impl fmt::Display for ClusterLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ferrod_mvcc::backend::Memory;
    use ferrod_mvcc::{EntryId, KeySpaceOptions};
    use ferrod_proto::etcdserverpb::InternalRaftRequest;
    use prost::Message as _;

    use super::*;
    use crate::Store;

    const NEXT: ClusterLevel = ClusterLevel(ClusterLevel::SUPPORTED.0 + 1);

    fn payload(request: Request) -> Vec<u8> {
        let entry = InternalRaftRequest {
            id: 7,
            request: Some(request),
            ..InternalRaftRequest::default()
        };
        entry.encode_to_vec()
    }

    #[test]
    fn the_level_rises_with_its_entry_and_never_falls() {
        let (mut store, _flusher) =
            Store::open(Arc::new(Memory::new()), KeySpaceOptions::default()).unwrap();
        let before = store.summary();
        store.apply(ClusterLevel(2).to_request().into()).unwrap();
        assert_eq!(store.cluster().level(), ClusterLevel::FIRST);
        store
            .apply(ClusterLevel::FIRST.to_request().into())
            .unwrap();
        store.publish(EntryId { index: 2, term: 1 });
        assert_eq!(store.cluster().level(), ClusterLevel(2));
        let after = store.summary();
        assert!(
            after != before && after.has_same_data(&before),
            "a member that skipped it is found"
        );
    }

    /// covers: P-14
    #[test]
    fn a_level_above_the_supported_one_is_not_applied() {
        let (mut store, _flusher) =
            Store::open(Arc::new(Memory::new()), KeySpaceOptions::default()).unwrap();
        let error = store.apply(NEXT.to_request().into()).unwrap_err();
        assert!(error.is_from_newer_version(), "{error}");
        let error = Store::check_known(&payload(NEXT.to_request()).into()).unwrap_err();
        assert!(error.is_from_newer_version(), "{error}");
        Store::check_known(&payload(ClusterLevel::SUPPORTED.to_request()).into()).unwrap();
    }

    /// covers: P-14
    #[test]
    fn a_request_of_an_unknown_kind_is_not_skipped() {
        // The id, and an empty message in field 12.
        let unknown = bytes::Bytes::from_static(b"\x08\x07\x62\x00");
        assert!(
            Store::check_known(&unknown)
                .unwrap_err()
                .is_from_newer_version()
        );
        assert!(Store::decode(unknown).unwrap_err().is_from_newer_version());
        assert!(
            Store::decode(b"\x08\x07"[..].into())
                .unwrap()
                .request
                .is_none()
        );
    }

    #[test]
    fn an_entry_that_an_older_release_has_skipped_is_made_up_for() {
        let (mut store, _flusher) =
            Store::open(Arc::new(Memory::new()), KeySpaceOptions::default()).unwrap();
        store.restore_skipped_level([&bytes::Bytes::new()]);
        assert_eq!(store.cluster().level(), ClusterLevel::FIRST);
        store.restore_skipped_level([&payload(ClusterLevel(2).to_request()).into()]);
        assert_eq!(store.cluster().level(), ClusterLevel(2));
    }

    #[test]
    fn a_member_whose_state_came_from_an_etcd_agrees_with_those_of_level_5() {
        let (mut store, _flusher) =
            Store::open(Arc::new(Memory::new()), KeySpaceOptions::default()).unwrap();
        store.adopt_level(ClusterLevel::ETCD_PEERS);
        let before = store.summary();
        store.adopt_level(ClusterLevel::PACKED_ROWS);
        assert!(store.summary() == before);
    }

    #[test]
    fn the_entry_never_changes() {
        assert_eq!(
            payload(ClusterLevel(2).to_request()),
            b"\x08\x07\x5a\x04\x0a\x02\x10\x02"
        );
    }
}
