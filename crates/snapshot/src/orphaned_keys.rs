//! Keys in etcd's database that are attached to leases which do not exist.
//!
//! A restore grants these leases again. A member that did so beside an etcd would accept puts and
//! revocations that the etcd refuses.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use bytes::Bytes;

use crate::Error;

/// Limit of the keys that a message names.
const NAMED_MAX: usize = 20;
/// Limit of the bytes that it shows of each.
const SHOWN_BYTES_MAX: usize = 200;

/// The lease of each key.
pub(crate) type LeasesByKey = HashMap<Box<[u8]>, i64>;

/// Why [`EtcdDatabase::import_exactly`](crate::EtcdDatabase::import_exactly) has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExactImportError {
    /// ferrod cannot have this state.
    #[error(transparent)]
    Orphaned(#[from] OrphanedKeys),
    /// As for any other import.
    #[error(transparent)]
    Failed(#[from] Error),
}

/// Keys whose leases do not exist. The text names them, and says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub struct OrphanedKeys {
    /// The lease of each key.
    pub leases: BTreeMap<Bytes, i64>,
}

impl OrphanedKeys {
    pub(crate) fn refuse(found: LeasesByKey) -> Result<(), OrphanedKeys> {
        if found.is_empty() {
            return Ok(());
        }
        let leases = found.into_iter().map(|(key, lease)| (key.into(), lease));
        Err(OrphanedKeys {
            leases: leases.collect(),
        })
    }
}

impl fmt::Display for OrphanedKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("keys are attached to leases that do not exist:")?;
        for (key, lease) in self.leases.iter().take(NAMED_MAX) {
            let shown = key[..key.len().min(SHOWN_BYTES_MAX)].escape_ascii();
            write!(f, " \"{shown}\" (lease {lease:016x}),")?;
        }
        if self.leases.len() > NAMED_MAX {
            write!(f, " and {} more,", self.leases.len() - NAMED_MAX)?;
        }
        f.write_str(" so delete them through an etcd, or put them again without their leases")
    }
}
