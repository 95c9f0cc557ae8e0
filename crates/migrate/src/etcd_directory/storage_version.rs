//! Changes the version of etcd's files, so that another version of etcd opens
//! them.
//!
//! All versions since 3.5 store the same data. Only a row in the bucket `meta` differs, which says
//! the version, and which 3.5 does not have. The file is written anew beside the old one, and then
//! takes its place.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;

use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_bolt::writer::{FilePlanner, FileWriter, WriteError};
use ferrod_datadir::{Directories, layout};
use ferrod_env::files::{OwnerOnly as _, keep_owner, sync_dir};
use ferrod_gotext::{Base, parse_int};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::nested::decode_entry;
use ferrod_raftlog::{Entry, EntryKind, LogIndex};

use super::etcd_log;
use crate::error::{Error, require};

const META: &[u8] = b"meta";
const STORAGE_VERSION: &[u8] = b"storageVersion";
const TERM: &[u8] = b"term";

/// Bytes that are written at a time.
const CHUNK_BYTES: usize = 1 << 20;

/// Major and minor number.
type Version = (i64, i64);

/// The versions whose files are known, in steps.
const KNOWN: [Version; 3] = [(3, 5), (3, 6), (3, 7)];

/// What [`set_storage_version`] has done.
#[derive(Debug)]
pub enum VersionChange {
    /// The files had this version already.
    None,
    /// They have gone through these versions, each as `X.Y.Z`.
    Steps(Vec<String>),
    /// They have got the version although this error spoke against it.
    Forced {
        /// Why it needed force.
        despite: Error,
        /// Whether the target is too old to be named in the files.
        is_cleared: bool,
    },
}

/// Changes the version of a stopped etcd's files to `target`, which is `X.Y`, as `etcdutl migrate`
/// does.
///
/// # Errors
/// [`Error::InvalidVersion`]; without `force`, [`Error::Unsupported`] if that version could not read
/// the files.
pub fn set_storage_version(
    dirs: &Directories,
    target: &str,
    force: bool,
) -> Result<VersionChange, Error> {
    let target = parse(target)?;
    if dirs.backend_dir().is_dir() {
        if Some(&target) == KNOWN.last() {
            return Ok(VersionChange::None);
        }
        return Err(Error::Unsupported(format!(
            "{} is a data directory of ferrod, which is the same for all versions: there is nothing to migrate",
            dirs.data_dir.display()
        )));
    }
    let path = layout::etcd_database(&dirs.member_dir());
    require(&path)?;
    let database = Database::open(&path).map_err(|error| Error::unreadable(&path, error))?;
    let current = stored(&database)?;
    if current == target {
        return Ok(VersionChange::None);
    }
    let change = match plan(current, target, &dirs.wal_dir()) {
        Ok(steps) => VersionChange::Steps(steps.into_iter().map(full).collect()),
        Err(despite) if force => VersionChange::Forced {
            despite,
            is_cleared: !has_row(target),
        },
        Err(error) => return Err(error),
    };
    write(&database, &path, target)?;
    Ok(change)
}

/// Parses `X.Y`.
fn parse(text: &str) -> Result<Version, Error> {
    let parts: Vec<&str> = text.split('.').collect();
    let [major, minor] = parts.as_slice() else {
        return Err(Error::InvalidVersion(format!(
            "wrong target version format, expected \"X.Y\", got {text:?}"
        )));
    };
    let number = |text| {
        let failed =
            |error| Error::InvalidVersion(format!("failed to parse target version: {error}"));
        parse_int(text, Base::Ten).map_err(failed)
    };
    let version = (number(major)?, number(minor)?);
    if version < KNOWN[0] {
        return Err(Error::InvalidVersion(format!(
            "target version {text:?} not supported. Minimal \"3.5\""
        )));
    }
    Ok(version)
}

fn full((major, minor): Version) -> String {
    format!("{major}.{minor}.0")
}

/// Whether files of this version say so.
fn has_row(version: Version) -> bool {
    version >= (3, 6)
}

