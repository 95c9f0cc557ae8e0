//! The gRPC API of etcd: KV, Watch, Lease, Cluster, Maintenance, Auth, Lock, Election and Health.
//!
//! [`EtcdService`] is all of them as one tower service, for a program that runs a member inside
//! itself. The README has an example.
//!
//! A member's own listeners call the same code from hyper, without the service. Start reading in
//! `calls/dispatch.rs` for the way of a request.

mod audit;
mod call_services;
mod callers;
mod calls;
mod client_versions;
mod limits;
mod service;
mod serving;
mod spans;
mod worker;

#[doc(hidden)]
pub mod internal;

pub use service::{Beside, EtcdService};

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
