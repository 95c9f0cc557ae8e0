//! The upkeep of a member's database: checkpoints of its index, the scrub, shrinking the file, and
//! the warning before it is full.

mod checkpoints;
mod growth;
mod scrub;
mod shrink;

pub use checkpoints::keep_checkpoints;
pub use growth::warn_of_growth;
pub use scrub::scrub;
pub use shrink::{defragment, shrink};
