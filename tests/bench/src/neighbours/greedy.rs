//! The loads of the greedy client. It calls from an address of its own, so it is another caller.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
    WatchCreateRequest,
};

use crate::link::{Call, Keep, Link, ServerAddress};
use crate::load::{Crowd, Requests, Running, THOUSAND, closed_loop, finish, open_loop};
use crate::meter::Meter;
use crate::requests::{Calls, Lists, PREFIX, PREFIX_END, Puts, Sorts, key};
use crate::watchers::{count_events, watch_link, watcher_of_all};

/// The keys of [`Greedy::hurried_puts`]. They are beside the others, and so in the same flow.
pub(super) const HURRIED_PREFIX: &str = "/bench/hurried-";

const SOURCE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const WRITTEN_KEYS: u64 = 1_000;
const OVERLOAD_VALUE_BYTES: usize = 4 << 10;

#[derive(Debug)]
pub(super) struct Greedy {
    port: u16,
    /// Keys that are in the store.
    keys: u64,
    scale: f64,
}

impl Greedy {
    pub(super) fn new(port: u16, keys: u64, scale: f64) -> Self {
        Self { port, keys, scale }
    }

    pub(super) fn address(&self) -> ServerAddress {
        ServerAddress {
            source: Some(SOURCE),
            ..self.port.into()
        }
    }

    pub(super) async fn lists(&self, meter: &Meter) -> Result<Running> {
        self.flood(300, meter, |_| Lists { keys: 100 }).await
    }

    pub(super) async fn sorts(&self, connections: usize, meter: &Meter) -> Result<Running> {
        self.flood(connections, meter, |_| Sorts { keys: self.keys })
            .await
    }

    pub(super) async fn writes(&self, meter: &Meter) -> Result<Running> {
        self.flood(300, meter, puts(64 << 10)).await
    }

    /// Puts of new keys, with a deadline that is shorter than the wait of a flood over a slow link.
    pub(super) async fn hurried_puts(&self, meter: &Meter) -> Result<Running> {
        let put = |number| PutRequest {
            key: format!("{HURRIED_PREFIX}{number}").into(),
            ..PutRequest::default()
        };
        open_loop(&[self.with_timeout("1500m")], 1, 25.0, meter, |_| {
            Calls::new(put)
        })
        .await
    }

    pub(super) async fn slow_applies(&self, meter: &Meter) -> Result<Running> {
        let txn = |_| TxnRequest {
            compare: vec![Compare {
                key: PREFIX.into(),
                range_end: PREFIX_END.into(),
                target: CompareTarget::Value as i32,
                result: CompareResult::NotEqual as i32,
                target_union: Some(TargetUnion::Value("no key has this".into())),
            }],
            success: vec![RequestOp {
                request: Some(Request::RequestPut(PutRequest {
                    key: key(0),
                    ..PutRequest::default()
                })),
            }],
            failure: Vec::new(),
        };
        self.flood(100, meter, |_| Calls::new(txn)).await
    }

    /// Counts the events.
    pub(super) async fn watchers(&self, meter: &Meter) -> Result<Running> {
        let link = watch_link(self.address(), watcher_of_all(), self.scaled(50_000) as u32).await?;
        let mut running = open_loop(&[self.address()], 1, 2.0, &Meter::new(), puts(256)).await?;
        running.spawn_local(count_events(link, meter.clone()));
        Ok(running)
    }

    /// Counts the puts whose events pile up behind the lists.
    pub(super) async fn slow_readers(&self, meter: &Meter) -> Result<Running> {
        let mut links = Vec::new();
        for _ in 0..self.scaled(100) {
            links.push(watch_link(self.address(), watcher_of_all(), 1).await?);
        }
        let mut running = open_loop(&[self.address()], 1, 50.0, meter, puts(8 << 10)).await?;
        for mut link in links {
            link.start(
                Call::unary(Lists::PATH, 1, Keep::Nothing),
                &Lists { keys: 1_000 }.next(),
            );
            running.spawn_local(async move {
                // The server may close such a connection.
                while link.turn(&mut Vec::new()).await.is_ok() {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                Ok(())
            });
        }
        Ok(running)
    }

    pub(super) async fn saturate(&self, meter: &Meter) -> Result<Running> {
        closed_loop(
            &[self.address()],
            THOUSAND,
            meter,
            puts(OVERLOAD_VALUE_BYTES),
        )
        .await
    }

    pub(super) async fn offer(&self, rate: f64, meter: &Meter) -> Result<Running> {
        // On few connections requests leave in groups, as those of the crowd do.
        open_loop(
            &[self.with_timeout("2S")],
            8,
            rate,
            meter,
            puts(OVERLOAD_VALUE_BYTES),
        )
        .await
    }

    /// Lists all keys at once, a half of them as one resource. Fails if a list is refused.
    pub(super) async fn restart(&self) -> Result<()> {
        const RESOURCES: u64 = 60;
        let (mut running, mut low) = (Running::new(), 0);
        for resource in 0..RESOURCES {
            let high = self.keys / 2 + self.keys.div_ceil(2) * resource / (RESOURCES - 1);
            let list = RangeRequest {
                key: key(low),
                range_end: key(high),
                ..RangeRequest::default()
            };
            let mut link = Link::connect(self.address()).await?;
            running.spawn_local(async move { link.call(Lists::PATH, &list).await.map(drop) });
            low = high;
        }
        finish(running).await
    }

    /// Deletes all keys, and waits until a watcher has their previous values.
    pub(super) async fn delete(&self) -> Result<()> {
        let watcher = WatchCreateRequest {
            prev_kv: true,
            ..watcher_of_all()
        };
        let mut watching = watch_link(self.address(), watcher, 1).await?;
        let delete = DeleteRangeRequest {
            key: PREFIX.into(),
            range_end: PREFIX_END.into(),
            prev_kv: false,
        };
        let mut link = Link::connect(self.address()).await?;
        link.call("/etcdserverpb.KV/DeleteRange", &delete).await?;
        let (mut seen, mut events) = (0, Vec::new());
        while seen < self.keys {
            watching.turn(&mut events).await?;
            ensure!(events.is_empty(), "the watch stream ended");
            seen += watching.take_counted();
        }
        Ok(())
    }

    /// One caller on each connection, which asks again as soon as it has a response.
    async fn flood<R: Requests + 'static>(
        &self,
        connections: usize,
        meter: &Meter,
        requests: impl FnMut(usize) -> R,
    ) -> Result<Running> {
        let connections = self.scaled(connections);
        let crowd = Crowd {
            callers: connections,
            connections,
            pause: Duration::ZERO,
        };
        closed_loop(&[self.address()], crowd, meter, requests).await
    }

    fn with_timeout(&self, timeout: &'static str) -> ServerAddress {
        ServerAddress {
            timeout: Some(timeout),
            ..self.address()
        }
    }

    fn scaled(&self, count: usize) -> usize {
        ((count as f64 * self.scale) as usize).max(1)
    }
}

fn puts(value_len: usize) -> impl Fn(usize) -> Puts {
    move |connection| Puts::new(connection as u64, WRITTEN_KEYS, value_len)
}
