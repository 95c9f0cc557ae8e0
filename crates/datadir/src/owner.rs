//! Checks that the data directory and the log belong to the same member.
//!
//! With `--wal-dir` the log is outside of the data directory, and a copied unit file can make two
//! members use the same log directory. If both run, the lock detects it. If they run in turns, each
//! would write to the log of the other. So the data directory records its member, and a log of
//! another member is refused and not changed.

use std::io;
use std::path::Path;

use ferrod_env::RealDisk;
use ferrod_mvcc::backend::Lmdb;
use ferrod_wal::Identity;
use serde::{Deserialize, Serialize};

use crate::directories::Directories;
use crate::error::Error;
use crate::layout;
use crate::state_file::{Contents, StateFile};

const FILE: StateFile = StateFile::named(layout::IDENTITY);

/// The contents of the file.
#[derive(Debug, Serialize, Deserialize)]
struct Owner {
    cluster: u64,
    member: u64,
}

/// Records the member to which this directory belongs.
///
/// # Errors
/// If the file cannot be written.
pub fn note(member_dir: &Path, identity: Identity) -> Result<(), Error> {
    write(member_dir, identity).map_err(|source| failed("note", member_dir, source))
}

/// When the owner was last noted, in milliseconds since 1970. A copy may have a later time.
#[must_use]
pub fn owned_since(member_dir: &Path) -> Option<u64> {
    let time = FILE.path(member_dir).metadata().ok()?.modified().ok()?;
    time.duration_since(std::time::UNIX_EPOCH)
        .ok()?
        .as_millis()
        .try_into()
        .ok()
}

/// Whether a member of ferrod has this directory.
pub(super) fn is_noted(member_dir: &Path) -> bool {
    FILE.path(member_dir).is_file()
}

fn write(member_dir: &Path, identity: Identity) -> io::Result<()> {
    let Identity { cluster, member } = identity;
    FILE.write(member_dir, &Owner { cluster, member })
}

/// Refuses the log of another member. A log whose owner is unknown is damaged, which is detected
/// when it is opened.
///
/// # Errors
/// If the log belongs to another member, or cannot be read.
pub(super) fn check(dirs: &Directories, wal: &Path, backend: &Path) -> Result<(), Error> {
    let found = ferrod_wal::identify(&RealDisk, wal);
    let found = found.map_err(|source| Error::system("find out whose log it is", source))?;
    let Some(found) = found else { return Ok(()) };
    let member_dir = dirs.member_dir();
    let noted = FILE.read::<Owner>(&member_dir);
    let noted = noted.map_err(|source| failed("read", &member_dir, source))?;
    if let Contents::Valid(Owner { cluster, member }) = noted {
        let owner = Identity { cluster, member };
        return if owner == found {
            Ok(())
        } else {
            Err(refusal(dirs, wal, found, &format!("that of {owner}")))
        };
    }
    if dirs.wal_dir.is_some() && !has_lived(&member_dir, backend)? {
        return Err(refusal(dirs, wal, found, "new"));
    }
    refuse_second_log(&member_dir, wal)?;
    adopt(&member_dir, found)
}

/// A restore without `--wal-dir` writes its log into the data directory. The log from before the
/// restore would repeat all its writes on the restored data.
fn refuse_second_log(member_dir: &Path, wal: &Path) -> Result<(), Error> {
    let own = layout::wal_dir(member_dir, None);
    let has_started = member_dir.join(layout::BOOTS).exists();
    let has_own = matches!(ferrod_wal::exists(&RealDisk, &own), Ok(true));
    if has_started || !has_own || own.canonicalize().ok() == wal.canonicalize().ok() {
        return Ok(());
    }
    Err(Error::Unfit(format!(
        "the restored data have their log in {}, but --wal-dir holds another log: move the files in {} aside, and move those \
         of the restore there",
        own.display(),
        wal.display(),
    )))
}

/// Records the member of the log, because the file is damaged, or the data are from a version
/// without it.
fn adopt(member_dir: &Path, found: Identity) -> Result<(), Error> {
    match write(member_dir, found) {
        // The next start tries again.
        Err(error) if error.kind() == io::ErrorKind::StorageFull => Ok(()),
        written => written.map_err(|source| failed("note", member_dir, source)),
    }
}

/// Whether a member has ever started with this data directory.
fn has_lived(member_dir: &Path, backend: &Path) -> Result<bool, Error> {
    let stored = Lmdb::exists(backend);
    let stored = stored.map_err(|source| Error::system("look for a backend", source))?;
    Ok(stored || member_dir.join(layout::BOOTS).exists())
}

fn refusal(dirs: &Directories, wal: &Path, found: Identity, data_dir_is: &str) -> Error {
    Error::Unfit(format!(
        "the log in {} belongs to {found}, but the data directory {} is {data_dir_is}: each member needs a --wal-dir of its own",
        wal.display(),
        dirs.data_dir.display(),
    ))
}

fn failed(doing: &str, member_dir: &Path, source: io::Error) -> Error {
    let path = FILE.path(member_dir);
    Error::system(
        format!("{doing} whose directory it is in {}", path.display()),
        source,
    )
}
