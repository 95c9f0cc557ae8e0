//! Makes the data directory of a new cluster's member from a backup.

use std::path::Path;
use std::sync::Arc;
use std::thread::ScopedJoinHandle;

use ferrod_config::{InitialCluster, InitialMember};
use ferrod_datadir::internal::write_placeholder;
use ferrod_datadir::{Directories, NewDataDir, layout, tool_backend_options};
use ferrod_env::RealDisk;
use ferrod_env::files::DropBehind;
use ferrod_mvcc::EntryId;
use ferrod_mvcc::backend::{Backend, Lmdb};
use ferrod_proto::etcdserverpb::AlarmType;
use ferrod_raftlog::{DurableLog, Identity, WalOptions, mark_newcomer};
use ferrod_snapshot::{Imported, prepare_for_new_cluster};

use crate::checksum;
use crate::error::{Error, refuse_placeholder};
use crate::import::{self, CopyProgress};

/// A restore that has begun. If it is dropped or fails, it leaves nothing behind.
#[derive(Debug)]
pub struct Restore {
    new: NewDataDir,
    bump: u64,
    verifies: bool,
}

/// What a restore has to tell.
#[derive(Debug)]
#[non_exhaustive]
pub struct Restored {
    /// What the backup had.
    pub imported: Imported,
    /// The alarms that were raised in the backup. As in etcd, the new cluster has them too.
    pub alarms: Vec<AlarmType>,
    /// Why the files belong to the user of this process, and not to the owner of the directory.
    pub owner_not_kept: Option<ferrod_datadir::Error>,
}

impl Restore {
    /// Claims the directories, which must not exist or be empty.
    ///
    /// # Errors
    /// [`Error::Directory`].
    pub fn begin(dirs: &Directories) -> Result<Restore, Error> {
        let new = NewDataDir::begin(&dirs.data_dir, dirs.wal_dir.as_deref())?;
        Ok(Restore::in_directory(new))
    }

    /// Restores into directories that the caller has claimed.
    #[doc(hidden)]
    #[must_use]
    pub fn in_directory(new: NewDataDir) -> Restore {
        Restore {
            new,
            bump: 0,
            verifies: true,
        }
    }

    /// The directories.
    #[doc(hidden)]
    #[must_use]
    pub fn directory(&self) -> &NewDataDir {
        &self.new
    }

    /// Raises the revision by this much, and marks all before it as compacted.
    #[must_use]
    pub fn bump_revision(self, bump: u64) -> Restore {
        Restore { bump, ..self }
    }

    /// Whether a missing or wrong checksum is an error. By default it is.
    #[must_use]
    pub fn verify_checksum(self, verifies: bool) -> Restore {
        Restore { verifies, ..self }
    }

    /// A folder for temporary files on the volume of the new member. Remove them before the restore
    /// finishes.
    #[must_use]
    pub fn scratch(&self) -> &Path {
        self.new.member()
    }

    /// Copies the backup, and begins the log of the local member of `cluster`. `backup` is dropped
    /// when it has been read, so it may be a temporary file in [`Restore::scratch`].
    ///
    /// # Errors
    /// [`Error`].
    pub fn finish(
        self,
        backup: impl AsRef<Path>,
        cluster: &InitialCluster,
        progress: CopyProgress<'_>,
    ) -> Result<Restored, Error> {
        refuse_placeholder(backup.as_ref())?;
        let (imported, alarms) = self.verify_and_copy(backup.as_ref(), progress)?;
        drop(backup);
        self.complete(imported, alarms, cluster)
    }

    /// Creates the database of the new member, for a caller that fills it.
    ///
    /// # Errors
    /// [`Error::Storage`].
    pub fn create_database(&self) -> Result<Arc<dyn Backend>, Error> {
        let dir = layout::backend_dir(self.new.member());
        let backend = Lmdb::open(&dir, tool_backend_options()).map_err(Error::storage)?;
        backend.allow_packed();
        Ok(Arc::new(backend))
    }

    /// As [`Restore::finish`], for the last handle to that database, which has the state of a member
    /// of another cluster at this revision. Nothing is copied.
    ///
    /// # Errors
    /// [`Error`].
    pub fn finish_in_place(
        self,
        database: Arc<dyn Backend>,
        revision: i64,
        cluster: &InitialCluster,
    ) -> Result<Restored, Error> {
        let alarms = import::raised_alarms(&*database)?;
        let prepared = prepare_for_new_cluster(&*database, revision, self.bump);
        drop(database);
        prepared.map_err(Error::storage)?;
        let imported = Imported {
            revision,
            ..Imported::default()
        };
        self.complete(imported, alarms, cluster)
    }

    fn complete(
        self,
        imported: Imported,
        alarms: Vec<AlarmType>,
        cluster: &InitialCluster,
    ) -> Result<Restored, Error> {
        begin_log(cluster, &self.new)?;
        let member = self.new.member();
        write_placeholder(member).map_err(|error| Error::file("write", member, error))?;
        let owner_not_kept = self.new.keep_owner().err();
        self.new.finish()?;
        Ok(Restored {
            imported,
            alarms,
            owner_not_kept,
        })
    }

    /// Copies a backup while another thread verifies it. The checksum takes as long as the copy, and
    /// what was copied disappears if it is wrong.
    fn verify_and_copy(
        &self,
        path: &Path,
        progress: CopyProgress<'_>,
    ) -> Result<(Imported, Vec<AlarmType>), Error> {
        let drop_behind = DropBehind::new(path, if self.verifies { 2 } else { 1 });
        let drop_behind = Arc::new(drop_behind.map_err(|error| Error::file("open", path, error))?);
        let (verified, imported) = std::thread::scope(|scope| {
            let verify =
                || checksum::verify(path, |offset, bytes| drop_behind.on_read(offset, bytes));
            let verifying = self.verifies.then(|| scope.spawn(verify));
            let imported = import::open_database(path).and_then(|database| {
                let mut database = database.with_drop_behind(Arc::clone(&drop_behind));
                // The first entries of the log add the members of the new cluster.
                database.remove_members();
                import::import(
                    &mut database,
                    self.new.member(),
                    EntryId::default(),
                    self.bump,
                    progress,
                )
            });
            (verifying.map(ScopedJoinHandle::join), imported)
        });
        // First, because a damaged file may also be the reason why the copy failed.
        match verified {
            Some(Ok(verified)) => verified.and(imported),
            Some(Err(panic)) => std::panic::resume_unwind(panic),
            None => imported,
        }
    }
}

/// Begins the log as a member of a new cluster does at its first start.
fn begin_log(cluster: &InitialCluster, new: &NewDataDir) -> Result<(), Error> {
    if cluster.members.len() > 1 {
        let marked = mark_newcomer(new.member());
        marked.map_err(|error| Error::file("write", new.member(), error))?;
    }
    let identity = Identity {
        cluster: cluster.id.0,
        member: cluster.local.0,
    };
    let first: Vec<_> = cluster
        .members
        .iter()
        .map(InitialMember::conf_change)
        .collect();
    import::create_wal_dir(new.wal())?;
    let (disk, options) = (Arc::new(RealDisk), WalOptions::default());
    DurableLog::create(disk, new.wal(), options, identity, &first)
        .map(drop)
        .map_err(Error::storage)
}
