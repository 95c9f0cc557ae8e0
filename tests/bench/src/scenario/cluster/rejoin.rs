//! A member that has lost its data and is removed, added again and started with an empty directory.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::pages;
use ferrod_harness::usage::usage_of_all;
use ferrod_harness::{Client, Cluster};
use ferrod_proto::etcdserverpb::{
    MemberAddRequest, MemberListRequest, MemberRemoveRequest, RangeRequest,
};

use crate::load::{Crowd, closed_loop, finish};
use crate::measure::{Measure, measure};
use crate::meter::Meter;
use crate::requests::{Content, Fill, PREFIX, PREFIX_END, Puts};
use crate::target::Target;

/// Pods: 1 GB at full scale.
const KEYS: u64 = 120_000;
/// Puts in a transaction: so few that the entries are more than etcd keeps for a slow member
/// (100,000), and the state must be sent.
const BATCH: u64 = 1;
/// How long the way back may take.
const LIMIT: Duration = Duration::from_secs(600);
/// How long it may take until a copy leaves.
const BEGIN_LIMIT: Duration = Duration::from_secs(60);
/// How long it may take to count the keys of a member that serves.
const PATIENCE: Duration = Duration::from_millis(500);

/// Callers that put while a copy is on its way: too few to fill the processor, which the members
/// share here.
const WRITERS: Crowd = Crowd {
    callers: 16,
    connections: 4,
    pause: Duration::ZERO,
};

/// Puts are counted for this time with the snapshot running, and then for the same time while it is
/// paused, again and again. The time is short, because the speed of the machine changes more than a
/// snapshot costs.
const TURN: Duration = Duration::from_secs(2);
/// Time after the beginning of a pause that is not counted, because the sender continues until the
/// buffers on the way are full.
const UNTIL_FULL: Duration = Duration::from_secs(2);
/// Time after the end of a pause that is not counted, because the receiver still has to process the
/// buffers.
const UNTIL_EMPTY: Duration = Duration::from_millis(500);

pub(crate) async fn rejoin(target: &mut Target) -> Result<Vec<Measure>> {
    let keys = target.size.keys(KEYS);
    let lost = target.cluster.follower().await?;
    target.cluster.wipe(lost)?;
    fill(target, keys).await?;
    replace(&mut target.cluster, lost).await?;
    let others = target.pids();
    let (used, began) = (usage_of_all(&others)?, now());
    target.cluster.spawn(lost)?;
    has_all(&mut target.cluster, lost, keys).await?;
    let lasted = now() - began;
    let used_us = usage_of_all(&others)?.cpu_us - used.cpu_us;
    target.cluster.wait_ready(lost).await?;

    target.cluster.wipe(lost)?;
    let turns = write_beside(target, lost, keys).await?;
    let (running, resting) = (turns.running.rate(), turns.resting.rate());
    Ok(vec![
        measure("back in step", "ms", lasted.as_secs_f64() * 1e3),
        measure("cpu of the others", "ms", used_us as f64 / 1e3),
        measure("put rate while the copy rests", "1/s", resting),
        measure("put rate while it runs", "1/s", running),
        measure(
            "loss of put rate",
            "%",
            (1.0 - running / resting).max(0.0) * 100.0,
        ),
        measure("times that it rested", "1", turns.count as f64),
    ])
}

/// Waits until a member that was started with nothing holds all keys.
async fn has_all(cluster: &mut Cluster, member: usize, keys: u64) -> Result<()> {
    let endpoint = cluster.setup(member).endpoint();
    let arrived = poll(LIMIT, async || {
        if !cluster.is_running(member) {
            return Some(false);
        }
        // It takes connections before it answers.
        let count = tokio::time::timeout(PATIENCE, local_count(&endpoint)).await;
        (count.ok()?.ok()? == keys).then_some(true)
    });
    let arrived = arrived.await.context("not in step")?;
    let log = cluster.setup(member).log_tail(5);
    ensure!(arrived, "it has ended\n{log}");
    Ok(())
}

/// Puts at the others while a copy is on its way.
#[derive(Default)]
struct Turns {
    running: PutsCounted,
    resting: PutsCounted,
    /// How often it rested.
    count: u32,
}

#[derive(Default, Clone, Copy)]
struct PutsCounted {
    count: u64,
    took: Duration,
}

impl PutsCounted {
    /// Counts during one turn, after a pause.
    async fn add_turn(&mut self, pause: Duration, meter: &Meter) {
        tokio::time::sleep(pause).await;
        let (count, began) = (meter.total(), now());
        tokio::time::sleep(TURN).await;
        self.count += meter.total() - count;
        self.took += now() - began;
    }

