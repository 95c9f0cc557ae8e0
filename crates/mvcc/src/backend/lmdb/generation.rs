//! One LMDB environment with the databases of one generation, and all operations on them.
//!
//! An environment is open at most once at a time, and the size of its map never changes. Read
//! transactions do not use thread-local slots, so a thread may have many of them, and they may move
//! between threads. The sync flags are LMDB's defaults: with anything less, a power cut may damage
//! the file beyond repair. The only exception is a received snapshot until it is complete, because
//! no start would use it.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use ferrod_env::files::{Anchor, OwnerOnly as _, reserve};
use heed::types::Bytes;
use heed::{Database, Env, EnvFlags, EnvOpenOptions, PutFlags, RoTxn, RwTxn, WithoutTls};

use super::super::{Bucket, Sizes, check_key};
use super::cleaner::Cleaner;
use super::directory::{self, DATA_FILE, at};
use super::file_system::name_full_disk;
use super::page_cache::Temperature;
use super::pages::Age;
use super::{LmdbOptions, format, pieces};
use crate::Error;

/// LMDB's meta pages, which belong to no database.
const META_PAGES: u64 = 2;
const MAP_BYTES_UNIT: u64 = 1 << 20;
/// How often the map may be halved to fit into the address space.
const MAP_HALVINGS: u32 = 2;
/// The name that LMDB gives its table of readers.
const LOCK_FILE: &str = "lock.mdb";

/// One open LMDB environment.
#[derive(Debug)]
pub(super) struct Generation {
    path: PathBuf,
    /// Another store may take the path, such as a restored one, and must stay untouched.
    anchor: Arc<Anchor>,
    /// `None` only while this is being dropped.
    env: Option<Env<WithoutTls>>,
    databases: [Database<Bytes, Bytes>; Bucket::ALL.len()],
    /// Set when another generation is in use. The directory is then removed once the last reader is
    /// gone.
    retired: OnceLock<Weak<Cleaner>>,
    /// The database of [`pieces`], from the first long row in format 3 on.
    blocks: OnceLock<Database<Bytes, Bytes>>,
    format: AtomicU32,
    /// `None` if the kernel reads ahead.
    temperature: Option<Temperature>,
}

/// When committed changes become durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Syncs {
    /// With each commit.
    EachCommit,
    /// Only with [`Generation::sync`].
    OnRequest,
}

