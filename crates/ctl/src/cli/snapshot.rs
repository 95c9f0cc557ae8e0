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
    /// Makes a data directory from a snapshot, or from the data directory of a stopped member
    #[command(override_usage = "restore <filename> --data-dir {output dir} [options]")]
    Restore(SnapshotRestore),
    /// Saves a backup of the member at the endpoint to a file
    #[command(override_usage = "save <filename>")]
    Save(SnapshotSave),
    /// Checks a snapshot and prints its hash, revision, number of keys, size and version
    #[command(override_usage = "status <filename>")]
    Status(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct SnapshotSave {
    /// Save the stopped member with this data directory instead, which is not changed
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Directory of the stopped member's log, if it is not in the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct SnapshotRestore {
    /// Path to the output data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Path to the directory of the log, if it has its place outside of the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    /// Name of this member
    #[arg(long, value_name = "string", default_value = "default")]
    pub(crate) name: String,
    /// All members of the new cluster
    #[arg(
        long,
        value_name = "string",
        default_value = "default=http://localhost:2380"
    )]
    pub(crate) initial_cluster: String,
    /// Token of the new cluster, which distinguishes it from others with the same members
    #[arg(long, value_name = "string", default_value = "etcd-cluster")]
    pub(crate) initial_cluster_token: String,
    /// Peer URLs of this member, separated by commas
    #[arg(long, value_name = "string", default_value = "http://localhost:2380")]
    pub(crate) initial_advertise_peer_urls: String,
    /// Accept a file without a checksum, such as a copy of etcd's database
    #[arg(long)]
    pub(crate) skip_hash_check: bool,
    /// Has no effect, because the size of the map is not limited by it
    #[arg(long = "initial-memory-map-size", value_name = "uint", default_value = "10737418240", value_parser = uint64)]
    pub(crate) _initial_memory_map_size: u64,
    /// Raise the latest revision by this number, so that it is above all revisions that clients
    /// have seen
    #[arg(long, value_name = "uint", default_value = "0", value_parser = uint64)]
    pub(crate) bump_revision: u64,
    /// Mark all revisions up to the latest one as compacted (required with --bump-revision, and
    /// only allowed with it)
    #[arg(long)]
    pub(crate) mark_compacted: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Migrate {
    /// Data directory of the stopped etcd
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Directory of etcd's log, if it is not in the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    /// Keep etcd's files, and change them for this version of etcd, such as 3.6
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) target_version: String,
    /// Change only the version, if the files cannot be changed for it
    #[arg(long)]
    pub(crate) force: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}
