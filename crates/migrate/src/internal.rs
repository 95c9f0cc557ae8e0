//! What only connects the crates of ferrod. Any release may change it.

pub use crate::error::refuse_placeholder;
pub use crate::stopped::{Salvaged, back_up, backup_bytes, salvage};
