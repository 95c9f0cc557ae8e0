//! What only connects the crates of ferrod. Any release may change it.

pub use crate::offline::OfflineStore;
pub use crate::payload::granted_or_revoked;
