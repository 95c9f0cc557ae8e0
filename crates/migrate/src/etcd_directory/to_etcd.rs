//! Turns the directory of a stopped member of ferrod into one of etcd.
//!
//! etcd gets what it would have after a snapshot from its leader: the database at the applied entry,
//! and a log with all later entries, the term and the vote. Nothing is applied here.

use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use ferrod_datadir::{DataDir, Directories, layout};
use ferrod_env::files::OwnerOnly as _;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_raftlog::{Entry, EntryKind};
use ferrod_recovery::internal::{Permission, Purpose};
use ferrod_snapshot::{Backup, V2Member, v2_store_json};
use ferrod_store::{Cluster, ClusterLevel, MinorVersion, Store};

use super::{etcd_log, in_place, snap_file};
use crate::error::{Error, require};
use crate::exchange::{self, ConversionProgress, ConversionStep, Exchange};
use crate::ferrod_member::{FerrodMember, condition};
use crate::import;

const TARGETS: [&str; 2] = ["3.6", "3.7"];

/// etcd reserves the next file of its log as soon as it starts.
const ETCD_SEGMENT_BYTES: u64 = 64_000_000;

/// What to do if the database is behind the log.
const RESTART: &str = "start ferrod once more, wait until it is ready, and stop it with SIGTERM";

/// What [`to_etcd`] has found or done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ToEtcd {
    /// The directory is etcd's now.
    Converted,
    /// It was etcd's already.
    WasEtcds,
    /// No member has stored anything in it.
    WasEmpty,
}

/// Turns the directory of a stopped member into one on which etcd of the version `target` (`3.6` or
/// `3.7`) starts as the same member. The log stays in its directory. No quota is checked.
///
/// # Errors
/// [`Error`]. ferrod can still start on the directory then.
pub fn to_etcd(
    dirs: &Directories,
    target: &str,
    progress: ConversionProgress<'_>,
) -> Result<ToEtcd, Error> {
    to_etcd_within(dirs, target, Some(-1), progress)
}

/// As [`to_etcd`], for an etcd with this `--quota-backend-bytes`, or else with that of the member.
///
/// # Errors
/// Also if the database would not fit into the quota.
pub fn to_etcd_within(
    dirs: &Directories,
    target: &str,
    quota: Option<i64>,
    progress: ConversionProgress<'_>,
) -> Result<ToEtcd, Error> {
    let target = parse(target)?;
    require(&dirs.data_dir)?;
    exchange::resume(dirs, progress)?;
    let member_dir = dirs.member_dir();
    if ferrod_datadir::is_etcds(dirs)? {
        return check_etcds_version(target, &member_dir).map(|()| ToEtcd::WasEtcds);
    }
    if is_empty(dirs)? {
        return Ok(ToEtcd::WasEmpty);
    }
    refuse_unsound(dirs)?;
    if !ferrod_datadir::is_initialized(dirs)? {
        return Err(Error::Damaged(format!(
            "{} holds no log of ferrod; if it is elsewhere, name it with --wal-dir",
            dirs.wal_dir().display()
        )));
    }
    let claimed = DataDir::claim(dirs, false)?;
    let wal_lock = claimed.wal.join(layout::LOCK_FILE);
    exchange::give(
        &member_dir,
        &ferrod_datadir::internal::lock_file(&dirs.data_dir),
    )?;
    exchange::give(&claimed.wal, &wal_lock)?;
    let member = open(dirs)?;
    let cluster = member.offline.store().cluster();
    check_level(cluster.level(), &cluster.load(), &member.entries)?;
    check_version(target, &cluster.load(), &member.entries)?;
    // Nothing is deleted meanwhile, so no rows are held.
    let export = member.offline.views().export(0);
    let backup = Backup::new(export.map_err(Error::storage)?).map_err(Error::storage)?;
    crate::etcd_quota::check(&member_dir, quota, backup.file_bytes())?;
    let log_bytes = member
        .entries
        .iter()
        .map(|entry| entry.payload.len() as u64);
    let bytes = [
        backup.file_bytes(),
        log_bytes.sum::<u64>() + ETCD_SEGMENT_BYTES,
    ];
    Exchange::run(dirs, bytes, progress, |new, progress| {
        member.write(backup, new, progress)
    })?;
    claimed.release_wal();
    // etcd only warns of it.
    let _harmless = std::fs::remove_file(wal_lock);
    Ok(ToEtcd::Converted)
}

