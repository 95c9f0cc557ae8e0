//! Layout 2 of a data directory, which scripts for etcd can treat like one of etcd.
//!
//! - `member/snap/db` is a hard link to the database, so a copy of it has the keys.
//! - The lock file is in `member`, so the directory is empty without that folder.
//!
//! Earlier releases would misread the first and miss the second. They stop at the file `member/layout`, which
//! has version 2 and no further contents. Whoever changes the layout holds the lock, which moves with its file.

use std::path::{Path, PathBuf};
use std::{fs, io};

use ferrod_env::files::{is_same_file, sync_dir};
use ferrod_mvcc::backend::Lmdb;

use crate::layout::{self, LOCK_FILE};
use crate::placeholder::{self, is_link};
use crate::state_file::StateFile;

const FILE: StateFile = StateFile::named(layout::LAYOUT);

/// Whether the folder `member` has this layout.
#[must_use]
pub fn has_layout_2(member_dir: &Path) -> bool {
    FILE.path(member_dir).exists()
}

/// The file that locks a data directory, or that of a log.
#[must_use]
pub fn lock_file(dir: &Path) -> PathBuf {
    let member = layout::member_dir(dir);
    let inner = Some(member.join(LOCK_FILE)).filter(|file| has_layout_2(&member) && file.exists());
    inner.unwrap_or_else(|| dir.join(LOCK_FILE))
}

/// Changes to layout 2, or completes that.
///
/// # Errors
/// If the system refuses. Any state in between is valid.
pub fn use_layout_2(data_dir: &Path) -> io::Result<()> {
    let member = layout::member_dir(data_dir);
    if !has_layout_2(&member) {
        let _of_a_rollback_by_hand = fs::remove_file(member.join(LOCK_FILE));
        FILE.write(&member, &())?;
    }
    // If `member` is a mount point, the lock stays outside.
    if fs::rename(lock_file(data_dir), member.join(LOCK_FILE)).is_ok() {
        let _mostly_missing = fs::remove_file(data_dir.join(LOCK_FILE));
    }
    refresh_link(&member)
}

/// Goes back to the layout that earlier releases know.
///
/// # Errors
/// As [`use_layout_2`].
pub fn use_layout_1(data_dir: &Path) -> io::Result<()> {
    let member = layout::member_dir(data_dir);
    if !has_layout_2(&member) {
        return Ok(());
    }
    if is_link(&member) {
        placeholder::replace_in(&layout::etcd_snap_dir(&member))?;
    }
    fs::rename(lock_file(data_dir), data_dir.join(LOCK_FILE))?;
    FILE.remove(&member)
}

/// Lets the link follow a defragmentation or a received snapshot. Does nothing in layout 1.
///
/// # Errors
/// If the system refuses. A placeholder then takes the place of an outdated link.
pub fn refresh_link(member_dir: &Path) -> io::Result<()> {
    static LINKING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let _one_at_a_time = LINKING.lock();
    if !has_layout_2(member_dir) {
        return Ok(());
    }
    let (snap, link) = (
        layout::etcd_snap_dir(member_dir),
        layout::etcd_database(member_dir),
    );
    let database = Lmdb::data_file(&layout::backend_dir(member_dir)).map_err(io::Error::other)?;
    if is_current(member_dir) || !placeholder::stands_in(member_dir) {
        return Ok(());
    }
    let built = snap.join("db.link");
    let _of_an_earlier_attempt = fs::remove_file(&built);
    match database.map_or(Err(io::ErrorKind::NotFound.into()), |file| {
        fs::hard_link(file, &built)
    }) {
        Ok(()) => fs::rename(built, link).and_then(|()| sync_dir(&snap)),
        Err(error) if is_link(member_dir) => placeholder::replace_in(&snap).and(Err(error)),
        Err(error) => Err(error),
    }
}

/// Whether a write to `snap/db` changes the database.
pub(crate) fn is_current(member_dir: &Path) -> bool {
    let database = Lmdb::data_file(&layout::backend_dir(member_dir));
    matches!(database, Ok(Some(file)) if is_same_file(&file, &layout::etcd_database(member_dir)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DataDir, DirLock, Directories, level_file, tool_backend_options};

    #[test]
    fn the_link_follows_the_database_and_the_lock_holds_in_both_layouts() {
        let root = tempfile::tempdir().unwrap();
        let (dir, member) = (root.path(), layout::member_dir(root.path()));
        let dirs = Directories {
            data_dir: dir.to_owned(),
            wal_dir: None,
        };
        let claimed = DataDir::claim(&dirs, false).unwrap();
        drop(Lmdb::open(&claimed.backend, tool_backend_options()).unwrap());
        placeholder::write_placeholder(&member).unwrap();
        use_layout_2(dir).unwrap();
        assert_eq!(
            fs::read_to_string(FILE.path(&member)).unwrap(),
            "ferrod layout 2 147e9acc\nnull"
        );
        level_file::refuse_newer(&member).unwrap();
        assert_eq!(fs::read_dir(dir).unwrap().count(), 1);
        assert!(DirLock::exclusive(dir).unwrap().is_none());

        let (link, next) = (layout::etcd_database(&member), member.join("db/2/data.mdb"));
        fs::create_dir(member.join("db/2")).unwrap();
        fs::copy(&link, &next).unwrap();
        // A defragmentation truncates the old file.
        fs::write(&link, "").unwrap();
        refresh_link(&member).unwrap();
        assert!(is_same_file(&link, &next));

        use_layout_1(dir).unwrap();
        assert!(
            placeholder::exists(&member) && Lmdb::is_data_file(&next) && !has_layout_2(&member)
        );
        assert!(DirLock::exclusive(dir).unwrap().is_none());
    }
}
