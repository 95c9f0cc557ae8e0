//! `snapshot save`: writes a backup of one member to a file.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ferrod_checksum::ChecksumVerifier;
use ferrod_client::proto::SnapshotResponse;
use ferrod_client::{Client, SnapshotStream};
use ferrod_env::files::{OwnerOnly as _, sync_dir};
use ferrod_gotext::{GoDuration, format_size};
use tokio::time::Instant;

use super::offline;
use crate::cli::SnapshotSave;
use crate::interrupt::Interrupt;
use crate::log_line::{self, LineLevel};
use crate::session::Session;
use crate::{Error, Terminal};

/// The file is synced after this number of bytes. If a member runs on this machine, a large sync at
/// the end would delay it.
const SYNC_BYTES: u64 = 8 << 20;

/// Writes to a file beside the given one, and renames it when the backup is complete and verified.
pub(super) async fn save(args: SnapshotSave, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [path] = &args.words[..] else {
        let message = "snapshot save expects one argument <filename>";
        return Err(Error::bad_arguments(message));
    };
    let path = PathBuf::from(path);
    refuse_directory(&path)?;
    if !args.data_dir.is_empty() {
        return save_stopped(&args, &path, session.terminal);
    }
    if !args.wal_dir.is_empty() {
        return Err(Error::bad_arguments("--wal-dir needs --data-dir"));
    }
    if args.salvage {
        return Err(Error::bad_arguments("--salvage needs --data-dir"));
    }
    let settings = session.settings(&[])?.discovered().await?;
    let [endpoint] = &settings.endpoints[..] else {
        let endpoints = settings.endpoints.join(" ");
        return Err(Error::Interrupted(format!(
            "snapshot must be requested to one selected node, not multiple [{endpoints}]"
        )));
    };
    // As in etcdctl, the login is a part of the backup, so it has no exit code of its own.
    let client = settings.connect_to(endpoint).await;
    let client = client.map_err(|error| Error::Interrupted(error.with_cause()))?;
    let mut interrupt = Interrupt::new()?;
    let saving = Saving {
        endpoint,
        path: &path,
        patience: settings.timeout,
        terminal: &mut *session.terminal,
    };
    let version = tokio::select! {
        // If both time limits are the same, this one knows the reason.
        biased;
        saved = saving.run(&client) => saved?,
        // As in etcdctl, the default does not apply, because a backup may take long.
        () = after(settings.given_timeout) => {
            return Err(Error::Interrupted("could not write snapshot: context deadline exceeded".into()));
        }
        // The incomplete file is removed before the process ends.
        () = interrupt.received() => return Err(Error::Interrupted("interrupted".into())),
    };
    let terminal = &mut session.terminal;
    terminal.say(format_args!("Snapshot saved at {}", path.display()))?;
    if !version.is_empty() {
        terminal.say(format_args!("Server version {version}"))?;
    }
    Ok(())
}

fn save_stopped(
    args: &SnapshotSave,
    path: &Path,
    terminal: &mut Terminal<'_>,
) -> Result<(), Error> {
    write_whole(path, |scratch, write| {
        offline::back_up(args, scratch, terminal, write)
    })?;
    Ok(terminal.say(format_args!("Snapshot saved at {}", path.display()))?)
}

/// Takes the next bytes of a file.
pub(super) type WritePiece<'w> = &'w mut dyn FnMut(&[u8]) -> Result<(), Error>;

/// Makes the file only if `fill` succeeds, which also gets a directory for temporary files.
pub(super) fn write_whole<T>(
    path: &Path,
    fill: impl FnOnce(&Path, WritePiece<'_>) -> Result<T, Error>,
) -> Result<T, Error> {
    refuse_directory(path)?;
    let mut part = PartFile::create(path)?;
    let mut write = |piece: &[u8]| part.file.write_all(piece).map_err(unwritten);
    let filled = fill(directory_of(path), &mut write)?;
    part.file.sync_all().map_err(unsynced)?;
    part.rename(path)?;
    Ok(filled)
}

fn refuse_directory(path: &Path) -> Result<(), Error> {
    if path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator) {
        let message = format!("{} is a directory: name a file", path.display());
        return Err(Error::Interrupted(message));
    }
    Ok(())
}

async fn after(limit: Option<Duration>) {
    match limit {
        Some(limit) => tokio::time::sleep(limit).await,
        None => std::future::pending().await,
    }
}

struct Saving<'s, 't> {
    endpoint: &'s str,
    path: &'s Path,
    /// Limit of the time until the member begins to answer.
    patience: Duration,
    terminal: &'s mut Terminal<'t>,
}

impl Saving<'_, '_> {
    /// Returns the version that the server reports.
    async fn run(mut self, client: &Client) -> Result<String, Error> {
        let mut part = PartFile::create(self.path)?;
        let part_path = part.path.display().to_string();
        self.log("created temporary db file", &[("path", &part_path)])?;
        let began = Instant::now();
        let mut responses = client
            .snapshot_within(self.patience)
            .await
            .map_err(refused)?;
        let first = responses.next().await.map_err(refused)?;
        let first = first.unwrap_or_default();
        let version = first.version.clone();
        self.log("fetching snapshot", &[("endpoint", self.endpoint)])?;
        let received = self.receive(first, &mut responses, &mut part).await;
        let size = format_size(received?);
        let took = GoDuration::from(began.elapsed()).to_string();
        let fields = [
            ("endpoint", self.endpoint),
            ("size", size.as_str()),
            ("took", took.as_str()),
            ("etcd-version", version.as_str()),
        ];
        self.log("fetched snapshot", &fields)?;
        part.rename(self.path)?;
        let path = self.path.display().to_string();
        self.log("saved", &[("path", &path)])?;
        Ok(version)
    }

