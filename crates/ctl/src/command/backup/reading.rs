//! What all commands do to reach a moment of a backup.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_archive::{Archive, BucketAccess, Target};
use ferrod_datadir::tool_backend_options;
use ferrod_env::{Clock as _, RealClock};
use ferrod_mvcc::backend::{Backend, Lmdb};
use ferrod_replay::{ClusterBackup, Replay};
use jiff::Zoned;
use tempfile::TempDir;

use crate::cli::{BucketFlags, MomentFlags};
use crate::error::chain;
use crate::{Error, Terminal};

/// Checks the flags, and sends no request yet.
pub(super) fn open(url: &str, flags: &BucketFlags) -> Result<Archive, Error> {
    let mut access = BucketAccess::new(url);
    access.endpoint.clone_from(&flags.backup_endpoint);
    access.ca_file = flags.backup_ca_file.as_ref().map(PathBuf::from);
    access.key_file = flags.backup_key_file.as_ref().map(PathBuf::from);
    access.machine_credentials = flags.backup_machine_credentials;
    Ok(Archive::open(&access)?)
}

/// The clusters that the flags mean: the named one, or else all. There is at least one.
pub(super) fn clusters(archive: &Archive, flags: &BucketFlags) -> Result<Vec<u64>, Error> {
    let named = flags.cluster_id.as_deref().map(|text| {
        u64::from_str_radix(text, 16).map_err(|_| {
            Error::bad_arguments(format!("--cluster-id {text:?} is no ID in hexadecimal"))
        })
    });
    let (named, found) = (named.transpose()?, archive.clusters()?);
    match named {
        _ if found.is_empty() => Err(Error::Failed(
            "there is no backup at this URL: give the same one as in the cluster's --backup-url, and wait for its first full backup"
                .to_owned(),
        )),
        None => Ok(found),
        Some(id) if found.contains(&id) => Ok(vec![id]),
        Some(id) => Err(Error::Failed(format!(
            "there is no backup of cluster {id:x} at this URL, only of {}",
            hexadecimal(&found)
        ))),
    }
}

fn hexadecimal(ids: &[u64]) -> String {
    let ids: Vec<String> = ids.iter().map(|id| format!("{id:x}")).collect();
    ids.join(", ")
}

/// A moment of a backup that the flags have named.
pub(super) struct Reading<'f> {
    pub(super) archive: Archive,
    target: Target,
    bucket: &'f BucketFlags,
    generation: Option<u32>,
    /// The cluster to take if there are several.
    preferred: Option<u64>,
}

impl<'f> Reading<'f> {
    pub(super) fn new(
        url: &str,
        bucket: &'f BucketFlags,
        moment: &MomentFlags,
    ) -> Result<Reading<'f>, Error> {
        Ok(Reading {
            target: target(moment)?,
            archive: open(url, bucket)?,
            bucket,
            generation: moment.generation,
            preferred: None,
        })
    }

    pub(super) fn preferring(self, cluster: u64) -> Reading<'f> {
        Reading {
            preferred: Some(cluster),
            ..self
        }
    }

    /// Rebuilds the moment in an empty database.
    pub(super) fn replay(
        &self,
        database: Arc<dyn Backend>,
        terminal: &mut Terminal<'_>,
    ) -> Result<Replay, Error> {
        terminal.announce("listing the files of the backup")?;
        let source = ClusterBackup::new(self.archive.clone(), self.cluster()?, self.generation);
        // The size is known with the first report.
        let (mut idle, mut progress) = (Some(&mut *terminal), None);
        let replay = Replay::to(source, self.target, database, &mut |done, total| {
            if let Some(terminal) = idle.take() {
                progress = Some(terminal.progress_of_download("replayed", total));
            }
            if let Some(progress) = &mut progress {
                progress.set(done);
            }
        });
        if let Some(progress) = progress {
            progress.end();
        }
        let replay = replay?;
        for fault in replay.passed_over() {
            terminal.complain(format_args!(
                "Warning: {fault}; an older full backup was used instead\n"
            ))?;
        }
        if let Some((generation, end)) =
            replay.abandoned().filter(|_| self.target == Target::Newest)
        {
            let number = generation.number;
            terminal.complain(format_args!(
                "Warning: the older generation {number} reaches {end}; if the cluster has begun again without its data, use --generation {number}\n"
            ))?;
        }
        if let Some(rival) = replay.rival() {
            let (number, target) = (rival.number, self.target);
            terminal.complain(format_args!(
                "Warning: the older generation {number} has {target} too, perhaps with other data; for that one, use --generation {number}\n"
            ))?;
        }
        Ok(replay)
    }

    fn cluster(&self) -> Result<u64, Error> {
        match (&clusters(&self.archive, self.bucket)?[..], self.preferred) {
            ([only], _) => Ok(*only),
            (several, Some(preferred)) if several.contains(&preferred) => Ok(preferred),
            (several, _) => Err(Error::Failed(format!(
                "this URL has backups of several clusters ({}): see `backup list`, and choose one with --cluster-id",
                hexadecimal(several)
            ))),
        }
    }
}

fn target(flags: &MomentFlags) -> Result<Target, Error> {
    match (flags.to_revision, &flags.to_time) {
        (None, None) => Ok(Target::Newest),
        (Some(revision), None) => Ok(Target::Revision(revision)),
        (None, Some(text)) => {
            let now = Zoned::try_from(RealClock::new().wall());
            let now = now.map_err(|error| Error::Failed(format!("read the clock: {error}")))?;
            Ok(Target::Time(ferrod_archive::parse_time(text, &now)?))
        }
        (Some(_), Some(_)) => Err(Error::bad_arguments(
            "give --to-revision or --to-time, not both",
        )),
    }
}

/// A directory in this one that is removed when it is dropped.
pub(super) fn scratch_in(parent: &Path) -> Result<TempDir, Error> {
    let mut builder = tempfile::Builder::new();
    let dir = builder.prefix(".ferroctl-").tempdir_in(parent);
    Ok(dir.map_err(|error| ferrod_datadir::Error::file("mkdir in", parent, error))?)
}

pub(super) fn create_database(scratch: &TempDir) -> Result<Arc<dyn Backend>, Error> {
    let database = Lmdb::open(&scratch.path().join("db"), tool_backend_options());
    Ok(Arc::new(
        database.map_err(|error| Error::Failed(chain(&error)))?,
    ))
}

/// The moment of a replay and where it is from, as a part of a sentence.
pub(super) fn describe(replay: &Replay) -> String {
    let generation = replay.generation();
    format!(
        "{} of cluster {:x}, generation {}",
        replay.moment(),
        generation.cluster,
        generation.number
    )
}
