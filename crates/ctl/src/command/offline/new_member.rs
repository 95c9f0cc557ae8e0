//! The member that a restore makes: its flags, and the lines that report it.

use std::collections::BTreeSet;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;

use ferrod_config::{BootstrapError, InitialCluster, MemberUrl, Scheme};
use ferrod_datadir::Directories;
use ferrod_migrate::{Restore, Restored};
use serde_json::json;

use super::{warn_of_alarms, warn_of_missing_leases};
use crate::cli::NewMemberFlags;
use crate::log_line::console;
use crate::{Error, Terminal};

/// Flags that have been checked.
pub(in crate::command) struct NewMember {
    pub(in crate::command) cluster: InitialCluster,
    pub(in crate::command) dirs: Directories,
    bump: u64,
}

impl NewMember {
    pub(in crate::command) fn new(args: &NewMemberFlags) -> Result<NewMember, Error> {
        if args.mark_compacted != (args.bump_revision > 0) {
            let message = "--mark-compacted required if --revision-bump > 0";
            return Err(Error::bad_arguments(message));
        }
        let data_dir = match args.data_dir.as_str() {
            "" => PathBuf::from(format!("{}.etcd", args.name)),
            data_dir => data_dir.into(),
        };
        let wal_dir = (!args.wal_dir.is_empty()).then(|| PathBuf::from(&args.wal_dir));
        Ok(NewMember {
            cluster: cluster(args)?,
            dirs: Directories { data_dir, wal_dir },
            bump: args.bump_revision,
        })
    }

    /// Claims the directories.
    pub(in crate::command) fn begin(&self) -> Result<Restore, Error> {
        Ok(Restore::begin(&self.dirs)?.bump_revision(self.bump))
    }

    /// The same, although they have a standby that no member has used.
    pub(in crate::command) fn begin_beside_standby(&self) -> Result<Restore, Error> {
        let Directories { data_dir, wal_dir } = &self.dirs;
        let new = ferrod_datadir::NewDataDir::begin_beside_standby(data_dir, wal_dir.as_deref())?;
        Ok(Restore::in_directory(new).bump_revision(self.bump))
    }

    pub(in crate::command) fn report(
        &self,
        restored: Restored,
        terminal: &mut Terminal<'_>,
    ) -> Result<(), Error> {
        warn_of_missing_leases(&restored.imported.missing_leases, terminal)?;
        if self.bump > 0 {
            report_bump(restored.imported.revision, self.bump, terminal)?;
        }
        if let Some(error) = restored.owner_not_kept {
            terminal.complain(format_args!("Warning: {error}\n"))?;
        }
        for member in &self.cluster.members {
            let urls: Vec<&str> = member.peer_urls.iter().map(MemberUrl::as_str).collect();
            let added = [
                ("cluster-id", json!(self.cluster.id.to_string())),
                ("added-peer-id", json!(member.id.to_string())),
                ("added-peer-peer-urls", json!(urls)),
            ];
            terminal.complain(console("added member", &added))?;
        }
        Ok(warn_of_alarms(&restored.alarms, terminal)?)
    }
}

/// The members of the new cluster.
fn cluster(args: &NewMemberFlags) -> Result<InitialCluster, Error> {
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
