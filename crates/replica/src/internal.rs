//! What only connects the crates of ferrod. Any release may change it.

pub mod autopilot;
pub mod referee;

pub use crate::start_summaries::Rights;
