//! The backend in memory, for tests and for simulations, whose disk is a model.
//!
//! The state has one persistent map for each bucket. A commit changes a copy, which shares all
//! unchanged nodes, and publishes it. So beginning a read transaction only copies a pointer.

mod files;

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rpds::RedBlackTreeMapSync;

use super::{
    Backend, Bucket, Incoming, LengthVisitor, Op, Prepare, ReadTxn, Room, Row, RowsFrom, SideFiles,
    Sizes, Visitor, WriteBatch, check_key,
};
use crate::Error;
use files::MemoryFiles;

/// Bytes that are counted for a row in addition to its key and value, so that the sizes are like
/// those of a file.
const ROW_OVERHEAD_BYTES: u64 = 32;

/// The effect of a commit that fails because of [`Memory::break_next_commit`]. Its caller gets the
/// same error for both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokenCommit {
    /// After a restart, no change of the batch is there.
    Lost,
    /// After a restart, all changes of the batch are there.
    Kept,
}

/// A [`Backend`] in memory.
///
/// The last committed state survives a simulated restart: see [`Memory::restarted`].
#[derive(Debug, Default)]
pub struct Memory {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Debug, Default)]
struct Inner {
    state: Arc<State>,
    /// Set by the first failed commit, and never cleared.
    poisoned: bool,
    broken_next: Option<BrokenCommit>,
    room: Room,
    /// Completely received snapshots that are not installed.
    received: BTreeMap<u64, Arc<State>>,
    receiving: bool,
    /// Like the size of a file, this shrinks only by `defragment`.
    allocated_bytes: u64,
    files: Arc<MemoryFiles>,
    is_cold: bool,
    /// Longer batches are rolled back.
    ops_max: Option<usize>,
}

/// Replaced as a whole. Never changes once a read transaction uses it.
#[derive(Debug, Clone, Default)]
struct State {
    buckets: [RedBlackTreeMapSync<Bytes, Bytes>; Bucket::ALL.len()],
    used_bytes: u64,
}

impl Memory {
    /// Creates an empty store.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the store as it is after a crash and a restart: with the last committed state, and
    /// not poisoned.
    pub fn restarted(&self) -> Self {
        let inner = self.inner.lock();
        Self {
            inner: Arc::new(Mutex::new(Inner {
                state: inner.state.clone(),
                allocated_bytes: inner.allocated_bytes,
                received: inner.received.clone(),
                files: Arc::new(inner.files.copy()),
                ..Inner::default()
            })),
        }
    }

    /// Sets how much space the simulated disk has.
    pub fn set_room(&self, room: Room) {
        self.inner.lock().room = room;
    }

    /// Lets only batches with so many changes fit on the simulated disk.
    #[cfg(test)]
    pub(crate) fn set_ops_max(&self, ops_max: usize) {
        self.inner.lock().ops_max = Some(ops_max);
    }

    /// Sets whether the store claims that its reads wait for a disk.
    pub fn set_cold(&self, is_cold: bool) {
        self.inner.lock().is_cold = is_cold;
    }

    /// Makes the next commit or install fail, which poisons the store.
    pub fn break_next_commit(&self, how: BrokenCommit) {
        self.inner.lock().broken_next = Some(how);
    }
}

impl Backend for Memory {
    fn commit(&self, batch: &WriteBatch) -> Result<(), Error> {
        let mut inner = self.inner.lock();
        if inner.poisoned {
            return Err(Error::Poisoned);
        }
        if inner.ops_max.is_some_and(|max| batch.ops.len() > max) {
            let full = super::RolledBack(Error::backend("commit batch", "no space"));
            return Err(Error::backend("write to a full disk", full));
        }
        let mut state = State::clone(&inner.state);
        let result = batch.ops.iter().try_for_each(|op| state.apply(op));
        let broken = inner.broken_next.take();
        inner.poisoned = result.is_err() || broken.is_some();
        if result.is_ok() && broken != Some(BrokenCommit::Lost) {
            inner.allocated_bytes = inner.allocated_bytes.max(state.used_bytes);
            inner.state = Arc::new(state);
        }
        match broken {
            Some(_) => Err(Error::backend("commit batch", "broken on request")),
            None => result,
        }
    }

