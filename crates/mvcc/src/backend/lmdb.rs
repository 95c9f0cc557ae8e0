//! The backend on disk: LMDB by heed.
//!
//! A store is a directory of generations ([`directory`]), of which one is in use: an LMDB
//! environment ([`generation`]) whose rows carry checksums ([`row`]), and are cut into [`pieces`] if
//! they are long. A commit is one LMDB
//! transaction with LMDB's own sync. A defragmentation ([`defrag`]) copies the rows into the next
//! generation in short read transactions, and switches to it between two commits. A received
//! snapshot ([`receive`]) replaces the state in use in the same way.
//!
//! The process that opens a store must hold a lock on its data directory, because LMDB itself would
//! let a second process open it.

mod at_path;
mod cleaner;
mod damage;
mod defrag;
mod directory;
mod file_system;
mod format;
mod generation;
mod options;
mod page_cache;
mod pages;
mod pieces;
mod progress;
mod prune;
mod read_txn;
mod receive;
mod recover;
mod room;
mod row;
mod salvage;
mod side_files;
mod verify;
mod walk;
mod write_txn;

#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock};

use self::cleaner::Cleaner;
use self::directory::{GenerationDirectory, GenerationNumber};
use self::generation::{Generation, Syncs};
use self::pages::Age;
use self::progress::DefragCounters;
use self::read_txn::LmdbReadTxn;
use self::receive::Reception;
use self::room::FreePages;
use self::side_files::SideFolder;
use self::write_txn::Appends;
use super::{Backend, Incoming, Prepare, ReadTxn, RolledBack, Room, SideFiles, Sizes, WriteBatch};
use crate::Error;

pub use self::options::LmdbOptions;
pub use self::pages::Checked;
pub use self::pieces::check_pieces;
pub use self::progress::DefragProgress;
pub use self::recover::{CheckDepth, RecoveredState};

/// A [`Backend`] in LMDB files.
#[derive(Debug)]
pub struct Lmdb {
    directory: GenerationDirectory,
    options: LmdbOptions,
    /// Replaced only while `writer` is locked.
    current: RwLock<Arc<Generation>>,
    writer: Mutex<Writer>,
    /// The number of the generation in use. Locked by a running defragmentation, so that there is
    /// only one.
    number: Mutex<GenerationNumber>,
    /// Whether generations may be raised to format 3.
    may_pack: AtomicBool,
    sizes: CachedSizes,
    free_pages: Mutex<FreePages>,
    progress: DefragCounters,
    reception: Reception,
    cleaner: Arc<Cleaner>,
    on_generation: std::sync::OnceLock<fn(&Path)>,
}

/// State that only commits use.
#[derive(Debug, Default)]
struct Writer {
    /// Set by the first failed commit that was not rolled back, for good.
    poisoned: bool,
    /// The batches that were committed since the running defragmentation last took them; `None` if
    /// none is running.
    recorded: Option<Vec<WriteBatch>>,
}

/// Sizes after the last commit. They are read at each put, so a transaction for them would cost too
/// much.
#[derive(Debug, Default)]
struct CachedSizes {
    allocated_bytes: AtomicU64,
    used_bytes: AtomicU64,
}

impl Lmdb {
    /// Opens the store in `directory`, and creates it if nothing is there.
    ///
    /// The files of an interrupted defragmentation or snapshot are deleted; a snapshot that was
    /// received completely stays. No row is read: see [`Lmdb::recover`] and [`Lmdb::verify`].
    ///
    /// # Errors
    /// [`Error::Backend`], naming the path: if the directory cannot be read or written; if the
    /// store has an unknown version or is already open in this process; if one of its files is
    /// missing, truncated or no LMDB file; or if the directory is on another machine. Nothing is
    /// changed then.
    pub fn open(directory: &Path, options: LmdbOptions) -> Result<Self, Error> {
        let (directory, number) = Self::find_or_create(directory, &options)?;
        directory.check(number)?;
        let generation = Generation::open(&directory.path(number), &options, Age::Newest)?;
        Self::with_generation(directory, number, generation, options)
    }

    /// Returns whether `directory` contains a store, which is a complete generation. An interrupted
    /// [`Lmdb::open`] leaves an incomplete one.
    ///
    /// # Errors
    /// [`Error::Backend`] if the directory cannot be read.
    pub fn exists(directory: &Path) -> Result<bool, Error> {
        Ok(GenerationDirectory::find(directory)?.is_some())
    }