impl Generation {
    /// Creates an empty environment in an existing directory. It is durable when this returns,
    /// unless syncs are on request.
    pub(super) fn create(path: &Path, options: &LmdbOptions, syncs: Syncs) -> Result<Self, Error> {
        match reserve_new_files(path, options.readers_max) {
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                return Err(at("create generation", path)(error));
            }
            // Not every file system supports this.
            Ok(()) | Err(_) => {}
        }
        let env = open_env(path, options, Age::Newest, syncs)?;
        let create = || {
            let mut txn = env.write_txn()?;
            let databases = in_order(|bucket| env.create_database(&mut txn, Some(bucket.name())))?;
            txn.commit()?;
            Ok(databases)
        };
        let refused = |error| at("create buckets", path)(name_full_disk(path, error));
        let databases = create().map_err(refused)?;
        Self::new(path, env, databases, None, options)
    }

    /// Opens an environment that [`Generation::create`] made, at one of its last two transactions.
    ///
    /// LMDB writes the next transaction over the newest one. So a caller that returns to the
    /// previous one must commit something before the file is opened in any other way.
    pub(super) fn open(path: &Path, options: &LmdbOptions, age: Age) -> Result<Self, Error> {
        let env = open_env(path, options, age, Syncs::EachCommit)?;
        env.clear_stale_readers()
            .map_err(at("clear stale readers", path))?;
        let open = || {
            let txn = env.read_txn()?;
            let databases = in_order(|bucket| {
                let database = env.open_database(&txn, Some(bucket.name()))?;
                database.ok_or(heed::Error::Mdb(heed::MdbError::NotFound))
            })?;
            let blocks = env.open_database(&txn, Some(pieces::DATABASE))?;
            // The database handles stay valid after the transaction only if it is committed.
            txn.commit()?;
            Ok((databases, blocks))
        };
        let (databases, blocks) = open().map_err(at::<heed::Error>("open buckets", path))?;
        Self::new(path, env, databases, blocks, options)
    }

    fn new(
        path: &Path,
        env: Env<WithoutTls>,
        databases: [Database<Bytes, Bytes>; Bucket::ALL.len()],
        blocks: Option<Database<Bytes, Bytes>>,
        options: &LmdbOptions,
    ) -> Result<Self, Error> {
        Ok(Self {
            path: path.to_owned(),
            anchor: Arc::new(Anchor::new(path).map_err(at("open generation", path))?),
            env: Some(env),
            databases,
            retired: OnceLock::new(),
            blocks: blocks.map(OnceLock::from).unwrap_or_default(),
            format: AtomicU32::new(format::read(path)?),
            temperature: (!options.read_ahead).then(Temperature::default),
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn anchor(&self) -> &Arc<Anchor> {
        &self.anchor
    }

    /// Returns an error if the path of this generation leads elsewhere by now.
    pub(super) fn check_in_place(&self) -> Result<(), Error> {
        let checked = self.anchor.check();
        checked.map_err(|error| Error::backend("find generation", error))
    }

    pub(super) fn format(&self) -> u32 {
        self.format.load(Ordering::Acquire)
    }

    /// Raises the format, durably, if it is lower. Only one thread may do this at a time.
    pub(super) fn raise_format(&self, format: u32) -> Result<(), Error> {
        if self.format() < format {
            self.check_in_place()?;
            format::write(&self.path, format).map_err(at("raise format", &self.path))?;
            self.format.store(format, Ordering::Release);
        }
        Ok(())
    }

    pub(super) fn blocks(&self) -> Option<Database<Bytes, Bytes>> {
        self.blocks.get().copied()
    }

    /// Creates the database of pieces. This takes a commit of its own, because a reader that begins
    /// during that commit may see its rows, but cannot use the new handle.
    pub(super) fn create_blocks(&self) -> Result<(), Error> {
        assert!(self.format() >= format::PACKED, "the format rises first");
        let mut txn = self.write()?;
        let blocks = self.env().create_database(&mut txn, Some(pieces::DATABASE));
        let blocks = blocks.map_err(at("create buckets", &self.path))?;
        self.commit(txn)?;
        self.blocks.get_or_init(|| blocks);
        Ok(())
    }

    pub(super) fn is_cold(&self) -> bool {
        self.temperature.as_ref().is_some_and(Temperature::is_cold)
    }

    /// Counts a row that this thread is about to read, and returns whether reads are cold.
    pub(super) fn count_row(&self) -> bool {
        self.temperature.iter().for_each(Temperature::count_row);
        self.is_cold()
    }

    fn env(&self) -> &Env<WithoutTls> {
        self.env
            .as_ref()
            .expect("the environment is there until the generation is dropped")
    }

    pub(super) fn database(&self, bucket: Bucket) -> Database<Bytes, Bytes> {
        self.databases[bucket as usize]
    }

    /// Begins a read transaction on the latest state.
    pub(super) fn read(&self) -> Result<RoTxn<'static, WithoutTls>, Error> {
        self.env()
            .clone()
            .static_read_txn()
            .map_err(at("begin read transaction", &self.path))
    }

    /// Begins the write transaction. There is only one at a time, so a second call waits.
    pub(super) fn write(&self) -> Result<RwTxn<'_>, Error> {
        self.env()
            .write_txn()
            .map_err(at("begin write transaction", &self.path))
    }

    /// Removes a row, if it exists.
    pub(super) fn delete(
        &self,
        txn: &mut RwTxn<'_>,
        bucket: Bucket,
        key: &[u8],
    ) -> Result<(), Error> {
        check_key(key)?;
        let deleted = self.database(bucket).delete(txn, key);
        deleted.map(drop).map_err(at("delete row", &self.path))
    }

    pub(super) fn page_bytes(&self) -> usize {
        self.env().stat().page_size as usize
    }

    /// Writes a row that already has its checksum.
    pub(super) fn put(
        &self,
        txn: &mut RwTxn<'_>,
        bucket: Bucket,
        key: &[u8],
        sealed: &[u8],
        flags: PutFlags,
    ) -> Result<(), Error> {
        check_key(key)?;
        match self
            .database(bucket)
            .put_with_flags(txn, flags, key, sealed)
        {
            Err(heed::Error::Mdb(heed::MdbError::KeyExist)) => Err(at("append row", &self.path)(
                "key is not above the last key",
            )),
            result => result.map_err(at("put row", &self.path)),
        }
    }

    /// Makes the transaction's changes durable, and returns the size of the file.
    pub(super) fn commit(&self, txn: RwTxn<'_>) -> Result<Sizes, Error> {
        let used_bytes = self.used_bytes(&txn)?;
        let refused = |error| at("commit batch", &self.path)(name_full_disk(&self.path, error));
        fail::fail_point!("beforeCommit");
        txn.commit().map_err(refused)?;
        fail::fail_point!("afterCommit");
        Ok(Sizes {
            used_bytes,
            ..self.sizes_without_used()
        })
    }

    /// Commits without a change, so that the previous transaction has the same state as the newest.
    pub(super) fn commit_unchanged(&self) -> Result<(), Error> {
        let mut txn = self.write()?;
        let (bucket, key) = (Bucket::Meta, b"unchanged");
        // LMDB does not write a transaction without a change.
        self.put(&mut txn, bucket, key, &[], PutFlags::empty())?;
        self.delete(&mut txn, bucket, key)?;
        self.commit(txn).map(drop)
    }

    /// Allocates disk blocks after the file's last page, so that commits find space there when the
    /// disk is full. Blocks that the file already has stay.
    ///
    /// # Errors
    /// If there is not enough space, or the file system cannot do it.
    pub(super) fn reserve(&self, allocated_bytes: u64, bytes: u64) -> io::Result<()> {
        // LMDB's locks are on another file, so nothing is lost when this handle is closed.
        let file = OpenOptions::new()
            .write(true)
            .open(self.path.join(DATA_FILE))?;
        reserve(&file, allocated_bytes, bytes)
    }

    /// Records that a commit has failed: see [`directory::mark_unsynced`].
    pub(super) fn mark_unsynced(&self) {
        directory::mark_unsynced(&self.path);
    }

    /// Makes all previous commits durable. Other threads may commit meanwhile.
    pub(super) fn sync(&self) -> Result<(), Error> {
        let synced = self.env().force_sync();
        synced.map_err(|error| at("sync", &self.path)(name_full_disk(&self.path, error)))
    }

    /// Returns the space that the file takes since the last commit.
    pub(super) fn sizes(&self) -> Result<Sizes, Error> {
        let txn = self.read()?;
        let used_bytes = self.used_bytes(&txn)?;
        Ok(Sizes {
            used_bytes,
            ..self.sizes_without_used()
        })
    }

    /// Counts the file up to the last page that was ever used, because it is sparse after that.
    fn sizes_without_used(&self) -> Sizes {
        let pages = self.env().info().last_page_number as u64 + 1;
        let page_bytes = u64::from(self.env().stat().page_size);
        Sizes {
            allocated_bytes: pages * page_bytes,
            used_bytes: 0,
        }
    }

    /// Returns the pages of all databases, from counters that LMDB keeps in their root records.
    fn used_bytes(&self, txn: &RoTxn<'_>) -> Result<u64, Error> {
        let main = self.env().stat();
        let main_pages = main.branch_pages + main.leaf_pages + main.overflow_pages;
        let mut pages = META_PAGES + main_pages as u64;
        for database in self.databases.into_iter().chain(self.blocks()) {
            let stat = database.stat(txn).map_err(at("count pages", &self.path))?;
            pages += (stat.branch_pages + stat.leaf_pages + stat.overflow_pages) as u64;
        }
        Ok(pages * u64::from(main.page_size))
    }

    /// Returns the number of rows in each bucket, from the same counters.
    pub(super) fn row_counts(&self) -> Result<[u64; Bucket::ALL.len()], Error> {
        let txn = self.read()?;
        let mut counts = [0; Bucket::ALL.len()];
        for bucket in Bucket::ALL {
            counts[bucket as usize] = self
                .database(bucket)
                .len(&txn)
                .map_err(at("count rows", &self.path))?;
        }
        Ok(counts)
    }

    /// Removes the directory when its last reader is gone.
    pub(super) fn retire(&self, cleaner: Weak<Cleaner>) {
        // A generation is retired only once, so there is no earlier value.
        let _ = self.retired.set(cleaner);
    }

    /// Closes the environment for good. There must be no transaction left.
    pub(super) fn close(self) -> Result<(), Error> {
        let path = self.env().path().to_owned();
        drop(self);
        if heed::env_closing_event(&path).is_some() {
            return Err(at("close generation", &path)("a transaction is still open"));
        }
        Ok(())
    }
}

