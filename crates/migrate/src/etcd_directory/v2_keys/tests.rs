use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::request_op;
use ferrod_raftlog::{ConfChangeKind, MemberId};
use ferrod_store::Store;
use prost::encoding::{string, uint64};

use super::*;
use crate::etcd_directory::etcd_log::tests::{Written, entry, request, write};
use crate::etcd_directory::tests::database;

const SECOND: i128 = 1_000_000_000;
const NOW: i128 = 1_800_000_000;

/// Encodes a line such as `PUT /1/a value=x end=5`, or `ADD 7 URL`. Times count from [`NOW`].
fn logged(index: u64, line: &str) -> Written {
    let words: Vec<&str> = line.split(' ').collect();
    if let ["ADD", id, url] = words[..] {
        let change = ConfChange {
            id: 0,
            kind: ConfChangeKind::AddVoter,
            member: MemberId(id.parse().unwrap()),
            context: format!(r#"{{"peerURLs":["{url}"]}}"#).into(),
        };
        return entry(index, 1, Some(&change));
    }
    let mut payload = Vec::new();
    string::encode(2, &words[0].to_owned(), &mut payload);
    string::encode(3, &words[1].to_owned(), &mut payload);
    for (name, value) in words[2..].iter().filter_map(|word| word.split_once('=')) {
        let (tag, number) = match name {
            "value" | "prevValue" => {
                let tag = if name == "value" { 4 } else { 6 };
                string::encode(tag, &value.to_owned(), &mut payload);
                continue;
            }
            "end" | "time" => {
                let time = (NOW + value.parse::<i128>().unwrap()) * SECOND;
                (if name == "end" { 9 } else { 15 }, time.to_string())
            }
            "dir" => (5, value.into()),
            "prevIndex" => (7, value.into()),
            "prevExist" => (8, value.into()),
            "recursive" => (12, value.into()),
            _ => (17, value.into()),
        };
        uint64::encode(tag, &number.parse().unwrap(), &mut payload);
    }
    request(index, payload)
}

fn take(lines: &[&str]) -> Result<Option<V2Keys>, String> {
    let dir = tempfile::tempdir().unwrap();
    let records = (1..).zip(lines).map(|(index, line)| logged(index, line));
    write(dir.path(), 0, &records.collect::<Vec<_>>());
    let mut log = etcd_log::read(dir.path(), LogIndex::ZERO).unwrap();
    let taken = V2Keys::take(&database(0), &mut log, dir.path(), dir.path());
    let mut left = log.entries.iter();
    assert!(left.all(|entry| entry.payload.is_empty() || entry.kind == EntryKind::ConfChange));
    taken.map_err(|error| error.to_string())
}

/// The keys that the entries put ten seconds after [`NOW`], with the TTLs of their leases.
fn rows(tree: &V2Tree) -> Vec<String> {
    let nodes = tree.alive_at(KEYS, (NOW + 10) * SECOND);
    let (mut rows, mut ttls) = (Vec::new(), std::collections::HashMap::from([(0, 0)]));
    for payload in transactions::payloads(&nodes, NOW as i64 + 10) {
        match Store::decode(payload).unwrap().request.unwrap() {
            Request::LeaseGrant(grant) => drop(ttls.insert(grant.id, grant.ttl)),
            Request::Txn(txn) => rows.extend(txn.success.into_iter().map(|op| {
                let Some(request_op::Request::RequestPut(put)) = op.request else {
                    panic!("{op:?}");
                };
                let (key, value) = (put.key.escape_ascii(), put.value.escape_ascii());
                format!("{key} {value} {}", ttls[&put.lease])
            })),
            other => assert!(matches!(other, Request::LeaseCheckpoint(_))),
        }
    }
    rows
}

#[test]
fn requests_are_repeated_with_their_indexes() {
    let keys = take(&[
        "ADD 7 http://a",
        // Refused, so it does not count.
        "ADD 8 http://a",
        "PUT /0/members/7/attributes value={}",
        "PUT /0/members/8/attributes value={}",
        "PUT /1/a value=3",
        "PUT /1/a value=wrong prevIndex=2",
        "PUT /1/a value=4 prevIndex=3",
        "PUT /1/a value=wrong prevExist=0",
        "PUT /1/a/below value=wrong",
        "PUT /1/empty/gone value=5 end=1",
        "SYNC  time=1",
        "POST /1/queue value=7",
        "DELETE /1/queue dir=1",
        "PUT /1/d dir=1 end=100",
        "PUT /1/d/with value=x end=200",
        "PUT /1/d/own value=y",
        "PUT /1/d/own refresh=1 end=50",
        "PUT /1/late/x value=ended end=9",
    ]);
    let expected = [
        "/a 4 0",
        "/d/ ferrod:directory 91",
        "/d/own y 41",
        "/d/with x 191",
        "/empty/ ferrod:directory 0",
        "/late/ ferrod:directory 0",
        "/queue/00000000000000000007 7 0",
    ];
    assert_eq!(rows(&keys.unwrap().unwrap().tree), expected);
}

#[test]
fn a_snapshot_file_has_the_tree_and_the_index() {
    let node = |path: &str, end: &str, children: &str| {
        format!(
            r#"{{"Path":"{path}","ModifiedIndex":4,"ExpireTime":"{end}","Value":"v","Children":{children}}}"#
        )
    };
    let never = "0001-01-01T00:00:00Z";
    let file = node("/1/f", "2027-01-15T09:01:00.5+01:00", "null");
    let keys = node("/1", never, &format!(r#"{{"f":{file}}}"#));
    let root = node("/", never, &format!(r#"{{"1":{keys}}}"#));
    let json = format!(r#"{{"Root":{root},"CurrentIndex":9}}"#);
    assert!(tree::shows_use(json.as_bytes()));
    let tree = V2Tree::parse(json.as_bytes(), true).unwrap();
    assert_eq!(
        (rows(&tree), tree.next_index()),
        (vec!["/f v 51".into()], 10)
    );
    assert!(V2Tree::parse(&json.as_bytes()[1..], true).is_err());

    let nested = |parts| {
        let wrap = |inner, _| node("/1/d", never, &format!(r#"{{"d":{inner}}}"#));
        let root = (0..=parts).fold(file.clone(), wrap);
        V2Tree::parse(
            format!(r#"{{"Root":{root},"CurrentIndex":9}}"#).as_bytes(),
            true,
        )
    };
    assert!(nested(60).is_ok());
    let refusal = nested(70).err().unwrap().to_string();
    assert!(refusal.contains("more than 60 parts"), "{refusal}");
}

#[test]
fn members_alone_are_no_use_and_protected_keys_are_refused() {
    let unused = take(&["ADD 7 http://a", "PUT /0/version value=3.4.0", "QGET /1/a"]);
    assert!(unused.unwrap().is_none());
    let refused = take(&["PUT /2/enabled value=true"]).err().unwrap();
    assert!(refused.contains("protected by its own users"), "{refused}");
}

#[test]
fn a_refused_write_is_no_use() {
    assert!(take(&["DELETE /1/nothing"]).unwrap().is_none());
    assert!(
        take(&["PUT /1/a value=x", "DELETE /1/a"])
            .unwrap()
            .is_some()
    );
}
