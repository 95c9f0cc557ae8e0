//! Wiring for the other crates of ferrod. It is no promise.

pub use crate::continuous::{FullRequests, MemberStart};
