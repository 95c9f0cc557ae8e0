//! `snapshot restore`: makes the data directory of a new cluster's member from a backup, or from
//! the data directory of a stopped member.

use std::collections::BTreeSet;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};

use ferrod_config::{BootstrapError, InitialCluster, MemberUrl, Scheme};
use ferrod_datadir::Directories;
use ferrod_migrate::Restore;
use serde_json::json;

use super::source::BackupSource;
use super::{warn_of_missing_leases, with_progress};
use crate::cli::SnapshotRestore;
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
    let wal_dir = (!args.wal_dir.is_empty()).then(|| PathBuf::from(&args.wal_dir));
    let dirs = Directories { data_dir, wal_dir };
    let source = BackupSource::find("open", file)?;
    let shown = |path: &Path| json!(path.to_string_lossy());
    let places = [
        ("path", shown(Path::new(file))),
        ("wal-dir", shown(&dirs.wal_dir())),
        ("data-dir", shown(&dirs.data_dir)),
    ];
    let restore = Restore::begin(&dirs)?
        .bump_revision(args.bump_revision)
        .verify_checksum(!args.skip_hash_check);
    let terminal = &mut *session.terminal;
    terminal.complain(console("restoring snapshot", &places))?;
    // The volume of the new member has room, which that for temporary files may lack.
    let backup = source.into_file(restore.scratch(), terminal)?;
    let restored = with_progress(terminal, |progress| {
        restore.finish(backup, &cluster, progress)
    })?;
    warn_of_missing_leases(&restored.imported.missing_leases, terminal)?;
    if args.bump_revision > 0 {
        report_bump(restored.imported.revision, args.bump_revision, terminal)?;
    }
    if let Some(error) = restored.owner_not_kept {
        terminal.complain(format_args!("Warning: {error}\n"))?;
    }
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
