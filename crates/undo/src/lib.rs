//! Sets keys of a running cluster back to an earlier revision.
//!
//! An undo has two steps. [`Plan::make`] compares the past with the present at one revision, and
//! keeps the differences in a temporary file. [`Plan::write`] applies them as ordinary transactions,
//! in which each key is guarded against a change since the comparison. Only etcd's API is used.
//!
//! The past is the [`ClusterPast`] of the cluster, or anything else that implements [`Past`], such as a
//! backup.
//!
//! ```no_run
//! use ferrod_client::{Client, Config, KeyRange};
//! use ferrod_undo::{ClusterPast, Keys, LostLeases, KeyOutcome, Plan};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect(Config::new(["http://127.0.0.1:2379"])).await?;
//! let keys = Keys::new([KeyRange::prefix("/app/")]);
//! let mut past = ClusterPast::new(&client, 1041)?;
//! let mut plan = Plan::make(&client, &keys, &mut past, LostLeases::Skip, |_| {}).await?;
//! println!("{} keys differ", plan.counts().writes());
//!
//! let mut writer = plan.write(&client)?;
//! while let Some(settled) = writer.next().await? {
//!     for (change, outcome) in settled {
//!         if outcome == KeyOutcome::ChangedMeanwhile {
//!             println!("{:?} was left as it is", change.key());
//!         }
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! An undo is not atomic, but it can be repeated: a new plan has only what still differs.

mod error;

mod change;
mod keys;
mod leases;
mod retry;
mod spool;

mod cursor;
mod past;

mod plan;
mod writer;

pub use change::{KeyUndo, UndoAction};
pub use error::Error;
pub use keys::Keys;
pub use leases::LostLeases;
pub use past::{ClusterPast, Past};
pub use plan::{Counts, Plan};
pub use spool::PlannedKeys;
pub use writer::{KeyOutcome, Writer};
