//! Reads backups as `ferroctl` does.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_snapshot::BackupVerifier;

/// The names of the complete backups in a directory, the oldest first.
pub(super) fn files(dir: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let name = entry?.file_name().into_string();
        names.extend(name.ok().filter(|name| name.ends_with(".db")));
    }
    names.sort();
    Ok(names)
}

/// Checks a file, unless it has been removed meanwhile.
pub(super) fn check_file(path: &Path) -> Result<()> {
    match std::fs::read(path) {
        Ok(backup) => check(backup.into()).map(drop),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error.into()),
    }
    .with_context(|| path.display().to_string())
}

/// Checks a whole backup and returns its last revision.
pub(super) fn check(backup: Bytes) -> Result<i64> {
    let mut verifier = BackupVerifier::new();
    verifier.feed(&backup);
    verifier.finish()?;
    let database = Database::from_bytes(backup)?;
    let findings = database.check()?;
    ensure!(findings.is_empty(), "{findings:?}");
    let keys = database
        .bucket(b"key")?
        .context("there is no bucket of keys")?;
    let mut last = 0;
    for row in keys.entries() {
        let (key, _) = row?;
        let revision = key.first_chunk().context("a key is a revision")?;
        last = i64::from_be_bytes(*revision);
    }
    Ok(last)
}