fn parse(target: &str) -> Result<MinorVersion, Error> {
    let version = MinorVersion::parse(target.strip_prefix('v').unwrap_or(target));
    let version = version.filter(|version| TARGETS.contains(&version.to_string().as_str()));
    version.ok_or_else(|| {
        Error::InvalidVersion(format!("--to-etcd must be 3.6 or 3.7, not {target:?}"))
    })
}

/// Whether this is a new volume. A folder around a data directory is not, so that a wrong path is
/// noticed.
fn is_empty(dirs: &Directories) -> Result<bool, Error> {
    if dirs.member_dir().exists() {
        return Ok(false);
    }
    let entries = std::fs::read_dir(&dirs.data_dir);
    let entries = entries.map_err(|error| Error::file("open", &dirs.data_dir, error))?;
    let mut names = entries.flatten().map(|entry| entry.file_name());
    match names.all(|name| name == layout::LOST_AND_FOUND || name == layout::LOCK_FILE) {
        true => Ok(true),
        false => Err(ferrod_datadir::not_ours(&dirs.data_dir).into()),
    }
}

/// etcd would serve the data of a member that has doubts about them.
fn refuse_unsound(dirs: &Directories) -> Result<(), Error> {
    let Permission::Refused(doubt) = condition(&dirs.member_dir())?.permission(Purpose::Convert)
    else {
        return Ok(());
    };
    Err(Error::Unsupported(format!(
        "this is a member {doubt}. It has not been found equal to the others, so its data may be incomplete or wrong: {RESTART}; or remove it from \
         the cluster, and add an etcd with a new directory; {}",
        dirs.last_resort()
    )))
}

/// Below the level of etcd's peers, ferrod applies some entries by rules of its own. That is harmless
/// only if no entry is left to apply, and no other member goes on with these rules.
fn check_level(level: ClusterLevel, cluster: &Cluster, entries: &[Entry]) -> Result<(), Error> {
    let needed = ClusterLevel::ETCD_PEERS;
    if level >= needed {
        return Ok(());
    }
    let advice = if cluster.members.present.len() > 1 {
        format!(
            "run this release without --max-cluster-level on all members, until they log that the level is {needed}"
        )
    } else if entries.iter().any(|entry| !entry.payload.is_empty()) {
        RESTART.to_owned()
    } else {
        return Ok(());
    };
    Err(Error::Unsupported(format!(
        "the cluster has level {level}, and only from level {needed} on does it apply entries as etcd does: {advice}"
    )))
}

/// etcd stops at a cluster version above its own, in its database or in an entry that it applies.
fn check_version(target: MinorVersion, cluster: &Cluster, entries: &[Entry]) -> Result<(), Error> {
    let logged: Vec<MinorVersion> = entries.iter().filter_map(version_in).collect();
    let versions = || {
        cluster
            .decided_version()
            .into_iter()
            .chain(logged.iter().copied())
    };
    let (Some(highest), Some(last)) = (versions().max(), versions().last()) else {
        return Err(Error::Unsupported(format!(
            "the cluster has not agreed on a version yet: {RESTART}"
        )));
    };
    if highest <= target {
        return Ok(());
    }
    let advice = match last <= target {
        true => RESTART.to_owned(),
        false => format!(
            "start ferrod again, run `ferroctl downgrade enable {target}`, and wait until `ferroctl endpoint status` shows the \
             storage version {target} on this member"
        ),
    };
    Err(Error::Unsupported(format!(
        "etcd {target} does not start on data with the cluster version {highest}: {advice}"
    )))
}

