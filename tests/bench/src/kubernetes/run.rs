//! One run of the traffic on a filled store.

use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use ferrod_harness::Client;
use ferrod_harness::usage::{usage, usage_of_all};
use ferrod_proto::etcdserverpb::{CompactionRequest, RangeRequest, WatchCreateRequest};
use tokio::task::JoinSet;

use super::cache::Cache;
use super::cacher::{Cacher, watch, watcher};
use super::connection::Connection;
use super::store::Store;
use super::timeline::{Latencies, Timeline};
use super::traffic::{APISERVERS, IDLE_RESOURCES, Traffic};
use super::writer::{self, Objects, Writer};
use crate::link::{Event, Link, ServerAddress};
use crate::meter::follow_memory;
use crate::objects::{Resource, Values};

/// The p99 of writes and of the lag of watches at which a run still holds, in milliseconds.
const P99_MAX: f64 = 100.0;

/// What a run has measured.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) writes: Latencies,
    pub(super) lags: Latencies,
    pub(super) round_trips: Latencies,
    pub(super) reads: Latencies,
    /// Why it ended early.
    pub(super) failure: Option<String>,
    /// Processor time of all members, in cores.
    pub(super) cores: f64,
    /// The same of the generator.
    pub(super) own_cores: f64,
    /// The most memory of a member that was not page cache.
    pub(super) memory: u64,
}

impl Outcome {
    pub(super) fn holds(&self) -> bool {
        let worst = self.writes.quantile(0.99).max(self.lags.quantile(0.99));
        self.failure.is_none() && worst <= P99_MAX
    }

    /// Fails if the run has ended early.
    pub(super) fn whole(self) -> Result<Self> {
        match &self.failure {
            Some(failure) => bail!("{failure}"),
            None => Ok(self),
        }
    }
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} writes, p50 {:.1} ms, p99 {:.1} ms, p99 of lag {:.1} ms; cores: members {:.3}, \
             generator {:.2}; memory {} MB",
            self.writes.count(),
            self.writes.quantile(0.5),
            self.writes.quantile(0.99),
            self.lags.quantile(0.99),
            self.cores,
            self.own_cores,
            self.memory / 1_000_000,
        )?;
        self.failure.iter().try_for_each(|why| write!(f, "; {why}"))
    }
}

/// The apiservers of a run, connected and not yet sending.
pub(super) struct Apiservers {
    traffic: Traffic,
    links: Vec<(Resource, usize, Link)>,
    revisions: Vec<Vec<i64>>,
    client: Client,
    pids: Vec<u32>,
    /// The connections of idle resources, and later the compactions.
    background: JoinSet<Result<()>>,
}

impl Apiservers {
    /// `revisions` are those of [`Store::fill`].
    pub(super) async fn connect(
        store: &Store,
        traffic: Traffic,
        revisions: Vec<Vec<i64>>,
    ) -> Result<Self> {
        let (mut links, mut background) = (Vec::new(), JoinSet::new());
        for apiserver in 0..APISERVERS {
            // Each resource is spread over the members.
            let mut addresses = store.addresses.iter().cycle().skip(apiserver).cloned();
            for (resource, address) in Resource::ALL.into_iter().zip(&mut addresses) {
                links.push((resource, apiserver, connect(address).await?));
            }
            for (number, address) in (0..IDLE_RESOURCES).zip(&mut addresses) {
                let watcher = watcher(&format!("/registry/idle-{number}/"), &traffic);
                background.spawn_local(watch_idly(connect(address).await?, watcher));
            }
        }
        Ok(Self {
            traffic,
            links,
            revisions,
            client: store.cluster.client(0).await?,
            pids: store.pids(),
            background,
        })
    }

