//! Wiring for the other crates of ferrod. It is no promise.

pub use crate::continuous::{FullRequests, MemberStart};
pub use crate::existing::{BUCKET_TIMEOUT, find_backups, newest_revision};
