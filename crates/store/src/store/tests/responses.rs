//! The rows of responses are bounded, and have no effect on the state. covers: U-13

use ferrod_mvcc::WorkLimit;
use ferrod_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};
use rand::SeedableRng;
use rand::rngs::SmallRng;

use super::generate;
use super::session::{Entry, Session};
use crate::quota::{TxnKind, txn_kind};
use crate::trial::{self, Excess};
use crate::{Answer, Error, REPEATED_BYTES_MAX, Recipient, read_txn};

const MIB: usize = 1 << 20;

/// A store with the keys `k0`, `k1`, … and values of this length.
fn filled(keys: usize, value_bytes: usize) -> Session {
    let mut session = Session::new();
    for key in 0..keys {
        let put = PutRequest {
            key: format!("k{key}").into(),
            value: vec![7; value_bytes].into(),
            ..PutRequest::default()
        };
        session.store.apply(Request::Put(put).into()).unwrap();
    }
    session.apply(Entry::request(Request::Txn(TxnRequest::default())));
    session
}

fn txn(ops: impl IntoIterator<Item = Op>) -> TxnRequest {
    let ops = ops.into_iter().map(|op| RequestOp { request: Some(op) });
    TxnRequest {
        success: ops.collect(),
        ..TxnRequest::default()
    }
}

fn range(key: &str, end: &str) -> Op {
    Op::RequestRange(RangeRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        ..RangeRequest::default()
    })
}

fn put(key: &str) -> PutRequest {
    PutRequest {
        key: key.to_owned().into(),
        ..PutRequest::default()
    }
}

/// 16 nested transactions that each read a range 64 times.
fn repeating(key: &str, end: &str) -> Vec<Op> {
    vec![Op::RequestTxn(txn(vec![range(key, end); 64])); 16]
}

fn apply(session: &mut Session, request: Request, recipient: Recipient) -> Answer {
    let applied = session.store.apply_for(request.into(), recipient);
    applied.unwrap().answer.unwrap()
}

fn try_txn(session: &mut Session, request: &TxnRequest) -> Option<Option<Excess>> {
    assert!(trial::is_needed(request));
    let mut reader = session.store.keyspace().views().reader();
    let tried = reader.within(WorkLimit::of(200 * MIB as u64), |reader| {
        trial::run(reader, request)
    });
    tried.map(Result::unwrap)
}

#[test]
fn the_state_does_not_depend_on_the_recipient() {
    for seed in 0..20 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let (mut waiting, mut absent) = (Session::new(), Session::new());
        absent.recipient = Recipient::Absent;
        for step in 0..200 {
            let entry = Entry::request(generate::request(&mut rng, waiting.store.revision()));
            waiting.apply(entry.clone());
            absent.apply(entry);
            assert_eq!(absent.state(), waiting.state(), "seed {seed}, step {step}");
            let (Some(absent), Some(waiting)) = (&absent.last, &waiting.last) else {
                continue;
            };
            assert_eq!(absent.answer.as_ref().err(), waiting.answer.as_ref().err());
            assert_eq!(absent.operations, waiting.operations);
            assert_eq!(absent.answer.as_ref().map_or(0, Answer::row_bytes), 0);
        }
    }
}

#[test]
fn a_transaction_without_writes_is_read_outside_of_the_log_with_the_same_response() {
    let mut rng = SmallRng::seed_from_u64(3);
    let mut session = Session::new();
    let mut nested = 0;
    for _ in 0..5_000 {
        let request = generate::txn(&mut rng, session.store.revision(), 3);
        let mut reader = session.store.keyspace().views().reader();
        let read = (txn_kind(&request) != TxnKind::Write).then(|| read_txn(&mut reader, &request));
        let is_nested = |op: &RequestOp| matches!(op.request, Some(Op::RequestTxn(_)));
        let has_nested = request.success.iter().any(is_nested);
        session.apply(Entry::request(Request::Txn(request)));
        let logged = session.last.take().unwrap().answer;
        match read {
            Some(Ok((response, _))) => {
                assert_eq!(Ok(Answer::Txn(response)), logged);
                nested += usize::from(has_nested);
            }
            Some(Err(Error::Refused(error))) => assert_eq!(Err(error), logged),
            other => assert!(other.is_none(), "{other:?}"),
        }
    }
    assert!(
        nested > 10,
        "{nested} nested transactions are too few to tell"
    );
}

#[test]
fn repeated_rows_are_given_up_and_the_writes_take_effect() {
    // Small rows take more memory than bytes on the wire.
    for (keys, value_bytes) in [(1, MIB), (1_000, 0)] {
        let mut session = filled(keys, value_bytes);
        let bound = 1..=REPEATED_BYTES_MAX + 2 * MIB;
        let mut ops = repeating("k", "l");
        let mut reader = session.store.keyspace().views().reader();
        let read = read_txn(&mut reader, &txn(ops.clone()));
        assert!(matches!(read, Err(Error::TooLong(bytes)) if bound.contains(&bytes)));

        ops.push(Op::RequestPut(put("last")));
        let request = txn(ops);
        assert!(matches!(
            try_txn(&mut session, &request),
            Some(Some(Excess::Response(_)))
        ));
        let before = session.store.revision();
        let answer = apply(&mut session, Request::Txn(request), Recipient::Waiting);
        assert!(matches!(answer, Answer::TooLong(bytes) if bound.contains(&bytes)));
        assert_eq!(session.store.revision(), before + 1);
    }
}

