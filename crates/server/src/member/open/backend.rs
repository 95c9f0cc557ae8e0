//! Opens the database in a data directory, and completes an interrupted installation of a snapshot.

use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use ferrod_config::Config;
use ferrod_datadir::DataDir;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::{Backend, CheckDepth, Lmdb, LmdbOptions, RecoveredState};

use crate::error::Error;
use crate::member::recovery::{OpenError, of_backend, unclean_shutdowns};

/// Number of unclean shutdowns after which the database may be the cause.
const UNCLEAN_SHUTDOWNS_MAX: usize = 2;

/// Decides how much of the database is checked before LMDB maps it: all of it after several unclean
/// shutdowns.
pub(super) fn backend_check_depth(
    config: &Config,
    now: SystemTime,
) -> Result<CheckDepth, OpenError> {
    let member_dir = config.member_dir();
    let deaths = unclean_shutdowns::record_start(&member_dir, now).map_err(|source| {
        Error::system(format!("note a start in {}", member_dir.display()), source)
    })?;
    if deaths < UNCLEAN_SHUTDOWNS_MAX {
        return Ok(CheckDepth::LastCommit);
    }
    tracing::warn!(
        deaths,
        "this member has not ended in good order again and again; looking at each page of its backend"
    );
    Ok(CheckDepth::Everything)
}

pub(in super::super) fn backend_options(config: &Config) -> LmdbOptions {
    LmdbOptions {
        // Only on Linux does the store read ahead by itself.
        read_ahead: !cfg!(target_os = "linux"),
        remote_allowed: config.allows_network_file_system,
        ..LmdbOptions::for_quota(config.storage.quota.bytes().unwrap_or(1 << 40))
    }
}

pub(in super::super) fn check_file_system(config: &Config) -> Result<(), Error> {
    let (member_dir, backend_dir) = (config.member_dir(), config.directories().backend_dir());
    let place = if backend_dir.exists() {
        &backend_dir
    } else {
        &member_dir
    };
    let remote = Lmdb::remote_file_system(place);
    let remote = remote.map_err(|source| Error::system("examine the data directory", source))?;
    admit_file_system(config, place, remote)
}

/// Refuses a network file system, whose name is `remote`, unless the operator has allowed it.
fn admit_file_system(config: &Config, place: &Path, remote: Option<&str>) -> Result<(), Error> {
    match remote {
        Some(name) if !config.allows_network_file_system => Err(Error::Start(format!(
            "{} is on {name}, a network file system, where the database may crash or be damaged: choose a local disk or \
             a block device, or accept the risk with --unsafe-network-file-system",
            place.display()
        ))),
        Some(name) => {
            tracing::warn!(
                "file-system" = name,
                "the data directory is on a network file system"
            );
            Ok(())
        }
        None => Ok(()),
    }
}

pub(super) fn open_backend(
    config: &Config,
    dir: &DataDir,
    depth: CheckDepth,
) -> Result<Arc<dyn Backend>, OpenError> {
    check_file_system(config)?;
    let (lmdb, recovered) = Lmdb::recover(&dir.backend, backend_options(config), depth)
        .map_err(|source| of_backend("open the backend", source))?;
    if let RecoveredState::Previous { damage } = recovered {
        tracing::warn!(
            error = error_chain(&damage),
            "the last commit to the backend was cut off; going on from the one before, which the log completes"
        );
    }
    // After a failure, `layout_keeper.rs` tries again.
    lmdb.on_generation(|backend| {
        drop(backend.parent().map(ferrod_datadir::internal::refresh_link))
    });
    if let Some(threshold) = config.storage.bootstrap_defrag_threshold {
        defragment_if_worth_it(&lmdb, threshold)
            .map_err(|source| of_backend("defragment the backend", source))?;
    }
    Ok(Arc::new(lmdb))
}

fn defragment_if_worth_it(lmdb: &Lmdb, threshold: u64) -> Result<(), ferrod_mvcc::Error> {
    let sizes = lmdb.sizes()?;
    let free = sizes.allocated_bytes.saturating_sub(sizes.used_bytes);
    if free < threshold {
        tracing::info!(
            "freeable-bytes" = free,
            "threshold-bytes" = threshold,
            "Skipping defragmentation"
        );
        return Ok(());
    }
    tracing::info!("freeable-bytes" = free, "defragmenting");
    match lmdb.defragment() {
        // On a full disk for example: the file that is in use stays as it is.
        Err(error) if !Lmdb::is_damage(&error) => {
            tracing::warn!(error = error_chain(&error), "failed to defragment");
            Ok(())
        }
        done => done,
    }
}

#[cfg(test)]
mod tests {
    use ferrod_config::{ProcessInput, Startup};

    use super::*;

    #[test]
    fn the_refusal_of_a_network_file_system_names_the_flag_that_allows_it() {
        let config = |flags| Startup::read(&ProcessInput::from_flags(flags)).config();
        let (default, place) = (config(&[]).unwrap(), Path::new("data"));
        admit_file_system(&default, place, None).unwrap();
        let refusal = admit_file_system(&default, place, Some("NFS")).unwrap_err();
        let refusal = refusal.to_string();
        let named = [refusal.rsplit(' ').next().unwrap()];
        let allowing = config(&named).unwrap();
        admit_file_system(&allowing, place, Some("NFS")).unwrap();
        assert!(backend_options(&allowing).remote_allowed);
        assert!(!backend_options(&default).remote_allowed);
    }
}
