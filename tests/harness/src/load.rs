//! Clients that send requests until they are stopped, and record each request with its outcome.
//!
//! A [`Workload`] decides what a client asks for. [`Load::start`] has clients that write each key
//! once, which is enough to notice lost writes ([`Written`]). Histories of other workloads are for
//! the checkers in [`check`](crate::check).

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrod_proto::etcdserverpb::{PutRequest, PutResponse, RangeRequest};
use tokio::task::JoinSet;
use tonic::{Code, Status};

use super::{Client, PATIENCE};
use crate::check::history::{Operation, Outcome, Refusal};
use crate::check::{Request, Response};
use crate::clock::{now, poll};

/// After this time a client gives up a call, and does not know its outcome.
const CALL_LIMIT: Duration = Duration::from_secs(3);

/// Pause after a failure, so that a cluster without a leader is not flooded.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// All keys of [`UniqueKeys`] begin with this.
const PREFIX: &str = "load/";
const PREFIX_END: &str = "load0";

/// The members that clients may use. The list can change while they run.
#[derive(Debug, Clone, Default)]
pub struct Endpoints(Arc<Mutex<Vec<String>>>);

impl Endpoints {
    /// A single member.
    pub fn one(endpoint: String) -> Self {
        Self(Arc::new(Mutex::new(vec![endpoint])))
    }

    pub(super) fn set(&self, endpoints: Vec<String>) {
        *lock(&self.0) = endpoints;
    }

    fn pick(&self, turn: usize) -> Option<String> {
        let endpoints = lock(&self.0);
        let count = endpoints.len().max(1);
        endpoints.get(turn % count).cloned()
    }
}

/// The requests of one client.
pub trait Workload: Send + 'static {
    /// The next request.
    fn next(&mut self) -> Request;

    /// How long the client waits before it.
    fn pause(&mut self) -> Duration {
        Duration::ZERO
    }
}

/// Clients at work.
#[derive(Debug)]
pub struct Load {
    clients: JoinSet<Vec<Operation>>,
    /// Operations of [`Load::call`].
    calls: Vec<Operation>,
    /// How many clients there have been.
    count: u64,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// Times of operations count from here.
    began: Instant,
    stop: AtomicBool,
    acknowledged: AtomicU64,
    /// The last acknowledged write, and the longest time between two, of all clients together.
    gap: Mutex<(Option<Instant>, Duration)>,
    errors: Mutex<Vec<String>>,
}

impl Default for Load {
    fn default() -> Self {
        let shared = Shared {
            began: now(),
            stop: AtomicBool::new(false),
            acknowledged: AtomicU64::new(0),
            gap: Mutex::default(),
            errors: Mutex::default(),
        };
        Self {
            clients: JoinSet::new(),
            calls: Vec::new(),
            count: 0,
            shared: Arc::new(shared),
        }
    }
}

impl Load {
    /// Starts clients that write unique keys, one after the other.
    pub fn start(endpoints: &Endpoints, clients: usize) -> Self {
        Self::with_pause(endpoints, clients, Duration::ZERO)
    }

    /// The same with a pause after each write, for tests that mostly wait.
    pub fn with_pause(endpoints: &Endpoints, clients: usize, pause: Duration) -> Self {
        let mut load = Self::default();
        for client in 0..clients {
            load.add(
                endpoints.clone(),
                UniqueKeys {
                    client,
                    next: 0,
                    pause,
                },
            );
        }
        load
    }

    /// Starts one more client. When a call fails, the client continues with its next request at the
    /// next member.
    pub fn add(&mut self, endpoints: Endpoints, workload: impl Workload) {
        let worker = Worker {
            number: self.count,
            endpoints,
            workload,
            shared: Arc::clone(&self.shared),
            operations: Vec::new(),
        };
        self.count += 1;
        self.clients.spawn(worker.work());
    }

