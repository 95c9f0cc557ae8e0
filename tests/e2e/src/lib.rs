//! End-to-end tests, on the members and clusters of `ferrod-harness`.
//!
//! A member is any process that takes etcd's flags and speaks etcd's protocol, so the same code can
//! test ferrod and the real etcd. `cargo xtask` starts the program `e2e`. Without the
//! feature `suites`, this crate has only what `cargo test` runs.

pub mod authorization;
pub mod corruption_check;
pub mod dashboard;
pub mod directories;
pub mod discovery;
pub mod failover;
pub mod gateway;
pub mod joining;
pub mod locks;
pub mod metrics;
pub mod operation;
pub mod protection;
pub mod released;
pub mod slow_requests;
pub mod starting;
pub mod stopping;
pub mod three_members;
pub mod tls;
pub mod tools;
pub mod transport;
pub mod undo;
pub mod unix_sockets;
pub mod upkeep;
pub mod usage;

#[cfg(feature = "suites")]
pub mod amplification;
#[cfg(feature = "suites")]
pub mod answers;
#[cfg(feature = "suites")]
pub mod backups;
#[cfg(feature = "suites")]
pub mod bad_input;
#[cfg(feature = "suites")]
pub mod beside_etcd;
#[cfg(feature = "suites")]
pub mod chains;
#[cfg(feature = "suites")]
pub mod clients;
#[cfg(feature = "suites")]
pub mod cluster;
#[cfg(feature = "suites")]
pub mod continuous_backup;
#[cfg(feature = "suites")]
pub mod crash;
#[cfg(feature = "suites")]
mod daemon;
#[cfg(feature = "suites")]
pub mod damage;
#[cfg(feature = "suites")]
pub mod differential;
#[cfg(feature = "suites")]
pub mod from_etcd;
#[cfg(feature = "suites")]
pub mod honest_work;
#[cfg(feature = "suites")]
pub mod in_place;
#[cfg(feature = "suites")]
pub mod interop;
#[cfg(feature = "suites")]
pub mod judges;
#[cfg(feature = "suites")]
pub mod kubernetes;
#[cfg(feature = "suites")]
pub mod large_responses;
#[cfg(feature = "suites")]
pub mod large_stores;
#[cfg(feature = "suites")]
pub mod life_cycle;
#[cfg(feature = "suites")]
pub mod limits;
#[cfg(feature = "suites")]
pub mod manual;
#[cfg(feature = "suites")]
pub mod members_file;
#[cfg(feature = "suites")]
pub mod mixed;
#[cfg(feature = "suites")]
mod model;
#[cfg(feature = "suites")]
pub mod neighbours;
#[cfg(feature = "suites")]
pub mod pods;
#[cfg(feature = "suites")]
mod program_pair;
#[cfg(feature = "suites")]
pub mod proxies;
#[cfg(feature = "suites")]
pub mod same_log;
#[cfg(feature = "suites")]
pub mod script;
#[cfg(feature = "suites")]
pub mod upgrade;
#[cfg(feature = "suites")]
pub mod users;
#[cfg(feature = "suites")]
mod worker;