    /// The data file of the generation in use.
    #[doc(hidden)]
    pub fn data_file(directory: &Path) -> Result<Option<std::path::PathBuf>, Error> {
        Ok(GenerationDirectory::find(directory)?
            .map(|(directory, number)| directory.data_file(number)))
    }

    /// The observer gets the directory whenever another data file comes into use, before the old one shrinks.
    #[doc(hidden)]
    pub fn on_generation(&self, observer: fn(&Path)) {
        self.on_generation.get_or_init(|| observer);
    }

    /// Whether a file begins as such a data file does.
    #[doc(hidden)]
    #[must_use]
    pub fn is_data_file(path: &Path) -> bool {
        pages::has_magic(path)
    }

    /// Makes a store in a new `directory` from a copy of a data file.
    #[doc(hidden)]
    pub fn create_from(file: &Path, directory: &Path) -> Result<(), Error> {
        GenerationDirectory::open(directory)?.adopt(file)
    }

    /// Returns whether a generation in `directory` has the format of a newer version. Only reads.
    #[must_use]
    pub fn has_newer_format(directory: &Path) -> bool {
        let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
        { entries }.any(|entry| format::is_newer(&entry.path()))
    }

    /// Returns the name of the file system of an existing directory, if a store there needs
    /// [`LmdbOptions::remote_allowed`].
    ///
    /// # Errors
    /// [`Error::Backend`] if the directory cannot be examined.
    pub fn remote_file_system(directory: &Path) -> Result<Option<&'static str>, Error> {
        file_system::remote(directory)
    }

    fn find_or_create(
        path: &Path,
        options: &LmdbOptions,
    ) -> Result<(GenerationDirectory, GenerationNumber), Error> {
        let directory = GenerationDirectory::open(path)?;
        if !options.remote_allowed {
            file_system::check_is_local(path)?;
        }
        let number = match directory.latest()? {
            Some(number) => number,
            None => create_first(&directory, options)?,
        };
        directory.check_format(number)?;
        directory.drop_unsynced_cache(number)?;
        Ok((directory, number))
    }

    fn with_generation(
        directory: GenerationDirectory,
        number: GenerationNumber,
        generation: Generation,
        options: LmdbOptions,
    ) -> Result<Self, Error> {
        directory.remove_leftovers(number)?;
        let sizes = CachedSizes::default();
        sizes.set(generation.sizes()?);
        Ok(Self {
            directory,
            options,
            may_pack: AtomicBool::new(generation.format() >= format::PACKED),
            current: RwLock::new(Arc::new(generation)),
            writer: Mutex::default(),
            number: Mutex::new(number),
            sizes,
            free_pages: Mutex::default(),
            progress: DefragCounters::default(),
            reception: Reception::default(),
            cleaner: Arc::default(),
            on_generation: std::sync::OnceLock::new(),
        })
    }

    /// Returns whether an error means that the file is damaged, and not that a system call failed
    /// for another reason.
    pub fn is_damage(error: &Error) -> bool {
        let source = match error {
            Error::Corrupt { .. } => return true,
            Error::Backend { source, .. } => &**source,
            Error::Poisoned | Error::Compacted | Error::Future | Error::Interrupted => {
                return false;
            }
        };
        std::iter::successors(Some(source as &(dyn std::error::Error + 'static)), |link| {
            link.source()
        })
        .any(damage::is_damage)
    }

    /// Returns the progress of the running defragmentation, or of the last one.
    pub fn defrag_progress(&self) -> DefragProgress {
        self.progress.get()
    }

    /// Reserves disk space for the next commits while there is enough.
    fn keep_reserve(&self, generation: &Generation, sizes: Sizes) -> Result<(), Error> {
        if let Some(bytes) = file_system::reserve_bytes(self.directory.volume())? {
            // If the reservation fails, the next commits need space that is free by then.
            let _reserved = generation.reserve(sizes.allocated_bytes, bytes);
        }
        Ok(())
    }

    fn current(&self) -> Arc<Generation> {
        Arc::clone(&self.current.read())
    }
}

