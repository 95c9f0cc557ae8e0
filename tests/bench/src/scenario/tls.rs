//! What TLS costs: for each put, and when many clients connect at once.

use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::block_on;
use ferrod_harness::clock::now;
use ferrod_harness::usage::{usage, usage_of_all};
use ferrod_proto::etcdserverpb::RangeRequest;
use rustls::client::Resumption;
use tokio::task::JoinSet;

use crate::link::{Link, ServerAddress};
use crate::load::{THOUSAND, closed_loop};
use crate::measure::{Measure, measure};
use crate::meter::{Meter, Window};
use crate::requests::{Puts, key};
use crate::target::Target;

/// Clients that connect at once.
const CLIENTS: usize = 1000;

pub(super) async fn put(target: &Target) -> Result<Vec<Measure>> {
    let plain = puts(target, target.port().into()).await?;
    let encrypted = puts(target, target.tls_address()?).await?;
    let (cpu, plain_cpu) = (encrypted.cpu_each(), plain.cpu_each());
    Ok(vec![
        measure("cpu per op", "µs", cpu),
        measure("cpu per op, plain", "µs", plain_cpu),
        measure("cpu to plain", "×", cpu / plain_cpu),
        measure("rate", "1/s", encrypted.rate()),
        measure("rate, plain", "1/s", plain.rate()),
        measure("p99", "µs", encrypted.latency(0.99)),
    ])
}

async fn puts(target: &Target, server: ServerAddress) -> Result<Window> {
    let (meter, size) = (Meter::new(), target.size);
    let load = closed_loop(&[server], THOUSAND, &meter, |connection| {
        Puts::new(connection as u64, 1_000_000, 256)
    })
    .await?;
    let pids = target.pids();
    let window = meter.window(&pids, size.warm(), size.seconds).await?;
    drop(load);
    ensure!(window.failed == 0, "{} puts were refused", window.failed);
    Ok(window)
}

/// All clients connect twice. The second time they can resume their sessions.
pub(super) async fn connect(target: &Target) -> Result<Vec<Measure>> {
    let mut clients = Vec::new();
    for _ in 0..CLIENTS {
        let mut address = target.tls_address()?;
        if let Some(tls) = &mut address.tls {
            Arc::make_mut(tls).resumption = Resumption::in_memory_sessions(1);
        }
        clients.push(address);
    }
    let first = connect_all(target, &clients).await?;
    let again = connect_all(target, &clients).await?;
    Ok(vec![
        measure("until all have an answer", "ms", first.took_ms),
        measure("cpu per connection", "µs", first.cpu_us),
        measure("generator per connection", "µs", first.own_cpu_us),
        measure("until all have an answer again", "ms", again.took_ms),
        measure("cpu per connection again", "µs", again.cpu_us),
    ])
}

/// What it took until all clients had read a key.
struct Connected {
    took_ms: f64,
    /// Of the server, for each connection.
    cpu_us: f64,
    /// Of the load generator.
    own_cpu_us: f64,
}

async fn connect_all(target: &Target, clients: &[ServerAddress]) -> Result<Connected> {
    let own = || usage(std::process::id());
    let (used, own_used, began) = (usage_of_all(&target.pids())?, own()?, now());
    // One thread would connect the clients one after the other, and leave processors idle.
    let mut threads = JoinSet::new();
    for share in clients.chunks(clients.len().div_ceil(available_parallelism()?.get())) {
        let share = share.to_vec();
        threads.spawn_blocking(move || block_on(connect_and_read(share)));
    }
    while let Some(connected) = threads.join_next().await {
        connected??;
    }
    let took: Duration = now() - began;
    let each = |cpu_us: u64| cpu_us as f64 / clients.len() as f64;
    Ok(Connected {
        took_ms: took.as_secs_f64() * 1e3,
        cpu_us: each(usage_of_all(&target.pids())?.cpu_us - used.cpu_us),
        own_cpu_us: each(own()?.cpu_us - own_used.cpu_us),
    })
}

async fn connect_and_read(clients: Vec<ServerAddress>) -> Result<()> {
    let mut reading = JoinSet::new();
    for address in clients {
        reading.spawn(async move {
            let mut link = Link::connect(address).await?;
            let request = RangeRequest {
                key: key(1),
                ..RangeRequest::default()
            };
            link.call("/etcdserverpb.KV/Range", &request).await
        });
    }
    while let Some(read) = reading.join_next().await {
        read??;
    }
    Ok(())
}
