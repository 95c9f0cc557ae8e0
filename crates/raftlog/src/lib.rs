//! The raft log on disk: entries, hard states and snapshot markers as records of a write-ahead log.
//!
//! [`DurableLog`] writes everything that a raft member must not forget, and returns it after a
//! restart as [`RecoveredLog`]. It checks that entries are contiguous, that terms never decrease,
//! and that no committed entry is replaced. But it makes no decisions for raft, and does not need a
//! raft library. [`dump()`] reads a log without changing it, even a damaged one.
//!
//! ```
//! use std::sync::Arc;
//!
//! use ferrod_env::RealDisk;
//! use ferrod_raftlog::*;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let scratch = tempfile::tempdir()?;
//! # let dir = scratch.path().join("wal");
//! # let options = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
//! let (disk, identity) = (Arc::new(RealDisk), Identity { cluster: 1, member: 2 });
//! let mut log = DurableLog::create(disk.clone(), &dir, options, identity, &[])?;
//! let entry = Entry {
//!     index: LogIndex(1),
//!     term: Term(1),
//!     kind: EntryKind::Normal,
//!     payload: "put a 1".into(),
//! };
//! let hard_state = HardState { term: Term(1), vote: MemberId(2), commit: LogIndex(1) };
//! log.write(&[LogBatch {
//!     number: ReadyNumber(1),
//!     snapshot: None,
//!     entries: vec![entry.clone()],
//!     hard_state: Some(hard_state),
//!     sync: true,
//! }])?; // Durable: acknowledge it.
//! drop(log);
//!
//! let (_log, opened) = DurableLog::open(disk, &dir, options, Some(identity))?;
//! assert_eq!(opened.recovered.entries(), [entry]);
//! assert_eq!(opened.recovered.hard_state(), hard_state);
//! # Ok(())
//! # }
//! ```
//!
//! Start reading at [`DurableLog`]. `record.rs` describes each byte of the records.

mod batch;
mod compat;
mod conf;
mod dump;
mod durable_log;
mod entry;
mod error;
mod ids;
#[doc(hidden)]
pub mod internal;
mod log_reader;
mod newcomer;
mod record;
mod recovered;
mod salvage;

pub use batch::LogBatch;
pub use conf::{ConfChange, ConfChangeKind, ConfState, RECOVERY_VOTERS_MIN};
pub use dump::{Dump, dump};
pub use durable_log::{DurableLog, ForceNewClusterStats, OpenedLog, WriteStats};
pub use entry::{Entry, EntryKind, HardState, SnapshotMeta};
pub use error::Error;
pub use ferrod_wal::{Identity, TornTail, WalOptions};
pub use ids::{ClusterId, LogIndex, MemberId, ReadyNumber, Term};
pub use log_reader::{Fetch, LogReader};
pub use newcomer::{clear_newcomer, is_newcomer, mark_newcomer};
pub use recovered::{CheckedLog, RecoveredLog, StartingPoint};
