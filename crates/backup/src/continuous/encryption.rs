//! Keeps a member that was started without its key from uploading the data in clear.

use std::time::Duration;

use ferrod_archive::{Archive, Cause, Error, Generation};

use super::Shared;

#[derive(Default)]
pub(super) struct KeyGuard {
    /// The cluster with the encrypted backup, and until when that is taken for granted.
    found: Option<(u64, Duration)>,
}

impl KeyGuard {
    /// Fails if this member has no key, and the backup that it would follow is encrypted.
    pub(super) fn check(&mut self, shared: &Shared) -> Result<(), Error> {
        let (settings, now) = (&shared.settings, shared.engine.clock.now());
        if settings.key_file.is_some() || settings.unencrypted {
            return Ok(());
        }
        if self.found.is_none_or(|(_, until)| now >= until) {
            let cluster = encrypted_predecessor(&shared.archive, shared.engine.cluster_id.0)?;
            self.found = cluster.map(|cluster| (cluster, now + settings.check_interval));
        }
        self.found
            .map_or(Ok(()), |(cluster, _)| Err(refusal(cluster)))
    }
}

/// A restore can change the id of a cluster. So a cluster without files follows all others.
fn encrypted_predecessor(archive: &Archive, own: u64) -> Result<Option<u64>, Error> {
    if let Some(is_encrypted) = is_encrypted(archive, own)? {
        return Ok(is_encrypted.then_some(own));
    }
    for other in archive.clusters()? {
        if other != own && is_encrypted(archive, other)? == Some(true) {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

fn refusal(cluster: u64) -> Error {
    Error::Bucket {
        cause: Cause::Local,
        text: format!(
            "the backup of cluster {cluster:x} is encrypted, but this member has no key, so it uploads nothing: \
             give it --backup-key-file, or --backup-unencrypted to go on without encryption"
        ),
    }
}

/// Judges by the newest generation that has a file with a sound header.
fn is_encrypted(archive: &Archive, cluster: u64) -> Result<Option<bool>, Error> {
    let folders = archive.generations(cluster)?;
    for turns in folders.chunk_by(|a, b| a.number == b.number).rev() {
        if let Some(found) = needs_key(archive, turns)? {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The full backups come first, because the list of a log may be long.
fn needs_key(archive: &Archive, turns: &[Generation]) -> Result<Option<bool>, Error> {
    let judge = |opened: Result<(), Error>| match opened {
        Ok(()) => Some(Ok(false)),
        Err(Error::Key { .. }) => Some(Ok(true)),
        Err(Error::File { .. }) => None,
        Err(error) => Some(Err(error)),
    };
    for turn in turns {
        let mut full = archive.full_backups(*turn)?.into_iter().rev();
        if let Some(found) = full.find_map(|file| judge(archive.read_full(file).map(drop))) {
            return found.map(Some);
        }
    }
    for turn in turns {
        let mut logs = archive.logs_from(*turn, 0)?.into_iter().rev();
        if let Some(found) =
            logs.find_map(|file| judge(archive.fetch_log(file).records().map(drop)))
        {
            return found.map(Some);
        }
    }
    Ok(None)
}
