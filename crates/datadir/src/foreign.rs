//! Keeps ferrod off etcd's data, and etcd off ferrod's.
//!
//! etcd that is started on our directory, as after a rollback of an image, fails at our log, but
//! only after it has made `member/snap/db`. While a recovery has put our log aside, it would even
//! serve a new, empty cluster. So a placeholder takes that name (`placeholder.rs`), at which
//! etcd stops before it writes.

use std::fs;
use std::io;
use std::path::Path;

use ferrod_env::files::sync_dir;
use ferrod_snapshot::EtcdDatabase;

use crate::directories::Directories;
use crate::error::Error;
use crate::{layout, placeholder};

/// Refuses a directory with data of etcd. If it also has ours (`is_ours`), the empty database of a
/// failed start does not count.
///
/// # Errors
/// With what the operator can do.
pub(super) fn refuse_etcds_data(dirs: &Directories, is_ours: bool) -> Result<(), Error> {
    let (dir, wal) = (dirs.data_dir.display(), dirs.wal_dir());
    let snap = layout::etcd_snap_dir(&dirs.member_dir());
    let database = layout::etcd_database(&dirs.member_dir());
    if is_ours {
        if placeholder::is_link(&dirs.member_dir()) || !has_served(&snap, &database, &wal) {
            return Ok(());
        }
        if crate::linked::is_current(&dirs.member_dir()) {
            return Err(Error::Unfit(format!(
                "{} is the database of this member, and a backup was copied over it: replace the member, or use that file with \
                 `ferroctl snapshot restore` and a new directory",
                database.display()
            )));
        }
        return Err(Error::Unfit(format!(
            "{dir} has data of ferrod, and etcd has since served there, too: to go on with ferrod's data and without what etcd has \
             written, stop etcd, and move away {} and any files of etcd in {}. If you have put a backup there, use \
             `ferroctl snapshot restore` instead",
            snap.display(),
            wal.display()
        )));
    }
    let migrate = format!("stop etcd and run `ferroctl migrate --data-dir {dir}`, or ");
    let lost = "etcd's member/snap/db is missing, so replace this member, or ";
    let (found, advice) = if database.is_file() {
        ("member/snap/db".into(), migrate.as_str())
    } else if has_files(&snap) {
        ("member/snap".into(), lost)
    } else if has_files(&dirs.data_dir.join("proxy")) {
        ("proxy".into(), "")
    } else if has_etcds_log(&wal) {
        (format!("its log in {}", wal.display()), lost)
    } else {
        return Ok(());
    };
    Err(Error::Unfit(format!(
        "{dir} is a data directory of etcd ({found} exists), and ferrod keeps its data in another form: {advice}choose another --data-dir"
    )))
}

/// Refuses a directory in which a conversion has begun to exchange files. It may look empty.
///
/// # Errors
/// With what the operator can do.
pub(super) fn refuse_half_converted(dirs: &Directories) -> Result<(), Error> {
    if !dirs.data_dir.join(layout::CONVERSION_GUARD).is_file() {
        return Ok(());
    }
    Err(Error::Unfit(format!(
        "a conversion of {} was interrupted: start ferrod again, or repeat the command",
        dirs.data_dir.display()
    )))
}

/// Clears away a folder `member/snap` in a directory with our data, unless it has the placeholder. If
/// etcd has left files in it, it is only renamed.
///
/// # Errors
/// If the system reports an error.
pub fn clear_snap_folder(member_dir: &Path) -> io::Result<()> {
    let snap = layout::etcd_snap_dir(member_dir);
    if !snap.is_dir() || placeholder::stands_in(member_dir) || fs::remove_dir(&snap).is_ok() {
        return Ok(());
    }
    let names = (1_u32..).map(|number| member_dir.join(format!("snap.etcd-{number}")));
    let free = { names }.find(|path| fs::symlink_metadata(path).is_err());
    let aside = free.ok_or(io::ErrorKind::AlreadyExists)?;
    fs::rename(&snap, &aside)?;
    tracing::warn!(path = %aside.display(), "etcd was started on this data directory; moved the files that it left");
    sync_dir(member_dir)
}

/// etcd creates its bucket for keys when it has opened its log, which may be in any directory.
fn has_served(snap: &Path, database: &Path, wal: &Path) -> bool {
    let is_unused = |database: &Path| {
        matches!(
            EtcdDatabase::open(database),
            Err(ferrod_snapshot::Error::NoKeys)
        )
    };
    let has_bytes = fs::metadata(database).is_ok_and(|file| file.len() > 0);
    (has_bytes && !placeholder::has_its_length(database) && !is_unused(database))
        || (has_files(snap) && has_etcds_log(wal))
}

/// Whether this is a folder with anything but folders in it, such as `lost+found`.
fn has_files(dir: &Path) -> bool {
    entries(dir).any(|entry| !entry.path().is_dir())
}

/// etcd's segments are named `SEQUENCE-INDEX.wal`, ours have one number.
fn has_etcds_log(dir: &Path) -> bool {
    entries(dir).any(|entry| {
        let name = entry.file_name();
        name.to_str()
            .is_some_and(|name| name.ends_with(".wal") && name.contains('-'))
    })
}

fn entries(dir: &Path) -> impl Iterator<Item = fs::DirEntry> {
    fs::read_dir(dir).into_iter().flatten().flatten()
}
