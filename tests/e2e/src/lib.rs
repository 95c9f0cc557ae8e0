//! End-to-end tests, on the members and clusters of `ferrod-harness`.
//!
//! A member is any process that takes etcd's flags and speaks etcd's protocol, so the same code can
//! test ferrod and the real etcd. `cargo xtask` starts the program `e2e`. Tests
//! that need only ferrod also run as ordinary tests of this crate.

pub mod amplification;
pub mod answers;
pub mod authorization;
pub mod backups;
pub mod bad_input;
pub mod beside_etcd;
pub mod chains;
pub mod clients;
pub mod cluster;
pub mod continuous_backup;
pub mod corruption_check;
pub mod crash;
mod daemon;
pub mod damage;
pub mod dashboard;
pub mod differential;
pub mod directories;
pub mod discovery;
pub mod drill;
pub mod failover;
pub mod from_etcd;
pub mod gateway;
pub mod in_place;
pub mod interop;
pub mod joining;
pub mod judges;
pub mod kubernetes;
pub mod large_responses;
pub mod large_stores;
pub mod life_cycle;
pub mod limits;
pub mod locks;
pub mod manual;
pub mod members;
pub mod members_file;
pub mod metrics;
pub mod mixed;
mod model;
pub mod neighbours;
pub mod operation;
pub mod pods;
mod program_pair;
pub mod protection;
pub mod proxies;
pub mod released;
pub mod same_log;
pub mod script;
pub mod slow_requests;
pub mod starting;
pub mod stopping;
pub mod three_members;
pub mod tls;
pub mod tools;
pub mod transport;
pub mod undo;
pub mod unix_sockets;
pub mod upgrade;
pub mod upkeep;
pub mod usage;
pub mod users;
