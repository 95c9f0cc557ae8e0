//! Copies of the whole state of a member: snapshots for members that lag too far behind, and
//! backups in etcd's file format.
//!
//! A [`Backup`] turns an export of a key space into the bytes of a file, and a [`BackupVerifier`]
//! checks such a file.
//!
//! A [`Sender`] turns an export of a key space into chunks of bytes. A [`Receiver`] turns these
//! bytes, in pieces of any size, into a received state of a backend, which survives restarts and
//! can then be installed. Neither depends on the transport. After a broken connection the sender
//! continues from the [`Position`] that the receiver returns.
//!
//! An [`EtcdDatabase`] copies etcd's own database, that of a backup or of a stopped member, into a
//! backend.
//!
//! ```
//! use std::sync::Arc;
//! use ferrod_mvcc::backend::{Backend, Memory};
//! use ferrod_mvcc::{EntryId, KeySpace, KeySpaceOptions};
//! use ferrod_snapshot::{Receiver, Sender};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let (mut leading, mut flusher) = KeySpace::open(Arc::new(Memory::new()), KeySpaceOptions::default(), &mut |_| {})?;
//! let mut txn = leading.write();
//! txn.put(b"key", b"value", 0);
//! txn.commit();
//! leading.publish(EntryId { index: 17, term: 3 }); // the effect of log entry 17 of term 3
//! flusher.flush()?;
//!
//! let lagging: Arc<dyn Backend> = Arc::new(Memory::new());
//! let mut receiver = Receiver::new(lagging.clone(), 1 << 20);
//! let export = leading.views().export(1_000_000)?;
//! for chunk in Sender::new(export, b"context for the receiver".as_slice().into()) {
//!     receiver.feed(&chunk?)?;
//! }
//! let header = receiver.finish()?;
//! assert_eq!((header.applied_index, header.applied_term), (17, 3));
//! assert_eq!(lagging.received()?, [17]);
//! # Ok(())
//! # }
//! ```

mod backup;
mod compat;
mod error;
mod etcd_database;
mod new_cluster;
mod orphaned_keys;
mod series;
mod state;
mod v2_store;

pub use backup::{Backup, BackupVerifier};
pub use compat::*;
pub use error::Error;
pub use etcd_database::{EtcdDatabase, Imported};
pub use new_cluster::{prepare_for_new_cluster, raise_revision};
pub use orphaned_keys::{ExactImportError, OrphanedKeys};
#[doc(hidden)]
pub use series::setbacks;
pub use state::{Decoder, Header, Item, Position, Receiver, Sender, SnapshotRow, Totals};
pub use v2_store::{V2Member, v2_store_json};

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
