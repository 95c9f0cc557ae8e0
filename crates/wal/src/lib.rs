//! An append-only log of checksummed records in preallocated segments, with group commit.
//!
//! A record consists of a kind and some bytes, which the log does not interpret. Records are
//! written in batches, and one sync makes a batch durable. When the log is opened again, it returns
//! all synced batches in order. If a crash interrupted a batch before its sync, that batch is cut
//! off. If synced data are damaged, the log returns an error that names the file and the offset,
//! and never skips anything.
//!
//! ```
//! use ferrod_wal::{Batch, Identity, WalOptions, RealDisk, Wal};
//! use std::sync::Arc;
//! # fn main() -> Result<(), ferrod_wal::Error> {
//! # let scratch = tempfile::tempdir().unwrap();
//! # let dir = scratch.path().join("wal");
//! let disk = Arc::new(RealDisk);
//! let identity = Identity { cluster: 1, member: 2 };
//! # let options = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
//! let mut wal = Wal::create(disk.clone(), &dir, options, identity, |first| {
//!     first.push(b'H', b"state before the first record");
//! })?;
//!
//! let mut batch = Batch::new();
//! batch.push(b'E', b"one");
//! batch.push(b'E', b"two");
//! // The closure is asked for what a new segment must start with, should this batch open one.
//! wal.append(&mut batch, |first| first.push(b'H', b"state now"))?;
//! wal.sync()?; // durable: acknowledge it
//! wal.sync_idle()?; // after a while without appends: damage to the last batch is provable too
//! drop(wal);
//!
//! let (_wal, recovery) = Wal::open(disk, &dir, options, Some(identity))?;
//! let payloads: Vec<_> = recovery.records.iter().map(|record| &record.payload[..]).collect();
//! assert_eq!(payloads, [&b"state before the first record"[..], b"one", b"two"]);
//! # Ok(())
//! # }
//! ```
//!
//! Start reading at [`Wal`]. [`mod@format`] describes the bytes on disk, and `recover` how torn
//! tails are told from damage.

mod batch;
mod compat;
mod create;
mod error;
pub mod format;
mod ids;
mod inspect;
#[doc(hidden)]
pub mod internal;
mod log;
mod options;
mod recover;
mod recovery;
mod repair;
mod salvage;
mod segment;
mod segment_files;
mod stale;

pub use batch::Batch;
pub use compat::*;
pub use error::Error;
pub use ferrod_env::{Disk, RealDisk};
pub use ids::{Identity, SegmentSeq};
pub use inspect::{Inspection, exists, identify, inspect, read_segment};
pub use log::{Space, Wal};
pub use options::WalOptions;
pub use recovery::{Record, TornTail, WalRecovery};

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
#[doc(hidden)]
pub use stale::stale_segments;
