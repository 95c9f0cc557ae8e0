//! Simulates a cluster in one thread from a seed. It runs the production node, log, store, replica,
//! leases and watch streams; the seed determines time, disks and network.
//!
//! Two runs of a seed are identical, so a failure can be repeated by its seed. After every step the
//! invariants are checked (`invariants.rs`). At the end the faults stop, the cluster must recover,
//! and [`check`](ferrod_harness::check) checks all responses to clients.
//!
//! The server's services and runtimes are not simulated, because they need tokio and sockets. A
//! thin driver in `world/calls.rs` replaces them; `recorder.rs` notes what the replica does. The
//! backend is the one in memory, whose commits are atomic like LMDB's. `world/heal.rs` simulates
//! how a damaged member asks the others; the node judges their answers.
//!
//! Each seed also runs two small simulations: one in which members differ (`verdicts.rs`), and one in
//! which they follow a members file (`membership.rs`).
//!
//! Reading order: `plan.rs`, `world.rs`, `world/members.rs`, `invariants.rs`.

mod host;
mod invariants;
mod membership;
mod plan;
mod recorder;
mod run;
#[cfg(test)]
mod single_troubles;
mod trace;
mod users;
mod verdicts;
mod watching;
mod workload;
mod world;

pub use run::{Options, run};
