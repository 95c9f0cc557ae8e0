//! `snapshot restore`: makes the data directory of a new cluster's member from a backup, or from
//! the data directory of a stopped member.

use std::collections::BTreeSet;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::ScopedJoinHandle;

use ferrod_config::{BootstrapError, InitialCluster, InitialMember, MemberUrl, Scheme};
use ferrod_env::RealDisk;
use ferrod_env::files::DropBehind;
use ferrod_mvcc::EntryId;
use ferrod_raftlog::{DurableLog, Identity, WalOptions, mark_newcomer};
use ferrod_snapshot::{EtcdDatabase, Imported};
use serde_json::json;

use super::source::BackupSource;
use crate::cli::SnapshotRestore;
use crate::command::new_data_dir::NewDataDir;
use crate::command::{checksum, files, import};
use crate::error::chain;
use crate::log_line::console;
use crate::session::Session;
use crate::{Error, Terminal};

pub(in crate::command) fn run(
    args: SnapshotRestore,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let [file] = args.words.as_slice() else {
        let message = "snapshot restore requires exactly one argument";
        return Err(Error::bad_arguments(message));
    };
    if args.mark_compacted != (args.bump_revision > 0) {
        let message = "--mark-compacted required if --revision-bump > 0";
        return Err(Error::bad_arguments(message));
    }
    let cluster = cluster(&args)?;
    let data_dir = match args.data_dir.as_str() {
        "" => PathBuf::from(format!("{}.etcd", args.name)),
        data_dir => data_dir.into(),
    };
    let wal_dir = Some(Path::new(&args.wal_dir)).filter(|dir| !dir.as_os_str().is_empty());
    let source = BackupSource::find("open", file)?;
    let default_wal_dir = data_dir.join("member").join("wal");
    let shown = |path: &Path| json!(path.to_string_lossy());
    let places = [
        ("path", shown(Path::new(file))),
        ("wal-dir", shown(wal_dir.unwrap_or(&default_wal_dir))),
        ("data-dir", shown(&data_dir)),
    ];
    let new = NewDataDir::begin(&data_dir, wal_dir)?;
    let terminal = &mut *session.terminal;
    terminal.complain(console("restoring snapshot", &places))?;
    let bump = args.bump_revision;
    // The volume of the new member has room, which that for temporary files may lack.
    let backup = source.into_file(new.member(), terminal)?;
    let imported = verify_and_copy(backup.path(), &new, &args, terminal)?;
    drop(backup);
    if bump > 0 {
        report_bump(imported.revision, bump, terminal)?;
    }
    begin_log(&cluster, &new)?;
    if let Err(error) = new.keep_owner() {
        terminal.complain(format_args!("Warning: {error}\n"))?;
    }
    new.finish()?;
    for member in &cluster.members {
        let urls: Vec<&str> = member.peer_urls.iter().map(MemberUrl::as_str).collect();
        let added = [
            ("cluster-id", json!(cluster.id.to_string())),
            ("added-peer-id", json!(member.id.to_string())),
            ("added-peer-peer-urls", json!(urls)),
        ];
        terminal.complain(console("added member", &added))?;
    }
    Ok(terminal.complain(console("restored snapshot", &places))?)
}

/// Copies a backup while another thread verifies it. The checksum takes as long as the copy, and
/// what was copied disappears if it is wrong.
fn verify_and_copy(
    path: &Path,
    new: &NewDataDir,
    args: &SnapshotRestore,
    terminal: &mut Terminal<'_>,
) -> Result<Imported, Error> {
    let readers = if args.skip_hash_check { 1 } else { 2 };
    let drop_behind = DropBehind::new(path, readers);
    let drop_behind = Arc::new(drop_behind.map_err(|error| files::system("open", path, &error))?);
    let (verified, imported) = std::thread::scope(|scope| {
        let verify = || checksum::verify(path, |offset, bytes| drop_behind.on_read(offset, bytes));
        let verifying = (!args.skip_hash_check).then(|| scope.spawn(verify));
        let imported = import::open(path).and_then(|database| {
            let database = database.with_drop_behind(Arc::clone(&drop_behind));
            copy(database, new, args.bump_revision, terminal)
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

/// Copies the database of a backup into the store of a new member.
fn copy(
    mut database: EtcdDatabase,
    new: &NewDataDir,
    bump: u64,
    terminal: &mut Terminal<'_>,
) -> Result<Imported, Error> {
    // The first entries of the log add the members of the new cluster.
    database.remove_members();
    import::import(
        &mut database,
        new.member(),
        EntryId::default(),
        bump,
        terminal,
    )
}

/// The members of the new cluster.
fn cluster(args: &SnapshotRestore) -> Result<InitialCluster, Error> {
    let failed = |error: BootstrapError| match error {
        BootstrapError::Url(error) => Error::Failed(error.to_string()),
        error => Error::Failed(error.to_string()),
    };
    let advertised = MemberUrl::parse_list(&args.initial_advertise_peer_urls);
    let advertised = advertised.map_err(|error| Error::Failed(error.to_string()))?;
    let token = &args.initial_cluster_token;
    let cluster =
        InitialCluster::parse(&args.initial_cluster, token, &args.name).map_err(failed)?;
    match cluster.check_advertised(&advertised) {
        Err(error) if !lead_to_same_places(&advertised, cluster.local_urls()) => Err(failed(error)),
        _ => Ok(cluster),
    }
}

/// Whether URLs with different texts have the same addresses.
fn lead_to_same_places(one: &[MemberUrl], other: &[MemberUrl]) -> bool {
    let places = |urls: &[MemberUrl]| -> Option<BTreeSet<(Scheme, SocketAddr)>> {
        let place = |url: &MemberUrl| {
            let mut addresses = url.address().to_socket_addrs().ok()?;
            Some((url.scheme(), addresses.next()?))
        };
        urls.iter().map(place).collect()
    };
    one.len() == other.len() && places(one).is_some_and(|one| places(other) == Some(one))
}

/// Logs how the revision was raised.
fn report_bump(latest: i64, bump: u64, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let bumped = latest.saturating_add_unsigned(bump);
    let revisions = [
        ("latest-revision", json!(latest)),
        ("bump-amount", json!(bump)),
        ("new-latest-revision", json!(bumped)),
    ];
    terminal.complain(console("bumping latest revision", &revisions))?;
    let compacted = [("revision", json!(bumped))];
    Ok(terminal.complain(console("marking revision compacted", &compacted))?)
}

/// Begins the log as a member of a new cluster does at its first start.
fn begin_log(cluster: &InitialCluster, new: &NewDataDir) -> Result<(), Error> {
    if cluster.members.len() > 1 {
        let marked = mark_newcomer(new.member());
        marked.map_err(|error| files::system("write", new.member(), &error))?;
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
    let (disk, options) = (Arc::new(RealDisk), WalOptions::default());
    DurableLog::create(disk, new.wal(), options, identity, &first)
        .map(drop)
        .map_err(|error| Error::Failed(chain(&error)))
}
