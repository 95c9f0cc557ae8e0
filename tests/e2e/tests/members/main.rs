//! End-to-end tests that need only ferrod. `cargo xtask e2e` runs longer ones, and comparisons with
//! etcd.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod access;
mod bucket_network;
mod clusters;
mod directories;
mod http;
mod joining;
mod programs;
mod restores;
mod running;
mod settings;
mod steps;
mod undo;
mod verdicts;
mod waiting;
mod watching;
mod write_queue;

/// The suite `process-tests`: these take long, or need root or namespaces.
#[cfg(feature = "suites")]
mod slow {
    mod availability;
    mod continuous_backup;
    mod durability;
    mod habits;
    mod image;
    mod limits;
    mod proxying;
    mod quotas;
    mod space;
}

use std::sync::LazyLock;

static FERROD: LazyLock<&str> =
    LazyLock::new(|| given("FERROD_BIN", env!("CARGO_BIN_EXE_ferrod-under-test")));
static FERROCTL: LazyLock<&str> =
    LazyLock::new(|| given("FERROCTL_BIN", env!("CARGO_BIN_EXE_ferroctl-under-test")));

fn given(variable: &str, built: &'static str) -> &'static str {
    std::env::var(variable).map_or(built, |path| path.leak())
}
