use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;

use super::*;
use crate::Database;

/// The rows of a bucket.
type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

fn plan(buckets: &BTreeMap<Vec<u8>, Rows>) -> FilePlan {
    let mut planner = FilePlanner::begin();
    for (name, rows) in buckets {
        for (key, value) in rows {
            planner.row(key, value.len()).unwrap();
        }
        planner.end_bucket(name).unwrap();
    }
    planner.finish().unwrap()
}

fn write(buckets: &BTreeMap<Vec<u8>, Rows>) -> Bytes {
    let mut writer = FileWriter::new(plan(buckets));
    for (name, rows) in buckets {
        for (key, value) in rows {
            writer.row(key, value).unwrap();
        }
        writer.end_bucket(name).unwrap();
    }
    writer.finish().unwrap();
    writer.output().split().freeze()
}

fn read(database: &Database) -> BTreeMap<Vec<u8>, Rows> {
    let rows_of = |bucket: crate::Bucket<'_>| {
        let rows = bucket.entries().map(|row| {
            let (key, value) = row.unwrap();
            (key.to_vec(), value.to_vec())
        });
        rows.collect()
    };
    let buckets = database.buckets().map(|bucket| {
        let (name, bucket) = bucket.unwrap();
        (name.to_vec(), rows_of(bucket))
    });
    buckets.collect()
}

fn check(buckets: &BTreeMap<Vec<u8>, Rows>) {
    let file = write(buckets);
    assert_eq!(file.len() as u64, plan(buckets).file_bytes());
    let database = Database::from_bytes(file.clone()).unwrap();
    assert_eq!(database.size(), file.len() as u64);
    assert_eq!(database.check().unwrap(), [""; 0]);
    assert_eq!(&read(&database), buckets);
}

/// Keys have many lengths, and some values need several pages.
fn rows() -> impl Strategy<Value = Rows> {
    let key = vec(any::<u8>(), 1..60);
    let bytes = prop_oneof![8 => 0..300_usize, 1 => 3900..4200_usize, 1 => 0..20_000_usize];
    btree_map(key, bytes.prop_map(|bytes| vec![7; bytes]), 0..300)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_rows_come_back(buckets in btree_map(vec(any::<u8>(), 1..20), rows(), 0..8)) {
        check(&buckets);
    }
}

#[test]
fn trees_may_have_many_levels() {
    let long_key = |number: u32| {
        let mut key = number.to_be_bytes().to_vec();
        key.resize(1500, 0);
        key
    };
    let rows = (0..500).map(|number| (long_key(number), vec![1; 10]));
    check(&BTreeMap::from([(b"long".to_vec(), rows.collect())]));
    let rows = (0..100_000_u32).map(|number| (number.to_be_bytes().to_vec(), vec![2; 20]));
    check(&BTreeMap::from([(b"many".to_vec(), rows.collect())]));
}

#[test]
fn rows_must_be_in_order() {
    let mut planner = FilePlanner::begin();
    planner.row(b"b", 1).unwrap();
    for key in [&b"b"[..], b"a", b""] {
        let key = key.to_vec();
        assert_eq!(planner.row(&key, 1), Err(WriteError::OutOfOrder { key }));
    }
    planner.row(b"c", VALUE_BYTES_MAX + 1).unwrap_err();
    planner.row(&[b'c'; KEY_BYTES_MAX + 1], 0).unwrap_err();
    planner.end_bucket(b"x").unwrap();
    planner.end_bucket(b"x").unwrap_err();
}

#[test]
fn a_file_with_other_rows_than_planned_is_an_error() {
    let plan = plan(&BTreeMap::from([(b"x".to_vec(), Rows::new())]));
    let mut writer = FileWriter::new(plan);
    writer.row(b"b", &[0; 5000]).unwrap();
    writer.end_bucket(b"x").unwrap();
    assert_eq!(writer.finish(), Err(WriteError::Unplanned));
    let mut writer = FileWriter::new(plan);
    writer.row(b"b", b"1").unwrap();
    assert_eq!(writer.finish(), Err(WriteError::Unplanned));
}

#[test]
fn long_rows_waste_little_of_their_pages() {
    for bytes in [4100, 5000, 8200, 13_000, 70_000] {
        let rows = (0..200_u8).map(|key| (vec![key], vec![key; bytes]));
        let buckets = BTreeMap::from([(b"long".to_vec(), rows.collect())]);
        check(&buckets);
        assert!(plan(&buckets).file_bytes() < 220 * bytes as u64, "{bytes}");
    }
}
