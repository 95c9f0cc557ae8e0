//! Simulated clock, disk and network: time moves in steps, the disk loses unsynced data, the
//! network loses messages.
//!
//! Everything follows from seeds and calls, so a run can be repeated. See [`SimDisk`].

mod clock;
mod compat;
mod disk;
mod disk_pace;
mod drifting_clock;
mod file_image;
mod names;
mod network;
mod random;
mod script;

pub use clock::SimClock;
pub use compat::*;
pub use disk::SimDisk;
pub use disk_pace::DiskPace;
pub use drifting_clock::DriftingClock;
pub use network::{LinkFaults, NetworkStats, NodeId, SimNetwork};
pub use random::SimRandom;
pub use script::{DiskCall, DiskFault, FaultEffect, Loss, When};
