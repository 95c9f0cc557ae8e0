//! What only connects this crate with the server. It is no promise.

pub use crate::autopilot::{AutopilotClient, AutopilotHandler, Unanswered};
pub use crate::founder::Founder;
pub use crate::occupant::Occupant;
pub use crate::other_cluster::OtherCluster;
pub use crate::sizes::{ENTRY_BYTES_MAX, MESSAGE_BYTES_MAX};
pub use crate::waiting::{Waiter, wait_as};
