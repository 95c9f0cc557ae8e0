//! Leases: the keys of a lease are deleted when its time to live ends without a renewal.
//!
//! There is one type for the state that all members share, and one for the state that only the
//! leader has:
//!
//! - [`Leases`] is replicated. It contains the leases with their [`Ttl`] and the keys that are
//!   attached to them. It changes only when entries are applied, does not depend on time, and is
//!   equal on every member.
//! - [`Deadlines`] belongs to the leader, and contains the time at which each lease expires. It is
//!   created when a member becomes leader, dropped when it no longer is, and never stored. It does
//!   not end leases: it returns those that have expired, and the leader proposes to revoke them.
//!
//! Time is an argument: a [`Duration`](std::time::Duration) since some fixed start, which the
//! caller reads from a monotonic clock. A lease may expire late, but never early.
//!
//! ```
//! use ferrod_lease::{Deadlines, ExpiryOptions, LeaseId, Leases, Ttl};
//! use std::time::Duration;
//!
//! let mut leases = Leases::new();
//! let id = LeaseId(7);
//! leases.grant(id, Ttl::new(1, 2)?)?; // asked for one second, raised to two
//! leases.attach(b"session".as_slice().into(), id)?;
//!
//! // This member becomes leader at second 100, with an election timeout of one second.
//! let at = Duration::from_secs;
//! let mut deadlines = Deadlines::promote(leases.len(), at(100), at(1), ExpiryOptions::default());
//! deadlines.load(leases.grants_after(None));
//!
//! assert!(deadlines.expired(at(102), 500).is_empty());
//! assert_eq!(deadlines.expired(at(103), 500), [id]);
//!
//! // The revocation has been committed: the keys to delete, in order.
//! assert_eq!(leases.revoke(id)?, ["session"]);
//! deadlines.revoke(id);
//! # Ok::<(), ferrod_lease::Error>(())
//! ```

mod compat;
pub mod dated;
mod deadlines;
mod error;
mod key_set;
mod lease_id;
mod leases;
mod ttl;

pub use compat::*;
pub use deadlines::{Checkpoint, CheckpointId, Deadlines, ExpiryOptions, Renewal};
pub use error::Error;
pub use key_set::SortedKeys;
pub use lease_id::LeaseId;
pub use leases::{Grant, Lease, Leases};
pub use ttl::Ttl;

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
