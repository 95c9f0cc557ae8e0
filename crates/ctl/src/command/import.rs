//! Copies etcd's database into a new store.

use std::path::Path;
use std::sync::Arc;

use ferrod_mvcc::EntryId;
use ferrod_mvcc::backend::{Backend, Lmdb, LmdbOptions};
use ferrod_snapshot::{EtcdDatabase, Imported};
use ferrod_store::Store;

use super::files;
use crate::error::chain;
use crate::{Error, Terminal};

/// Opens a database file of etcd.
pub(super) fn open(path: &Path) -> Result<EtcdDatabase, Error> {
    EtcdDatabase::open(path).map_err(|error| match &error {
        ferrod_snapshot::Error::Database(error) => files::unreadable(path, error),
        error => Error::Failed(format!("{}: {}", path.display(), chain(error))),
    })
}

/// Copies the database into a new store in `member_dir`, and opens that as the server will, which
/// checks every row. After an error the caller must delete the store.
///
/// `applied` is the last log entry whose effect the store has.
pub(super) fn import(
    database: &mut EtcdDatabase,
    member_dir: &Path,
    applied: EntryId,
    bump: u64,
    terminal: &mut Terminal<'_>,
) -> Result<Imported, Error> {
    let failed = |error: &dyn std::error::Error| Error::Failed(chain(error));
    let size = database.size();
    let options = LmdbOptions {
        // Opening the store reads them all, and once is enough.
        verifies_received_keys: false,
        // That is decided by the server.
        remote_allowed: true,
        ..LmdbOptions::for_quota(size)
    };
    let backend = Lmdb::open(&member_dir.join("db"), options).map_err(|error| failed(&error))?;
    let backend: Arc<dyn Backend> = Arc::new(backend);
    let mut progress = terminal.progress("copied", size);
    let imported = database.import(&*backend, applied, bump, &mut |bytes| progress.set(bytes));
    progress.end();
    let imported = imported.map_err(|error| failed(&error))?;
    for lease in &imported.missing_leases {
        terminal.complain(format_args!(
            "Warning: keys are attached to lease {lease:x}, which does not exist: granted it again, for 285 years\n"
        ))?;
    }
    let opened = Store::open(backend, ferrod_mvcc::KeySpaceOptions::default());
    opened.map(drop).map_err(|error| failed(&error))?;
    Ok(imported)
}