    fn read_txn(&self) -> Result<Box<dyn ReadTxn>, Error> {
        let inner = self.inner.lock();
        Ok(Box::new(MemoryReadTxn {
            state: Arc::clone(&inner.state),
            is_cold: inner.is_cold,
        }))
    }

    fn is_cold(&self) -> bool {
        self.inner.lock().is_cold
    }

    fn side_files(&self) -> Option<Arc<dyn SideFiles>> {
        Some(self.inner.lock().files.clone())
    }

    fn sizes(&self) -> Result<Sizes, Error> {
        let inner = self.inner.lock();
        Ok(Sizes {
            allocated_bytes: inner.allocated_bytes,
            used_bytes: inner.state.used_bytes,
        })
    }

    fn room(&self, _: u64) -> Result<Room, Error> {
        Ok(self.inner.lock().room)
    }

    fn defragment(&self) -> Result<(), Error> {
        let mut inner = self.inner.lock();
        inner.allocated_bytes = inner.state.used_bytes;
        inner.files = Arc::default();
        Ok(())
    }

    fn receive(&self, number: u64) -> Result<Box<dyn Incoming>, Error> {
        let mut inner = self.inner.lock();
        if inner.receiving || inner.received.contains_key(&number) {
            return Err(Error::backend("receive state", "another is there"));
        }
        inner.receiving = true;
        Ok(Box::new(Receiving {
            store: Arc::clone(&self.inner),
            number,
            state: State::default(),
        }))
    }

    fn received(&self) -> Result<Vec<u64>, Error> {
        Ok(self.inner.lock().received.keys().copied().collect())
    }

    fn discard(&self, number: u64) -> Result<(), Error> {
        self.inner.lock().received.remove(&number);
        Ok(())
    }

    /// The lock is held while `prepare` runs, so `prepare` must not use the store itself.
    fn install(&self, number: u64, prepare: &mut Prepare<'_>) -> Result<(), Error> {
        let mut inner = self.inner.lock();
        if inner.poisoned {
            return Err(Error::Poisoned);
        }
        let missing = || Error::backend("install state", "there is none of this number");
        let state = inner.received.get(&number).cloned().ok_or_else(missing)?;
        let broken = inner.broken_next.take();
        inner.poisoned = true;
        if broken == Some(BrokenCommit::Lost) {
            return Err(Error::backend("install state", "broken on request"));
        }
        inner.received.remove(&number);
        inner.state = Arc::clone(&state);
        inner.allocated_bytes = state.used_bytes;
        inner.files = Arc::default();
        if broken == Some(BrokenCommit::Kept) {
            return Err(Error::backend("install state", "broken on request"));
        }
        let is_cold = inner.is_cold;
        prepare(&MemoryReadTxn { state, is_cold })?;
        inner.poisoned = false;
        Ok(())
    }
}

/// A snapshot that is being received.
struct Receiving {
    store: Arc<Mutex<Inner>>,
    number: u64,
    state: State,
}

impl Incoming for Receiving {
    fn write(&mut self, batch: &WriteBatch) -> Result<(), Error> {
        batch.ops.iter().try_for_each(|op| self.state.apply(op))
    }

    fn finish(mut self: Box<Self>) -> Result<(), Error> {
        let state = Arc::new(std::mem::take(&mut self.state));
        self.store.lock().received.insert(self.number, state);
        Ok(())
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        self.store.lock().receiving = false;
    }
}

impl std::fmt::Debug for Receiving {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Receiving")
            .field("number", &self.number)
            .finish_non_exhaustive()
    }
}

impl State {
    fn bucket(&self, bucket: Bucket) -> &RedBlackTreeMapSync<Bytes, Bytes> {
        &self.buckets[bucket as usize]
    }

    fn apply(&mut self, op: &Op) -> Result<(), Error> {
        match op {
            Op::Put { bucket, key, value } => self.put(*bucket, key, value),
            Op::Append { bucket, key, value } => {
                let last = self.bucket(*bucket).last().map(|(last, _)| last);
                if last.is_some_and(|last| key.as_slice() <= last.as_ref()) {
                    return Err(Error::backend(
                        "append row",
                        "key is not above the last key",
                    ));
                }
                self.put(*bucket, key, value)
            }
            Op::Delete { bucket, key } => self.delete(*bucket, key),
        }
    }

