//! Reads the state of a cluster from rows that are in no backend, such as those of a snapshot.

use bytes::Bytes;
use ferrod_mvcc::backend::{Backend as _, Bucket, Memory, Op, WriteBatch};

use crate::{Cluster, ClusterLevel, Error, recover};

impl Cluster {
    /// The state and the level of a cluster with these rows. Those of keys and leases do not count.
    ///
    /// # Errors
    /// [`Error::Malformed`] or [`Error::Storage`] if a store would not open with them.
    pub fn in_rows<'r>(
        rows: impl IntoIterator<Item = (Bucket, &'r Bytes, &'r Bytes)>,
    ) -> Result<(Cluster, ClusterLevel), Error> {
        let rows = rows.into_iter();
        let rows = rows.filter(|(bucket, ..)| !matches!(bucket, Bucket::Key | Bucket::Lease));
        let mut batch = WriteBatch::default();
        batch.ops.extend(rows.map(|(bucket, key, value)| Op::Put {
            bucket,
            key: key.to_vec(),
            value: value.clone(),
        }));
        let backend = Memory::new();
        backend.commit(&batch).map_err(Error::Storage)?;
        let read_txn = backend.read_txn().map_err(Error::Storage)?;
        let level = ClusterLevel::stored(&*read_txn)?;
        Ok((recover::cluster(&*read_txn)?, level))
    }
}