    /// Writes a whole backup and verifies it. Returns its length.
    async fn receive(
        &mut self,
        first: SnapshotResponse,
        responses: &mut SnapshotStream,
        part: &mut PartFile,
    ) -> Result<u64, Error> {
        let total = first.remaining_bytes + first.blob.len() as u64;
        let mut progress = self.terminal.progress("received", total);
        let (mut verifier, mut next) = (ChecksumVerifier::new(), Some(first));
        let (mut received, mut synced) = (0, 0);
        while let Some(response) = next {
            verifier.feed(&response.blob);
            part.file.write_all(&response.blob).map_err(unwritten)?;
            received += response.blob.len() as u64;
            if received - synced >= SYNC_BYTES {
                part.file.sync_data().map_err(unsynced)?;
                synced = received;
                progress.set(received);
            }
            next = responses.next().await.map_err(unwritten)?;
        }
        progress.end();
        verifier
            .finish()
            .map_err(|error| Error::Interrupted(error.to_string()))?;
        part.file.sync_all().map_err(unsynced)?;
        Ok(received)
    }

    /// Writes a line of etcdctl's log.
    fn log(&mut self, message: &str, fields: &[(&str, &str)]) -> io::Result<()> {
        let caller = "command/snapshot/save.rs";
        let line = log_line::line(LineLevel::Info, caller, message, fields);
        self.terminal.complain(line)
    }
}

/// A refusal before the first response. etcdctl shows it with its code.
fn refused(error: ferrod_client::Error) -> Error {
    Error::Interrupted(match error.api() {
        Some(error) => format!("rpc error: code = {:?} desc = {error}", error.wire_code()),
        None if matches!(error, ferrod_client::Error::DeadlineExceeded { .. }) => {
            let silence = || "the member does not answer".to_owned();
            let cause = error.last_failure().unwrap_or_else(silence);
            format!("could not write snapshot: {error}: {cause}")
        }
        None => error.to_string(),
    })
}

fn unwritten(error: impl std::fmt::Display) -> Error {
    Error::Interrupted(format!("could not write snapshot: {error}"))
}

fn unsynced(error: io::Error) -> Error {
    Error::Interrupted(format!("could not fsync snapshot: {error}"))
}

/// An incomplete backup, which is removed when it is dropped. It is locked, so that no other
/// command writes to it.
struct PartFile {
    path: PathBuf,
    file: File,
}

impl PartFile {
    fn create(path: &Path) -> Result<PartFile, Error> {
        let mut part = path.as_os_str().to_owned();
        part.push(".part");
        let part = PathBuf::from(part);
        let refusal = |reason: String| {
            let part = part.display();
            Error::Interrupted(format!("could not open {part} (open {part}: {reason})"))
        };
        let mut options = OpenOptions::new();
        // What is in the file may belong to another command, until the lock is taken.
        options.create(true).truncate(false).write(true);
        let opened = options.owner_only().open(&part);
        let file = opened.map_err(|error| refusal(reason(&error)))?;
        match file.try_lock() {
            // Some file systems have no locks. Another command may have renamed the file before it
            // was locked here.
            Ok(()) | Err(TryLockError::Error(_)) if has_name(&file, &part) => {}
            _ => return Err(refusal("another backup is being written to it".into())),
        }
        file.set_len(0).map_err(unwritten)?;
        Ok(PartFile { path: part, file })
    }

    fn rename(self, path: &Path) -> Result<(), Error> {
        let renamed = fs::rename(&self.path, path).and_then(|()| sync_dir(directory_of(path)));
        renamed.map_err(|error| {
            let (from, to, reason) = (self.path.display(), path.display(), reason(&error));
            Error::Interrupted(format!(
                "could not rename {from} to {to} (rename {from} {to}: {reason})"
            ))
        })
    }
}

impl Drop for PartFile {
    fn drop(&mut self) {
        // After the renaming, there is no such file, or it belongs to another command.
        if has_name(&self.file, &self.path) {
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Whether this is the file that has the name now.
#[cfg(unix)]
fn has_name(file: &File, name: &Path) -> bool {
    use std::os::unix::fs::MetadataExt as _;
    let id = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
    let (file, named) = (file.metadata().map(id), fs::metadata(name).map(id));
    matches!((file, named), (Ok(file), Ok(named)) if file == named)
}

/// Whether any file has the name, because files cannot be compared here.
#[cfg(not(unix))]
fn has_name(_: &File, name: &Path) -> bool {
    name.exists()
}

/// The text of an error of the system as in Go.
fn reason(error: &io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    text.to_lowercase()
}

fn directory_of(path: &Path) -> &Path {
    let parent = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_commands_do_not_write_to_the_same_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("backup.db");
        let mut first = PartFile::create(&path).unwrap();
        first.file.write_all(b"first").unwrap();
        let refusal = PartFile::create(&path).err().unwrap().to_string();
        assert!(refusal.contains("another backup"), "{refusal}");
        first.rename(&path).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"first");
    }

    #[test]
    fn what_a_killed_command_has_left_is_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("backup.db");
        fs::write(folder.path().join("backup.db.part"), "a long beginning").unwrap();
        let mut part = PartFile::create(&path).unwrap();
        part.file.write_all(b"whole").unwrap();
        part.rename(&path).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"whole");
    }
}