/// The version of the files.
fn stored(database: &Database) -> Result<Version, Error> {
    let failed = |error: ferrod_bolt::Error| Error::storage(error);
    let mut has_term = false;
    if let Some(meta) = database.bucket(META).map_err(failed)? {
        for row in meta.entries() {
            let (key, value) = row.map_err(failed)?;
            if key == STORAGE_VERSION {
                let text = String::from_utf8_lossy(&value);
                let (version, _patch) = text.rsplit_once('.').unwrap_or((&text, ""));
                return parse(version).map_err(|error| Error::Damaged(error.to_string()));
            }
            has_term |= key == TERM;
        }
    }
    match has_term {
        true => Ok((3, 5)),
        false => Err(Error::Damaged("missing term information".to_owned())),
    }
}

/// The versions on the way to the target.
fn plan(current: Version, target: Version, wal_dir: &Path) -> Result<Vec<Version>, Error> {
    let refuse = |reason: String| Err(Error::Unsupported(reason));
    if current.0 != target.0 {
        return refuse(
            "cannot create migration plan: changing major storage version is not supported".into(),
        );
    }
    if let Some(unknown) = [current, target].iter().find(|one| !KNOWN.contains(one)) {
        return refuse(format!(
            "cannot create migration plan: version {:?} is not supported",
            full(*unknown)
        ));
    }
    if current < target {
        let steps = KNOWN
            .into_iter()
            .filter(|one| current < *one && *one <= target);
        return Ok(steps.collect());
    }
    let log = etcd_log::read(wal_dir, LogIndex::ZERO)?;
    let mut entries = log.entries.iter();
    let needed = entries.rfind(|entry| entry.index > log.snapshot.0 && needs_row(entry));
    if needed.is_some() && target < (3, 6) {
        return refuse(format!(
            "cannot downgrade storage, WAL contains newer entries, as the target version ({}) is lower than the version (3.6.0) \
             detected from WAL logs",
            full(target)
        ));
    }
    let steps = KNOWN
        .into_iter()
        .rev()
        .filter(|one| target <= *one && *one < current);
    Ok(steps.collect())
}

/// Whether version 3.5 cannot read an entry.
fn needs_row(entry: &Entry) -> bool {
    if entry.kind != EntryKind::Normal {
        return false;
    }
    let request = decode_entry(entry.payload.clone()).ok();
    let request = request.and_then(|entry| entry.request);
    matches!(request, Some(Request::DowngradeVersionTest(_)))
}

/// Replaces the file by one of another version, with the same owner and permissions.
fn write(database: &Database, path: &Path, version: Version) -> Result<(), Error> {
    let mut planner = FilePlanner::begin();
    each_row(database, version, &mut |place| match place {
        Place::Row(key, value) => planner.row(&key, value.len()),
        Place::End(bucket) => planner.end_bucket(&bucket),
    })?;
    let unwritable = |error: WriteError| Error::storage(error);
    let mut writer = FileWriter::new(planner.finish().map_err(unwritable)?);
    let new = path.with_extension("migrated");
    let failed = |error: std::io::Error| Error::file("write", &new, error);
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .owner_only()
        .open(&new);
    let mut file = file.map_err(failed)?;
    let mut outcome = Ok(());
    each_row(database, version, &mut |place| {
        match place {
            Place::Row(key, value) => writer.row(&key, &value)?,
            Place::End(bucket) => writer.end_bucket(&bucket)?,
        }
        if outcome.is_ok() && writer.output().len() >= CHUNK_BYTES {
            outcome = file.write_all(&writer.output().split());
        }
        Ok(())
    })?;
    writer.finish().map_err(unwritable)?;
    outcome
        .and_then(|()| file.write_all(writer.output()))
        .and_then(|()| keep_owner(path, &new))
        .and_then(|()| file.set_permissions(std::fs::metadata(path)?.permissions()))
        .and_then(|()| file.sync_all())
        .and_then(|()| std::fs::rename(&new, path))
        .and_then(|()| sync_dir(path.parent().unwrap_or(path)))
        .map_err(failed)
}

