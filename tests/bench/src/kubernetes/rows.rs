//! The measurements, each on one program.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::page_cache::{Ballast, drop_cached, page_out};
use ferrod_harness::usage::{device_written_bytes, read_bytes, usage_of_all};
use ferrod_proto::etcdserverpb::{MemberPromoteRequest, RangeRequest};

use super::bulk_reads::{self, WarmList, beside_busy};
use super::cacher::RANGE;
use super::run::{Apiservers, Outcome, current_revision};
use super::score::Search;
use super::store::Store;
use super::traffic::Traffic;
use super::{Options, ceilings, chart, space};
use crate::comparison::Side;
use crate::link::Link;
use crate::measure::{Measure, measure, summarise};
use crate::objects::Resource;

/// One program that is measured.
pub(super) struct Subject<'o> {
    pub(super) side: &'o Side,
    pub(super) options: &'o Options,
}

impl Subject<'_> {
    fn traffic(&self, nodes: usize) -> Traffic {
        Traffic {
            release: self.options.traffic,
            ..Traffic::of(nodes, self.options.factor, self.options.encrypted)
        }
    }

    fn steady(&self, nodes: usize) -> Traffic {
        self.traffic(nodes)
            .steady(Duration::from_secs(self.options.seconds))
    }

    async fn start(&self, members: usize) -> Result<Store> {
        Store::start(&self.side.binary, &self.side.folder(), members).await
    }

    fn scaled(&self, objects: usize) -> usize {
        ((objects as f64 * self.options.scale) as usize).max(100)
    }

    async fn prepare(&self, members: usize, traffic: Traffic) -> Result<(Store, Apiservers)> {
        let store = self.start(members).await?;
        let revisions = store.fill(&traffic).await?;
        let apiservers = Apiservers::connect(&store, traffic, revisions).await?;
        store.settle().await?;
        Ok((store, apiservers))
    }

    async fn run(&self, label: &str, apiservers: Apiservers) -> Result<Outcome> {
        let outcome = apiservers.run().await?;
        let title = format!("{} {label}", self.side.name());
        eprintln!("{title}: {outcome}");
        if let Some(folder) = &self.options.charts {
            std::fs::create_dir_all(folder)?;
            let file = folder.join(title.replace(' ', "-") + ".svg");
            std::fs::write(file, chart::draw(&title, &outcome))?;
        }
        Ok(outcome)
    }

    /// The search begins at the given sizes for the subject and the peer, unless options name others.
    pub(super) async fn score(
        &self,
        members: usize,
        [ours, theirs]: [u32; 2],
    ) -> Result<Vec<Measure>> {
        let options = self.options;
        let search = Search {
            from: match self.side.is_peer {
                true => options.peer_from.unwrap_or(theirs),
                false => options.from.unwrap_or(ours),
            },
            step_percent: (!options.once).then_some(options.step),
            runs: options.comparison.runs,
        };
        let run = async |nodes| {
            let traffic = Traffic {
                gives_up: true,
                ..self.traffic(nodes as usize)
            };
            let (_store, apiservers) = self.prepare(members, traffic).await?;
            let label = format!("{members} members {nodes} nodes");
            let outcome = self.run(&label, apiservers).await?;
            Ok(outcome.holds().then_some(vec![
                measure("at it: p99 of writes", "ms", outcome.writes.quantile(0.99)),
                measure("at it: p99 of reads", "ms", outcome.reads.quantile(0.99)),
                measure("at it: members", "cores", outcome.cores),
                measure("at it: generator", "cores", outcome.own_cores),
                measure("at it: memory", "MB", outcome.memory as f64 / 1e6),
            ]))
        };
        search.score(run).await
    }

    pub(super) async fn cpu(&self) -> Result<Vec<Measure>> {
        let traffic = self.steady(2_000);
        let pods = self.scaled(traffic.pods);
        let (store, apiservers) = self.prepare(3, Traffic { pods, ..traffic }).await?;
        let before = device_written_bytes(&self.side.folder());
        let outcome = self.run("cpu", apiservers).await?.whole()?;
        let (writes, sent, reads) = (&outcome.writes, &outcome.round_trips, &outcome.reads);
        let mut measures = vec![
            measure("members", "cores", outcome.cores),
            measure("p50 of writes", "ms", writes.quantile(0.5)),
            measure("p50 of writes from sending", "ms", sent.quantile(0.5)),
            measure("p99 of writes", "ms", writes.quantile(0.99)),
        ];
        if reads.count() > 0 {
            measures.push(measure("p50 of consistent gets", "ms", reads.quantile(0.5)));
            measures.push(measure(
                "p99 of consistent gets",
                "ms",
                reads.quantile(0.99),
            ));
        }
        // Rows that are still in memory count too.
        store.settle().await?;
        if let Some((before, after)) = before.zip(device_written_bytes(&self.side.folder())) {
            let each = (after - before) as f64 / writes.count() as f64;
            measures.push(measure("to the device for a write", "KB", each / 1e3));
        }
        Ok(measures)
    }

    pub(super) async fn idle(&self) -> Result<Vec<Measure>> {
        let traffic = self.steady(2_000);
        let (store, _apiservers) = self.prepare(3, traffic).await?;
        let before = usage_of_all(&store.pids())?;
        tokio::time::sleep(traffic.length).await;
        let cpu_us = usage_of_all(&store.pids())?.cpu_us - before.cpu_us;
        let cores = cpu_us as f64 / traffic.length.as_micros() as f64;
        Ok(vec![measure("members", "cores", cores)])
    }

    /// Repeats a read of one member that has only pods, all in the page cache.
    async fn read_pods(
        &self,
        pods: usize,
        read: impl AsyncFn(&Store, &mut WarmList) -> Result<Vec<Measure>>,
    ) -> Result<Vec<Measure>> {
        let traffic = Traffic {
            pods: self.scaled(pods),
            ..self.traffic(0)
        };
        let store = self.start(1).await?;
        let revisions = store.fill(&traffic).await?;
        store.settle().await?;
        let mut list = WarmList::read(&store, &revisions[Resource::Pods as usize]).await?;
        let mut runs = Vec::new();
        for _ in 0..self.options.comparison.runs {
            runs.push(read(&store, &mut list).await?);
        }
        Ok(summarise(&runs))
    }

    pub(super) async fn list(&self) -> Result<Vec<Measure>> {
        self.read_pods(45_000, async |store, list| list.measure(store).await)
            .await
    }

    pub(super) async fn save(&self) -> Result<Vec<Measure>> {
        let ctl = self.side.ctl()?;
        self.read_pods(45_000, async |store, _| bulk_reads::save(store, &ctl).await)
            .await
    }

    pub(super) async fn busy(&self) -> Result<Vec<Measure>> {
        let ctl = self.side.ctl()?;
        self.read_pods(18_000, async |store, list| {
            let listed = beside_busy(3, list.measure(store)).await?;
            let saved = beside_busy(3, bulk_reads::save(store, &ctl)).await?;
            Ok([listed, saved].concat())
        })
        .await
    }

    pub(super) async fn space(&self) -> Result<Vec<Measure>> {
        space::by_size(&self.start(1).await?, self.scaled(8_000_000)).await
    }

    pub(super) async fn cold(&self) -> Result<Vec<Measure>> {
        const GETS: usize = 1000;
        let traffic = Traffic {
            pods: self.scaled(235_000),
            scatters: true,
            ..self.steady(5_000)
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

    pub(super) async fn file(&self) -> Result<Vec<Measure>> {
        let traffic = Traffic::of(self.scaled(2_500), 1, self.options.encrypted);
        space::after_churn(&self.start(1).await?, &traffic).await
    }

    pub(super) async fn join(&self) -> Result<Vec<Measure>> {
        const LIMIT: Duration = Duration::from_secs(600);
        let traffic = Traffic {
            pods: self.scaled(585_000),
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
            let store = self.start(3).await?;
            measures
                .extend(ceilings::measure_with(&store, &self.traffic(0), resource, unit).await?);
        }
        Ok(measures)
    }

    /// 10 M objects with 30 GB, and 8 GB of memory.
    pub(super) async fn large(&self) -> Result<Vec<Measure>> {
        let traffic = Traffic {
            pods: self.scaled(3_000_000),
            events: self.scaled(7_000_000),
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
