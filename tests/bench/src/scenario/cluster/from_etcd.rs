//! Members of etcd that restart as the measured program. For etcd itself that is a plain restart.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::{Client, Cluster, PATIENCE, Program};

use super::KEYS;
use crate::load::Running;
use crate::measure::{Measure, measure};
use crate::requests::{Content, key};
use crate::target::{QUOTA, Target};

/// Together they put 1,000 times a second.
const CALLERS: u32 = 20;
const PUT_EVERY: Duration = Duration::from_millis(20);
/// Time between two restarts.
const CALM: Duration = Duration::from_secs(2);
/// The longest wait of one move depends much on chance.
const MOVES_MAX: u32 = 5;
/// Keys with values of 10 KiB: 2 GB at full scale.
const LARGE_KEYS: u64 = 200_000;
/// etcd sends `too many requests` without a code.
const TOO_MANY_REQUESTS: &str = r#"grpc_server_handled_total{grpc_code="Unknown",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}"#;

/// Restarts all members, one after the other and the leader last. Each gets callers once it has
/// restarted.
pub(crate) async fn rolled(target: &mut Target) -> Result<Vec<Measure>> {
    let mut waits = Vec::new();
    for _ in 0..target.size.repeats.clamp(1, MOVES_MAX) {
        begin_with_etcd(target, KEYS, 256).await?;
        let leader = target.cluster.leader().await?;
        let followers = target.cluster.members().filter(|member| *member != leader);
        let mut callers = MovingCallers::default();
        for member in followers.chain([leader]) {
            restart(target, member).await?;
            callers.add(CALLERS / 2, vec![target.cluster.setup(member).endpoint()]);
            tokio::time::sleep(CALM).await;
        }
        waits.push(callers.finish().await?.as_secs_f64() * 1e3);
    }
    waits.sort_by(f64::total_cmp);
    Ok(vec![
        measure("longest wait", "ms", waits[waits.len() / 2]),
        measure("longest wait of all moves", "ms", waits[waits.len() - 1]),
        measure("moves", "1", waits.len() as f64),
    ])
}

/// Restarts a follower with a large database.
pub(crate) async fn converted(target: &mut Target) -> Result<Vec<Measure>> {
    begin_with_etcd(target, LARGE_KEYS, 10 << 10).await?;
    let member = target.cluster.follower().await?;
    let database = target
        .cluster
        .setup(member)
        .data_dir()
        .join("member/snap/db");
    let bytes = std::fs::metadata(database)?.len();
    let endpoint = |member| target.cluster.setup(member).endpoint();
    let mut callers = MovingCallers::default();
    callers.add(CALLERS, target.cluster.members().map(endpoint).collect());
    tokio::time::sleep(CALM).await;
    let took = restart(target, member).await?;
    callers.finish().await?;
    Ok(vec![
        measure("start to first read", "ms", took.as_secs_f64() * 1e3),
        measure("etcd's database", "MB", bytes as f64 / 1e6),
    ])
}

/// Restarts all members but `etcds`, and puts as fast as possible. The program with more members leads.
pub(crate) async fn beside_etcd(target: &mut Target, etcds: usize) -> Result<Vec<Measure>> {
    begin_with_etcd(target, KEYS, 256).await?;
    for member in target.cluster.members().skip(etcds) {
        restart(target, member).await?;
    }
    target.cluster.move_leader(target.size.members / 2).await?;
    let (window, mut measures) = crate::scenario::puts::many_despite_refusals(target).await?;
    // A majority that is faster leaves an etcd behind, which then refuses puts. No ferrod may.
    let behind = target.cluster.metric(0, TOO_MANY_REQUESTS).await?;
    let refused = window.failed as f64;
    ensure!(
        refused <= behind,
        "{refused} puts were refused, {behind} of them by an etcd that was behind"
    );
    measures.push(measure("refused by an etcd", "1", refused));
    Ok(measures)
}

/// Replaces the cluster by one of etcd with these keys.
async fn begin_with_etcd(target: &mut Target, keys: u64, value_len: usize) -> Result<()> {
    target.cluster.kill_all()?;
    let folder = target.folder().join("etcd");
    if folder.exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    target.cluster =
        Cluster::start(Program::etcd()?.flag(QUOTA), &folder, target.size.members).await?;
    target
        .fill(target.size.keys(keys), Content::Random(value_len))
        .await?;
    target.cluster.wait_in_step().await
}

/// Returns the time from the start until the member has answered a linearizable read.
async fn restart(target: &mut Target, member: usize) -> Result<Duration> {
    let (cluster, program) = (
        &mut target.cluster,
        Program::new(&target.binary).flag(QUOTA),
    );
    cluster.stop(member).await?;
    cluster.configure(|other, setup| match other == member {
        true => setup.program(program.clone()),
        false => setup,
    });
    let began = now();
    cluster.restart(member).await?;
    let found = cluster.client(member).await?.get(key(1)).await?;
    ensure!(found.is_some(), "a key is missing after the restart");
    Ok(now() - began)
}

/// Each caller stays with an endpoint until a put fails, and then repeats it at the next one that it
/// knows.
#[derive(Default)]
struct MovingCallers {
    running: Running,
    is_stopped: Rc<Cell<bool>>,
    /// From the first attempt of a put until it was acknowledged.
    longest_wait: Rc<Cell<Duration>>,
}

impl MovingCallers {
    fn add(&mut self, count: u32, mut endpoints: Vec<String>) {
        for caller in 0..count {
            endpoints.rotate_left(1);
            let shared = (self.is_stopped.clone(), self.longest_wait.clone());
            self.running
                .spawn_local(call(caller * CALLERS / count, endpoints.clone(), shared));
        }
    }

    async fn finish(self) -> Result<Duration> {
        self.is_stopped.set(true);
        crate::load::finish(self.running).await?;
        Ok(self.longest_wait.get())
    }
}

async fn call(
    caller: u32,
    mut endpoints: Vec<String>,
    (is_stopped, longest_wait): (Rc<Cell<bool>>, Rc<Cell<Duration>>),
) -> Result<()> {
    let mut client = Client::connect(&endpoints[0]).await.ok();
    tokio::time::sleep(PUT_EVERY * caller / CALLERS).await;
    let mut ticks = tokio::time::interval(PUT_EVERY);
    while !is_stopped.get() {
        ticks.tick().await;
        let began = now();
        loop {
            if let Some(client) = &client
                && client
                    .put(format!("caller{caller}"), vec![0; 256])
                    .await
                    .is_ok()
            {
                break;
            }
            ensure!(now() - began < PATIENCE, "a put is never acknowledged");
            endpoints.rotate_left(1);
            client = Client::connect(&endpoints[0]).await.ok();
        }
        longest_wait.set(longest_wait.get().max(now() - began));
    }
    Ok(())
}
