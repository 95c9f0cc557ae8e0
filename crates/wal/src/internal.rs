//! What only connects the crates of ferrod. Any release may change it.

pub use crate::salvage::intact_records;
