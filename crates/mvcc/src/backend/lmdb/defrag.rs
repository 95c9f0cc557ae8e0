//! Defragmentation: copies the store into its next generation while it is in use.
//!
//! Rows are copied in key order, in steps: each step reads in a short transaction of its own, so
//! the steps see different states. From before the first step until the switch, every committed
//! batch is also recorded. After each step the recorded batches are *replayed*: changes of rows
//! whose place the copy has already passed are repeated in the new generation, in order. All other
//! changes are dropped, because a later step will see them.
//!
//! Why this results in exactly the old state: let `S(k)` be the old store after the first `k`
//! recorded batches. After each replay, with `k` batches replayed so far, this holds:
//!
//! > For every place that the copy has passed, the new generation has the same row as `S(k)`, or
//! > none if `S(k)` has none.
//!
//! It holds at first, because no place has been passed. Suppose that it holds for `k`. The next
//! step reads some `S(j)` with `j >= k`, because a batch is recorded only after its commit, and
//! copies the places that it passes as they are in `S(j)`. The next replay takes the batches `k+1`
//! to `m`, and `m >= j`, because a batch is committed *and* recorded under the lock that is taken
//! to fetch them. A change sets or removes one row, regardless of its old value, so:
//!
//! - a row at a place that was passed earlier changes from its state in `S(k)` to that in `S(m)`;
//! - a row at a new place that none of these batches changes is the same in `S(j)` and `S(m)`;
//! - a row at a new place that some of them change gets its value in `S(m)` from the last of these.
//!
//! The switch holds that lock: it replays the remaining batches and no other can follow. So at the
//! end `m` is the last batch, and all places have been passed.
//!
//! Deletes need not pause for this. A row that is deleted before the copy reaches it is not copied,
//! and a row that is deleted after it was copied is deleted again. Nothing is written ahead of the
//! copy, so the copy can append, which fills its pages. An append that is replayed becomes a plain
//! put, because the copy may have passed its place.
//!
//! Where format 3 is allowed, the copy also converts older rows ([`conversion`]).
//!
//! A copy never takes the last space of the disk, which the commits to the store in use need.

mod conversion;

use std::sync::Arc;

use bytes::Bytes;

use self::conversion::Conversion;
use super::directory::{GenerationNumber, at};
use super::file_system::check_room;
use super::generation::{Generation, Syncs};
use super::pages::Age;
use super::read_txn::LmdbReadTxn;
use super::verify::verify;
use super::walk::WalkPosition;
use super::write_txn::{self, Appends};
use super::{Lmdb, Writer, format};
use crate::Error;
use crate::backend::{Backend as _, Bucket, Op, Sizes, WriteBatch};

/// Bytes of rows that are copied and synced at a time. The log's syncs wait for them at the disk:
/// with 16 MiB, each put in the meantime took 30 ms longer.
const STEP_BYTES: u64 = 4 << 20;

/// Replays before the swap, so that little is left for the time when commits must wait.
const CATCH_UPS_MAX: usize = 8;

const OPERATION: &str = "defragment";

/// Defragments the store. After an error the old generation stays in use, and the new one is
/// removed.
pub(super) fn run(lmdb: &Lmdb) -> Result<(), Error> {
    let mut number = lmdb.number.lock();
    let next = number.next();
    lmdb.progress.begin(lmdb.sizes()?.used_bytes);
    let result = rewrite(lmdb, next);
    // Also after an error, because otherwise batches would be recorded that are never used.
    lmdb.writer.lock().recorded = None;
    if result.is_ok() {
        *number = next;
        lmdb.progress.finish();
    } else {
        // The first error is returned. If files cannot be removed now, the next defragmentation or
        // start removes them.
        let _ = lmdb.directory.remove_temporary(next);
    }
    result
}

fn rewrite(lmdb: &Lmdb, next: GenerationNumber) -> Result<(), Error> {
    fail::fail_point!("defragBeforeCopy");
    check_room(OPERATION, lmdb.directory.root(), lmdb.sizes()?.used_bytes)?;
    let path = lmdb.directory.create_temporary(next)?;
    let target = Arc::new(Generation::create(&path, &lmdb.options, Syncs::EachCommit)?);
    lmdb.writer.lock().record()?;
    let mut copy = Copy {
        lmdb,
        conversion: Conversion::new(target.page_bytes()),
        target,
        position: WalkPosition::default(),
    };
    while !copy.position.is_end() {
        lmdb.reception.give_way()?;
        // Other programs may have filled the disk meanwhile.
        check_room(OPERATION, lmdb.directory.root(), STEP_BYTES)?;
        copy.step()?;
        copy.replay(lmdb.writer.lock().take_recorded()?)?;
    }
    verify(&copy.target, WalkPosition::default())?;
    // A restart may return to the previous transaction, which must have all rows too.
    copy.target.commit_unchanged()?;
    for _ in 0..CATCH_UPS_MAX {
        let batches = lmdb.writer.lock().take_recorded()?;
        if batches.is_empty() {
            break;
        }
        copy.replay(batches)?;
    }
    fail::fail_point!("defragBeforeSwap");
    copy.swap(next)
}

