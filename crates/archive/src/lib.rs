//! The files of a continuous backup in object storage: full backups, and the log between them.
//!
//! An [`Archive`] writes and reads the files under one URL. Their names alone give a [`Catalog`],
//! which knows the [`BackupWindow`]s that can be restored and the [`RestorePlan`] for one moment. A [`Retention`]
//! says which files are kept. All functions block; requests run on a thread of the archive.
//!
//! `names.rs`, `origin.rs`, `envelope.rs` and `log_file.rs` describe the format. `descent.rs` tells the
//! histories apart that share a cluster id.
//!
//! ```
//! use ferrod_archive::{BucketAccess, Archive, Generation, LogRecord, RecordKind, RecordedState};
//!
//! let dir = tempfile::tempdir()?;
//! let archive = Archive::create(&BucketAccess::new(format!("file://{}", dir.path().display())))?;
//! let record = LogRecord {
//!     index: 7,
//!     term: 2,
//!     time: "2026-12-28T14:05:00Z".parse()?,
//!     level: 4,
//!     kind: RecordKind::Normal,
//!     payload: "request".into(),
//!     after: Some(RecordedState { revision: 5, hash: 1 }),
//! };
//! let generation = Generation { cluster: 0xc1, number: 1, nonce: 9 };
//! let file = archive.write_log(generation, &[record.clone()])?;
//! assert_eq!(archive.fetch_log(file).records()?, [record]);
//! // Without a full backup, nothing can be restored.
//! assert!(archive.catalog(0xc1)?.windows().is_empty());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod access;
mod archive;
mod bucket;
mod catalog;
mod clusters;
mod crossing;
mod descent;
mod envelope;
mod error;
#[doc(hidden)]
pub mod internal;
mod keys;
mod listing;
mod log_file;
mod names;
mod origin;
mod plan;
mod provider;
mod refusal;
mod retention;
mod secrets;
mod survey;
mod target;
#[cfg(test)]
mod tests;
mod time;
mod turn;
mod window;
mod writer;

pub use access::BucketAccess;
pub use archive::{Archive, FetchedLog, FullReader, FullWriter};
pub use catalog::Catalog;
pub use error::{Cause, Error};
pub use log_file::{LogRecord, RecordKind, RecordedState};
pub use names::{File, FileKind, Generation, Moment};
pub use plan::RestorePlan;
pub use retention::Retention;
pub use target::Target;
pub use time::parse_time;
pub use window::BackupWindow;
