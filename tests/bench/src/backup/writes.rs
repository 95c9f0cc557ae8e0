//! Puts with the backup, against puts without it.

use anyhow::{Result, ensure};

use super::bucket::{gaps, wait_shipped};
use super::fresh_puts::FreshPuts;
use super::{BackupBench, Compared, quantile};
use crate::load::{Running, THOUSAND, closed_loop, finish, open_loop};
use crate::measure::{Demand, measure};
use crate::meter::{Meter, Window};
use crate::target::Target;

/// Puts per second that leave the processors time to spare.
const STEADY_RATE: f64 = 2_000.0;

const RATE: Demand = Demand::AtLeast {
    must: 0.9,
    aim: 0.97,
};
const P99: Demand = Demand::AtMost {
    must: 1.2,
    aim: 1.05,
};

/// Both loads on one cluster.
struct WriteRound {
    steady: Window,
    full: Window,
}

pub(super) async fn run(bench: &BackupBench<'_>) -> Result<Vec<Compared>> {
    let options = bench.options;
    let bucket = bench.bucket(options.bucket)?;
    let (mut on, mut off) = (Vec::new(), Vec::new());
    for round in 1..=options.rounds {
        eprintln!("writes: round {round} of {}", options.rounds);
        // The order changes, because the speed of a disk drifts.
        for has_backup in [round % 2 == 0, round % 2 == 1] {
            if has_backup {
                let program = bucket.used_by(bench.plain(), &format!("writes-{round}"));
                let target = bench.start(program, options.members).await?;
                wait_shipped(&target.cluster).await?;
                on.push(WriteRound::run(&target).await?);
                // A backup that has given up costs little.
                wait_shipped(&target.cluster).await?;
                ensure!(gaps(&target.cluster).await? == 0.0, "the log overflowed");
            } else {
                let target = bench.start(bench.plain(), options.members).await?;
                off.push(WriteRound::run(&target).await?);
            }
        }
    }
    let line = |name, unit, of: fn(&WriteRound) -> f64| {
        let [on, off] = [&on, &off].map(|rounds| rounds.iter().map(of).collect::<Vec<_>>());
        eprintln!("writes: {name} with {on:.0?}, without {off:.0?}");
        Compared::new(measure(name, unit, quantile(on, 0.5)), quantile(off, 0.5))
    };
    Ok(vec![
        line("rate of 1000 callers", "1/s", |r| r.full.rate()).demand(RATE),
        line("p99 of 1000 callers", "µs", |r| r.full.latency(0.99)).demand(P99),
        line("cpu per op of 1000 callers", "µs", |r| r.full.cpu_each()),
        line("p50 at 2000 puts/s", "µs", |r| r.steady.latency(0.5)),
        line("p99 at 2000 puts/s", "µs", |r| r.steady.latency(0.99)).demand(P99),
    ])
}

impl WriteRound {
    async fn run(target: &Target) -> Result<WriteRound> {
        let ports = target.ports();
        let meter = Meter::new();
        let load = open_loop(&ports, 12, STEADY_RATE, &meter, FreshPuts::small).await?;
        let steady = window(target, &meter, load).await?;
        let meter = Meter::new();
        let load = closed_loop(&ports, THOUSAND, &meter, FreshPuts::small).await?;
        let full = window(target, &meter, load).await?;
        Ok(WriteRound { steady, full })
    }
}

async fn window(target: &Target, meter: &Meter, load: Running) -> Result<Window> {
    let (pids, size) = (target.pids(), target.size);
    let window = meter.window(&pids, size.warm(), size.seconds).await?;
    finish(load).await?;
    ensure!(window.failed == 0, "{} puts were refused", window.failed);
    ensure!(window.count > 0, "no put was answered");
    Ok(window)
}
