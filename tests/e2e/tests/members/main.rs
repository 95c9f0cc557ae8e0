//! End-to-end tests that need only ferrod. `cargo xtask e2e` runs longer ones, and comparisons with
//! etcd.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod access;
mod bucket_network;
mod clusters;
mod continuous_backup;
mod directories;
mod durability;
mod http;
mod image;
mod joining;
mod limits;
mod programs;
mod proxying;
mod quotas;
mod restores;
mod running;
mod settings;
mod space;
mod steps;
mod undo;
mod verdicts;
mod waiting;
mod watching;
mod write_queue;

const FERROD: &str = env!("CARGO_BIN_EXE_ferrod-under-test");
const FERROCTL: &str = env!("CARGO_BIN_EXE_ferroctl-under-test");
