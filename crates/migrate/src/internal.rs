//! What only connects the crates of ferrod. Any release may change it.

pub use crate::error::refuse_placeholder;
pub use crate::etcd_directory::to_etcd::to_etcd_within;
pub use crate::etcd_quota::note_quota;
pub use crate::import::raised_alarms;
pub use crate::scratch::{ScratchDatabase, ScratchDir};
pub use crate::stopped::{Salvaged, back_up, backup_bytes, salvage};
pub use ferrod_snapshot::setbacks;
