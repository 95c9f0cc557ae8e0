//! Receives a snapshot into a store beside the one in use, and installs it.
//!
//! Rows arrive in batches and are appended to an LMDB environment of their own, so the store in use
//! is not affected. A restart ignores this environment until it has its final name. So it can be
//! synced by another thread while more rows are written. The snapshot is complete when every row
//! was read back, and the file and its name are durable. To install it, its directory is renamed,
//! which decides what a restart will use, and then a pointer is replaced, from which moment on
//! readers see it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use super::directory::GenerationDirectory;
use super::generation::{Generation, Syncs};
use super::pages::Age;
use super::read_txn::LmdbReadTxn;
use super::verify::verify;
use super::walk::WalkPosition;
use super::write_txn::{self, Appends};
use super::{Lmdb, Writer, format};
use crate::Error;
use crate::backend::{Backend as _, Bucket, Incoming, Prepare, WriteBatch};

/// Number of batches that may wait for the next sync. More would fill the page cache, and writes of
/// the store in use would wait for them.
const UNSYNCED_MAX: usize = 16;

/// The snapshot that is being received or installed.
#[derive(Debug, Default)]
pub(super) struct Reception {
    /// Set while a snapshot is being received.
    receiving: Arc<AtomicBool>,
    /// Installs that wait until a defragmentation has cancelled itself.
    installs: AtomicUsize,
}

impl Reception {
    /// Cancels a defragmentation when an install waits for it, because the install replaces
    /// everything anyway.
    pub(super) fn give_way(&self) -> Result<(), Error> {
        if self.installs.load(Ordering::Relaxed) > 0 {
            return Err(Error::backend(
                "defragment",
                "a received state is being installed",
            ));
        }
        Ok(())
    }

    fn begin(&self) -> Result<Slot, Error> {
        if self.receiving.swap(true, Ordering::AcqRel) {
            return Err(Error::backend("receive state", "another is being received"));
        }
        Ok(Slot(Arc::clone(&self.receiving)))
    }
}

/// The right to receive a snapshot. Returned when dropped.
#[derive(Debug)]
struct Slot(Arc<AtomicBool>);

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

/// A snapshot that is being received.
#[derive(Debug)]
struct Receiving {
    directory: GenerationDirectory,
    number: u64,
    /// `None` once it is closed.
    target: Option<Arc<Generation>>,
    syncer: Syncer,
    may_pack: bool,
    verifies_keys: bool,
    _slot: Slot,
}

pub(super) fn begin(lmdb: &Lmdb, number: u64) -> Result<Box<dyn Incoming>, Error> {
    let slot = lmdb.reception.begin()?;
    let directory = lmdb.directory.clone();
    let path = directory.create_receiving(number)?;
    let target = Arc::new(Generation::create(&path, &lmdb.options, Syncs::OnRequest)?);
    Ok(Box::new(Receiving {
        directory,
        number,
        syncer: Syncer::start(Arc::clone(&target))?,
        target: Some(target),
        may_pack: lmdb.may_pack(),
        verifies_keys: lmdb.options.verifies_received_keys,
        _slot: slot,
    }))
}

impl Incoming for Receiving {
    fn write(&mut self, batch: &WriteBatch) -> Result<(), Error> {
        let Some(target) = &self.target else {
            return Err(Error::Poisoned);
        };
        write_txn::commit(target, &batch.ops, Appends::Strict, self.may_pack)?;
        self.syncer.written()
    }

    fn allow_compressed(&mut self) -> Result<(), Error> {
        self.target
            .as_ref()
            .ok_or(Error::Poisoned)?
            .raise_format(format::for_compressed(self.may_pack))
    }

    fn allow_packed(&mut self) {
        self.may_pack = true;
    }

