//! A trial restore of a long log, against the time in which the peer takes the same puts.

use anyhow::{Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::{Program, binaries};

use super::bucket::{gaps, wait_shipped};
use super::fresh_puts::FreshPuts;
use super::{BackupBench, Compared, quantile};
use crate::comparison::binary;
use crate::load::{THOUSAND, closed_loop, finish};
use crate::measure::{Demand, measure};
use crate::meter::Meter;
use crate::target::{QUOTA, Target};

/// At full scale.
const PUTS: u64 = 500_000;
const REPLAYS: usize = 3;
const PREFIX: &str = "replay";

pub(super) async fn run(bench: &BackupBench<'_>) -> Result<Vec<Compared>> {
    let peer = binary(bench.options.peer.as_deref(), || binaries::etcd("etcd"))?;
    let bucket = bench.bucket(bench.options.bucket)?;
    eprintln!("replay: writing the log");
    let target = bench
        .start(bucket.used_by(bench.plain(), PREFIX), 1)
        .await?;
    // The only full backup is that of the empty cluster, so all puts are replayed.
    wait_shipped(&target.cluster).await?;
    let (puts, _) = put_all(&target).await?;
    let revision = wait_shipped(&target.cluster).await?;
    ensure!(gaps(&target.cluster).await? == 0.0, "the log overflowed");
    drop(target);

    let mut times = Vec::new();
    for _ in 0..REPLAYS {
        let began = now();
        let reached = bucket.ferroctl("verify", PREFIX, &[])?;
        times.push((now() - began).as_secs_f64());
        ensure!(reached == revision, "replayed {reached} of {revision}");
    }
    let seconds = quantile(times, 0.5);

    let mut peer_rate = None;
    if let Some(peer) = peer {
        eprintln!("replay: the same puts on {}", peer.display());
        let target = bench.start(Program::new(peer).flag(QUOTA), 1).await?;
        peer_rate = Some(puts / put_all(&target).await?.1);
    }
    let demand = Demand::AtLeast {
        must: 10.0,
        aim: 30.0,
    };
    Ok(vec![
        Compared::new(measure("entries", "1/s", puts / seconds), peer_rate).demand(demand),
        Compared::new(measure("log", "entries", puts), None),
    ])
}

/// Sends the puts as fast as the server takes them. Returns their number and the seconds.
async fn put_all(target: &Target) -> Result<(f64, f64)> {
    let each = target.size.keys(PUTS) / THOUSAND.connections as u64;
    let (meter, began) = (Meter::new(), now());
    let puts = |connection| FreshPuts::small(connection).only(each);
    finish(closed_loop(&target.ports(), THOUSAND, &meter, puts).await?).await?;
    let seconds = (now() - began).as_secs_f64();
    let refused = meter.refused();
    ensure!(refused == 0, "{refused} puts were refused");
    Ok((meter.total() as f64, seconds))
}