/// A place in a database file.
enum Place {
    Row(Bytes, Bytes),
    /// The end of the bucket with this name.
    End(Vec<u8>),
}

/// Visits all rows in order, with the row for this version instead of the present one.
fn each_row(
    database: &Database,
    version: Version,
    visit: &mut dyn FnMut(Place) -> Result<(), WriteError>,
) -> Result<(), Error> {
    let unreadable = |error: ferrod_bolt::Error| Error::storage(error);
    let mut visit = |place| visit(place).map_err(Error::storage);
    for found in database.buckets() {
        let (name, bucket) = found.map_err(unreadable)?;
        if name == META {
            let rows: Result<BTreeMap<Bytes, Bytes>, _> = bucket.entries().collect();
            let mut rows = rows.map_err(unreadable)?;
            rows.remove(STORAGE_VERSION);
            if has_row(version) {
                let key = Bytes::from_static(STORAGE_VERSION);
                rows.insert(key, full(version).into());
            }
            for (key, value) in rows {
                visit(Place::Row(key, value))?;
            }
        } else {
            for row in bucket.entries() {
                let (key, value) = row.map_err(unreadable)?;
                visit(Place::Row(key, value))?;
            }
        }
        visit(Place::End(name.to_vec()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(outcome: Result<impl std::fmt::Debug, Error>) -> String {
        match outcome {
            Ok(value) => format!("{value:?}"),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn a_target_has_two_numbers() {
        assert_eq!(text(parse("3.6")), "(3, 6)");
        for (wrong, reason) in [
            (
                "3.6.0",
                "wrong target version format, expected \"X.Y\", got \"3.6.0\"",
            ),
            (
                "3",
                "wrong target version format, expected \"X.Y\", got \"3\"",
            ),
            (
                "3.a",
                "failed to parse target version: strconv.ParseInt: parsing \"a\": invalid syntax",
            ),
            (
                "3.4",
                "target version \"3.4\" not supported. Minimal \"3.5\"",
            ),
        ] {
            assert!(text(parse(wrong)).ends_with(reason), "{wrong}");
        }
    }

    #[test]
    fn versions_change_in_steps() {
        let nowhere = Path::new("/nowhere");
        assert_eq!(text(plan((3, 5), (3, 7), nowhere)), "[(3, 6), (3, 7)]");
        let unknown = text(plan((3, 7), (3, 8), nowhere));
        assert!(
            unknown.ends_with("version \"3.8.0\" is not supported"),
            "{unknown}"
        );
        let major = text(plan((3, 7), (4, 0), nowhere));
        assert!(
            major.ends_with("changing major storage version is not supported"),
            "{major}"
        );
    }

    #[test]
    fn only_the_version_changes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("db");
        let rows = [("key", "a", "b"), ("meta", "term", "1")];
        let mut planner = FilePlanner::begin();
        for (bucket, key, value) in rows {
            planner.row(key.as_bytes(), value.len()).unwrap();
            planner.end_bucket(bucket.as_bytes()).unwrap();
        }
        let mut writer = FileWriter::new(planner.finish().unwrap());
        for (bucket, key, value) in rows {
            writer.row(key.as_bytes(), value.as_bytes()).unwrap();
            writer.end_bucket(bucket.as_bytes()).unwrap();
        }
        writer.finish().unwrap();
        let original = writer.output().to_vec();
        std::fs::write(&path, &original).unwrap();
        let permissions = || ferrod_env::files::permissions(&path).unwrap();
        let before = permissions();
        for (version, expected) in [((3, 7), (3, 7)), ((3, 6), (3, 6)), ((3, 5), (3, 5))] {
            write(&Database::open(&path).unwrap(), &path, version).unwrap();
            let database = Database::open(&path).unwrap();
            assert_eq!(stored(&database).unwrap(), expected);
            assert_eq!(database.check().unwrap(), Vec::<String>::new());
            assert_eq!(permissions(), before);
        }
        assert_eq!(std::fs::read(&path).unwrap(), original);
    }
}
