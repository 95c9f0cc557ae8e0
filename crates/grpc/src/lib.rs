//! The gRPC services of etcd.

mod audit;
mod call_services;
mod calls;
mod client_versions;
mod limits;
mod serving;
mod spans;
mod worker;

#[doc(hidden)]
pub mod internal;
