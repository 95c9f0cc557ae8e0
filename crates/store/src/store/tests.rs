//! Tests of the whole store: scripts with expected responses, random requests compared with a
//! model, crashes, and hostile entries.

mod etcd_rules;
mod generate;
mod hostile;
mod model;
mod operations;
mod parse;
mod property;
mod responses;
mod session;
mod show;
mod strict;
mod users;

use std::fmt::Write as _;

use expect_test::expect_file;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, PutRequest, TxnRequest};
use session::{Entry, Session};

/// Runs a script and returns it with the responses of the store.
fn run(script: &str) -> String {
    let mut session = Session::new();
    let mut out = String::new();
    for line in script.lines() {
        if line == "new store" {
            session = Session::new();
        }
        // Responses stand below their commands, indented.
        if line.starts_with("  ") {
            continue;
        }
        out += line;
        out.push('\n');
        if !line.is_empty() && !line.starts_with('#') && line != "new store" {
            writeln!(out, "  -> {}", session.command(line)).unwrap();
        }
    }
    out
}

/// Compares a script with the present responses; `UPDATE_EXPECT=1` rewrites it.
fn check(name: &str) {
    let script = expect_file![format!("{}/testdata/{name}", env!("CARGO_MANIFEST_DIR"))];
    script.assert_eq(&run(&script.data()));
}

/// covers: P-KV-02, P-KV-10
#[test]
fn puts() {
    check("puts.txt");
}

/// covers: P-KV-02
#[test]
fn deletes() {
    check("deletes.txt");
}

/// covers: P-KV-02, P-KV-12, R-011, R-063
#[test]
fn transactions() {
    check("transactions.txt");
}

#[test]
fn downgrades() {
    check("downgrades.txt");
}

#[test]
fn compares() {
    check("compares.txt");
}

/// covers: P-KV-07, P-KV-11, R-010
#[test]
fn compaction() {
    check("compaction.txt");
}

/// covers: P-L-05, P-L-06, R-046
#[test]
fn leases() {
    check("leases.txt");
}

/// A start collects the keys of leases in batches and parts.
#[test]
fn many_attached_keys_are_found_after_a_restart() {
    let mut session = Session::new();
    for id in 1..=3 {
        let grant = LeaseGrantRequest { id, ttl: 100 };
        session.apply(Entry::request(Request::LeaseGrant(grant)));
    }
    for number in 0..9000 {
        let put = PutRequest {
            key: format!("{number:0500}").into(),
            lease: number % 3 + 1,
            ..PutRequest::default()
        };
        session.store.apply(Request::Put(put).into()).unwrap();
    }
    session.apply(Entry::request(Request::Txn(TxnRequest::default())));
    let before = session.store.leases().read().clone();
    assert!(before.iter().all(|(_, lease)| lease.key_count() == 3000));
    session.flush();
    session.reopen();
    assert!(*session.store.leases().read() == before);
}

#[test]
fn alarms() {
    check("alarms.txt");
}

/// covers: M-05, M-06, R-050, R-051
#[test]
fn members() {
    check("members.txt");
}

/// covers: P-A-02, P-A-03
#[test]
fn users() {
    check("users.txt");
}

///
#[test]
fn read_only_transactions() {
    check("read_only.txt");
}

/// covers: P-KV-03, P-KV-09, P-L-06, R-046
#[test]
fn restarts() {
    check("restarts.txt");
}

/// covers: P-12, R-012
#[test]
fn entries_that_were_not_validated() {
    check("unvalidated.txt");
}
