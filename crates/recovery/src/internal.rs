//! What only connects the crates of ferrod. Any release may change it.

mod accusation;
pub mod differs;

pub use accusation::Accusation;

pub use crate::condition::{Doubt, MemberCondition, Permission, Purpose};
