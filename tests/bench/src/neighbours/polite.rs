//! The polite client: a few small requests of each kind, on a schedule.
//!
//! It has a thread of its own, so that it does not wait for the generator's work on the greedy load.
//! A request that fails counts with the time that it took.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::pages;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseKeepAliveResponse, PutRequest, RangeRequest,
    RequestOp, TxnRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
};
use prost::Message as _;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::comparison::run_locally;
use crate::link::{Event, Keep, Link, ServerAddress};
use crate::load::{Running, finish, open_loop};
use crate::measure::{Measure, incidents, measure};
use crate::meter::Meter;
use crate::objects::end_of;
use crate::requests::{Calls, Method};
use crate::watchers::{STREAM, watch_link};

/// Between the requests of each kind.
const INTERVAL: Duration = Duration::from_millis(40);
/// For each kind of call. A single one might miss the serving thread that is held up.
const CONNECTIONS: usize = 4;
const PREFIX: &str = "/polite/";
const KEYS: u64 = 100;
/// The shortest lease that etcd grants, so that it can end within a short run.
const LEASE: LeaseGrantRequest = LeaseGrantRequest { id: 1, ttl: 2 };
const RENEWAL: LeaseKeepAliveRequest = LeaseKeepAliveRequest { id: LEASE.id };

/// The running client. Dropping it ends its thread.
pub(super) struct Polite {
    is_stopped: watch::Sender<bool>,
    thread: JoinHandle<Result<Vec<Measure>>>,
}

/// The requests of one kind.
struct Probe {
    name: &'static str,
    meter: Meter,
    running: Running,
}

impl Polite {
    /// Calls the same member as the client with the address `greedy`.
    pub(super) async fn start(greedy: ServerAddress) -> Self {
        let (is_stopped, stop) = watch::channel(false);
        let (started, start) = oneshot::channel();
        let thread = tokio::task::spawn_blocking(move || {
            let mut owner = stop.clone();
            run_locally(async {
                tokio::select! {
                    measures = run(greedy, started, stop) => measures,
                    _ = owner.wait_for(|_| false) => bail!("the run was given up"),
                }
            })
        });
        // If it could not start, `finish` says why.
        start.await.ok();
        Self { is_stopped, thread }
    }

    /// Sends no more requests, and waits for the responses.
    pub(super) async fn stop(&self) {
        self.is_stopped.send_replace(true);
        self.is_stopped.closed().await;
    }

    pub(super) async fn finish(self) -> Result<Vec<Measure>> {
        self.stop().await;
        self.thread.await?
    }
}

impl Probe {
    async fn of_calls<M: Method>(
        name: &'static str,
        address: impl Into<ServerAddress>,
        request: fn(u64) -> M,
    ) -> Result<Self> {
        // The kinds do not arrive at the same moment.
        tokio::time::sleep(INTERVAL / 8).await;
        let (meter, rate) = (Meter::new(), INTERVAL.as_secs_f64().recip());
        meter.open_latencies();
        let running = open_loop(&[address.into()], CONNECTIONS, rate, &meter, |_| {
            Calls::new(request)
        })
        .await?;
        Ok(Self {
            name,
            meter,
            running,
        })
    }

    fn of_task<F: Future<Output = Result<()>> + 'static>(
        name: &'static str,
        task: impl FnOnce(Meter) -> F,
    ) -> Self {
        let (meter, mut running) = (Meter::new(), Running::new());
        meter.open_latencies();
        running.spawn_local(task(meter.clone()));
        Self {
            name,
            meter,
            running,
        }
    }
}

async fn run(
    greedy: ServerAddress,
    started: oneshot::Sender<()>,
    mut stop: watch::Receiver<bool>,
) -> Result<Vec<Measure>> {
    let mut link = Link::connect(greedy.port).await?;
    let probes = start_probes(&mut link, greedy).await?;
    started.send(()).ok();
    stop.wait_for(|is_stopped| *is_stopped).await?;
    probes.iter().for_each(|probe| probe.meter.stop());
    // A client that cannot renew its lease must take it as lost.
    let has_ended = has_lease_ended(&mut link).await.unwrap_or(true);
    let (mut measures, mut failed, mut longest) = (Vec::new(), 0, 0);
    for Probe {
        name,
        meter,
        running,
    } in probes
    {
        finish(running).await?;
        let waits = meter.waits();
        measures.push(measure(
            name,
            "p99 in ms",
            waits.value_at_quantile(0.99) as f64 / 1e6,
        ));
        failed += meter.refused();
        longest = waits.max().max(longest);
    }
    measures.push(measure("longest of these", "ms", longest as f64 / 1e6));
    measures.push(incidents("failed", failed));
    measures.push(incidents("renewed leases that ended", has_ended.into()));
    Ok(measures)
}

