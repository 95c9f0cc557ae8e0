//! The replicated state machine: applies a log entry to the key space, leases, users, members and
//! alarms in one atomic step.
//!
//! [`Store`] is deterministic: the effect of an entry depends only on the entries before it. A
//! refused request is a normal result, the same on every member. An [`Error`] means that this
//! member can no longer guarantee the same result, so it must stop.
//!
//! ```
//! use std::sync::Arc;
//! use ferrod_mvcc::{EntryId, KeySpaceOptions, backend::Memory};
//! use ferrod_proto::etcdserverpb::{PutRequest, internal_raft_request::Request};
//! use ferrod_store::{Answer, Store};
//!
//! let (mut store, _flusher) = Store::open(Arc::new(Memory::new()), KeySpaceOptions::default())?;
//! let put = PutRequest { key: "k".into(), value: "v".into(), ..Default::default() };
//! let applied = store.apply(Request::Put(put).into())?;
//! let Ok(Answer::Put(answer)) = applied.answer else { panic!() };
//! assert_eq!(answer.header.unwrap().revision, 2);
//! let view = store.publish(EntryId { index: 1, term: 1 });
//! assert_eq!(view.revision(), 2);
//! # Ok::<(), ferrod_store::Error>(())
//! ```
//!
//! Start reading in [`Store::apply`].

pub mod authorize;
#[doc(hidden)]
pub mod internal;
pub mod quota;
pub mod trial;
pub mod validate;

mod alarm;
mod answer;
mod cluster;
mod compat;
mod conf_state;
mod convert;
mod copied_rows;
mod error;
mod level;
mod member;
mod names;
mod offline;
mod payload;
mod read;
mod recover;
mod response;
mod rows;
mod small_buckets;
mod store;
mod txn;
mod user_rows;
mod version;

pub use alarm::Alarms;
pub use answer::{Answer, ApplyResult, Effect, Operations};
pub use cluster::{Cluster, ClusterView};
pub use compat::*;
pub use conf_state::StoredConfState;
pub use convert::query;
pub use error::Error;
pub use ferrod_proto::ApiError;
pub use level::ClusterLevel;
pub use member::{Member, Members};
pub use read::{check_ranges, read_txn};
pub use recover::stored_members;
pub use response::{REPEATED_BYTES_MAX, Recipient, returns_rows};
pub use store::{LogEntry, MemberChange, SharedLeases, Store, Summary};
pub use version::MinorVersion;
