//! `snapshot status`: checks a backup and describes it.

use std::collections::HashSet;

use ferrod_bolt::{Bucket, Database, Error as Unreadable};
use ferrod_gotext::quote;
use ferrod_mvcc::KeyValue;

use super::source::BackupSource;
use crate::Error;
use crate::cli::Plain;
use crate::print::{Format, SnapshotStatus, Style};
use crate::session::Session;

/// Bytes of a revision, and of the revision of a deletion, which has a mark at its end.
const REVISION_BYTES: usize = 17;
const DELETION_BYTES: usize = 18;

pub(in crate::command) fn run(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [file] = args.words.as_slice() else {
        let message = "snapshot status requires exactly one argument";
        return Err(Error::bad_arguments(message));
    };
    let source = BackupSource::find("stat", file)?;
    let style = Style {
        format: Format::parse(&session.flags.write_out)?,
        hex: false,
        value_only: false,
    };
    let backup = source.into_file(None, session.terminal)?;
    let path = backup.as_ref();
    ferrod_migrate::internal::refuse_placeholder(path)?;
    let database =
        Database::open(path).map_err(|error| ferrod_migrate::Error::unreadable(path, error))?;
    let status = status(&database).map_err(Error::Failed)?;
    // Everything that a restore refuses is refused here too.
    drop(database);
    ferrod_migrate::open_database(path)?;
    let has_checksum = ferrod_migrate::verify_if_present(path);
    if matches!(has_checksum, Ok(false)) {
        session.terminal.complain(
            "Warning: the file has no checksum: it is a copy of a database, or cut off. A restore needs --skip-hash-check\n",
        )?;
    }
    // An operator with only damaged backups needs their revisions to choose one.
    session.show(&status, &style)?;
    Ok(has_checksum.map(drop)?)
}

/// Reads the whole file.
///
/// # Errors
/// In the words of etcdutl.
fn status(database: &Database) -> Result<SnapshotStatus, String> {
    let findings = database
        .check()
        .map_err(|error| crate::error::chain(&error))?;
    if !findings.is_empty() {
        return Err(format!(
            "snapshot file integrity check failed. {} errors found.\n{}",
            findings.len(),
            findings.join("\n")
        ));
    }
    let mut status = SnapshotStatus {
        total_size: database.size(),
        ..SnapshotStatus::default()
    };
    let mut keys = Keys::default();
    for found in database.buckets() {
        let (name, bucket) = found.map_err(|error| match error {
            Unreadable::NotABucket { name } => format!("nil bucket: {}", quote(&name)),
            error => crate::error::chain(&error),
        })?;
        status.hash = crc32c::crc32c_append(status.hash, &name);
        match &name[..] {
            b"key" => read(&bucket, &mut status, |key, value| keys.add(key, value)),
            b"meta" => {
                let mut version = String::new();
                let read = read(&bucket, &mut status, |key, value| {
                    if key == b"storageVersion" {
                        version = semantic_version(value);
                    }
                    Ok(())
                });
                status.version = version;
                read
            }
            _ => read(&bucket, &mut status, |_, _| Ok(())),
        }
        .map_err(|error| {
            let name = quote(&name);
            format!("error during bucket key iteration, name: {name} err: {error}")
        })?;
    }
    status.revision = keys.revision;
    status.total_key = keys.alive.len();
    Ok(status)
}

/// Adds all rows of a bucket to the hash, and passes them on.
fn read(
    bucket: &Bucket<'_>,
    status: &mut SnapshotStatus,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), String>,
) -> Result<(), String> {
    for entry in bucket.entries() {
        let (key, value) = entry.map_err(|error| crate::error::chain(&error))?;
        let hash = crc32c::crc32c_append(status.hash, &key);
        status.hash = crc32c::crc32c_append(hash, &value);
        visit(&key, &value)?;
    }
    Ok(())
}

/// The user's keys that are alive after the rows so far.
#[derive(Default)]
struct Keys {
    revision: i64,
    alive: HashSet<Box<[u8]>>,
}

impl Keys {
    fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        let revision = main_revision(key)
            .map_err(|error| format!("cannot parse revision key: {} err: {error}", quote(key)))?;
        let row = KeyValue::decode(value).ok_or_else(|| {
            let (key, value) = (quote(key), quote(value));
            format!("cannot unmarshal value, key: {key} value: {value} err: invalid message")
        })?;
        self.revision = revision;
        if key.len() == DELETION_BYTES && key.ends_with(b"t") {
            self.alive.remove(row.key);
        } else if !self.alive.contains(row.key) {
            self.alive.insert(row.key.into());
        }
        Ok(())
    }
}

/// Reads the key of a row in bucket `key`.
fn main_revision(key: &[u8]) -> Result<i64, String> {
    if ![REVISION_BYTES, DELETION_BYTES].contains(&key.len()) {
        return Err(format!("invalid revision length: {}", key.len()));
    }
    if key[8] != b'_' {
        let separator = quote(&key[8..9]);
        let separator = separator.trim_matches('"');
        return Err(format!("invalid separator in bucket key: '{separator}'"));
    }
    let number = |at: usize| {
        let bytes = key[at..].first_chunk().copied();
        bytes.map_or(0, i64::from_be_bytes)
    };
    let (main, sub) = (number(0), number(9));
    if main < 0 || sub < 0 {
        return Err(format!("negative revision: main={main} sub={sub}"));
    }
    Ok(main)
}

/// The version as it is, or nothing if it does not have three numbers.
fn semantic_version(value: &[u8]) -> String {
    let text = String::from_utf8_lossy(value);
    let numbers = text.split('.').map(str::parse::<u32>);
    match numbers.collect::<Result<Vec<_>, _>>() {
        Ok(numbers) if numbers.len() == 3 => text.into_owned(),
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_are_no_revisions_are_explained_as_in_etcdutl() {
        let revision =
            |main: i64, sub: i64| [&main.to_be_bytes()[..], b"_", &sub.to_be_bytes()].concat();
        assert_eq!(main_revision(&revision(7, 1)), Ok(7));
        let mut separator = revision(1, 0);
        separator[8] = b'\n';
        for (key, message) in [
            (b"key".to_vec(), "invalid revision length: 3"),
            (separator, r"invalid separator in bucket key: '\n'"),
            (revision(-1, 0), "negative revision: main=-1 sub=0"),
        ] {
            assert_eq!(main_revision(&key), Err(message.to_owned()));
        }
    }
}
