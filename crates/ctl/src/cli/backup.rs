//! The commands of a continuous backup.

use std::ffi::OsString;

use clap::{Args, Subcommand};

use super::snapshot::NewMemberFlags;

#[derive(Debug, Args)]
pub(crate) struct BackupGroup {
    #[command(subcommand)]
    pub(crate) command: BackupCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Writes a point in time from a continuous backup as a snapshot file, which etcdutl can restore
    #[command(override_usage = "export <url> <filename> [options]")]
    Export(BackupExport),
    /// Lists the windows of time and revisions that can be restored
    #[command(override_usage = "list <url> [options]")]
    List(BackupList),
    /// Makes the running cluster write a full backup to its bucket, and waits for it
    #[command(override_usage = "now [options]")]
    Now(BackupNow),
    /// Creates a new data directory from a continuous backup (point-in-time recovery)
    #[command(override_usage = "restore <url> --data-dir {output dir} [options]")]
    Restore(BackupRestore),
    /// Declares that a cluster, or that of a generation or branch, is gone, so that it is only restored by name
    #[command(
        override_usage = "retire <url> {--cluster-id ID | --generation N | --branch ID} [options]"
    )]
    Retire(BackupRetire),
    /// Restores a point in time into a temporary directory, to show that it can be restored
    #[command(override_usage = "verify <url> [options]")]
    Verify(BackupVerify),
}

/// How to reach a continuous backup.
#[derive(Debug, Args)]
pub(crate) struct BucketFlags {
    /// URL of the object storage, if it is not the provider's own
    #[arg(long, value_name = "string")]
    pub(crate) backup_endpoint: Option<String>,
    /// Path to further CA certificates for the object storage
    #[arg(long, value_name = "string")]
    pub(crate) backup_ca_file: Option<String>,
    /// Path to the keys of an encrypted backup, one per line
    #[arg(long, value_name = "string")]
    pub(crate) backup_key_file: Option<String>,
    /// Get credentials from the cloud's metadata service, if the environment has none
    #[arg(long)]
    pub(crate) backup_machine_credentials: bool,
    /// ID of the cluster in hexadecimal or decimal; required if the URL has backups of several
    #[arg(long, value_name = "string")]
    pub(crate) cluster_id: Option<String>,
}

/// A moment in the past.
#[derive(Debug, Args)]
pub(crate) struct MomentFlags {
    /// Go back to the state right after the write of this revision
    #[arg(long, value_name = "int")]
    pub(crate) to_revision: Option<i64>,
    /// Go back to this time, such as 2026-12-28T14:05:00Z, "14:05" (local time) or "10m ago"
    #[arg(long, value_name = "string")]
    pub(crate) to_time: Option<String>,
    /// Use only this generation of the backup
    #[arg(long, value_name = "uint")]
    pub(crate) generation: Option<u32>,
    /// Use this branch of the backup, with the generations before it; see "backup list"
    #[arg(long, value_name = "string")]
    pub(crate) branch: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct BackupRetire {
    #[command(flatten)]
    pub(crate) bucket: BucketFlags,
    /// The last generation of the cluster
    #[arg(long, value_name = "uint")]
    pub(crate) generation: Option<u32>,
    /// Its branch, if the generation has several
    #[arg(long, value_name = "string")]
    pub(crate) branch: Option<String>,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct BackupList {
    #[command(flatten)]
    pub(crate) bucket: BucketFlags,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct BackupNow {
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct BackupExport {
    #[command(flatten)]
    pub(crate) bucket: BucketFlags,
    #[command(flatten)]
    pub(crate) moment: MomentFlags,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct BackupVerify {
    #[command(flatten)]
    pub(crate) bucket: BucketFlags,
    #[command(flatten)]
    pub(crate) moment: MomentFlags,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct BackupRestore {
    #[command(flatten)]
    pub(crate) bucket: BucketFlags,
    #[command(flatten)]
    pub(crate) moment: MomentFlags,
    #[command(flatten)]
    pub(crate) member: NewMemberFlags,
    /// Keep applying what the cluster writes, and complete the directory at SIGINT or SIGTERM
    #[arg(long)]
    pub(crate) follow: bool,
    /// Has no effect: a continuous backup is always verified
    #[arg(long = "skip-hash-check", hide = true)]
    pub(crate) _skip_hash_check: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}
