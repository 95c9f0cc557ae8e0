//! Reads the rows of a small bucket.

use std::ops::ControlFlow;

use bytes::Bytes;
use ferrod_mvcc::backend::{Bucket, ReadTxn};

use crate::Error;

/// The error for a row that this version would not write.
pub(crate) fn bad_row(bucket: Bucket, key: &[u8], reason: String) -> Error {
    Error::Malformed {
        what: format!("row {} of bucket {}", key.escape_ascii(), bucket.name()),
        reason,
    }
}

pub(crate) fn rows(read_txn: &dyn ReadTxn, bucket: Bucket) -> Result<Vec<(Bytes, Bytes)>, Error> {
    let mut rows = Vec::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        rows.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
        ControlFlow::Continue(())
    };
    let scan = read_txn.scan(bucket, &[], None, &mut visit);
    scan.map_err(Error::Storage)?;
    Ok(rows)
}
