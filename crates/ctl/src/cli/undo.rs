//! The flags of `undo`.

use std::ffi::OsString;
use std::num::NonZeroUsize;

use clap::Args;
use ferrod_undo::LostLeases;

use super::{BucketFlags, MomentFlags};

#[derive(Debug, Args)]
pub(crate) struct Undo {
    /// Set back all keys with this prefix; may be repeated
    #[arg(long, value_name = "string")]
    pub(crate) prefix: Vec<OsString>,
    /// Set back all keys of the cluster
    #[arg(long)]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) moment: MomentFlags,
    /// URL of the continuous backup to read the old keys from, instead of the cluster's history
    #[arg(long, value_name = "string")]
    pub(crate) from: Option<String>,
    #[command(flatten)]
    pub(crate) bucket: BucketFlags,
    /// List all changes, and write nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Write without asking
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// What to do with a key whose lease is gone: skip it, or detach it (write it without a lease)
    #[arg(long, value_name = "string", default_value = "skip", value_parser = lost_leases)]
    pub(crate) lost_leases: LostLeases,
    /// Maximum number of keys per transaction; 1 gives each key a revision of its own
    #[arg(long, value_name = "uint", default_value = "128")]
    pub(crate) max_txn_ops: NonZeroUsize,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

fn lost_leases(text: &str) -> Result<LostLeases, &'static str> {
    match text {
        "skip" => Ok(LostLeases::Skip),
        "detach" => Ok(LostLeases::Detach),
        _ => Err("expected skip or detach"),
    }
}