    fn put(&mut self, bucket: Bucket, key: &[u8], value: &Bytes) -> Result<(), Error> {
        check_key(key)?;
        if let Some(old) = self.bucket(bucket).get(key) {
            self.used_bytes -= row_bytes(key, old);
        }
        self.used_bytes += row_bytes(key, value);
        let key = Bytes::copy_from_slice(key);
        self.buckets[bucket as usize].insert_mut(key, value.clone());
        Ok(())
    }

    fn delete(&mut self, bucket: Bucket, key: &[u8]) -> Result<(), Error> {
        check_key(key)?;
        if let Some(old) = self.bucket(bucket).get(key) {
            self.used_bytes -= row_bytes(key, old);
            self.buckets[bucket as usize].remove_mut(key);
        }
        Ok(())
    }
}

fn row_bytes(key: &[u8], value: &[u8]) -> u64 {
    key.len() as u64 + value.len() as u64 + ROW_OVERHEAD_BYTES
}

struct MemoryReadTxn {
    state: Arc<State>,
    is_cold: bool,
}

impl ReadTxn for MemoryReadTxn {
    fn is_cold(&self) -> bool {
        self.is_cold
    }

    fn get(&self, bucket: Bucket, key: &[u8]) -> Result<Option<&[u8]>, Error> {
        Ok(self.state.bucket(bucket).get(key).map(Bytes::as_ref))
    }

    fn scan(
        &self,
        bucket: Bucket,
        low: &[u8],
        high: Option<&[u8]>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), Error> {
        if high.is_some_and(|high| high <= low) {
            return Ok(());
        }
        let bounds = (
            Bound::Included(low),
            high.map_or(Bound::Unbounded, Bound::Excluded),
        );
        for (key, value) in self.state.bucket(bucket).range::<[u8], _>(bounds) {
            if let ControlFlow::Break(()) = visit(key, value) {
                break;
            }
        }
        Ok(())
    }

    fn scan_lengths(
        &self,
        bucket: Bucket,
        low: &[u8],
        high: Option<&[u8]>,
        visit: &mut LengthVisitor<'_>,
    ) -> Result<(), Error> {
        self.scan(bucket, low, high, &mut |key, value| visit(key, value.len()))
    }

    fn rows_from<'s>(&'s self, bucket: Bucket, low: &[u8]) -> Result<RowsFrom<'s>, Error> {
        let bounds = (
            Bound::Included(Bytes::copy_from_slice(low)),
            Bound::Unbounded,
        );
        let rows = self.state.bucket(bucket).range::<Bytes, _>(bounds);
        Ok(Box::new(
            rows.map(|(key, value)| Ok((key.as_ref(), value.as_ref()))),
        ))
    }

    fn count(&self, bucket: Bucket) -> Result<u64, Error> {
        Ok(self.state.bucket(bucket).size() as u64)
    }

    fn last(&self, bucket: Bucket) -> Result<Option<Row<'_>>, Error> {
        let last = self.state.bucket(bucket).last();
        Ok(last.map(|(key, value)| (key.as_ref(), value.as_ref())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::conformance::{Subject, commit, conformance, get, put, try_commit};

    struct InMemory(Memory);

    impl Subject for InMemory {
        fn create() -> Self {
            Self(Memory::new())
        }

        fn restart(self) -> Self {
            Self(self.0.restarted())
        }

        fn backend(&self) -> &dyn Backend {
            &self.0
        }
    }

    conformance!(InMemory);

    // covers: D-09
    #[test]
    fn a_broken_commit_may_be_lost_or_kept() {
        for (how, found) in [(BrokenCommit::Lost, &b"1"[..]), (BrokenCommit::Kept, b"2")] {
            let memory = Memory::new();
            commit(&memory, [put(Bucket::Key, b"a", b"1")]);
            memory.break_next_commit(how);
            try_commit(&memory, put(Bucket::Key, b"a", b"2")).unwrap_err();
            let again = try_commit(&memory, put(Bucket::Key, b"a", b"3"));
            assert!(matches!(again, Err(Error::Poisoned)));
            let memory = memory.restarted();
            assert_eq!(get(&memory, Bucket::Key, b"a").unwrap(), found);
            commit(&memory, [put(Bucket::Key, b"a", b"3")]);
        }
    }
}