    fn finish(mut self: Box<Self>) -> Result<(), Error> {
        let target = self.target.take().ok_or(Error::Poisoned)?;
        // A restart may return to the previous transaction, which must be complete too.
        target.commit_unchanged()?;
        // The last sync runs while the rows are read back.
        self.syncer.written()?;
        let mut unverified = WalkPosition::default();
        if !self.verifies_keys {
            unverified.skip(Bucket::Key);
        }
        verify(&target, unverified)?;
        self.syncer.stop()?;
        target.sync()?;
        let target = Arc::into_inner(target).expect("the read_txns of the verification are gone");
        // heed identifies an environment by its path, so it must be closed before its directory is
        // renamed.
        target.close()?;
        self.directory.complete_received(self.number)
    }
}

/// Syncs a snapshot while rows are being written, so that the last sync is short. A sync covers all
/// batches before it.
#[derive(Debug)]
struct Syncer {
    /// `None` once the thread is asked to stop.
    requests: Option<SyncSender<()>>,
    thread: Option<JoinHandle<Result<(), Error>>>,
}

impl Syncer {
    fn start(target: Arc<Generation>) -> Result<Syncer, Error> {
        let (requests, asked) = sync_channel(UNSYNCED_MAX);
        let work = move || {
            asked.iter().try_for_each(|()| {
                // These batches are committed too.
                asked.try_iter().for_each(drop);
                target.sync()
            })
        };
        let thread = std::thread::Builder::new()
            .name("snapshot-sync".to_owned())
            .spawn(work)
            .map_err(|error| Error::backend("start a thread", error))?;
        Ok(Syncer {
            requests: Some(requests),
            thread: Some(thread),
        })
    }

    /// Requests another sync, because rows were written.
    fn written(&mut self) -> Result<(), Error> {
        let asked = self.requests.as_ref().map(|requests| requests.send(()));
        match asked {
            Some(Ok(())) => Ok(()),
            // The thread has ended early because of an error, which it returns.
            Some(Err(_)) | None => self.stop().and(Err(Error::Poisoned)),
        }
    }

    /// Waits for the requested syncs.
    fn stop(&mut self) -> Result<(), Error> {
        self.requests = None;
        match self.thread.take().map(JoinHandle::join) {
            Some(Ok(synced)) => synced,
            Some(Err(_)) => Err(Error::backend("sync", "the thread has panicked")),
            None => Ok(()),
        }
    }
}

impl Drop for Receiving {
    fn drop(&mut self) {
        self.target = None;
        // The thread must end before the directory is removed. Its errors do not matter, because
        // the snapshot is discarded.
        let _ = self.syncer.stop();
        // A complete snapshot has another name by now. If files cannot be removed, the next start
        // removes them.
        let _ = self.directory.remove_receiving(self.number);
    }
}

/// Replaces the state in use by a received snapshot.
pub(super) fn install(lmdb: &Lmdb, received: u64, prepare: &mut Prepare<'_>) -> Result<(), Error> {
    lmdb.reception.installs.fetch_add(1, Ordering::Relaxed);
    let mut number = lmdb.number.lock();
    lmdb.reception.installs.fetch_sub(1, Ordering::Relaxed);
    let next = number.next();
    let mut writer = lmdb.writer.lock();
    if writer.poisoned {
        return Err(Error::Poisoned);
    }
    lmdb.directory.check_received(received)?;
    // From here on a restart may find the new state. So if there is an error, the old one must not
    // accept another commit.
    writer.poisoned = true;
    fail::fail_point!("snapshotBeforeRename");
    lmdb.directory.install_received(received, next)?;
    fail::fail_point!("snapshotAfterRename");
    let path = lmdb.directory.path(next);
    let generation = Arc::new(Generation::open(&path, &lmdb.options, Age::Newest)?);
    let sizes = generation.sizes()?;
    prepare(&LmdbReadTxn::new(Arc::clone(&generation))?)?;
    fail::fail_point!("snapshotBeforePublish");
    lmdb.put_in_use(generation, sizes);
    *number = next;
    *writer = Writer::default();
    Ok(())
}
