//! Backups of this member: begun for clients, written to a directory at intervals, and shipped to a
//! bucket all the time.
//!
//! Start reading in `schedule.rs` for the intervals, in `continuous.rs` for the bucket, and in
//! `snapshot.rs` of `ferrod-grpc` for clients.

mod continuous;
mod directory;
mod early;
mod existing;
mod schedule;

#[doc(hidden)]
pub mod internal;

use ferrod_mvcc::Views;
use ferrod_snapshot::{Backup, Error};

pub use continuous::{BackupDestination, Shipping};
pub use early::{HeldCalls, stranded};
pub use schedule::run;

/// Limit of backups that are sent to clients at the same time. Each needs about 2 MiB of memory and
/// delays deletes.
pub const SENT_MAX: usize = 4;
/// A backup delays any number of deletes, until the quota or the disk needs their space.
const HELD_ROWS_MAX: usize = usize::MAX;

/// Begins a backup of what is in the database. This walks over the lengths of all rows, so it needs
/// a thread of its own.
///
/// # Errors
/// Those of the export.
pub fn begin(views: &Views) -> Result<Backup, Error> {
    Backup::new(views.export(HELD_ROWS_MAX)?)
}
