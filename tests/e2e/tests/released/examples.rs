//! The examples of commit 5a3bd3b, from the front pages of its crates and from `examples/`.
//!
//! They are as they were, except below comments that begin with "Was:". There commit 3d8b71d2 has
//! given a name another signature, or renamed a field.
//!
//! covers: P-R-03

#![expect(deprecated, reason = "the old names are what is tested")]

mod ctl;
mod env;
mod lease;
mod metrics;
mod mvcc;
mod node;
mod proto;
mod snapshot;
mod store;
mod wal;
mod watch;

#[expect(dead_code, reason = "needs a server, so it is only compiled")]
mod client;
#[expect(dead_code, reason = "a benchmark, which is only compiled")]
mod node_bench;
#[expect(dead_code, reason = "never ends, so it is only compiled")]
mod server;
#[expect(dead_code, reason = "a benchmark, which is only compiled")]
mod wal_append;
