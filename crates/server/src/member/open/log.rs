//! Opens the log in a data directory. Creates it first, if there is none.

use std::sync::Arc;

use ferrod_config::{Config, InitialMember};
use ferrod_datadir::DataDir;
use ferrod_datadir::internal::write_placeholder;
use ferrod_env::Disk;
use ferrod_node::{DurableLog, Entry, EntryKind, OpenedLog, mark_newcomer};
use ferrod_recovery::unconfirmed;
use ferrod_store::Store;
use ferrod_wal::Identity;

use super::origin;
use crate::error::Error;
use crate::member::join::NewMember;
use crate::member::recovery::{OpenError, of_node};

pub(super) fn open_log(
    config: &Config,
    dir: &DataDir,
    new: Option<&NewMember>,
) -> Result<(DurableLog, OpenedLog), OpenError> {
    let disk: Arc<dyn Disk> = dir.watch().map_err(Error::from)?;
    let options = log_options(config);
    if !dir.initialized {
        let new =
            new.ok_or_else(|| Error::Start("the log has disappeared during the start".to_owned()))?;
        // The only member of a new cluster has no others to ask.
        if new.first.len() > 1 {
            let marked = mark_newcomer(&config.member_dir());
            marked.map_err(|source| Error::system("note that the log is new", source))?;
        }
        let identity = Identity {
            cluster: new.cluster.0,
            member: new.local.0,
        };
        dir.give_to(identity).map_err(Error::from)?;
        if new.first.is_empty() {
            // With a log, its next start could not tell that it has never been compared.
            let marked = unconfirmed::mark(&config.member_dir());
            marked.map_err(|source| Error::system("note that this member joins", source))?;
        } else {
            origin::record_empty(&config.member_dir())?;
        }
        // A member that joins has no first entries: its log comes from the leader.
        let first: Vec<_> = new.first.iter().map(InitialMember::conf_change).collect();
        let created = DurableLog::create(disk.clone(), &dir.wal, options, identity, &first);
        created
            .map(drop)
            .map_err(|source| Error::system("create the log", source))?;
        let written = write_placeholder(&config.member_dir());
        written.map_err(|source| Error::system("write member/snap/db", source))?;
    }
    let (log, opened) = DurableLog::open_checked(disk, &dir.wal, options, None, is_known)
        .map_err(|source| of_node("read the log", source))?;
    if let Some(torn) = &opened.torn {
        tracing::warn!(tail = ?torn, "cut off the end of the log, which a crash had left incomplete");
    }
    let log = log
        .with_helper_thread()
        .map_err(|source| Error::system("start a thread", source))?;
    Ok((log, opened))
}

/// Finds an entry of a newer version before the member has applied or written anything.
fn is_known(entry: &Entry) -> bool {
    match entry.kind {
        EntryKind::Normal => Store::check_known(&entry.payload).is_ok(),
        EntryKind::ConfChange => entry.change().is_some(),
    }
}

pub(in super::super) fn log_options(config: &Config) -> ferrod_wal::WalOptions {
    ferrod_wal::WalOptions {
        no_fsync: config.storage.no_fsync,
        ..ferrod_wal::WalOptions::default()
    }
}
