//! Sends the same random requests to etcd 3.4 and to ferrod, and compares their results and the
//! events of all clients that wait. Then migrates the data of such requests.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use ferrod_harness::binaries;
use ferrod_harness::{PATIENCE, Program, Setup, run_test};
use futures_util::future::try_join_all;
use serde_json::Value;

use super::migration;
use super::requests::{Waiter, node, send};
use super::steps::{Step, paths};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct BesideOptions {
    /// The program of etcd 3.4, if not that of `cargo xtask install etcd-3.4`
    #[arg(long)]
    pub etcd: Option<PathBuf>,
    /// How many random sequences are compared
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// Only migrate, which also works with etcd 3.5
    #[arg(long)]
    pub only_migration: bool,
}

const STEPS: usize = 400;

/// Runs the suite.
///
/// # Errors
/// If a program is missing, or ferrod differs.
pub fn run_beside(options: &BesideOptions) -> Result<()> {
    let etcd = options
        .etcd
        .clone()
        .map_or_else(|| binaries::installed("etcd-3.4", "bin/etcd"), Ok)?;
    let etcd = Program::new(etcd).flag("--enable-v2");
    let (ferrod, ferroctl) = (Program::ferrod()?, binaries::ferroctl()?);
    let programs = migration::Programs {
        etcd,
        ferrod,
        ferroctl,
    };
    for seed in 0..options.seeds {
        let failed = || format!("seed {seed}");
        if !options.only_migration {
            let compared = run_test(async |folder| compare(&programs, folder, seed).await);
            println!(
                "seed {seed}: {} equal events",
                compared.with_context(failed)?
            );
        }
        let nodes = migration::run(&programs, seed).with_context(failed)?;
        println!("seed {seed}: {nodes} nodes migrated");
    }
    migration::refusals(&programs)
}

/// Returns the number of events.
async fn compare(programs: &migration::Programs, folder: &Path, seed: u64) -> Result<usize> {
    let etcd = Setup::new(programs.etcd.clone(), &folder.join("etcd"))?.start()?;
    let ferrod = Setup::new(programs.ferrod.clone(), &folder.join("ferrod"))?.start()?;
    let urls = [etcd.setup().endpoint(), ferrod.setup().endpoint()];
    let mut waiting = Vec::new();
    for path in paths(3) {
        for is_recursive in [false, true] {
            let started = urls
                .iter()
                .map(|url| Waiter::start(url, &path, is_recursive));
            let waiters = try_join_all(started).await?.into_iter();
            // etcd ends the stream of a client that does not read.
            let readers = waiters.map(|waiter| tokio::spawn(events(waiter, path.clone())));
            waiting.push((path.clone(), is_recursive, readers.collect::<Vec<_>>()));
        }
    }
    let mut rng = Rng::with_seed(seed);
    for step in (0..STEPS).map(|_| Step::random(&mut rng)) {
        let (_, found) = send(&urls[0], &format!("GET {}?recursive=true", step.path)).await?;
        if !step.differs_on(&found["node"]) {
            let (wanted, got) = (step.send(&urls[0]).await?, step.send(&urls[1]).await?);
            ensure!(wanted == got, "{step:?}: {got:?} instead of {wanted:?}");
        }
    }
    for url in &urls {
        for path in paths(3) {
            for top in paths(1) {
                send(url, &format!("DELETE {top}?recursive=true")).await?;
            }
            node(url, &format!("PUT {path} value=end")).await?;
        }
    }
    let mut count = 0;
    for (path, is_recursive, readers) in waiting {
        let both = tokio::time::timeout(PATIENCE, try_join_all(readers)).await;
        let both = both.with_context(|| format!("{path}: the last event is missing"))?;
        let mut both = both?.into_iter();
        let mut next = || both.next().context("two servers")?;
        let (wanted, got) = (next()?, next()?);
        let same = wanted.iter().zip(&got).take_while(|(a, b)| a == b).count();
        let (next_wanted, next_got) = (wanted.get(same), got.get(same));
        ensure!(
            wanted == got,
            "{path}, recursive {is_recursive}, event {same}: {next_got:?} instead of {next_wanted:?}"
        );
        count += same;
    }
    Ok(count)
}

/// The events until the watched name gets the value `end`, without what differs by design: indexes,
/// and the kinds of writes.
async fn events(mut waiter: Waiter, path: String) -> Result<Vec<String>> {
    let (mut events, mut last) = (Vec::new(), Value::Null);
    loop {
        let event = waiter.any_event().await.with_context(|| path.clone())?;
        let node = &event["node"];
        if node["key"] == *path && node["value"] == "end" {
            return Ok(events);
        }
        // etcd tells a stream twice that its own name was deleted.
        if node["modifiedIndex"] == last {
            continue;
        }
        last = node["modifiedIndex"].clone();
        let action = match event["action"].as_str() {
            Some("delete" | "compareAndDelete") => "delete",
            Some("expire") => "expire",
            _ => "set",
        };
        let key = node["key"].as_str().context("no key")?;
        let key = key.trim_end_matches(|c: char| c.is_ascii_digit());
        let (value, previous) = (&node["value"], &event["prevNode"]["value"]);
        events.push(format!("{action} {key} {} {previous} {value}", node["dir"]));
    }
}
