//! What all commands do to reach a moment of a backup.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_archive::internal::{ClusterChoice, LineSelector};
use ferrod_archive::{Archive, BucketAccess, Target};
use ferrod_migrate::internal::{ScratchDatabase, raised_alarms};
use ferrod_mvcc::KeyRange;
use ferrod_mvcc::backend::Backend;
use ferrod_replay::{ClusterBackup, Replay};

use crate::cli::{BucketFlags, MomentFlags};
use crate::command::offline::warn_of_alarms;
use crate::{Error, Terminal};

/// Checks the flags, and sends no request yet.
pub(super) fn open(url: &str, flags: &BucketFlags) -> Result<Archive, Error> {
    let mut access = BucketAccess::new(url);
    access.endpoint.clone_from(&flags.backup_endpoint);
    access.ca_file = flags.backup_ca_file.as_ref().map(PathBuf::from);
    access.key_file = flags.backup_key_file.as_ref().map(PathBuf::from);
    access.machine_credentials = flags.backup_machine_credentials;
    let archive = Archive::open(&access)?;
    warn_of_trouble(&archive);
    Ok(archive)
}

/// Says once for each outage why the command waits. The terminal belongs to the waiting thread.
fn warn_of_trouble(archive: &Archive) {
    let has_warned = AtomicBool::new(false);
    archive.on_trouble(move |trouble| {
        let line = match (
            trouble,
            has_warned.swap(trouble.is_some(), Ordering::Relaxed),
        ) {
            (Some(_), true) => return,
            (Some(error), false) => format!("Warning: {error}; trying again"),
            (None, _) => "The bucket works again".to_owned(),
        };
        // A line of progress may have been begun.
        let start = if io::stderr().is_terminal() { "\n" } else { "" };
        let _reader_gone = writeln!(io::stderr(), "{start}{line}");
    });
}

/// The clusters at the URL, of which there is at least one, and the one that the flags name.
pub(super) fn clusters(
    archive: &Archive,
    flags: &BucketFlags,
) -> Result<(Vec<u64>, Option<u64>), Error> {
    let named = flags.cluster_id.as_deref();
    let (meanings, found) = (named.map(cluster_ids).transpose()?, archive.clusters()?);
    let meant = meanings.into_iter().flatten().find(|id| found.contains(id));
    match (named, meant) {
        _ if found.is_empty() => Err(Error::Failed(
            "there is no backup at this URL: give the same one as in the cluster's --backup-url, and wait for its first full backup"
                .to_owned(),
        )),
        (None, _) | (_, Some(_)) => Ok((found, meant)),
        (Some(text), None) => Err(Error::Failed(format!(
            "there is no backup of cluster {text} at this URL, only of {}",
            hexadecimal(&found)
        ))),
    }
}

/// What `--cluster-id` may mean. Logs and tables have IDs in hexadecimal, and JSON has them in decimal.
fn cluster_ids(text: &str) -> Result<Vec<u64>, Error> {
    let digits = text.trim().to_ascii_lowercase();
    let in_hexadecimal = u64::from_str_radix(digits.strip_prefix("0x").unwrap_or(&digits), 16);
    let ids: Vec<u64> = in_hexadecimal
        .into_iter()
        .chain(digits.parse::<u64>())
        .collect();
    if ids.is_empty() {
        return Err(Error::bad_arguments(format!(
            "--cluster-id {text:?} is no ID in hexadecimal or decimal"
        )));
    }
    Ok(ids)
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
    pub(super) selector: LineSelector,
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
            selector: selector(moment.generation, moment.branch.as_deref())?,
            preferred: None,
        })
    }

    pub(super) fn preferring(self, cluster: u64) -> Reading<'f> {
        Reading {
            preferred: Some(cluster),
            ..self
        }
    }

    /// Rebuilds the moment in a temporary database on the volume of `dir`.
    pub(super) fn replay_in(
        &self,
        dir: &Path,
        terminal: &mut Terminal<'_>,
    ) -> Result<Replay, Error> {
        let database = ScratchDatabase::create(dir)?;
        let replay = self.replay(Arc::clone(&database), terminal)?;
        warn_of_alarms(&raised_alarms(&*database)?, terminal)?;
        Ok(replay)
    }

    /// Rebuilds the moment in an empty database.
    pub(super) fn replay(
        &self,
        database: Arc<dyn Backend>,
        terminal: &mut Terminal<'_>,
    ) -> Result<Replay, Error> {
        terminal.announce("listing the files of the backup")?;
        let (found, named) = clusters(&self.archive, self.bucket)?;
        let ClusterChoice { cluster, doubt } = match self
            .preferred
            .filter(|id| named.is_none() && found.contains(id))
        {
            Some(cluster) => ClusterChoice {
                cluster,
                doubt: None,
            },
            None => self.archive.choose_cluster(
                &found,
                named,
                self.selector.followed.map(|it| it.cluster),
            )?,
        };
        let mut selector = self.selector.clone();
        if self.preferred != Some(cluster) {
            selector.writers.clear();
        }
        let is_guess = selector.generation.is_none() && selector.writers.is_empty();
        let source =
            ClusterBackup::of_line(self.archive.clone(), cluster, named.is_some(), selector);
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
        for warning in doubt
            .iter()
            .chain(replay.guesses().iter().filter(|_| is_guess))
        {
            terminal.complain(format_args!("Warning: {warning}\n"))?;
        }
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
                "Warning: the older generation {number} reaches {end}; the cluster was set back since. For that state, use --generation {number}\n"
            ))?;
        }
        // An undo, which has writers, leaves the users alone.
        if let Some(change) = replay
            .left_out_auth_change()
            .filter(|_| self.selector.writers.is_empty())
        {
            terminal.complain(format_args!(
                "Warning: this leaves out changes of users, roles or authentication that followed the write of revision {}; to have them, use --to-time {:.3}\n",
                change.revision, change.time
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
}

pub(super) fn selector(
    generation: Option<u32>,
    branch: Option<&str>,
) -> Result<LineSelector, Error> {
    let parse = |text| {
        u32::from_str_radix(text, 16).map_err(|_| {
            Error::bad_arguments(format!(
                "--branch {text:?} is not the 8 hexadecimal digits that `backup list` shows"
            ))
        })
    };
    Ok(LineSelector {
        generation,
        branch: branch.map(parse).transpose()?,
        ..LineSelector::default()
    })
}

fn target(flags: &MomentFlags) -> Result<Target, Error> {
    match (flags.to_revision, &flags.to_time) {
        (None, None) => Ok(Target::Newest),
        (Some(revision), None) => Ok(Target::Revision(revision)),
        (None, Some(text)) => Ok(Target::Time(super::parse_time(text)?)),
        (Some(_), Some(_)) => Err(Error::bad_arguments(
            "give --to-revision or --to-time, not both",
        )),
    }
}

/// The number of keys that clients see. `--bump-revision` adds an empty key, which they do not.
pub(super) fn count_keys(replay: &mut Replay) -> Result<u64, Error> {
    Ok(replay.views()?.load().count(KeyRange::From(&[0])))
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
