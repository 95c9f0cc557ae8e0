//! Snapshots for members that are too far behind for the log of the leader.
//!
//! The node requests a snapshot, and sends it with a raft message when it is prepared. Each
//! snapshot uses its own connection. The node of the receiver gets the message only when the whole
//! snapshot is on disk. If the connection breaks, the transfer continues at the same position: the
//! sender keeps its export, and the receiver keeps the received part.
//!
//! To and from an etcd, a snapshot has etcd's form (`to_etcd.rs`, `from_etcd.rs`).
//!
//! Start reading in `scheduler.rs` for the leader, and in `receive.rs` for the receiver.

mod from_etcd;
mod newest;
mod rate_limiter;
mod receive;
mod reverse;
mod scheduler;
mod send;
mod to_etcd;

use ferrod_node::{MemberId, PeerMessage, SnapshotMeta};
use tokio::sync::mpsc;

pub(crate) use from_etcd::receive as receive_from_etcd;
pub use newest::NewestState;
pub(crate) use receive::{SnapshotReplies, receive};
pub(crate) use reverse::{fetch, give};
pub(crate) use scheduler::SnapshotScheduler;

/// A command of the node to the snapshot scheduler.
#[derive(Debug)]
pub enum SchedulerCommand {
    /// Prepare a snapshot for this member.
    Prepare(MemberId),
    /// Drop the snapshot for this member.
    Cancel(MemberId),
    /// Send the prepared snapshot with this message.
    Send(PeerMessage),
    /// Delete a received snapshot that is not needed.
    Discard(SnapshotMeta),
}

/// Sends commands to the scheduler without waiting. The queue needs no limit, since there are only
/// a few commands for each member.
pub type SchedulerCommands = mpsc::UnboundedSender<SchedulerCommand>;