/// Likewise for a directory that is etcd's already. If it cannot be read, that is for etcd to report.
fn check_etcds_version(target: MinorVersion, member_dir: &Path) -> Result<(), Error> {
    let database = import::open_database(&layout::etcd_database(member_dir)).ok();
    match database.as_ref().and_then(in_place::stored_version) {
        Some(version) if version > target => Err(Error::Unsupported(format!(
            "this is a data directory of etcd {version}, on which etcd {target} does not start: start etcd {version} or ferrod, \
             and run `ferroctl downgrade enable {target}` first"
        ))),
        _ => Ok(()),
    }
}

fn version_in(entry: &Entry) -> Option<MinorVersion> {
    if entry.kind != EntryKind::Normal {
        return None;
    }
    match Store::decode(entry.payload.clone()).ok()?.request? {
        Request::ClusterVersionSet(set) => MinorVersion::parse(&set.ver),
        _ => None,
    }
}

fn open(dirs: &Directories) -> Result<FerrodMember, Error> {
    let opened = FerrodMember::open(dirs, None);
    // Opening may have made files, and ferrod must be able to start after a refusal.
    let given = exchange::give(&dirs.member_dir(), &dirs.backend_dir());
    let member = opened?;
    given?;
    if member.applied.conf.voters.is_empty() {
        return Err(Error::Unsupported(format!(
            "the member has stored no data yet: {RESTART}"
        )));
    }
    Ok(member)
}

impl FerrodMember {
    /// Writes etcd's files, and closes ferrod's.
    fn write(
        self,
        backup: Backup,
        new: &Exchange,
        progress: ConversionProgress<'_>,
    ) -> Result<(), Error> {
        let snap_dir = layout::etcd_snap_dir(&new.member());
        new.make_dir(&snap_dir)?;
        let database = layout::etcd_database(&new.member());
        write_file(&database, |file| write_database(backup, file, progress))?;
        // The old files will be deleted, so this one is read once more.
        let stored = import::open_database(&database)?.applied();
        if stored != (self.applied.index.0, Some(self.applied.term.0)) {
            let text = format!(
                "{} does not end with entry {}",
                database.display(),
                self.applied.index
            );
            return Err(Error::Damaged(text));
        }
        let store = v2_store(&self.offline.store().cluster().load());
        let (name, bytes) = snap_file::encode(&self.applied, store.into());
        write_file(&snap_dir.join(name), |file| file.write_all(&bytes))?;
        exchange::sync(&snap_dir)?;
        write_file(&new.log().join(etcd_log::writer::FILE_NAME), |file| {
            etcd_log::writer::write(
                file,
                self.identity,
                &self.applied,
                &self.entries,
                self.hard_state,
            )
        })
    }
}

/// Writes a backup without its checksum.
fn write_database(
    backup: Backup,
    file: &mut dyn Write,
    progress: ConversionProgress<'_>,
) -> io::Result<()> {
    let (total, mut bytes) = (backup.file_bytes(), 0);
    for piece in backup {
        let piece = piece.map_err(|error| io::Error::other(ferrod_logging::error_chain(&error)))?;
        if bytes < total {
            file.write_all(&piece)?;
            bytes += piece.len() as u64;
            progress(ConversionStep::Copied { bytes, total });
        }
    }
    Ok(())
}

fn v2_store(cluster: &Cluster) -> Vec<u8> {
    let members = cluster.members.present.values().map(|member| V2Member {
        id: member.id,
        peer_urls: &member.peer_urls,
        is_learner: member.is_learner,
        name: &member.name,
        client_urls: &member.client_urls,
    });
    let removed = cluster.members.removed.iter().copied();
    v2_store_json(members, removed, cluster.version.as_deref())
}

/// Creates a file with what `fill` writes, and syncs it.
fn write_file(
    path: &Path,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), Error> {
    let mut options = OpenOptions::new();
    let file = options.write(true).create_new(true).owner_only().open(path);
    let written = file.and_then(|file| {
        let mut file = BufWriter::with_capacity(1 << 20, file);
        fill(&mut file)?;
        file.into_inner()?.sync_all()
    });
    written.map_err(|error| Error::file("write", path, error))
}
