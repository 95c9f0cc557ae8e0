//! What only connects the crates of ferrod. Any release may change it.

pub use crate::clusters::{ClusterChoice, retire_command};
pub use crate::descent::{Descent, LineSelector};
pub use crate::log_file::LogHeader;
pub use crate::origin::{Began, Beginning, Position, TurnOrigin};
pub use crate::refusal::last_good_advice;
pub use crate::retention::Expired;
pub use crate::writer::{FILES_PER_INDEX, TurnWriter};
