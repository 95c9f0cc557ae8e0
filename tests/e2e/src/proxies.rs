//! Clients behind `ferrod gateway` and `ferrod grpc-proxy`.

mod confined;
mod gateway;
mod lost_members;
mod many_clients;
mod protecting;
mod unread_reads;

use std::path::Path;

use anyhow::{Context, Result};

use crate::neighbours;

pub use confined::grpc_proxy;
pub use gateway::gateway;
pub use lost_members::watches_and_certificates;
pub use many_clients::{shared_watches, unread_watches};
pub use protecting::{applies_its_settings, refuses_useless_settings};
pub use unread_reads::unread_reads;

/// Runs all tests, the real etcdctl through the proxy, and bad clients beside others behind it.
///
/// # Errors
/// When something differs from what the members answer.
pub fn run() -> Result<()> {
    let subject = ferrod_harness::binaries::ferrod()?;
    type Test = fn(&Path) -> Result<()>;
    let tests: [(&str, Test); 7] = [
        ("unread watches", unread_watches),
        ("unread reads", unread_reads),
        ("shared watches", shared_watches),
        ("gateway", gateway),
        ("namespace", grpc_proxy),
        ("lost members", watches_and_certificates),
        ("etcdctl", crate::script::etcdctl_through_proxy),
    ];
    for (name, test) in tests {
        test(&subject).with_context(|| format!("proxies: {name}"))?;
        println!("proxies: {name}: ok");
    }
    neighbours::run(&neighbours::Options {
        only: ["watches", "ten thousand streams", "canceled calls"]
            .map(str::to_owned)
            .into(),
        through_proxy: true,
        ..neighbours::Options::default()
    })
}
