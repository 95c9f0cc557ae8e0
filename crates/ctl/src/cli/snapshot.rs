//! The commands that save and describe backups, and make data directories.

use std::ffi::OsString;

use clap::{Args, Subcommand};

use super::Plain;
use super::global::uint64;

#[derive(Debug, Args)]
pub(crate) struct SnapshotGroup {
    #[command(subcommand)]
    pub(crate) command: SnapshotCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SnapshotCommand {
    /// Creates a new data directory from a snapshot or from a stopped member's data directory
    #[command(override_usage = "restore <filename> --data-dir {output dir} [options]")]
    Restore(SnapshotRestore),
    /// Saves a snapshot of one member's database to a file
    #[command(override_usage = "save <filename>")]
    Save(SnapshotSave),
    /// Verifies a snapshot and prints its hash, revision, key count, size and version
    #[command(override_usage = "status <filename>")]
    Status(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct SnapshotSave {
    /// Path to a stopped member's data directory to save instead of an endpoint; it is not modified
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Path to the stopped member's write-ahead log directory, if it is outside the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    /// With --data-dir, save all that can be read of a damaged member; the latest writes may be missing
    #[arg(long)]
    pub(crate) salvage: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct SnapshotRestore {
    #[command(flatten)]
    pub(crate) member: NewMemberFlags,
    /// Do not verify the snapshot's checksum; required for a file that has none, such as a copy of
    /// etcd's database
    #[arg(long)]
    pub(crate) skip_hash_check: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

/// The member that a restore makes.
#[derive(Debug, Args)]
pub(crate) struct NewMemberFlags {
    /// Path to the data directory to create
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Path to the write-ahead log directory to create, if it is to be outside the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    /// Name of the restored member
    #[arg(long, value_name = "string", default_value = "default")]
    pub(crate) name: String,
    /// All members of the new cluster, as name=peer-url,name=peer-url
    #[arg(
        long,
        value_name = "string",
        default_value = "default=http://localhost:2380"
    )]
    pub(crate) initial_cluster: String,
    /// Token of the new cluster, which distinguishes it from others with the same members
    #[arg(long, value_name = "string", default_value = "etcd-cluster")]
    pub(crate) initial_cluster_token: String,
    /// Comma-separated peer URLs of the restored member
    #[arg(long, value_name = "string", default_value = "http://localhost:2380")]
    pub(crate) initial_advertise_peer_urls: String,
    /// Has no effect; accepted for compatibility with etcdutl
    #[arg(long = "initial-memory-map-size", value_name = "uint", default_value = "10737418240", value_parser = uint64)]
    pub(crate) _initial_memory_map_size: u64,
    /// Amount to add to the latest revision, so that it exceeds any revision that clients have
    /// seen; requires --mark-compacted
    #[arg(long, value_name = "uint", default_value = "0", value_parser = uint64)]
    pub(crate) bump_revision: u64,
    /// Mark all revisions up to the latest one as compacted (required with --bump-revision, and
    /// only allowed with it)
    #[arg(long)]
    pub(crate) mark_compacted: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Migrate {
    /// Path to the data directory of the stopped member
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Path to the member's write-ahead log directory, if it is outside the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    /// Check whether the running cluster at --endpoints can move to ferrod, print the steps, and
    /// change nothing
    #[arg(long)]
    pub(crate) check: bool,
    /// Convert ferrod's data directory back for this version of etcd: 3.6 or 3.7
    #[arg(long, value_name = "string")]
    pub(crate) to_etcd: Option<String>,
    /// With --to-etcd, the storage quota that etcd will have, if it is not the one that the member
    /// last ran with
    #[arg(long, value_name = "int", value_parser = super::global::int64)]
    pub(crate) quota_backend_bytes: Option<i64>,
    /// Keep etcd's format, and convert the data to the storage version of this etcd release, such
    /// as 3.6
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) target_version: String,
    /// With --target-version, set the storage version even if the data cannot be converted to it
    #[arg(long)]
    pub(crate) force: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}