impl Drop for Generation {
    fn drop(&mut self) {
        let env = self.env.take();
        // If the store itself was dropped, its next start removes the directory.
        if let Some(cleaner) = self.retired.get().and_then(Weak::upgrade)
            && !self.anchor.is_displaced()
        {
            cleaner.remove(env, std::mem::take(&mut self.path));
        }
    }
}

/// Calls `get` for each bucket, and returns the databases so that `bucket as usize` is their place.
fn in_order(
    mut get: impl FnMut(Bucket) -> heed::Result<Database<Bytes, Bytes>>,
) -> heed::Result<[Database<Bytes, Bytes>; Bucket::ALL.len()]> {
    let mut databases = [None; Bucket::ALL.len()];
    for bucket in Bucket::ALL {
        databases[bucket as usize] = Some(get(bucket)?);
    }
    Ok(databases.map(|database| database.expect("every bucket is in ALL, once")))
}

/// Allocates the first disk blocks of a new environment. If the disk is full, this error says so,
/// while LMDB's would not.
fn reserve_new_files(path: &Path, readers_max: u32) -> io::Result<()> {
    /// More than the first commit writes.
    const DATA_BYTES: u64 = 64 << 10;
    reserve_lock_file(path, readers_max)?;
    reserve(&create_file(&path.join(DATA_FILE))?, 0, DATA_BYTES)
}

