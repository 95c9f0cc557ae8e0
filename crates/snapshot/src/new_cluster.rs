//! Turns the database of a member into that of a new cluster's member, without copying it.

use std::ops::ControlFlow;

use bytes::Bytes;
use ferrod_mvcc::backend::{Backend, Op, WriteBatch};
use ferrod_mvcc::{Bucket, LEVEL_KEY};

use crate::Error;
use crate::etcd_database::{CONF_STATE, CONSISTENT_INDEX, SCHEDULED_COMPACTION, TERM, raising_key};

/// Removes the members and the level, and makes the database the state before the first entry of a
/// log. `revision` is its revision, and `bump` as for [`EtcdDatabase::import`](crate::EtcdDatabase::import).
/// No key space may have the database open.
///
/// # Errors
/// [`Error::Storage`], [`Error::RevisionTooLarge`].
pub fn prepare_for_new_cluster(
    backend: &dyn Backend,
    revision: i64,
    bump: u64,
) -> Result<(), Error> {
    let delete = |bucket, key: &[u8]| Op::Delete {
        bucket,
        key: key.to_vec(),
    };
    let zero = Bytes::from_static(&[0; 8]);
    let mut ops = vec![
        delete(Bucket::Meta, CONF_STATE),
        delete(Bucket::Meta, LEVEL_KEY),
        put(Bucket::Meta, CONSISTENT_INDEX, zero.clone()),
        put(Bucket::Meta, TERM, zero),
    ];
    for bucket in [Bucket::Members, Bucket::MembersRemoved] {
        backend.read_txn()?.scan(bucket, &[], None, &mut |key, _| {
            ops.push(delete(bucket, key));
            ControlFlow::Continue(())
        })?;
    }
    if bump > 0 {
        let raised = revision.checked_add_unsigned(bump);
        ops.extend(raising_ops(raised.ok_or(Error::RevisionTooLarge)?));
    }
    Ok(backend.commit(&WriteBatch { ops })?)
}

/// Raises the revision to this one, and marks all before it as compacted. No key space may have the
/// database open.
///
/// # Errors
/// [`Error::Storage`].
#[doc(hidden)]
pub fn raise_revision(backend: &dyn Backend, revision: i64) -> Result<(), Error> {
    let ops = raising_ops(revision).into();
    Ok(backend.commit(&WriteBatch { ops })?)
}

fn raising_ops(revision: i64) -> [Op; 2] {
    let key = raising_key(revision);
    [
        put(Bucket::Key, &key, Bytes::new()),
        put(Bucket::Meta, SCHEDULED_COMPACTION, key),
    ]
}

fn put(bucket: Bucket, key: &[u8], value: Bytes) -> Op {
    let key = key.to_vec();
    Op::Put { bucket, key, value }
}
