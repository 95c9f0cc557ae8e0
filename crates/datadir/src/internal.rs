//! What only connects the crates of ferrod. Any release may change it.

pub use crate::claim::{is_half, is_vacant};
pub use crate::database::{adopted_level, apply_offline};
pub use crate::linked::{has_layout_2, lock_file, refresh_link, use_layout_1, use_layout_2};
pub use crate::lock::held_lock;
pub use crate::owner::{note as note_owner, owned_since};
pub use crate::placeholder::{is_placeholder, remove_placeholder, write_placeholder};
pub use crate::restored_from::RestoredFrom;
pub use crate::set_aside::{finish_setting_aside, set_aside};
pub use crate::watched::{Displacement, WatchedDirectories};
