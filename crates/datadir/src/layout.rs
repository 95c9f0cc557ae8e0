//! The names in a data directory. Nothing here touches the disk.
//!
//! ```text
//! DATA_DIR/
//!   member/
//!     ferrod.lock    beside `member` in layout 1
//!     db/        the generations of the database
//!     wal/       the log, unless it has a directory of its own; with another ferrod.lock
//!     snap/db    a hard link to the database; a placeholder in layout 1
//!     identity, boots, ...    small files, named by the constants below
//! ```

use std::path::{Path, PathBuf};

/// A running server holds the lock on this file, in the data directory and in that of the log.
pub const LOCK_FILE: &str = "ferrod.lock";
/// Many file systems have this directory at their root, even when they are new.
pub const LOST_AND_FOUND: &str = "lost+found";

/// In the data directory: exists while a conversion exchanges files. etcd refuses to start if it finds
/// this name, which is that of its former proxy mode.
pub const CONVERSION_GUARD: &str = "proxy";
/// In the data directory: begins the name of the backup that a member writes when its files are deleted.
#[doc(hidden)]
pub const RESCUED: &str = "rescued-";
/// In the data directory and that of the log: begins the name of the folder of a removed member.
#[doc(hidden)]
pub const REMOVED: &str = "member.removed-";
/// In the data directory: the same while its log is still to be moved.
#[doc(hidden)]
pub const REMOVING: &str = "member.removing-";
/// In the data directory: the certificates that the member has made for itself.
#[doc(hidden)]
pub const FIXTURES: &str = "fixtures";
/// In `member`: the folder of a conversion, with the new files and the old ones.
pub const CONVERTING: &str = "converting";
/// In the directory of the log: the same for the log.
pub const CONVERTING_LOG: &str = "converting-log";
/// In `member`: etcd's database, as it was when a start converted the directory.
pub const ETCD_BACKUP: &str = "etcd-backup.db";

/// In `member`: etcd's folder, with a placeholder. Earlier releases have the level in a file of this name.
pub const SNAP: &str = "snap";
/// In `member`: the level of the cluster.
#[doc(hidden)]
pub const LEVEL: &str = "level";
/// In `member`: the ids of the cluster and the member.
pub const IDENTITY: &str = "identity";
/// In `member`: counts the starts of the member.
pub const BOOTS: &str = "boots";
/// In `member`: the starts that did not end normally.
pub const DEATHS: &str = "deaths";
/// In `member`: the latest starts of the other members.
pub const MET: &str = "met";
/// In `member`: the other members that run etcd.
pub const ETCD_PEERS: &str = "etcd-peers";
/// In `member`: the database of an etcd, while it is received as a snapshot.
pub const ETCD_SNAPSHOT: &str = "etcd-snapshot.tmp";
/// In `member`: the quota of the last start; missing while that has always been the default.
#[doc(hidden)]
pub const QUOTA: &str = "quota";
/// In `member`: what the log began with.
pub const ORIGIN: &str = "origin";
/// In `member`: the moment of a continuous backup that it was restored from.
#[doc(hidden)]
pub const RESTORED_FROM: &str = "restored-from";
/// In `member`: exists while the member recovers from its peers.
pub const RECOVERING: &str = "recovering";
/// In `member`: exists while the member replaces its database.
pub const REPLACING: &str = "replacing";
/// In `member`: exists until the member has been found equal to the others.
pub const UNCONFIRMED: &str = "unconfirmed";
/// In `member`: exists from the verdict that the member's state differs until it is equal or replaced.
#[doc(hidden)]
pub const DIFFERS: &str = "differs";
/// In `member`: exists once the member knows that another cluster runs in its place.
#[doc(hidden)]
pub const OTHER_CLUSTER: &str = "other-cluster";
/// In `member`: exists once the directory is known to be a copy of that of a running member.
#[doc(hidden)]
pub const COPY: &str = "copy";
/// In `member`: exists while `cluster recover` makes the member a cluster of its own.
#[doc(hidden)]
pub const FORCING: &str = "forcing";
/// In `member`: its last entry in the members file, as one line `NAME=URL`.
#[doc(hidden)]
pub const LISTED_AS: &str = "listed-as";
/// In `member`: exists if the directory has layout 2.
#[doc(hidden)]
pub const LAYOUT: &str = "layout";
/// In `member`: the members that were replaced lately.
#[doc(hidden)]
pub const REPLACED: &str = "replaced";
/// In `member`: the keys that are written through `/v2` and `/kv`.
pub const HTTP_KEYS: &str = "http-keys";

/// The folder with all data of the member.
#[must_use]
pub fn member_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("member")
}

/// Where a restore or a migration builds that folder.
#[must_use]
pub fn built_member_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("member.tmp")
}

/// Where a migration keeps that folder of etcd.
#[must_use]
pub fn kept_etcd_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("member.etcd")
}

/// The directory of the database.
#[must_use]
pub fn backend_dir(member_dir: &Path) -> PathBuf {
    member_dir.join("db")
}

/// The directory of the log, which is in the member's folder unless the operator has `chosen` one.
#[must_use]
pub fn wal_dir(member_dir: &Path, chosen: Option<&Path>) -> PathBuf {
    chosen.map_or_else(|| member_dir.join("wal"), Path::to_owned)
}

/// The two places for the damaged version of a directory: beside it or, if it is a mount point,
/// inside it.
#[doc(hidden)]
#[must_use]
pub fn kept_at(path: &Path, number: u32) -> [PathBuf; 2] {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let beside = path.with_file_name(format!("{name}.damaged-{number}"));
    [beside, path.join(format!("damaged-{number}"))]
}

/// The folder with etcd's snapshot files and its database.
#[must_use]
pub fn etcd_snap_dir(member_dir: &Path) -> PathBuf {
    member_dir.join(SNAP)
}

/// The file of etcd's database.
#[must_use]
pub fn etcd_database(member_dir: &Path) -> PathBuf {
    etcd_snap_dir(member_dir).join("db")
}
