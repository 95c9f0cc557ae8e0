//! Rebuilds a moment of a continuous backup: loads a full backup into a database, and applies the log
//! after it with the state machine of a member.
//!
//! There is no clock, so no lease ends meanwhile. After each entry the state is compared with the hash
//! that the cluster has recorded. Changes of the members are left out, because a restore replaces them.
//!
//! ```no_run
//! use std::sync::Arc;
//!
//! use ferrod_archive::{BucketAccess, Archive, Target};
//! use ferrod_mvcc::backend::Memory;
//! use ferrod_replay::{Replay, ClusterBackup};
//!
//! let archive = Archive::open(&BucketAccess::new("s3://backups/main"))?;
//! let source = ClusterBackup::new(archive, 0xcdf8_1819_4e3a_8c32, None);
//! let replay = Replay::to(source, Target::Revision(90), Arc::new(Memory::new()), &mut |_done, _total| {})?;
//! println!("rebuilt {}", replay.moment());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod error;
mod follow;
mod left_out;
mod lookout;
mod machine;
mod replay;
mod source;

pub use error::Error;
pub use replay::{Replay, ReplayProgress};
pub use source::ClusterBackup;
