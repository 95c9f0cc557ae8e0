//! What only connects the crates of ferrod. Any release may change it.

pub mod differs;

pub use crate::condition::{Doubt, MemberCondition, Permission, Purpose};
