//! The measurements, each on one program.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::page_cache::{Ballast, drop_cached, page_out};
use ferrod_harness::usage::{read_bytes, usage_of_all};
use ferrod_proto::etcdserverpb::{MemberPromoteRequest, RangeRequest};

use super::cacher::RANGE;
use super::objects::Resource;
use super::run::{Apiservers, Outcome, current_revision};
use super::store::Store;
use super::traffic::Traffic;
use super::{Options, ceilings, chart};
use crate::link::Link;
use crate::measure::{Measure, measure};

/// Pause after a fill, for flushes and for the disk.
const SETTLE: Duration = Duration::from_secs(6);
const STEADY: Duration = Duration::from_secs(20);
/// The score is not searched below or above these numbers of nodes.
const NODES: std::ops::RangeInclusive<usize> = 100..=400_000;

/// One program that is measured.
pub(super) struct Subject<'o> {
    /// For progress and charts.
    pub(super) name: &'static str,
    pub(super) binary: &'o Path,
    pub(super) folder: PathBuf,
    pub(super) options: &'o Options,
}

impl Subject<'_> {
    fn traffic(&self, nodes: usize) -> Traffic {
        Traffic::of(nodes, self.options.factor, self.options.encrypted)
    }

    fn scaled(&self, objects: usize) -> usize {
        ((objects as f64 * self.options.scale) as usize).max(100)
    }

    async fn prepare(&self, members: usize, traffic: Traffic) -> Result<(Store, Apiservers)> {
        let store = Store::start(self.binary, &self.folder, members).await?;
        let revisions = store.fill(&traffic).await?;
        let apiservers = Apiservers::connect(&store, traffic, revisions).await?;
        tokio::time::sleep(SETTLE.min(traffic.length)).await;
        Ok((store, apiservers))
    }

    async fn run(&self, label: &str, apiservers: Apiservers) -> Result<Outcome> {
        let outcome = apiservers.run().await?;
        let title = format!("{} {label}", self.name);
        eprintln!("{title}: {outcome}");
        if let Some(folder) = &self.options.charts {
            std::fs::create_dir_all(folder)?;
            let file = folder.join(title.replace(' ', "-") + ".svg");
            std::fs::write(file, chart::draw(&title, &outcome))?;
        }
        Ok(outcome)
    }

    /// Returns the first run of this size that holds.
    async fn step(&self, members: usize, nodes: usize) -> Result<Option<Outcome>> {
        for _ in 0..self.options.attempts {
            let (_store, apiservers) = self.prepare(members, self.traffic(nodes)).await?;
            let label = format!("{members} members {nodes} nodes");
            let outcome = self.run(&label, apiservers).await?;
            if outcome.holds() {
                return Ok(Some(outcome));
            }
        }
        Ok(None)
    }

    /// Doubles or halves the nodes until the limit is passed, and then tries the middle.
    pub(super) async fn score(&self, members: usize, from: usize) -> Result<Vec<Measure>> {
        let (mut best, mut failed, mut nodes) = (None, None, from);
        while NODES.contains(&nodes) {
            let is_middle = best.is_some() && failed.is_some();
            match self.step(members, nodes).await? {
                Some(outcome) => best = Some((nodes, outcome)),
                None => failed = Some(nodes),
            }
            nodes = match (&best, failed) {
                _ if is_middle || self.options.once => break,
                (Some((held, _)), Some(_)) => held * 3 / 2,
                (Some(_), None) => nodes * 2,
                (None, _) => nodes / 2,
            };
        }
        let (nodes, outcome) = best.context("no run held")?;
        Ok(vec![
            measure("score", "nodes", nodes as f64),
            measure("at it: p99 of writes", "ms", outcome.writes.quantile(0.99)),
            measure("at it: members", "cores", outcome.cores),
            measure("at it: generator", "cores", outcome.own_cores),
            measure("at it: memory", "MB", outcome.memory as f64 / 1e6),
        ])
    }

    pub(super) async fn cpu(&self) -> Result<Vec<Measure>> {
        let traffic = self.traffic(2_000).steady(STEADY);
        let (store, apiservers) = self.prepare(3, traffic).await?;
        let (used, idle) = (usage_of_all(&store.pids())?, STEADY / 2);
        tokio::time::sleep(idle).await;
        let idle_us = usage_of_all(&store.pids())?.cpu_us - used.cpu_us;
        let outcome = self.run("cpu", apiservers).await?.whole()?;
        Ok(vec![
            measure("members", "cores", outcome.cores),
            measure("p50 of writes", "ms", outcome.writes.quantile(0.5)),
            measure("idle", "cores", idle_us as f64 / idle.as_micros() as f64),
        ])
    }

    pub(super) async fn cold(&self) -> Result<Vec<Measure>> {
        const GETS: usize = 1000;
        let traffic = Traffic {
            pods: self.scaled(200_000),
            scatters: true,
            ..self.traffic(5_000).steady(STEADY / 2)
        };
        let (store, apiservers) = self.prepare(1, traffic).await?;
        let (pid, data) = (store.pids()[0], store.cluster.setup(0).data_dir());
        let mut link = Link::connect(store.addresses[0].clone()).await?;
        page_out(pid, &data)?;
        let (before, mut rng, mut rows) = (read_bytes(pid)?, fastrand::Rng::with_seed(1), 0);
        for _ in 0..GETS {
            let get = RangeRequest {
                key: Resource::Pods.key(rng.usize(..traffic.pods), 0),
                ..RangeRequest::default()
            };
            rows += link.call(RANGE, &get).await?.bytes;
        }
        let read = read_bytes(pid)? - before;
        ensure!(read > 0, "the rows have stayed in the page cache");
        page_out(pid, &data)?;
        let outcome = self.run("cold", apiservers).await?.whole()?;
        Ok(vec![
            measure("p99 of writes", "ms", outcome.writes.quantile(0.99)),
            measure("p99 of watch lag", "ms", outcome.lags.quantile(0.99)),
            measure("read for gets, to rows", "×", read as f64 / rows as f64),
        ])
    }

    pub(super) async fn compaction(&self) -> Result<Vec<Measure>> {
        let traffic = self.traffic(5_000);
        let traffic = Traffic {
            lists: false,
            length: traffic.period.mul_f64(4.5),
            ..traffic
        };
        let (_store, apiservers) = self.prepare(1, traffic).await?;
        let outcome = self.run("compaction", apiservers).await?.whole()?;
        let half = (traffic.period.as_secs() as usize / 2).max(1);
        let p99 = |at: usize| outcome.writes.within(at * half..(at + 1) * half, 0.99);
        // The first compaction has nothing to delete.
        let mut ratios = [4, 6, 8].map(|at| p99(at) / p99(at - 1));
        ratios.sort_by(f64::total_cmp);
        Ok(vec![measure("p99 with one, to without", "×", ratios[1])])
    }

    /// An hour of a cluster of 300 nodes, 30 times as fast.
    pub(super) async fn file(&self) -> Result<Vec<Measure>> {
        const SPEED: u32 = 30;
        let real = Traffic::of(300, 1, self.options.encrypted);
        let traffic = Traffic {
            rate_nodes: real.nodes * SPEED as usize,
            period: real.period / SPEED,
            event_ttl: real.event_ttl / SPEED,
            length: real.event_ttl / SPEED,
            lists: false,
            ..real
        };
        let (store, apiservers) = self.prepare(1, traffic).await?;
        self.run("file", apiservers).await?.whole()?;
        Ok(vec![measure(
            "files",
            "MB",
            store.file_bytes()? as f64 / 1e6,
        )])
    }

    pub(super) async fn join(&self) -> Result<Vec<Measure>> {
        const LIMIT: Duration = Duration::from_secs(600);
        let traffic = Traffic {
            pods: self.scaled(500_000),
            lists: false,
            length: LIMIT,
            ..self.traffic(1_000)
        };
        let (mut store, apiservers) = self.prepare(3, traffic).await?;
        let client = store.cluster.client(0).await?;
        let join = async {
            let began = now();
            let id = store.cluster.add(0, true).await?;
            store.cluster.spawn(3)?;
            let promote = MemberPromoteRequest { id };
            while client.cluster().member_promote(promote).await.is_err() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            anyhow::Ok(now() - began)
        };
        let took = tokio::select! {
            took = join => took?,
            ended = apiservers.run() => anyhow::bail!("the traffic has ended: {}", ended?),
        };
        Ok(vec![measure("until it can vote", "s", took.as_secs_f64())])
    }

    pub(super) async fn ceilings(&self) -> Result<Vec<Measure>> {
        let mut measures = Vec::new();
        for (resource, unit) in [(Resource::Leases, "leases/s"), (Resource::Pods, "pods/s")] {
            let store = Store::start(self.binary, &self.folder, 3).await?;
            measures.extend(ceilings::measure_with(&store, resource, unit).await?);
        }
        Ok(measures)
    }

    /// 10 M objects with 30 GB, and 8 GB of memory.
    pub(super) async fn large(&self) -> Result<Vec<Measure>> {
        let traffic = Traffic {
            pods: self.scaled(2_400_000),
            events: self.scaled(7_600_000),
            event_ttl: Duration::from_secs(3600 * 24 * 30),
            lists: false,
            scatters: true,
            ..self.traffic(5_000)
        };
        let (mut store, apiservers) = self.prepare(1, traffic).await?;
        let data = store.cluster.setup(0).data_dir();
        page_out(store.pids()[0], &data)?;
        let _ballast = Ballast::leaving(self.scaled(8_000_000_000) as u64, store.pids()[0])?;
        let outcome = self.run("large", apiservers).await?.whole()?;
        let file_bytes = store.file_bytes()?;
        store.cluster.kill(0)?;
        drop_cached(&data)?;
        let began = now();
        store.cluster.start_all().await?;
        current_revision(&store.cluster.client(0).await?).await?;
        Ok(vec![
            measure("p99 of writes", "ms", outcome.writes.quantile(0.99)),
            measure("p99 of watch lag", "ms", outcome.lags.quantile(0.99)),
            measure("memory", "MB", outcome.memory as f64 / 1e6),
            measure("files", "MB", file_bytes as f64 / 1e6),
            measure("start after a kill", "s", (now() - began).as_secs_f64()),
        ])
    }
}
