//! The file `member/snap/db`, which stands where etcd has its database until that is a link (`linked.rs`).
//!
//! Start scripts take a directory without this file for empty, and then wipe it or register the member
//! anew. etcd must not be able to open it, or it would serve an empty store. And earlier releases of
//! ferrod accept it only as a database without keys, such as a failed etcd leaves. So it has three
//! pages of 1024 bytes, too few for bbolt to find a meta page:
//!
//! ```text
//! page 0   a meta page of bbolt, whose root is page 2
//! page 1   in place of the second meta page, `TEXT` and zeros
//! page 2   a leaf without elements
//! ```
//!
//! A file is recognised by these exact bytes, so they must never change.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write as _};
use std::path::Path;

use ferrod_bolt::page::{BucketHeader, LEAF, META, Meta, NO_FREELIST, PageHeader};
use ferrod_env::files::{OwnerOnly as _, exchange, sync_dir};
use ferrod_mvcc::backend::Lmdb;

use crate::layout;

const PAGE_BYTES: usize = 1024;
/// Length of the file. Every database of etcd is longer.
const BYTES: u64 = 3 * PAGE_BYTES as u64;
const TEXT: &str = "ferrod placeholder 1\nThis file has no data, and a copy of it is no backup. Use `ferroctl snapshot save`.\n";
/// In `member`: where the folder is built.
const BUILT: &str = "snap.new";

/// Whether this file is a placeholder, or a copy of one.
#[must_use]
pub fn is_placeholder(path: &Path) -> bool {
    has_its_length(path) && fs::read(path).is_ok_and(|found| found == bytes())
}

/// Whether this file may be a placeholder that is damaged.
pub(crate) fn has_its_length(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.len() == BYTES)
}

/// Whether the folder `member` has its placeholder.
pub(crate) fn exists(member_dir: &Path) -> bool {
    is_placeholder(&layout::etcd_database(member_dir))
}

/// Whether `snap/db` is the link, or was until a copy or damage. What has the format of etcd is not.
pub(crate) fn is_link(member_dir: &Path) -> bool {
    let link = layout::etcd_database(member_dir);
    let is_bolt = || {
        !matches!(
            ferrod_bolt::Database::open(&link),
            Err(ferrod_bolt::Error::Meta(_))
        )
    };
    member_dir.join(layout::LAYOUT).exists()
        && link.is_file()
        && (Lmdb::is_data_file(&link) || !(exists(member_dir) || is_bolt()))
}

/// Whether that name is taken by the placeholder or the link.
pub(crate) fn stands_in(member_dir: &Path) -> bool {
    exists(member_dir) || is_link(member_dir)
}

/// Writes the placeholder, durably. A plain file `snap` gives way, and a database of etcd never does.
///
/// # Errors
/// If the system reports an error.
pub fn write_placeholder(member_dir: &Path) -> io::Result<()> {
    if stands_in(member_dir) {
        return Ok(());
    }
    let (snap, built) = (layout::etcd_snap_dir(member_dir), member_dir.join(BUILT));
    // It may be a mount point.
    if snap.is_dir() {
        return write_in(&snap);
    }
    let _of_an_earlier_attempt = fs::remove_dir_all(&built).or_else(|_| fs::remove_file(&built));
    DirBuilder::new().owner_only().create(&built)?;
    write_in(&built)?;
    if exchange(&built, &snap)? {
        fs::remove_file(&built)?;
    } else {
        let _absent = fs::remove_file(&snap);
        fs::rename(&built, &snap)?;
    }
    sync_dir(member_dir)
}

/// Removes the placeholder with its folder, at which a release without levels would stop.
///
/// # Errors
/// If the system reports an error.
pub fn remove_placeholder(member_dir: &Path) -> io::Result<()> {
    if !exists(member_dir) {
        return Ok(());
    }
    fs::remove_file(layout::etcd_database(member_dir))?;
    fs::remove_dir(layout::etcd_snap_dir(member_dir))?;
    sync_dir(member_dir)
}

fn write_in(snap: &Path) -> io::Result<()> {
    match fs::exists(snap.join("db"))? {
        true => Err(io::ErrorKind::AlreadyExists.into()),
        false => replace_in(snap),
    }
}

pub(crate) fn replace_in(snap: &Path) -> io::Result<()> {
    let (built, path) = (snap.join("db.tmp"), snap.join("db"));
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .owner_only()
        .open(&built)?;
    file.write_all(&bytes())?;
    file.sync_all()?;
    drop(file);
    fs::rename(built, path)?;
    sync_dir(snap)
}

fn bytes() -> Vec<u8> {
    let header = |id, flags| {
        PageHeader {
            id,
            flags,
            count: 0,
            overflow: 0,
        }
        .encode()
    };
    let meta = Meta {
        page_bytes: PAGE_BYTES as u32,
        root: BucketHeader {
            root: 2,
            sequence: 0,
        },
        freelist: NO_FREELIST,
        end: 3,
        transaction: 0,
    };
    let mut pages = [
        [&header(0, META)[..], &meta.encode()].concat(),
        TEXT.into(),
        header(2, LEAF).into(),
    ];
    pages.iter_mut().for_each(|page| page.resize(PAGE_BYTES, 0));
    pages.concat()
}

#[cfg(test)]
mod tests {
    use ferrod_snapshot::{Error, EtcdDatabase};

    use super::*;

    /// covers: P-15
    #[test]
    fn version_1_is_a_database_without_keys_to_earlier_releases() {
        assert_eq!(crc32c::crc32c(&bytes()), 0x28ca_2d81);
        let dir = tempfile::tempdir().unwrap();
        write_placeholder(dir.path()).unwrap();
        let path = layout::etcd_database(dir.path());
        assert!(matches!(EtcdDatabase::open(&path), Err(Error::NoKeys)));
        fs::write(&path, "data of etcd").unwrap();
        assert!(write_placeholder(dir.path()).is_err());
        remove_placeholder(dir.path()).unwrap();
        assert_eq!(fs::read(path).unwrap(), b"data of etcd");
    }
}