/// Creates an empty store in the same way as a defragmentation creates a full one, so that a crash
/// leaves either a complete store or none.
fn create_first(
    directory: &GenerationDirectory,
    options: &LmdbOptions,
) -> Result<GenerationNumber, Error> {
    let number = GenerationNumber::FIRST;
    let path = directory.create_temporary(number)?;
    Generation::create(&path, options, Syncs::EachCommit)?.close()?;
    directory.sync_temporary(number)?;
    directory.install(number)?;
    Ok(number)
}

impl Backend for Lmdb {
    fn commit(&self, batch: &WriteBatch) -> Result<(), Error> {
        let mut writer = self.writer.lock();
        let generation = self.current();
        let sizes = writer.commit(&generation, batch, self.may_pack())?;
        self.free_pages.lock().note(batch, self.sizes.get(), sizes);
        self.sizes.set(sizes);
        drop(writer);
        self.keep_reserve(&generation, sizes)
    }

    fn read_txn(&self) -> Result<Box<dyn ReadTxn>, Error> {
        Ok(Box::new(LmdbReadTxn::new(self.current())?))
    }

    /// Costs two loads. During a commit or a switch to another generation, one value may be old and
    /// the other new.
    fn sizes(&self) -> Result<Sizes, Error> {
        Ok(self.sizes.get())
    }

    /// Each read transaction holds a reference to its generation, and the store holds one more.
    fn open_read_txns(&self) -> usize {
        Arc::strong_count(&self.current.read()) - 1
    }

    fn room(&self, bytes: u64) -> Result<Room, Error> {
        room::room(self, bytes)
    }

    fn spare_bytes(&self) -> Result<u64, Error> {
        room::spare_bytes(self)
    }

    fn defragment(&self) -> Result<(), Error> {
        self.current().check_in_place()?;
        defrag::run(self)
    }

    fn receive(&self, number: u64) -> Result<Box<dyn Incoming>, Error> {
        self.current().check_in_place()?;
        receive::begin(self, number)
    }

    fn received(&self) -> Result<Vec<u64>, Error> {
        self.directory.received()
    }

    fn discard(&self, number: u64) -> Result<(), Error> {
        self.directory.discard_received(number)
    }

    fn install(&self, number: u64, prepare: &mut Prepare<'_>) -> Result<(), Error> {
        self.current().check_in_place()?;
        receive::install(self, number, prepare)
    }

    fn allow_compressed(&self) -> Result<(), Error> {
        // A defragmentation copies the format under this lock.
        let _writer = self.writer.lock();
        self.current()
            .raise_format(format::for_compressed(self.may_pack()))
    }

    fn may_have_compressed(&self) -> bool {
        self.current.read().format() >= format::COMPRESSED
    }

    fn allow_packed(&self) {
        self.may_pack.store(true, Ordering::Release);
    }

    fn may_pack(&self) -> bool {
        self.may_pack.load(Ordering::Acquire)
    }

    fn is_cold(&self) -> bool {
        self.current.read().is_cold()
    }

    fn side_files(&self) -> Option<Arc<dyn SideFiles>> {
        Some(Arc::new(SideFolder::of(&self.current())))
    }
}

impl Writer {
    fn commit(
        &mut self,
        generation: &Generation,
        batch: &WriteBatch,
        may_pack: bool,
    ) -> Result<Sizes, Error> {
        if self.poisoned {
            return Err(Error::Poisoned);
        }
        let result = match write_txn::commit(generation, &batch.ops, Appends::Strict, may_pack) {
            Err(error) if room::is_rolled_back(generation, &error) => {
                return Err(Error::backend("write to a full disk", RolledBack(error)));
            }
            result => result,
        };
        if result.is_err() {
            self.poisoned = true;
            generation.mark_unsynced();
        }
        if let (Ok(_), Some(recorded)) = (&result, &mut self.recorded) {
            recorded.push(batch.clone());
        }
        result
    }
}

impl CachedSizes {
    fn get(&self) -> Sizes {
        Sizes {
            allocated_bytes: self.allocated_bytes.load(Ordering::Relaxed),
            used_bytes: self.used_bytes.load(Ordering::Relaxed),
        }
    }

    fn set(&self, sizes: Sizes) {
        self.allocated_bytes
            .store(sizes.allocated_bytes, Ordering::Relaxed);
        self.used_bytes.store(sizes.used_bytes, Ordering::Relaxed);
    }
}