/// The new generation, and the position that the copy has reached.
struct Copy<'l> {
    lmdb: &'l Lmdb,
    target: Arc<Generation>,
    position: WalkPosition,
    conversion: Conversion,
}

impl Copy<'_> {
    /// Copies the next rows.
    fn step(&mut self) -> Result<(), Error> {
        let read_txn = LmdbReadTxn::new(self.lmdb.current())?;
        let (mut ops, may_pack) = (Vec::new(), self.lmdb.may_pack());
        let mut copy = |bucket, key: &[u8], value: &[u8]| {
            let converted = match may_pack && bucket == Bucket::Key {
                true => self.conversion.convert(&read_txn, key, value),
                false => None,
            };
            if converted.is_some() {
                self.target.raise_format(format::PACKED)?;
            }
            ops.push(Op::Append {
                bucket,
                key: key.to_vec(),
                value: converted.unwrap_or_else(|| Bytes::copy_from_slice(value)),
            });
            Ok(())
        };
        let visited = self.position.step(&read_txn, STEP_BYTES, &mut copy)?;
        // Dropped before the commit, which takes long, because a read transaction pins pages of the
        // store in use.
        drop(read_txn);
        write_txn::commit(&self.target, &ops, Appends::Strict, may_pack)?;
        self.lmdb.progress.copied(visited.rows, visited.bytes);
        Ok(())
    }

    /// Repeats the changes of rows whose place the copy has passed.
    fn replay(&mut self, batches: Vec<WriteBatch>) -> Result<(), Error> {
        if batches.is_empty() {
            return Ok(());
        }
        let count = batches.len() as u64;
        let mut ops: Vec<Op> = batches.into_iter().flat_map(|batch| batch.ops).collect();
        ops.retain(|op| self.position.covers(op.place().0, op.place().1));
        write_txn::commit(&self.target, &ops, Appends::Replayed, self.lmdb.may_pack())?;
        self.lmdb.progress.replayed(count);
        Ok(())
    }

    /// Switches to the new generation. Commits wait meanwhile.
    fn swap(mut self, next: GenerationNumber) -> Result<(), Error> {
        let lmdb = self.lmdb;
        let mut writer = lmdb.writer.lock();
        self.replay(writer.take_recorded()?)?;
        let old = lmdb.current();
        if self.target.row_counts()? != old.row_counts()? {
            let path = lmdb.directory.temporary_path(next);
            return Err(at("compare generations", &path)("the copy has other rows"));
        }
        self.target.raise_format(old.format())?;
        let target = Arc::into_inner(self.target).expect("the copy's read_txns are gone");
        // heed identifies an environment by its path, so it must be closed before its directory is
        // renamed. Its data are durable, because each commit syncs.
        target.close()?;
        lmdb.directory.sync_temporary(next)?;
        fail::fail_point!("defragBeforeRename");
        let installed = lmdb
            .directory
            .install(next)
            .and_then(|()| lmdb.take_over(next));
        // A restart may now find the new generation, so the old one must not take another commit.
        fail::fail_point!("defragAfterRename");
        writer.poisoned = installed.is_err();
        installed
    }
}

impl Lmdb {
    /// Switches to an installed generation whose content is that of the current one.
    fn take_over(&self, number: GenerationNumber) -> Result<(), Error> {
        let generation =
            Generation::open(&self.directory.path(number), &self.options, Age::Newest)?;
        let sizes = generation.sizes()?;
        self.put_in_use(Arc::new(generation), sizes);
        Ok(())
    }

    /// Makes commits and read transactions use `generation` from now on. `writer` must be locked.
    pub(super) fn put_in_use(&self, generation: Arc<Generation>, sizes: Sizes) {
        self.sizes.set(sizes);
        if generation.format() >= format::PACKED {
            self.allow_packed();
        }
        let old = std::mem::replace(&mut *self.current.write(), generation);
        if let Some(observer) = self.on_generation.get() {
            observer(self.directory.root());
        }
        old.retire(Arc::downgrade(&self.cleaner));
    }
}

impl Writer {
    /// Begins to record committed batches.
    fn record(&mut self) -> Result<(), Error> {
        if self.poisoned {
            return Err(Error::Poisoned);
        }
        self.recorded = Some(Vec::new());
        Ok(())
    }

    /// Returns the batches that were committed since the last call.
    fn take_recorded(&mut self) -> Result<Vec<WriteBatch>, Error> {
        if self.poisoned {
            return Err(Error::Poisoned);
        }
        Ok(self
            .recorded
            .as_mut()
            .map(std::mem::take)
            .unwrap_or_default())
    }
}