#[test]
fn reads_of_the_own_writes_of_a_transaction_are_bounded() {
    let puts = (0..2_100).map(|key| Op::RequestPut(put(&format!("k{key}"))));
    let of_none = Op::RequestRange(RangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        min_mod_revision: i64::MAX,
        ..RangeRequest::default()
    });
    let request = txn(puts
        .chain(vec![of_none; 2_100])
        .chain([Op::RequestPut(put("last"))]));
    let mut session = Session::new();
    let answer = apply(&mut session, Request::Txn(request), Recipient::Waiting);
    assert!(matches!(answer, Answer::TooLong(0)));
    assert_eq!(session.store.summary().keys, 2_101);
}

#[test]
fn a_large_response_without_repetition_is_whole() {
    let mut session = filled(40, MIB);
    let request = txn([range("k", "k2"), range("k2", "l"), Op::RequestPut(put("x"))]);
    assert_eq!(try_txn(&mut session, &request), Some(None));
    let answer = apply(&mut session, Request::Txn(request), Recipient::Waiting);
    assert!(answer.row_bytes() > 40 * MIB);
}

#[test]
fn a_congested_client_gets_only_small_previous_values() {
    let mut session = filled(3, MIB);
    let replace = |key| {
        Request::Put(PutRequest {
            prev_kv: true,
            ..put(key)
        })
    };
    let delete = Request::DeleteRange(DeleteRangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        prev_kv: true,
    });
    let mut apply = |request| apply(&mut session, request, Recipient::Congested);
    assert!(matches!(apply(replace("k0")), Answer::TooLong(_)));
    assert!(matches!(apply(replace("k0")), Answer::Put(put) if put.prev_kv.is_some()));
    assert!(matches!(apply(delete), Answer::TooLong(_)));
    assert!(matches!(apply(replace("k1")), Answer::Put(put) if put.prev_kv.is_none()));
}

#[test]
fn a_trial_counts_the_work_of_both_branches() {
    let mut session = filled(100, MIB);
    let of_values = Compare {
        key: "k".into(),
        range_end: "l".into(),
        target: CompareTarget::Value as i32,
        ..Compare::default()
    };
    let comparing = TxnRequest {
        compare: vec![of_values; 64],
        ..TxnRequest::default()
    };
    let keep = |key| {
        Op::RequestPut(PutRequest {
            ignore_value: true,
            ..put(&format!("k{key}"))
        })
    };
    for (ops, expected) in [
        (vec![Op::RequestTxn(comparing)], None),
        (repeating("k0", ""), None),
        ((0..100).map(keep).collect(), Some(Some(Excess::KeptValues))),
        ((0..50).map(keep).collect(), Some(None)),
    ] {
        let request = TxnRequest {
            failure: txn(ops).success,
            ..txn([Op::RequestPut(put("x"))])
        };
        assert_eq!(try_txn(&mut session, &request), expected);
    }
}

#[test]
fn the_usual_transactions_need_no_trial() {
    let of_revision = Compare {
        key: "k".into(),
        target: CompareTarget::Mod as i32,
        ..Compare::default()
    };
    let first_of_queue = Op::RequestRange(RangeRequest {
        key: "q/".into(),
        range_end: "q0".into(),
        limit: 1,
        ..RangeRequest::default()
    });
    let lock = TxnRequest {
        compare: vec![of_revision; 128],
        failure: txn([range("k", ""), first_of_queue.clone()]).success,
        ..txn([Op::RequestPut(put("k")), first_of_queue])
    };
    assert!(!trial::is_needed(&lock));
}

/// The write of an apiserver needs the old value only if it has lost the race.
#[test]
fn only_the_rows_of_the_chosen_branch_are_fetched() {
    let mut session = filled(1, 1000);
    session.flush();
    session.reopen();
    session.backend.set_cold(true);
    let mut reader = session.store.keyspace().views().reader();
    let mut waits = |revision, prev_kv| {
        let request = TxnRequest {
            compare: vec![Compare {
                key: "k0".into(),
                target: CompareTarget::Mod as i32,
                target_union: Some(TargetUnion::ModRevision(revision)),
                ..Compare::default()
            }],
            failure: txn([range("k0", "")]).success,
            ..txn([Op::RequestPut(PutRequest {
                prev_kv,
                ..put("k0")
            })])
        };
        let limit = WorkLimit::of(MIB as u64).in_memory();
        let fetched = reader.within(limit, |reader| trial::fetch_rows(reader, &request));
        fetched.is_none()
    };
    assert_eq!(
        [waits(2, false), waits(1, false), waits(2, true)],
        [false, true, true]
    );
}
