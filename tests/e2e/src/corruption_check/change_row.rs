//! Changes a value in a member's database without a log entry.

use std::ops::ControlFlow;
use std::path::Path;

use anyhow::{Context, Result};
use ferrod_mvcc::backend::{Backend, Lmdb, LmdbOptions, Op, WriteBatch};
use ferrod_mvcc::{Bucket, KeyValue};

/// Changes the value that a stopped member stores for `key`. The row is valid and has the right
/// checksum. Only the value differs.
///
/// # Errors
/// If the member has no row of the key.
pub fn change_row(data_dir: &Path, key: &[u8], value: &[u8]) -> Result<()> {
    let store = data_dir.join("member").join("db");
    let lmdb = Lmdb::open(&store, LmdbOptions::default())?;
    let mut newest = None;
    lmdb.read_txn()?
        .scan(Bucket::Key, &[], None, &mut |place, row| {
            if let Some(row) = KeyValue::decode(row)
                && row.key == key
                && row.version > 0
            {
                let mut changed = Vec::new();
                KeyValue { value, ..row }.encode(&mut changed);
                newest = Some((place.to_vec(), changed));
            }
            ControlFlow::Continue(())
        })?;
    let (place, changed) = newest.context("the key is not there")?;
    let put = Op::Put {
        bucket: Bucket::Key,
        key: place,
        value: changed.into(),
    };
    Ok(lmdb.commit(&WriteBatch { ops: vec![put] })?)
}
