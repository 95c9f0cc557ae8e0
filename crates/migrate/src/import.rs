//! Copies etcd's database into a new store.

use std::fs::DirBuilder;
use std::path::Path;
use std::sync::Arc;

use ferrod_datadir::layout;
use ferrod_env::files::OwnerOnly as _;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::{Backend, Lmdb, LmdbOptions};
use ferrod_mvcc::{Bucket, CheckpointSpacing, EntryId};
use ferrod_proto::etcdserverpb::{AlarmMember, AlarmType};
use ferrod_snapshot::{EtcdDatabase, ExactImportError, Imported};
use ferrod_store::Store;
use prost::Message as _;

use crate::error::Error;

/// Is told how many bytes of a database are copied, and how many it has.
pub type CopyProgress<'p> = &'p mut dyn FnMut(u64, u64);

/// Opens a database file of etcd, and locks it.
///
/// # Errors
/// [`Error::DatabaseInUse`], or why the file cannot be read.
pub fn open_database(path: &Path) -> Result<EtcdDatabase, Error> {
    crate::error::refuse_placeholder(path)?;
    EtcdDatabase::open(path).map_err(|error| match error {
        ferrod_snapshot::Error::Database(error) => Error::unreadable(path, error),
        error => Error::Damaged(format!("{}: {}", path.display(), error_chain(&error))),
    })
}

/// Copies the database into a new store in `member_dir`, and opens that as the server will, which
/// checks every row. After an error the caller must delete the store.
///
/// `applied` is the last log entry whose effect the store has. Also returns the raised alarms.
pub(crate) fn import(
    database: &mut EtcdDatabase,
    member_dir: &Path,
    applied: EntryId,
    bump: u64,
    progress: CopyProgress<'_>,
) -> Result<(Imported, Vec<AlarmType>), Error> {
    let size = database.size();
    let copy = |backend: &dyn Backend| {
        let copied = database.import(backend, applied, bump, &mut |bytes| progress(bytes, size));
        Ok((copied.map_err(Error::storage)?, raised_alarms(backend)?))
    };
    Ok(copy_into(member_dir, size, copy)?.0)
}

/// The types of the alarms that are raised in a database.
///
/// # Errors
/// [`Error::Storage`].
pub fn raised_alarms(database: &dyn Backend) -> Result<Vec<AlarmType>, Error> {
    let txn = database.read_txn().map_err(Error::storage)?;
    let mut alarms = Vec::new();
    for row in txn.rows_from(Bucket::Alarm, &[]).map_err(Error::storage)? {
        let (key, _) = row.map_err(Error::storage)?;
        alarms.push(AlarmMember::decode(key).map_err(Error::storage)?.alarm());
    }
    alarms.sort_unstable();
    alarms.dedup();
    Ok(alarms)
}

/// As [`import`] for a member of a cluster that goes on, whose state must stay exactly as it is.
/// Returns the bytes that count for the quota.
pub(crate) fn import_exactly(
    database: &mut EtcdDatabase,
    member_dir: &Path,
    applied: EntryId,
    progress: CopyProgress<'_>,
) -> Result<u64, Error> {
    let size = database.size();
    let copy = |backend: &dyn Backend| {
        let copied = database.import_exactly(backend, applied, &mut |bytes| progress(bytes, size));
        copied.map_err(|error| match error {
            ExactImportError::Orphaned(keys) => Error::NeedsEtcd(keys.to_string()),
            error => Error::storage(error),
        })?;
        let installed = backend.install(applied.index, &mut |_| Ok(()));
        installed.map(drop).map_err(Error::storage)
    };
    let ((), used_bytes, mut store) = copy_into(member_dir, size, copy)?;
    // Without a checkpoint of the index, the start only reads all rows once more.
    let _optional = store
        .keyspace()
        .views()
        .checkpointer(CheckpointSpacing::default())
        .step();
    Ok(used_bytes)
}

/// Imports a backup of etcd into `scratch` as a conversion would, and returns the bytes that count
/// for the quota. The caller removes `scratch`.
///
/// # Errors
/// Why a member with these data could not be converted.
pub fn try_conversion(backup: &Path, scratch: &Path) -> Result<u64, Error> {
    let mut database = open_database(backup)?;
    // Only the log says whether these rows are right.
    database.remove_members();
    let (index, term) = database.applied();
    let term = term.unwrap_or_default();
    import_exactly(
        &mut database,
        scratch,
        EntryId { index, term },
        &mut |_, _| {},
    )
}

/// Returns what `copy` does, the used bytes of the new store, and that store.
fn copy_into<T>(
    member_dir: &Path,
    size: u64,
    copy: impl FnOnce(&dyn Backend) -> Result<T, Error>,
) -> Result<(T, u64, Store), Error> {
    let options = LmdbOptions {
        // Opening the store reads them all, and once is enough.
        verifies_received_keys: false,
        // That is decided by the server.
        remote_allowed: true,
        ..LmdbOptions::for_quota(size)
    };
    let backend = Lmdb::open(&layout::backend_dir(member_dir), options).map_err(Error::storage)?;
    // Rounded to pages, the rows might exceed the quota that they came from.
    backend.allow_packed();
    let backend: Arc<dyn Backend> = Arc::new(backend);
    let imported = copy(&*backend)?;
    let used_bytes = backend.sizes().map_err(Error::storage)?.used_bytes;
    let opened = Store::open(backend, ferrod_mvcc::KeySpaceOptions::default());
    Ok((imported, used_bytes, opened.map_err(Error::storage)?.0))
}

/// Creates the directory of a log that only its owner may read, as the server does.
pub(crate) fn create_wal_dir(dir: &Path) -> Result<(), Error> {
    let created = DirBuilder::new().recursive(true).owner_only().create(dir);
    created.map_err(|error| Error::file("mkdir", dir, error))
}
