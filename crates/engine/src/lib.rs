//! What a member does for a request, whichever protocol has brought it: proposals, linearizable
//! reads, leases, membership changes and the quota. Also the thread that writes the database, its upkeep, and
//! the comparison of members.
//!
//! Start reading at [`Engine`]. It reaches other members only through [`ferrod_requests::Peers`].
//! `ferrod-server` creates it, and `ferrod-grpc` calls it.

pub mod corruption_check;
pub mod database;

mod availability;
mod engine;
mod engine_state;
mod quotas;
mod request_ids;
mod revision_times;

pub use engine::{
    Engine, FlushLoop, ForwardedRenewal, MemberProgram, NodeObserver, RenewalQueue, RequestLimits,
    WrittenKeys, flush_bytes_range, forward_renewals,
};
pub use request_ids::RequestIds;
pub use revision_times::RevisionTimes;

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::availability::{Admission, Availability, Need};
    pub use crate::quotas::{
        MemoryLimits, MemoryQuota, PeerDisks, PrefixFill, Quota, QuotaNeed, Quotas,
    };
}
