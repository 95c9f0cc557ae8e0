//! Copies etcd's database into a new store.

use std::fs::DirBuilder;
use std::path::Path;
use std::sync::Arc;

use ferrod_datadir::layout;
use ferrod_env::files::OwnerOnly as _;
use ferrod_logging::error_chain;
use ferrod_mvcc::EntryId;
use ferrod_mvcc::backend::{Backend, Lmdb, LmdbOptions};
use ferrod_snapshot::{EtcdDatabase, Imported};
use ferrod_store::Store;

use crate::error::Error;

/// Is told how many bytes of a database are copied, and how many it has.
pub type CopyProgress<'p> = &'p mut dyn FnMut(u64, u64);

/// Opens a database file of etcd, and locks it.
///
/// # Errors
/// [`Error::DatabaseInUse`], or why the file cannot be read.
pub fn open_database(path: &Path) -> Result<EtcdDatabase, Error> {
    EtcdDatabase::open(path).map_err(|error| match error {
        ferrod_snapshot::Error::Database(error) => Error::unreadable(path, error),
        error => Error::Damaged(format!("{}: {}", path.display(), error_chain(&error))),
    })
}

/// Copies the database into a new store in `member_dir`, and opens that as the server will, which
/// checks every row. After an error the caller must delete the store.
///
/// `applied` is the last log entry whose effect the store has.
pub(crate) fn import(
    database: &mut EtcdDatabase,
    member_dir: &Path,
    applied: EntryId,
    bump: u64,
    progress: CopyProgress<'_>,
) -> Result<Imported, Error> {
    let size = database.size();
    let options = LmdbOptions {
        // Opening the store reads them all, and once is enough.
        verifies_received_keys: false,
        // That is decided by the server.
        remote_allowed: true,
        ..LmdbOptions::for_quota(size)
    };
    let backend = Lmdb::open(&layout::backend_dir(member_dir), options).map_err(Error::storage)?;
    let backend: Arc<dyn Backend> = Arc::new(backend);
    let imported = database.import(&*backend, applied, bump, &mut |bytes| progress(bytes, size));
    let imported = imported.map_err(Error::storage)?;
    let opened = Store::open(backend, ferrod_mvcc::KeySpaceOptions::default());
    opened.map(drop).map_err(Error::storage)?;
    Ok(imported)
}

/// Creates the directory of a log that only its owner may read, as the server does.
pub(crate) fn create_wal_dir(dir: &Path) -> Result<(), Error> {
    let created = DirBuilder::new().recursive(true).owner_only().create(dir);
    created.map_err(|error| Error::file("mkdir", dir, error))
}
