//! What the engine of a member and a peer protocol have in common, so that neither depends on the
//! other.
//!
//! [`RequestError`] is why a request of a client or of another member failed. [`Peers`] sends
//! requests to other members; `ferrod-peer` implements it.

mod error;
mod flush;
mod peers;

pub use error::{RequestError, refused};
pub use flush::flush_applied;
pub use peers::{PeerKind, Peers, PendingResponse, PendingRoles, RequestTimeouts};