    /// Starts one more client that writes unique keys, and sends them in its own way. `client` is
    /// a part of each key.
    pub fn add_writer<F>(
        &mut self,
        client: usize,
        pause: Duration,
        send: impl Fn(PutRequest) -> F + Send + 'static,
    ) where
        F: Future<Output = Result<PutResponse>> + Send,
    {
        let shared = Arc::clone(&self.shared);
        self.clients.spawn(async move {
            let mut operations = Vec::new();
            while !shared.is_stopped() {
                let (put, called) = (
                    unique_put(client, operations.len() as u64),
                    shared.nanoseconds(),
                );
                let sent = send(put.clone()).await;
                let sent = sent.map_err(|error| lock(&shared.errors).push(format!("{error:#}")));
                let outcome = sent
                    .map(Response::Put)
                    .map_or(Outcome::Unknown, Outcome::Answered);
                operations.push(shared.ended(client as u64, Request::Put(put), called, outcome));
                rest(pause).await;
            }
            operations
        });
    }

    /// The errors that such writers have met so far.
    pub fn errors(&self) -> Vec<String> {
        lock(&self.shared.errors).clone()
    }

    /// Sends a single request in addition to those of the clients.
    ///
    /// # Errors
    /// If it is not answered.
    pub async fn call(&mut self, client: &Client, request: Request) -> Result<()> {
        let operation = self.shared.call(self.count, client, request).await;
        self.count += 1;
        let outcome = operation.outcome.clone();
        self.calls.push(operation);
        let is_answered = matches!(outcome, Outcome::Answered(_));
        ensure!(is_answered, "a call is not answered: {outcome:?}");
        Ok(())
    }

    /// How many writes were acknowledged so far.
    pub fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// The longest time in which no write was acknowledged to any client.
    pub fn longest_gap(&self) -> Duration {
        lock(&self.shared.gap).1
    }

    /// Waits until this many more writes have been acknowledged.
    ///
    /// # Errors
    /// If that does not happen.
    pub async fn progress(&self, writes: u64) -> Result<()> {
        let enough = self.acknowledged() + writes;
        let progress = poll(PATIENCE, async || {
            (self.acknowledged() >= enough).then_some(())
        });
        let reason = || format!("writes are not acknowledged: {:?}", self.errors().pop());
        progress.await.with_context(reason)
    }

    /// Ends the work, and returns all operations.
    ///
    /// # Errors
    /// When a client panicked.
    pub async fn stop(mut self) -> Result<Vec<Operation>> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let mut all = self.calls;
        while let Some(operations) = self.clients.join_next().await {
            all.extend(operations?);
        }
        Ok(all)
    }

    /// Ends the work of clients that write unique keys.
    ///
    /// # Errors
    /// When a client panicked.
    pub async fn finish(self) -> Result<Written> {
        let mut written = Written::default();
        for operation in self.stop().await? {
            if let Request::Put(put) = operation.request {
                let key = String::from_utf8(put.key.into())?;
                written.note(key, matches!(operation.outcome, Outcome::Answered(_)));
            }
        }
        Ok(written)
    }
}

impl Shared {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn nanoseconds(&self) -> u64 {
        (now() - self.began).as_nanos() as u64
    }

    async fn call(&self, number: u64, client: &Client, request: Request) -> Operation {
        let called = self.nanoseconds();
        let calling = tokio::time::timeout(CALL_LIMIT, client.call(request.clone()));
        let outcome = match calling.await {
            Ok(Ok(response)) => Outcome::Answered(response),
            Ok(Err(status)) => failure(&status),
            Err(_) => Outcome::Unknown,
        };
        self.ended(number, request, called, outcome)
    }

    fn ended(&self, number: u64, request: Request, called: u64, outcome: Outcome) -> Operation {
        if let Outcome::Answered(Response::Put(_) | Response::Txn(_)) = outcome {
            self.count_write();
        }
        Operation {
            client: number,
            request,
            called,
            returned: self.nanoseconds(),
            outcome,
        }
    }

    fn count_write(&self) {
        self.acknowledged.fetch_add(1, Ordering::Relaxed);
        let mut gap = lock(&self.gap);
        let moment = now();
        if let Some(last) = gap.0.replace(moment) {
            gap.1 = gap.1.max(moment - last);
        }
    }
}

/// Only a status that blames the request says that it was not carried out.
fn failure(status: &Status) -> Outcome {
    match status.code() {
        Code::InvalidArgument
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented => Outcome::Refused(Refusal::Other),
        _ => Outcome::Unknown,
    }
}

