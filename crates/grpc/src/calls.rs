//! The gRPC services. They use hyper directly, with the message types of `ferrod-proto`.

mod account;
mod auth;
mod authorize;
mod backup;
pub(crate) mod call;
mod call_record;
mod cluster;
mod compression;
mod concurrency;
pub(crate) mod credentials;
pub mod dispatch;
mod downgrade;
mod health;
pub(crate) mod in_process;
mod kv;
mod leader_check;
mod lease;
mod long_txn;
mod look_up;
mod maintenance;
mod messages;
mod paced;
pub(crate) mod pieces;
mod propose;
mod range_reply;
mod range_stream;
pub mod reply;
pub(crate) mod request_body;
mod slow_calls;
mod snapshot;
pub mod status;
mod timeline;
mod usage;
mod watch;
mod write_reply;

pub use kv::note_range;
