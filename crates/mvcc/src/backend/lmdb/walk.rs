//! Visits all rows in short read transactions, each of which sees a later state than the one
//! before.

use std::ops::{Bound, ControlFlow};

use super::super::Bucket;
use super::read_txn::LmdbReadTxn;
use super::row::TRAILER_BYTES;
use crate::Error;

/// Bytes of rows in one step: enough to be worth a transaction, but few enough that it does not pin
/// pages for long.
pub(super) const STEP_BYTES: u64 = 16 << 20;

/// Called by a step with the bucket, the key, and the value.
pub(super) type RowVisitor<'v> = dyn FnMut(Bucket, &[u8], &[u8]) -> Result<(), Error> + 'v;

/// The position of a walk. Buckets are visited one after the other, and rows in key order.
#[derive(Debug, Default)]
pub(super) struct WalkPosition {
    /// Indexed by `bucket as usize`.
    buckets: [Reached; Bucket::ALL.len()],
}

#[derive(Debug, Default)]
enum Reached {
    #[default]
    Nothing,
    /// This key and all keys below it, whether or not there are rows.
    UpTo(Vec<u8>),
    Everything,
}

/// The rows visited by a step.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Visited {
    pub(super) rows: u64,
    pub(super) bytes: u64,
}

impl WalkPosition {
    /// Leaves out the rows of a bucket.
    pub(super) fn skip(&mut self, bucket: Bucket) {
        self.buckets[bucket as usize] = Reached::Everything;
    }

    /// Returns whether the walk has passed the place of a row.
    pub(super) fn covers(&self, bucket: Bucket, key: &[u8]) -> bool {
        match &self.buckets[bucket as usize] {
            Reached::Nothing => false,
            Reached::UpTo(last) => key <= last.as_slice(),
            Reached::Everything => true,
        }
    }

    pub(super) fn is_end(&self) -> bool {
        self.buckets
            .iter()
            .all(|reached| matches!(reached, Reached::Everything))
    }

    /// Continues in `read_txn` until the rows have `bytes_max` bytes or the end is reached.
    /// Verifies the checksum of each row, and calls `visit` with it.
    ///
    /// # Errors
    /// [`Error::Corrupt`] at the first damaged row, and any error of `visit`. The walk cannot
    /// continue then.
    pub(super) fn step(
        &mut self,
        read_txn: &LmdbReadTxn,
        bytes_max: u64,
        visit: &mut RowVisitor<'_>,
    ) -> Result<Visited, Error> {
        let mut visited = Visited::default();
        for bucket in Bucket::ALL {
            if visited.bytes >= bytes_max {
                break;
            }
            let reached = &mut self.buckets[bucket as usize];
            step_in_bucket(bucket, reached, read_txn, bytes_max, &mut visited, visit)?;
        }
        Ok(visited)
    }
}

fn step_in_bucket(
    bucket: Bucket,
    reached: &mut Reached,
    read_txn: &LmdbReadTxn,
    bytes_max: u64,
    visited: &mut Visited,
    visit: &mut RowVisitor<'_>,
) -> Result<(), Error> {
    let low = match &*reached {
        Reached::Nothing => Bound::Unbounded,
        Reached::UpTo(last) => Bound::Excluded(last.as_slice()),
        Reached::Everything => return Ok(()),
    };
    let mut outcome = Ok(());
    let mut stopped_at = None;
    read_txn.scan_within(bucket, (low, Bound::Unbounded), &mut |key, value| {
        outcome = visit(bucket, key, value);
        visited.rows += 1;
        visited.bytes += (key.len() + value.len() + TRAILER_BYTES) as u64;
        if outcome.is_err() || visited.bytes >= bytes_max {
            stopped_at = Some(key.to_vec());
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    })?;
    *reached = stopped_at.map_or(Reached::Everything, Reached::UpTo);
    outcome
}
