//! Who waits for whom. The clock moves only when a read moves it.

use std::sync::mpsc;
use std::time::UNIX_EPOCH;

use ferrod_env::sim::SimClock;
use ferrod_mvcc::backend::Memory;
use ferrod_mvcc::{EntryId, KeyRange, KeySpace, KeySpaceOptions, RangeQuery};
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{Compare, RangeRequest, RequestOp, TxnRequest};
use ferrod_queue::Flow;
use futures_util::future::try_join_all;

use super::*;
use crate::limits::unsent::UnsentResponse;

const KEYS: u16 = 200;

struct Store {
    reads: Arc<Reads>,
    queues: Queues,
    backend: Arc<Memory>,
    clock: Arc<SimClock>,
    /// The flows of the lists that have run.
    order: Arc<Mutex<Vec<String>>>,
}

/// A call on a connection of its own.
#[derive(Clone)]
struct TestCall {
    flow: Flow,
    limits: Arc<ConnectionLimits>,
}

impl ReadingCall for TestCall {
    fn limits(&self) -> &ConnectionLimits {
        &self.limits
    }

    async fn turn(&self, queue: &Queue, _: ReadKind) -> Result<Turn, RequestError> {
        Ok(queue.join(self.flow.clone(), 1, 1).await.unwrap())
    }
}

impl Store {
    fn new() -> Store {
        let backend = Arc::new(Memory::new());
        let opened = KeySpace::open(backend.clone(), KeySpaceOptions::default(), &mut |_| {});
        let (mut space, mut flusher) = opened.unwrap();
        let mut txn = space.write();
        (0..KEYS).for_each(|key| txn.put(&key.to_be_bytes(), &[7; 1000], 0));
        txn.commit();
        space.publish(EntryId { index: 1, term: 1 });
        flusher.flush().unwrap();
        space.maintain();
        let (queues, clock) = (Queues::new(u64::MAX), Arc::new(SimClock::new(UNIX_EPOCH)));
        let long = Arc::new(LongReads::new(space.views(), &queues, 2));
        Store {
            reads: Reads::new(long, &queues, clock.clone()),
            queues,
            backend,
            clock,
            order: Arc::default(),
        }
    }

    /// `flow` is `caller/prefix`.
    fn call(&self, flow: &str) -> TestCall {
        let (caller, prefix) = flow.split_once('/').unwrap();
        TestCall {
            flow: Flow::new(caller.as_bytes(), prefix.as_bytes()),
            limits: Arc::new(self.reads.long.connection_limits(None)),
        }
    }

    /// Begins a list of so many rows that takes a whole slice.
    fn list(&self, flow: &str, rows: u16) -> BoxFuture<'static, Found<u16>> {
        let (clock, order, name) = (self.clock.clone(), self.order.clone(), flow.to_owned());
        let list = move |reader: &mut Reader| {
            clock.advance(SLICE);
            order.lock().push(name.clone());
            first(rows)(reader)
        };
        let call = self.call(flow);
        self.reads.read(&call, ReadKind::List, list).boxed()
    }

    fn flood(&self, flow: &str) -> Vec<BoxFuture<'static, Found<u16>>> {
        (0..50).map(|_| self.list(flow, KEYS)).collect()
    }

    fn lists_of(&self, flow: &str) -> usize {
        let order = self.order.lock();
        order.iter().filter(|of| of.starts_with(flow)).count()
    }
}

/// A read of the first rows, which counts them.
fn first(rows: u16) -> impl Fn(&mut Reader) -> u16 + Send + Sync {
    move |reader| {
        let query = RangeQuery {
            limit: rows.into(),
            ..RangeQuery::new(KeyRange::ALL)
        };
        let mut found = 0;
        let _interrupted = reader.range(&reader.view(), &query, &mut |_| found += 1);
        found
    }
}

/// Fills the connection's budget for large responses.
fn stop_reading(call: &TestCall) -> Option<Arc<UnsentResponse>> {
    call.limits.unsent.add(1 << 30)
}

/// Fails instead of waiting for ever.
async fn result<R>(reading: impl Future<Output = Found<R>>) -> R {
    let found = tokio::time::timeout(Duration::from_secs(60), reading).await;
    found.expect("the read is stuck").unwrap().unwrap()
}

#[tokio::test]
async fn sockets_are_served_between_the_lists_of_a_flood() {
    let store = Store::new();
    let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    socket.writable().await.unwrap();
    let flood = store.flood("greedy/pods");
    socket.send_to(b"probe", address).await.unwrap();
    socket.recv(&mut [0; 8]).await.unwrap();
    assert!(store.lists_of("greedy") < 10);
    let get = (store.reads).read(&store.call("greedy/pods"), ReadKind::Get, first(1));
    assert_eq!(get.now_or_never(), Some(Ok(Some(1))));
    assert_eq!(try_join_all(flood).await.unwrap(), [Some(KEYS); 50]);
}

