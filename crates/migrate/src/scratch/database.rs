//! A database whose files have no names, so that the system frees them however the process ends.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_datadir::tool_backend_options;
use ferrod_mvcc::Error;
use ferrod_mvcc::backend::{
    Backend, Incoming, Lmdb, Op, Prepare, ReadTxn, Room, Sizes, WriteBatch,
};
use parking_lot::Mutex;

use super::ScratchDir;

/// Each commit waits for the disk, so the rows of a snapshot are gathered up to this size.
const COMMIT_BYTES: usize = 8 << 20;

/// A temporary database. [`Lmdb`] installs a snapshot by renaming it, so here each snapshot is a store
/// of its own.
#[derive(Debug)]
pub struct ScratchDatabase {
    parent: PathBuf,
    current: Mutex<Arc<Unlinked>>,
    received: ReceivedStores,
}

type ReceivedStores = Arc<Mutex<BTreeMap<u64, Unlinked>>>;

impl ScratchDatabase {
    /// Creates an empty database on the volume of the directory `parent`.
    ///
    /// # Errors
    /// If `parent` cannot be written.
    pub fn create(parent: &Path) -> Result<Arc<dyn Backend>, crate::Error> {
        Ok(Arc::new(ScratchDatabase {
            parent: parent.to_owned(),
            current: Mutex::new(Arc::new(Unlinked::create(parent)?)),
            received: Arc::default(),
        }))
    }

    fn current(&self) -> Arc<Unlinked> {
        Arc::clone(&self.current.lock())
    }
}

impl Backend for ScratchDatabase {
    fn commit(&self, batch: &WriteBatch) -> Result<(), Error> {
        self.current().store.commit(batch)
    }

    fn read_txn(&self) -> Result<Box<dyn ReadTxn>, Error> {
        self.current().store.read_txn()
    }

    fn sizes(&self) -> Result<Sizes, Error> {
        self.current().store.sizes()
    }

    fn room(&self, bytes: u64) -> Result<Room, Error> {
        self.current().store.room(bytes)
    }

    fn defragment(&self) -> Result<(), Error> {
        Err(failed("defragment", "the database is temporary"))
    }

    fn receive(&self, number: u64) -> Result<Box<dyn Incoming>, Error> {
        Ok(Box::new(IncomingStore {
            number,
            pending: WriteBatch::default(),
            pending_bytes: 0,
            target: Unlinked::create(&self.parent)
                .map_err(|error| failed("receive state", error))?,
            received: Arc::clone(&self.received),
        }))
    }

    fn received(&self) -> Result<Vec<u64>, Error> {
        Ok(self.received.lock().keys().copied().collect())
    }

    fn discard(&self, number: u64) -> Result<(), Error> {
        self.received.lock().remove(&number);
        Ok(())
    }

    fn install(&self, number: u64, prepare: &mut Prepare<'_>) -> Result<(), Error> {
        let next = self.received.lock().remove(&number);
        let next = next.ok_or_else(|| failed("install state", "it was not received"))?;
        prepare(&*next.store.read_txn()?)?;
        *self.current.lock() = Arc::new(next);
        Ok(())
    }
}

/// A store whose files were removed while it was still empty.
#[derive(Debug)]
struct Unlinked {
    store: Lmdb,
    /// Dropped last, for systems that cannot remove an open file.
    _dir: ScratchDir,
}

impl Unlinked {
    fn create(parent: &Path) -> Result<Unlinked, crate::Error> {
        let dir = ScratchDir::new(parent)?;
        let store = Lmdb::open(&dir.path().join("db"), tool_backend_options())
            .map_err(crate::Error::storage)?;
        let _removed_later = std::fs::remove_dir_all(dir.path());
        Ok(Unlinked { store, _dir: dir })
    }
}

#[derive(Debug)]
struct IncomingStore {
    number: u64,
    target: Unlinked,
    pending: WriteBatch,
    pending_bytes: usize,
    received: ReceivedStores,
}

impl Incoming for IncomingStore {
    fn write(&mut self, batch: &WriteBatch) -> Result<(), Error> {
        let bytes = |op: &Op| match op {
            Op::Put { key, value, .. } | Op::Append { key, value, .. } => key.len() + value.len(),
            Op::Delete { key, .. } => key.len(),
        };
        self.pending.ops.extend_from_slice(&batch.ops);
        self.pending_bytes += batch.ops.iter().map(bytes).sum::<usize>();
        if self.pending_bytes < COMMIT_BYTES {
            return Ok(());
        }
        self.pending_bytes = 0;
        self.target.store.commit(&std::mem::take(&mut self.pending))
    }

    /// The rows are verified when a key space opens them.
    fn finish(self: Box<Self>) -> Result<(), Error> {
        self.target.store.commit(&self.pending)?;
        self.received.lock().insert(self.number, self.target);
        Ok(())
    }
}

fn failed(
    operation: &'static str,
    source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> Error {
    Error::Backend {
        operation,
        source: source.into(),
    }
}

#[cfg(all(test, unix))]
mod tests {
    use ferrod_mvcc::Bucket;

    use super::*;

    #[test]
    fn no_file_has_a_name_while_a_snapshot_is_received_and_used() {
        let parent = tempfile::tempdir().unwrap();
        let names = || std::fs::read_dir(parent.path()).unwrap().count();
        let put = |key: &str| WriteBatch {
            ops: vec![Op::Put {
                bucket: Bucket::Meta,
                key: key.into(),
                value: vec![7; COMMIT_BYTES / 2].into(),
            }],
        };
        let database = ScratchDatabase::create(parent.path()).unwrap();
        database
            .receive(7)
            .unwrap()
            .write(&put("given up"))
            .unwrap();
        let mut incoming = database.receive(7).unwrap();
        for key in ["first", "second", "last"] {
            incoming.write(&put(key)).unwrap();
        }
        assert_eq!(names(), 0);
        incoming.finish().unwrap();
        database.install(7, &mut |_| Ok(())).unwrap();
        database.commit(&put("applied")).unwrap();
        assert_eq!(database.read_txn().unwrap().count(Bucket::Meta).unwrap(), 4);
        assert_eq!(names(), 0);
    }
}
