//! The voters and learners in the database.

use ferrod_mvcc::ExportHead;
use ferrod_mvcc::backend::{Bucket, ReadTxn};
use serde::{Deserialize, Serialize};

use crate::{Error, Members};

pub(crate) const CONF_STATE: &[u8] = b"confState";

/// The voters and learners as raft counts them after an entry. Stored as JSON, like in etcd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredConfState {
    /// Voters, ascending.
    #[serde(default)]
    pub voters: Vec<u64>,
    /// Learners, ascending.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub learners: Vec<u64>,
    /// Always false: membership changes one member at a time.
    #[serde(default)]
    pub(crate) auto_leave: bool,
}

impl StoredConfState {
    /// Creates a configuration.
    pub fn new(voters: Vec<u64>, learners: Vec<u64>) -> StoredConfState {
        StoredConfState {
            voters,
            learners,
            auto_leave: false,
        }
    }

    /// The configuration in the head of a snapshot; empty if it has none.
    ///
    /// # Errors
    /// [`Error::Malformed`].
    pub fn in_export(head: &ExportHead) -> Result<StoredConfState, Error> {
        let row = head
            .small_rows
            .iter()
            .find(|(bucket, key, _)| *bucket == Bucket::Meta && key == CONF_STATE);
        row.map_or_else(
            || Ok(StoredConfState::default()),
            |(.., value)| StoredConfState::read(value),
        )
    }

    /// The configuration in a backend; empty if it has none.
    pub(crate) fn stored(read_txn: &dyn ReadTxn) -> Result<StoredConfState, Error> {
        let row = read_txn.get(Bucket::Meta, CONF_STATE);
        row.map_err(Error::Storage)?
            .map_or_else(|| Ok(StoredConfState::default()), StoredConfState::read)
    }

    /// Checks that the voters and learners are the members. Both are stored in the same
    /// transaction, so they differ only in a damaged database.
    pub(crate) fn check(&self, members: &Members) -> Result<(), Error> {
        let ids = |is_learner: bool| {
            let members = members.present.values();
            let of_kind = members.filter(move |member| member.is_learner == is_learner);
            of_kind.map(|member| member.id)
        };
        if ids(false).eq(self.voters.iter().copied()) && ids(true).eq(self.learners.iter().copied())
        {
            return Ok(());
        }
        Err(Error::Malformed {
            what: "configuration row".into(),
            reason: "it has other members than the cluster".into(),
        })
    }

    pub(crate) fn read(row: &[u8]) -> Result<StoredConfState, Error> {
        serde_json::from_slice(row).map_err(|e| Error::Malformed {
            what: "configuration row".into(),
            reason: e.to_string(),
        })
    }
}