#[tokio::test]
async fn another_caller_or_prefix_passes_a_flood() {
    for flow in ["polite/pods", "greedy/leases"] {
        let store = Store::new();
        let _flood = store.flood("greedy/pods");
        assert_eq!(result(store.list(flow, KEYS)).await, KEYS);
        assert!(store.lists_of("greedy/pods") < 5, "{flow}");
    }
}

#[tokio::test]
async fn callers_share_the_work_whatever_the_size_and_the_prefixes_of_their_lists() {
    let store = Store::new();
    let large = |prefix| store.list(&format!("greedy/{prefix}"), KEYS);
    let _flood: Vec<_> = (0..50).map(large).collect();
    let small = (0..50).map(|_| store.list("polite/pods", 1));
    try_join_all(small.collect::<Vec<_>>()).await.unwrap();
    assert!((3..10).contains(&store.lists_of("greedy")));
}

#[tokio::test]
async fn a_cancelled_list_leaves_the_queue_and_never_runs() {
    let store = Store::new();
    let turn = store.reads.lists.try_turn(1).unwrap();
    let flood = store.flood("greedy/pods");
    tokio::task::yield_now().await;
    assert_eq!(store.queues.bytes(), 50);
    drop(flood);
    tokio::task::yield_now().await;
    assert_eq!(store.queues.bytes(), 0);
    drop(turn);
    result(store.list("polite/pods", 1)).await;
    assert_eq!(store.lists_of("greedy"), 0);
}

#[tokio::test]
async fn a_list_that_is_not_polled_any_more_keeps_no_turn() {
    let store = Store::new();
    let mut streams = store.flood("greedy/pods");
    streams.retain_mut(|list| list.now_or_never().is_none());
    result(store.list("greedy/pods", 1)).await;
    assert_eq!(store.lists_of("greedy"), 51);
}

#[tokio::test]
async fn only_large_reads_wait_for_their_client_and_they_keep_no_turn() {
    for is_cold in [false, true] {
        let store = Store::new();
        store.backend.set_cold(is_cold);
        let call = store.call("slow/pods");
        let unread = stop_reading(&call);
        let read = |kind, rows| store.reads.read(&call, kind, first(rows));
        let kinds = [ReadKind::Get, ReadKind::List].repeat(40);
        let mut large: Vec<_> = kinds.into_iter().map(|kind| read(kind, KEYS)).collect();
        for kind in [ReadKind::Get, ReadKind::List] {
            assert_eq!(result(read(kind, 1)).await, 1);
        }
        for kind in [ReadKind::Fetch, ReadKind::Trial, ReadKind::Hash] {
            assert_eq!(result(read(kind, KEYS)).await, KEYS);
        }
        assert_eq!(result(store.list("slow/pods", KEYS)).await, KEYS);
        assert!(large.iter_mut().all(|read| read.now_or_never().is_none()));
        drop(unread);
        for read in large {
            assert_eq!(result(read).await, KEYS);
        }
    }
}

#[tokio::test]
async fn one_flow_gets_half_of_a_lane_on_any_number_of_connections() {
    let store = Store::new();
    let (release, released) = mpsc::channel::<()>();
    let released = Arc::new(Mutex::new(released));
    let endless = |_| {
        let (released, call) = (released.clone(), store.call("greedy/"));
        let read = move |_: &mut Reader| released.lock().recv().is_err();
        store.reads.read(&call, ReadKind::Hash, read)
    };
    let flood: Vec<_> = (0..10).map(endless).collect();
    let polite = store.call("polite/");
    result(store.reads.read(&polite, ReadKind::Hash, first(1))).await;
    assert_eq!(store.queues.bytes(), 9);
    drop(release);
    assert_eq!(try_join_all(flood).await.unwrap(), [Some(true); 10]);
}

#[test]
fn a_transaction_is_a_list_unless_it_reads_a_few_single_keys() {
    let range = |end: &'static str| {
        Op::RequestRange(RangeRequest {
            range_end: end.into(),
            ..RangeRequest::default()
        })
    };
    let kind = |compared_end: &'static str, op, count| {
        ReadKind::of_txn(&TxnRequest {
            compare: vec![Compare {
                range_end: compared_end.into(),
                ..Compare::default()
            }],
            success: Vec::new(),
            failure: vec![RequestOp { request: Some(op) }; count],
        })
    };
    assert_eq!(kind("", range(""), 7), ReadKind::Get);
    assert_eq!(kind("", range(""), 8), ReadKind::List);
    assert_eq!(kind("", range("z"), 1), ReadKind::List);
    assert_eq!(kind("z", range(""), 1), ReadKind::List);
    let nested = Op::RequestTxn(TxnRequest::default());
    assert_eq!(kind("", nested, 1), ReadKind::List);
}
