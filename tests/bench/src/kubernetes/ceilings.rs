//! The rate of writes at which each thread would fill a core of its own.
//!
//! One connection writes as fast as three members allow, and watches its writes as an apiserver
//! does. The writes are divided by the processor time of each thread of the leader.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::usage::thread_cpu_us;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{PutRequest, TxnResponse};
use prost::Message as _;

use super::cacher::{WATCH_TAG, watch, watcher};
use super::store::{Store, TXN};
use super::traffic::Traffic;
use super::writer::if_unchanged;
use crate::link::{Call, Event, Keep, Link};
use crate::measure::{Measure, measure};
use crate::objects::{Resource, Values};

const LENGTH: Duration = Duration::from_secs(6);
const IN_FLIGHT: usize = 200;
/// Each caller writes so many objects in turn.
const OBJECTS_EACH: usize = 50;
const THREADS: [&str; 6] = ["serve", "node", "peer", "wal", "apply", "flush"];

pub(super) async fn measure_with(
    store: &Store,
    traffic: &Traffic,
    resource: Resource,
    unit: &'static str,
) -> Result<Vec<Measure>> {
    let leader = store.cluster.leader().await?;
    let mut link = Link::connect(store.addresses[leader].clone()).await?;
    link.turn(&mut Vec::new()).await?;
    watch(&mut link, watcher(resource.prefix(), traffic));
    let values = Values::new(resource, traffic.encrypted);
    let mut revisions = vec![0; IN_FLIGHT * OBJECTS_EACH];
    let write = |link: &mut Link, slot: usize, revision| {
        let key = resource.key(slot, 0);
        let put = Request::RequestPut(PutRequest {
            key: key.clone(),
            value: values.make(slot, Duration::ZERO),
            ..PutRequest::default()
        });
        let call = Call::unary(TXN, slot as u32, Keep::Bytes);
        link.start(call, &if_unchanged(key, revision, put));
    };
    let pid = store.pids()[leader];
    let (before, end) = (thread_cpu_us(pid)?, now() + LENGTH);
    (0..IN_FLIGHT).for_each(|slot| write(&mut link, slot, 0));
    let (mut writes, mut events) = (0, Vec::new());
    while now() < end {
        link.turn(&mut events).await?;
        for event in events.drain(..) {
            match event {
                Event::Message { tag, body } if tag != WATCH_TAG => {
                    let response = TxnResponse::decode(&body[..])?;
                    ensure!(response.succeeded, "an object has changed by itself");
                    revisions[tag as usize] = response.header.context("no header")?.revision;
                    let next = (tag as usize + IN_FLIGHT) % revisions.len();
                    write(&mut link, next, revisions[next]);
                    writes += 1;
                }
                Event::Closed(ending) if !ending.good => bail!("a write or the watch failed"),
                Event::Message { .. } | Event::Closed(_) => {}
            }
        }
    }
    let after = thread_cpu_us(pid)?;
    // Other servers have other threads.
    let ceiling = |kind: &&'static str| {
        let of_kind = after.iter().filter(|(name, _)| name.starts_with(kind));
        let spent = of_kind.map(|(name, us)| us - before.get(name).unwrap_or(&0));
        let rate = f64::from(writes) / (spent.max()? as f64 / 1e6);
        Some(measure(kind, unit, rate))
    };
    Ok(THREADS.iter().filter_map(ceiling).collect())
}
