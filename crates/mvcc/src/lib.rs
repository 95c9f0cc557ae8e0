//! A multi-version key space: revisions, transactions, historical ranges, compaction, hashes.
//!
//! Each write transaction that changes something creates a new revision of the whole store, and the
//! state at a revision can be read until it is compacted. The rows are in a backend, in the order
//! of their revisions. Rows that are not flushed yet are in an overlay in memory. An index in
//! memory contains the revisions of each key.
//!
//! - [`KeySpace`] has one owner, which changes it and publishes [`View`]s.
//! - A [`View`] never changes. Each reading thread reads views through a [`Reader`] of its own,
//!   without locks.
//! - The [`Flusher`] belongs to the thread that writes to the [`backend`].
//!
//! ```
//! use std::sync::Arc;
//! use ferrod_mvcc::backend::Memory;
//! use ferrod_mvcc::{EntryId, KeyRange, KeySpace, KeySpaceOptions, RangeQuery};
//!
//! # fn main() -> Result<(), ferrod_mvcc::Error> {
//! let backend = Arc::new(Memory::new());
//! let (mut key_space, mut flusher) = KeySpace::open(backend, KeySpaceOptions::default(), &mut |_| {})?;
//!
//! let mut txn = key_space.write();
//! txn.put(b"a", b"1", 0);
//! txn.put(b"b", b"2", 0);
//! assert_eq!(txn.commit().revision, 2);
//! let view = key_space.publish(EntryId { index: 1, term: 1 });
//!
//! let mut reader = key_space.views().reader();
//! let query = RangeQuery { limit: 1, ..RangeQuery::new(KeyRange::From(b"a")) };
//! let result = reader.range(&view, &query, &mut |row| assert_eq!(row.key, b"a"))?;
//! assert_eq!((result.count, result.more), (2, true));
//!
//! flusher.flush()?; // now it is durable
//! # Ok(())
//! # }
//! ```

pub mod backend;
mod change;
mod checkpoint;
mod checkpointer;
mod compaction_hashes;
mod compat;
mod entry_id;
mod error;
mod evaluate;
mod export;
mod flush_channel;
mod flusher;
mod hash_kv;
mod import;
mod index;
mod key_range;
mod key_space;
mod lent_names;
#[doc(hidden)]
pub mod long_names;
mod memory_shares;
mod meta;
mod options;
mod overlay;
mod pause;
mod query;
mod reader;
mod revision;
mod row;
mod stored_row;
#[cfg(test)]
mod tests;
mod usage;
mod view;
mod work_limit;
mod write_txn;

pub use backend::Bucket;
pub use change::{Change, ChangeKind, Changes};
pub use checkpointer::{CheckpointSpacing, Checkpointer};
pub use compaction_hashes::CompactionHasher;
pub use compat::*;
pub use entry_id::EntryId;
pub use error::Error;
pub use evaluate::RowBuffer;
pub use export::{Export, ExportHead};
pub use flusher::{FlushProgress, Flusher, Wake};
pub use hash_kv::HashKv;
pub use import::Import;
pub use key_range::KeyRange;
pub use key_space::{Attachment, KeySpace};
pub use meta::LEVEL_KEY;
pub use options::KeySpaceOptions;
pub use query::{RangeQuery, RangeResult, RowRef, SortOrder, SortTarget};
pub use reader::{Budget, ChangeRef, Reader};
pub use revision::{RecordKey, Revision};
pub use row::KeyValue;
#[doc(hidden)]
pub use stored_row::check_stored_row;
pub use usage::Usage;
pub use view::{AwaitedDeletes, View, Views};
pub use work_limit::WorkLimit;
pub use write_txn::{Deleted, KeyMeta, WriteTxn};

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