    fn rate(&self) -> f64 {
        self.count as f64 / self.took.as_secs_f64()
    }
}

/// Writes until a member has caught up, which is suspended during every other interval. Everything
/// that the others do for it is then suspended, too.
async fn write_beside(target: &mut Target, lost: usize, keys: u64) -> Result<Turns> {
    let meter = Meter::new();
    let writing = closed_loop(&target.ports(), WRITERS, &meter, |connection| {
        Puts::new(connection as u64, keys, 256)
    })
    .await?;
    tokio::time::sleep(Duration::from_secs_f64(target.size.warm())).await;
    replace(&mut target.cluster, lost).await?;
    let leader = target.cluster.leader().await?;
    let sender = target.cluster.setup(leader).endpoint();
    target.cluster.spawn(lost)?;
    let (mut turns, deadline) = (Turns::default(), now() + LIMIT);
    poll(BEGIN_LIMIT, async || {
        sends_copy(&sender).await.ok()?.then_some(())
    })
    .await
    .context("no copy leaves: with so few keys the log has everything")?;
    loop {
        ensure!(now() < deadline, "not in step");
        let mut turn = turns.running;
        turn.add_turn(UNTIL_EMPTY, &meter).await;
        // Only the time until the snapshot has been sent is measured.
        if !sends_copy(&sender).await? {
            break;
        }
        turns.running = turn;
        target.cluster.process(lost)?.pause()?;
        turns.resting.add_turn(UNTIL_FULL, &meter).await;
        turns.count += 1;
        target.cluster.process(lost)?.resume()?;
    }
    ensure!(
        turns.count > 0,
        "the copy was there before it could be halted"
    );
    has_all(&mut target.cluster, lost, keys).await?;
    meter.stop();
    finish(writing).await?;
    ensure!(
        meter.refused() == 0,
        "{} puts were refused",
        meter.refused()
    );
    target.cluster.wait_ready(lost).await?;
    Ok(turns)
}

async fn fill(target: &Target, keys: u64) -> Result<()> {
    let meter = Meter::new();
    let crowd = Crowd {
        callers: 128,
        connections: 8,
        pause: Duration::ZERO,
    };
    let connections = crowd.connections as u64;
    let running = closed_loop(&target.ports(), crowd, &meter, |connection| {
        let connection = connection as u64;
        let share = keys * connection / connections..keys * (connection + 1) / connections;
        Fill::new(share, Content::Pods, BATCH)
    })
    .await?;
    finish(running).await?;
    ensure!(
        meter.refused() == 0,
        "{} puts were refused",
        meter.refused()
    );
    Ok(())
}

/// Replaces a dead member by a new one without data at the same address.
async fn replace(cluster: &mut Cluster, lost: usize) -> Result<()> {
    let leader = cluster.leader().await?;
    let client = cluster.client(leader).await?;
    let (name, peer_url) = {
        let setup = cluster.setup(lost);
        (setup.name().to_owned(), setup.peer_url())
    };
    let list = MemberListRequest::default();
    let list = client.cluster().member_list(list).await?.into_inner();
    let old = list.members.iter().find(|m| m.name == name);
    let id = old.context("the member is listed")?.id;
    let removal = MemberRemoveRequest { id };
    client.cluster().member_remove(removal).await?;
    // Refused for a while where the quorum of the smaller cluster has not been seen together for
    // long enough.
    let add = async || {
        let request = MemberAddRequest {
            peer_urls: vec![peer_url.clone()],
            is_learner: false,
        };
        client.cluster().member_add(request).await.ok()
    };
    let added = poll(Duration::from_secs(30), add).await;
    added.context("the member could not be added again")?;
    cluster.configure(|member, setup| match member == lost {
        true => setup.flag("--initial-cluster-state=existing"),
        false => setup,
    });
    Ok(())
}

/// Whether a member sends a copy of its state to another one.
async fn sends_copy(endpoint: &str) -> Result<bool> {
    let page = pages::get(endpoint, "/metrics").await?.text();
    let sends = |line: &str| {
        line.starts_with("etcd_network_snapshot_send_inflights_total{") && !line.ends_with(" 0")
    };
    Ok(page.lines().any(sends))
}

/// How many keys the member holds itself.
async fn local_count(endpoint: &str) -> Result<u64> {
    let request = RangeRequest {
        key: PREFIX.into(),
        range_end: PREFIX_END.into(),
        count_only: true,
        serializable: true,
        ..Default::default()
    };
    let answer = Client::connect(endpoint).await?.kv().range(request).await?;
    Ok(answer.into_inner().count.try_into()?)
}