/// Allocates the disk blocks of LMDB's table of readers. It is a sparse file that LMDB maps into
/// memory, so on a full disk the first use of a missing block would end the process by a signal.
fn reserve_lock_file(path: &Path, readers_max: u32) -> io::Result<()> {
    const READER_BYTES: u64 = 64;
    /// The part of the file before the first reader.
    const HEAD_BYTES: u64 = 4096;
    let bytes = HEAD_BYTES + u64::from(readers_max) * READER_BYTES;
    reserve(&create_file(&path.join(LOCK_FILE))?, 0, bytes)
}

/// Opens a file for writing, and creates it if it does not exist.
fn create_file(path: &Path) -> io::Result<File> {
    let mut open = OpenOptions::new();
    open.create(true).truncate(false).write(true).owner_only();
    open.open(path)
}

#[expect(
    unsafe_code,
    reason = "a map of a file is sound only while no other process changes the file"
)]
fn open_env(
    path: &Path,
    options: &LmdbOptions,
    age: Age,
    syncs: Syncs,
) -> Result<Env<WithoutTls>, Error> {
    let map_bytes = options.map_bytes.next_multiple_of(MAP_BYTES_UNIT);
    let map_bytes = usize::try_from(map_bytes).map_err(at("reserve map", path))?;
    let mut env_options = EnvOpenOptions::new().read_txn_without_tls();
    env_options
        .max_readers(options.readers_max)
        .max_dbs(Bucket::ALL.len() as u32 + 1);
    let mut flags = EnvFlags::empty();
    flags.set(EnvFlags::NO_READ_AHEAD, !options.read_ahead);
    flags.set(EnvFlags::PREV_SNAPSHOT, age == Age::Previous);
    flags.set(EnvFlags::NO_SYNC, syncs == Syncs::OnRequest);
    // An existing file usually has its blocks. If some are missing and this fails, LMDB reports the
    // reason, or works without them.
    let _reserved = reserve_lock_file(path, options.readers_max);
    // SAFETY: one flag only advises the kernel, and another chooses between two durable states of
    // the file. Syncs are omitted only for files that are removed if their last sync did not
    // finish. No flag that disables locks is ever set.
    unsafe { env_options.flags(flags) };
    let mut halvings = 0;
    loop {
        env_options.map_size(map_bytes >> halvings);
        // SAFETY: the directory is the store's own, and the process that opens a store holds the
        // lock of its data directory, so no other process maps the file; in this process heed
        // refuses to open it twice, and this crate never opens, writes, renames or truncates the
        // file of an open environment. Directories are removed only after their environment is
        // closed.
        match unsafe { env_options.open(path) } {
            Err(heed::Error::Io(error))
                if error.kind() == io::ErrorKind::OutOfMemory && halvings < MAP_HALVINGS =>
            {
                halvings += 1;
            }
            opened => return opened.map_err(at("open generation", path)),
        }
    }
}
