//! Stops a member that has lost data, and records this in its directory until it has recovered from
//! its peers.
//!
//! Damage in the log or the database may hide a vote, or an entry that a quorum counts on. So the
//! member must not continue: [`RecoveryState`] writes a [`RecoveryMarker`] into its directory and
//! stops it. The next start finds the marker, and the member neither votes nor answers clients
//! until it has caught up with everything that it may have acknowledged.
//!
//! A member whose log is right and whose state is wrong writes a [`ReplacementMarker`] instead, and
//! replaces only its database.
//!
//! [`StateFile`] is the format of the marker, and of the other small files that a member must read
//! before it opens its log.
//!
//! ```
//! use ferrod_recovery::{Contents, StateFile};
//!
//! const STARTS: StateFile = StateFile::named("starts");
//!
//! let dir = tempfile::tempdir()?;
//! assert_eq!(STARTS.read::<u64>(dir.path())?, Contents::Missing);
//! STARTS.write(dir.path(), &7_u64)?;
//! assert_eq!(STARTS.read(dir.path())?, Contents::Valid(7_u64));
//! # Ok::<(), std::io::Error>(())
//! ```

mod condition;
#[doc(hidden)]
pub mod internal;
mod marker;
mod origin;
mod recovery;
mod replacement;
pub mod unconfirmed;

pub use ferrod_datadir::{Contents, StateFile, level_file};
pub use marker::{RecoveryMarker, ReplacementPlan};
pub use origin::{Origin, RestoredData};
pub use recovery::RecoveryState;
pub use replacement::ReplacementMarker;
