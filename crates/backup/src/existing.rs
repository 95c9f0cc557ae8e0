//! Looks for backups on behalf of an operator who is about to found a cluster, or to give up data.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use ferrod_archive::Archive;
use ferrod_archive::internal::retire_command;
use ferrod_config::{Config, ContinuousBackup};
use ferrod_logging::error_chain;

use crate::continuous::BackupDestination;
use crate::directory::SUFFIX;

/// How long the bucket may take.
pub const BUCKET_TIMEOUT: Duration = Duration::from_secs(10);

/// Where the backup directory or the bucket has backups, of whichever cluster.
///
/// # Errors
/// Why one of them cannot be read.
pub async fn find_backups(config: &Config) -> Result<Option<String>, String> {
    if let Some(backups) = &config.backups {
        let dir = backups.dir.display();
        if has_backups(&backups.dir).map_err(|error| format!("{dir}: {error}"))? {
            return Ok(Some(dir.to_string()));
        }
    }
    let Some(settings) = &config.continuous_backup else {
        return Ok(None);
    };
    let clusters = read_bucket(settings, Archive::clusters).await?;
    Ok((!clusters.is_empty()).then(|| settings.url.clone()))
}

/// The highest revision at which a current line of this cluster's continuous backup ends, and the command
/// that retires that line.
///
/// # Errors
/// Why the bucket cannot be read.
pub async fn newest_revision(
    settings: &ContinuousBackup,
    cluster: u64,
) -> Result<Option<(i64, String)>, String> {
    let descent = read_bucket(settings, move |archive| archive.descent(cluster)).await?;
    let tips = descent.active_tips().into_iter();
    let retire = |tip| retire_command(&settings.url, cluster, Some(&descent.flag(tip)));
    Ok(tips
        .map(|tip| (descent.log_end(tip).moment.revision, retire(tip)))
        .max())
}

fn has_backups(dir: &Path) -> io::Result<bool> {
    let entries: Vec<_> = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        entries => entries?.collect::<io::Result<_>>()?,
    };
    Ok(entries
        .iter()
        .any(|entry| entry.file_name().to_string_lossy().ends_with(SUFFIX)))
}

async fn read_bucket<T: Send + 'static>(
    settings: &ContinuousBackup,
    read: impl FnOnce(&Archive) -> Result<T, ferrod_archive::Error> + Send + 'static,
) -> Result<T, String> {
    let own = settings.clone();
    let reading = tokio::task::spawn_blocking(move || {
        let archive = BackupDestination::open(&own)?.archive;
        archive.hurry();
        read(&archive)
    });
    match tokio::time::timeout(BUCKET_TIMEOUT, reading).await {
        Ok(Ok(read)) => read.map_err(|error| error_chain(&error)),
        _ => Err(format!("{} does not answer", settings.url)),
    }
}