/// One client.
struct Worker<W> {
    number: u64,
    endpoints: Endpoints,
    workload: W,
    shared: Arc<Shared>,
    operations: Vec<Operation>,
}

impl<W: Workload> Worker<W> {
    async fn work(mut self) -> Vec<Operation> {
        for turn in self.number as usize.. {
            if self.shared.is_stopped() {
                break;
            }
            if let Some(endpoint) = self.endpoints.pick(turn) {
                let connecting = tokio::time::timeout(CALL_LIMIT, Client::connect(&endpoint));
                if let Ok(Ok(client)) = connecting.await {
                    self.call_until_failure(&client).await;
                }
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        self.operations
    }

    async fn call_until_failure(&mut self, client: &Client) {
        while !self.shared.is_stopped() {
            let request = self.workload.next();
            let operation = self.shared.call(self.number, client, request).await;
            let is_answered = matches!(operation.outcome, Outcome::Answered(_));
            self.operations.push(operation);
            if !is_answered {
                return;
            }
            rest(self.workload.pause()).await;
        }
    }
}

/// Even a sleep of no time would take a millisecond.
async fn rest(pause: Duration) {
    match pause.is_zero() {
        true => tokio::task::coop::consume_budget().await,
        false => tokio::time::sleep(pause).await,
    }
}

/// Puts new keys, each with its own name as value.
#[derive(Debug)]
struct UniqueKeys {
    client: usize,
    next: u64,
    pause: Duration,
}

impl Workload for UniqueKeys {
    fn next(&mut self) -> Request {
        self.next += 1;
        Request::Put(unique_put(self.client, self.next - 1))
    }

    fn pause(&mut self) -> Duration {
        self.pause
    }
}

/// The put number `n` of a client.
fn unique_put(client: usize, n: u64) -> PutRequest {
    let key = format!("{PREFIX}{client}/{n:08}");
    PutRequest {
        key: key.clone().into(),
        value: key.into(),
        ..PutRequest::default()
    }
}

/// Keys that were written once, and keys that may have been.
#[derive(Debug, Default)]
pub struct Written {
    acknowledged: BTreeSet<String>,
    unanswered: BTreeSet<String>,
}

impl Written {
    /// Adds a key that was written, or may have been.
    pub fn note(&mut self, key: String, acknowledged: bool) {
        if acknowledged {
            self.acknowledged.insert(key);
        } else {
            self.unanswered.insert(key);
        }
    }

    /// Adds the keys of another client.
    pub fn join(&mut self, mut other: Self) {
        self.acknowledged.append(&mut other.acknowledged);
        self.unanswered.append(&mut other.unanswered);
    }

    /// How many writes were acknowledged.
    pub fn acknowledged(&self) -> usize {
        self.acknowledged.len()
    }

    /// How many may or may not have happened.
    pub fn unanswered(&self) -> usize {
        self.unanswered.len()
    }

    /// Compares the recorded writes with the data of a member.
    ///
    /// # Errors
    /// If a write is lost, there is an unknown key, or a value is wrong.
    pub async fn verify(&self, client: &Client) -> Result<()> {
        let request = RangeRequest {
            key: PREFIX.into(),
            range_end: PREFIX_END.into(),
            ..RangeRequest::default()
        };
        let answer = client.kv().range(request).await?.into_inner();
        let mut found = BTreeSet::new();
        for kv in answer.kvs {
            ensure!(kv.key == kv.value, "{:?} has another value", kv.key);
            ensure!(kv.version == 1, "{:?} was written twice", kv.key);
            found.insert(String::from_utf8(kv.key.to_vec())?);
        }
        let lost: Vec<_> = self.acknowledged.difference(&found).take(5).collect();
        ensure!(lost.is_empty(), "acknowledged and lost: {lost:?}");
        let known =
            |key: &&String| self.acknowledged.contains(*key) || self.unanswered.contains(*key);
        let unknown: Vec<_> = found.iter().filter(|key| !known(key)).take(5).collect();
        ensure!(unknown.is_empty(), "no client has written {unknown:?}");
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