async fn start_probes(link: &mut Link, greedy: ServerAddress) -> Result<Vec<Probe>> {
    let port = greedy.port;
    let watcher = WatchCreateRequest {
        key: PREFIX.into(),
        range_end: end_of(PREFIX),
        ..WatchCreateRequest::default()
    };
    let watching = watch_link(port, watcher, 1).await?;
    let op = |number| RequestOp {
        request: Some(Request::RequestPut(put(number))),
    };
    let fill = TxnRequest {
        success: (0..KEYS).map(op).collect(),
        ..TxnRequest::default()
    };
    link.call(TxnRequest::PATH, &fill).await?;
    // An earlier client may have left it.
    if has_lease_ended(link).await? {
        link.call(LeaseGrantRequest::PATH, &LEASE).await?;
    }
    let grant = |_| LeaseGrantRequest { id: 0, ttl: 7200 };
    Ok(vec![
        Probe::of_calls("get", port, get).await?,
        Probe::of_calls("renewal", port, |_| RENEWAL).await?,
        Probe::of_task("/livez", |meter| repeat(meter, move || livez(port))),
        Probe::of_calls("list", port, list).await?,
        Probe::of_task("get on a new connection", |meter| {
            repeat(meter, move || connect_and_get(port))
        }),
        Probe::of_task("watch progress", |meter| request_progress(watching, meter)),
        Probe::of_calls("put", port, put).await?,
        Probe::of_calls(
            "put of the greedy caller, other prefix",
            greedy.clone(),
            put,
        )
        .await?,
        Probe::of_calls("lease grant of the greedy caller", greedy, grant).await?,
    ])
}

fn put(number: u64) -> PutRequest {
    PutRequest {
        key: get(number).key,
        value: vec![b'v'; 256].into(),
        ..PutRequest::default()
    }
}

fn get(number: u64) -> RangeRequest {
    RangeRequest {
        key: format!("{PREFIX}{}", number % KEYS).into(),
        ..RangeRequest::default()
    }
}

fn list(_number: u64) -> RangeRequest {
    RangeRequest {
        key: PREFIX.into(),
        range_end: end_of(PREFIX),
        ..RangeRequest::default()
    }
}

async fn has_lease_ended(link: &mut Link) -> Result<bool> {
    let renewed: LeaseKeepAliveResponse = link.fetch(LeaseKeepAliveRequest::PATH, &RENEWAL).await?;
    Ok(renewed.ttl <= 0)
}

/// On a new connection, as the kubelet asks.
async fn livez(port: u16) -> Result<()> {
    let page = pages::get(&format!("http://127.0.0.1:{port}"), "/livez").await?;
    ensure!(page.status == 200, "/livez has the status {}", page.status);
    Ok(())
}

async fn connect_and_get(port: u16) -> Result<()> {
    Link::connect(port)
        .await?
        .call(RangeRequest::PATH, &get(0))
        .await
        .map(drop)
}

/// Starts a request in each interval, without waiting for the earlier ones.
async fn repeat<F: Future<Output = Result<()>> + 'static>(
    meter: Meter,
    request: impl Fn() -> F,
) -> Result<()> {
    let mut running = Running::new();
    while !meter.is_stopped() {
        let (meter, request, start) = (meter.clone(), request(), now());
        running.spawn_local(async move {
            match request.await {
                Ok(()) => meter.done(start, 0),
                Err(_) => meter.failed(start),
            }
            Ok(())
        });
        tokio::time::sleep(INTERVAL).await;
    }
    finish(running).await
}

/// A server may ignore a request for progress, so a notification answers all that are open. It comes
/// behind the events of the client's puts.
async fn request_progress(mut link: Link, meter: Meter) -> Result<()> {
    let request = WatchRequest {
        request_union: Some(RequestUnion::ProgressRequest(WatchProgressRequest {})),
    };
    link.keep(STREAM, Keep::Bytes);
    let (mut open, mut events) = (Vec::<Instant>::new(), Vec::new());
    let mut ticks = tokio::time::interval(INTERVAL);
    while !meter.is_stopped() || !open.is_empty() {
        tokio::select! {
            turned = link.turn(&mut events) => turned?,
            _ = ticks.tick() => {
                link.send(STREAM, &request);
                open.push(now());
            }
        }
        for event in events.drain(..) {
            let Event::Message { body, .. } = event else {
                bail!("the polite watch ended")
            };
            if WatchResponse::decode(&body[..])?.events.is_empty() {
                open.drain(..).for_each(|start| meter.done(start, 0));
            }
        }
    }
    Ok(())
}
