//! Long-lived streams: watchers and keep-alives.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use ferrod_harness::clock::{now, poll};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
};
use prost::Message;

use crate::link::{Call, Event, Keep, Link};
use crate::load::{CHECK_EVERY, Crowd, Running, closed_loop, finish};
use crate::measure::{Measure, measure};
use crate::meter::Meter;
use crate::requests::Puts;
use crate::target::Target;
use crate::watchers::{count_events, watch_link, watcher_of_all};

const WATCHERS: u32 = 1_000;
const WATCH_STREAMS: u32 = 20;
const LEASES: i64 = 1_000;
const KEEP_ALIVE_STREAMS: i64 = 100;

pub(super) async fn watch(target: &Target) -> Result<Vec<Measure>> {
    let meter = Meter::new();
    let mut watching = Running::new();
    for _ in 0..WATCH_STREAMS {
        let link = watch_link(target.port(), watcher_of_all(), WATCHERS / WATCH_STREAMS).await?;
        watching.spawn_local(count_events(link, meter.clone()));
    }
    let writes = Meter::new();
    let crowd = Crowd {
        callers: 16,
        connections: 4,
        pause: Duration::ZERO,
    };
    let writers = closed_loop(&target.ports(), crowd, &writes, |connection| {
        Puts::new(connection as u64, 10_000, 256)
    })
    .await?;
    let size = target.size;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds)
        .await?;
    writes.stop();
    finish(writers).await?;
    delivered(&writes, &meter).await?;
    drop(watching);
    ensure!(window.count > 0, "no event was delivered");
    Ok(vec![
        measure("rate", "events/s", window.rate()),
        measure("cpu per event", "µs", window.cpu_each()),
        measure("generator per event", "µs", window.own_cpu_each()),
    ])
}

/// Waits until each watcher has received each write once. Then the number that was counted without
/// decoding is right.
async fn delivered(writes: &Meter, events: &Meter) -> Result<()> {
    const LIMIT: Duration = Duration::from_secs(60);
    let expected = writes.total() * u64::from(WATCHERS);
    let all = async || (events.total() >= expected).then_some(());
    let waited = poll(LIMIT, all).await;
    ensure!(
        waited.is_some() && events.total() == expected,
        "{} events were delivered of {expected}",
        events.total()
    );
    Ok(())
}

pub(super) async fn keep_alive(target: &Target) -> Result<Vec<Measure>> {
    let mut lease = target.cluster.client(0).await?.lease();
    for id in 1..=LEASES {
        lease
            .lease_grant(LeaseGrantRequest { ttl: 600, id })
            .await?;
    }
    let meter = Meter::new();
    let mut running = Running::new();
    let each = LEASES / KEEP_ALIVE_STREAMS;
    for stream in 0..KEEP_ALIVE_STREAMS {
        let link = Link::connect(target.port()).await?;
        running.spawn_local(renew(link, stream * each + 1, each, meter.clone()));
    }
    let size = target.size;
    let window = meter
        .window(&target.pids(), size.warm(), size.seconds)
        .await?;
    drop(running);
    ensure!(window.count > 0, "no keep-alive was answered");
    Ok(vec![
        measure("rate", "1/s", window.rate()),
        measure("p50", "µs", window.latency(0.5)),
        measure("p99", "µs", window.latency(0.99)),
        measure("cpu per op", "µs", window.cpu_each()),
        measure("generator per op", "µs", window.own_cpu_each()),
    ])
}

/// Renews each of `count` leases again as soon as its response arrives. Responses are in the order
/// of the requests.
async fn renew(mut link: Link, first: i64, count: i64, meter: Meter) -> Result<()> {
    let call = Call {
        path: "/etcdserverpb.Lease/LeaseKeepAlive",
        tag: 0,
        unary: false,
        keep: Keep::Bytes,
    };
    let mut starts: Vec<_> = (0..count).map(|_| now()).collect();
    let stream = link.start(call, &LeaseKeepAliveRequest { id: first });
    for id in first + 1..first + count {
        link.send(stream, &LeaseKeepAliveRequest { id });
    }
    let (mut events, mut turn, mut turns) = (Vec::new(), 0, 0u64);
    loop {
        link.turn(&mut events).await?;
        for event in events.drain(..) {
            let Event::Message { body, .. } = event else {
                bail!("the keep-alive stream ended")
            };
            let id = first + turn as i64;
            if !body.is_empty() {
                let answer = LeaseKeepAliveResponse::decode(&body[..])?;
                ensure!(answer.id == id && answer.ttl > 0, "lease {id}: {answer:?}");
                link.keep(stream, Keep::Nothing);
            } else if turns.is_multiple_of(CHECK_EVERY) {
                link.keep(stream, Keep::Bytes);
            }
            turns += 1;
            meter.done(starts[turn], 0);
            starts[turn] = now();
            link.send(stream, &LeaseKeepAliveRequest { id });
            turn = (turn + 1) % starts.len();
        }
    }
}
