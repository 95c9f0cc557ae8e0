//! A raft member: replicates a log over several machines and applies it to your state machine.
//!
//! [`Core`] makes the decisions: it takes [`Input`]s and returns [`Action`]s, and has no files,
//! threads or clocks. [`Node`] executes the actions: it writes to a [`DurableLog`], and passes
//! committed entries to a [`StateMachine`] and messages to a [`Transport`]. A cluster of one member
//! runs the same code, but switches between threads less often.
//!
//! ```
//! use std::sync::mpsc;
//!
//! use ferrod_node::*;
//!
//! struct Machine(mpsc::Sender<Entry>);
//!
//! impl StateMachine for Machine {
//!     fn apply(&mut self, entries: Vec<Entry>) -> Result<(), BoxError> {
//!         entries.into_iter().try_for_each(|entry| self.0.send(entry))?;
//!         Ok(())
//!     }
//!     fn apply_change(&mut self, _: AppliedChange) -> Result<(), BoxError> {
//!         Ok(()) // A durable one stores the configuration with the applied index.
//!     }
//! }
//!
//! # fn main() -> Result<(), BoxError> {
//! # let scratch = tempfile::tempdir()?;
//! # let dir = scratch.path().join("wal");
//! let (applied, results) = mpsc::channel();
//! let member = MemberId(1);
//! let node = Node::start(NodeParts::new(&dir, member, &[member], Machine(applied), NoPeers)?)?;
//! node.handle().propose(Proposal::normal(ProposalId(1), "hello".into()))?;
//! assert!(results.iter().any(|entry| entry.payload == "hello"));
//! node.stop()?;
//! # Ok(())
//! # }
//! ```
//!
//! `examples/kv.rs` replicates a key-value store over three members.
//!
//! Start reading at [`Core::handle`] for the decisions, and in `driver.rs` for the threads. The log
//! on disk is `ferrod-raftlog`, whose types are exported here, too.

mod action;
mod combining;
mod compat;
mod config;
mod core;
mod driver;
mod error;
mod events;
mod executor;
mod machine;
mod message;
mod node;
mod node_loop;
mod parts;
mod proposal;
mod queue;
mod recovery;
mod refusal;
mod status;

pub use self::core::Core;
pub use action::{
    Action, AppliedChange, CommittedChange, Contradiction, Input, LostEntries, Role, SoftState,
};
pub use compat::*;
pub use config::{LogSink, NodeConfig, NodeLimits, Severity};
pub use driver::{Next, StepResult};
pub use error::{BoxError, Error};
pub use events::{NodeHandle, Permit, ReadCallback};
pub use executor::Executor;
pub use ferrod_raftlog::{
    ClusterId, ConfChange, ConfChangeKind, ConfState, Dump, DurableLog, Entry, EntryKind,
    Error as LogError, Fetch, ForceNewClusterStats, HardState, Identity, LogBatch, LogIndex,
    MemberId, OpenedLog, ReadyNumber, RecoveredLog, SnapshotMeta, StartingPoint, Term, WalOptions,
    WriteStats, clear_newcomer, dump, is_newcomer, mark_newcomer,
};
pub use machine::{NoPeers, Observer, StateMachine, Transport};
pub use message::{Forward, PeerBody, PeerMessage};
pub use node::Node;
pub use parts::{NodeParts, Timing};
pub use proposal::{DropReason, Proposal, ProposalId, ReadFailure, ReadId};
pub use recovery::{
    CannotRecover, ConfirmedLeader, RECOVERY_VOTERS_MIN, RecoveryPlan, VoterStatus,
};
pub use refusal::Refusal;
pub use status::{Progress, ProgressCallback, Status};

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::core::Mandate;
    pub use crate::core::ReadMutant;
    pub use crate::machine::Monitor;
}