    pub(super) async fn run(mut self) -> Result<Outcome> {
        let traffic = self.traffic;
        let revision = current_revision(&self.client).await?;
        let values = |r: Resource| Rc::new(Values::new(r, traffic.encrypted));
        let values = Resource::ALL.map(values);
        let objects: Vec<Objects> = self.revisions.iter().map(|r| writer::objects(r)).collect();
        let timeline = Rc::new(Timeline::new());
        let own = || usage(std::process::id());
        let (used, own_used) = (usage_of_all(&self.pids)?, own()?);
        let mut running = JoinSet::new();
        for (resource, apiserver, mut link) in self.links {
            let place = resource as usize;
            let (objects, values) = (objects[place].clone(), values[place].clone());
            let writer = Writer::new(&traffic, resource, apiserver, objects.clone(), values);
            let cacher = (resource != Resource::Events).then(|| {
                let cache = Cache::new(resource, revision, self.revisions[place].clone());
                Cacher::new(&mut link, &traffic, resource, apiserver, cache)
            });
            let connection = Connection::new(link, traffic, timeline.clone(), writer, cacher);
            running.spawn_local(async move { Ok((connection.run().await?, objects)) });
        }
        let upkeep = upkeep(self.client, traffic, timeline.clone(), revision);
        self.background.spawn_local(upkeep);
        let mut memory = 0;
        let ended = tokio::select! {
            ended = finish(running) => ended,
            Some(Ok(Err(error))) = self.background.join_next() => Err(error),
            Err(error) = follow_memory(&self.pids, &mut memory) => Err(error),
            () = lost(&traffic, &timeline), if traffic.gives_up => Err(anyhow!("too many slow writes")),
        };
        let cores = |cpu_us: u64| cpu_us as f64 / 1e6 / timeline.elapsed().as_secs_f64();
        Ok(Outcome {
            writes: timeline.writes.take(),
            lags: timeline.lags.take(),
            round_trips: timeline.round_trips.take(),
            reads: timeline.reads.take(),
            failure: ended.err().map(|error| format!("{error:#}")),
            cores: cores(usage_of_all(&self.pids)?.cpu_us - used.cpu_us),
            own_cores: cores(own()?.cpu_us - own_used.cpu_us),
            memory,
        })
    }
}

/// Connects, and waits for the handshake.
async fn connect(address: ServerAddress) -> Result<Link> {
    let mut link = Link::connect(address).await?;
    link.turn(&mut Vec::new()).await?;
    Ok(link)
}

async fn finish(mut running: JoinSet<Result<(Connection, Objects)>>) -> Result<()> {
    let mut stopped = Vec::new();
    while let Some(connection) = running.join_next().await {
        stopped.push(connection??);
    }
    let mut draining = JoinSet::new();
    for (connection, objects) in stopped {
        draining.spawn_local(connection.drain(objects));
    }
    draining.join_all().await.into_iter().collect()
}

/// Returns when so many writes were slow that the rest cannot bring the p99 back.
async fn lost(traffic: &Traffic, timeline: &Timeline) {
    // The number of writes is random, so this leaves a margin.
    let slow_max = (traffic.writes() * 0.012) as u64;
    while timeline.writes.borrow().count_above(P99_MAX) <= slow_max {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

async fn watch_idly(mut link: Link, watcher: WatchCreateRequest) -> Result<()> {
    watch(&mut link, watcher);
    let mut events = Vec::new();
    loop {
        link.turn(&mut events).await?;
        if events.drain(..).any(|e| matches!(e, Event::Closed(_))) {
            bail!("an idle watch ended");
        }
    }
}

/// Compacts to the revision of a period earlier, and counts the events.
async fn upkeep(
    client: Client,
    traffic: Traffic,
    timeline: Rc<Timeline>,
    mut revision: i64,
) -> Result<()> {
    for round in 1.. {
        timeline.sleep_until(traffic.period * round / 3).await;
        if traffic.lists {
            let count = RangeRequest {
                key: Resource::Events.prefix().into(),
                range_end: Resource::Events.end(),
                count_only: true,
                ..RangeRequest::default()
            };
            client.kv().range(count).await.context("count")?;
        }
        if traffic.compacts && round % 3 == 0 {
            let request = CompactionRequest {
                revision: std::mem::replace(&mut revision, current_revision(&client).await?),
                physical: false,
            };
            client.kv().compact(request).await.context("compact")?;
        }
    }
    Ok(())
}

pub(super) async fn current_revision(client: &Client) -> Result<i64> {
    let missing = RangeRequest {
        key: "/".into(),
        ..RangeRequest::default()
    };
    let response = client.kv().range(missing).await?.into_inner();
    Ok(response.header.context("no header")?.revision)
}
