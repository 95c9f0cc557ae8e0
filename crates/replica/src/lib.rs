//! Everything that a member does with its log, except for the network.
//!
//! [`Replica`] applies committed entries to the store, publishes the new state, and completes the
//! requests that wait for it. Requests wait in [`PendingRequests`], membership changes in
//! [`ConfChanges`], linearizable reads in [`ReadIndexBatcher`]; results travel through one
//! [`CompletionQueue`] for each runtime. [`Lessor`] expires leases on the leader, and
//! [`WatchStreams`] holds the watch streams of one runtime.
//!
//! Nothing here starts a task, sleeps or opens a file, so the server and the simulator can run the
//! same code.
//!
//! ```
//! use std::sync::Arc;
//! use std::time::Duration;
//!
//! use ferrod_proto::ApiError;
//! use ferrod_replica::{CompletionQueue, PendingRequests, ProposalError};
//!
//! let requests = PendingRequests::new();
//! let completions = Arc::new(CompletionQueue::default());
//! let mut outcome = requests.insert(7, completions, Duration::from_secs(5))?;
//! // No entry with this id was applied in time.
//! assert_eq!(requests.expire(Duration::from_secs(5)), 1);
//! let error = outcome.try_recv()?.unwrap_err();
//! assert_eq!(error, ProposalError::Refused(ApiError::Timeout));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod applied_log;
mod completions;
mod conf_changes;
#[doc(hidden)]
pub mod internal;
mod lease_ends;
mod lessor;
mod operation;
mod pending_requests;
mod read_index;
mod reconfiguration;
mod replica;
mod start_summaries;
mod watch;

pub use applied_log::{AppliedEntry, AppliedLog};
pub use completions::{
    CompletedRequest, CompletionQueue, Completions, Installed, Outcome, ProposalError,
    ReadIndexResult,
};
pub use conf_changes::{
    ConfChangeOutcome, ConfChanges, PendingConfChange, to_conf_change, to_member_change,
};
pub use lessor::{KeepAliveResult, Lessor};
pub use operation::{count_operations, operation_of};
pub use pending_requests::{PendingRequests, ResponseMeter};
pub use read_index::ReadIndexBatcher;
pub use reconfiguration::Reachable;
pub use replica::{Replica, ReplicaParts, StorageQuota};
pub use start_summaries::StartSummaries;
pub use watch::{StreamRequest, WatchStreams};
