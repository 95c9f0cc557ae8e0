//! `check`, `elect`, `lock` and `make-mirror`.

use std::ffi::OsString;

use clap::{ArgAction, Args, Subcommand};

use super::global::{int64, uint64};

#[derive(Debug, Args)]
pub(crate) struct CheckGroup {
    #[command(subcommand)]
    pub(crate) command: CheckCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CheckCommand {
    /// Writes test keys and measures how much memory the server uses for them
    Datascale(CheckDatascale),
    /// Measures write throughput and latency for 60 seconds
    Perf(CheckPerf),
}

#[derive(Debug, Args)]
pub(crate) struct CheckPerf {
    /// Prefix for the test keys
    #[arg(long, value_name = "string", default_value = "/etcdctl-check-perf/")]
    pub(crate) prefix: String,
    #[command(flatten)]
    pub(crate) options: CheckOptions,
}

#[derive(Debug, Args)]
pub(crate) struct CheckDatascale {
    /// Prefix for the test keys
    #[arg(
        long,
        value_name = "string",
        default_value = "/etcdctl-check-datascale/"
    )]
    pub(crate) prefix: String,
    #[command(flatten)]
    pub(crate) options: CheckOptions,
}

#[derive(Debug, Args)]
pub(crate) struct CheckOptions {
    /// Workload size: s (small), m (medium), l (large) or xl (xLarge)
    #[arg(long, value_name = "string", default_value = "s")]
    pub(crate) load: String,
    /// Compact the history of all keys after the test
    #[arg(long)]
    pub(crate) auto_compact: bool,
    /// Defragment the database after the test
    #[arg(long)]
    pub(crate) auto_defrag: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Elect {
    /// Observe the election and print each leader instead of campaigning
    #[arg(long, short)]
    pub(crate) listen: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct LockOptions {
    /// Time after which the lock is released if this process dies, in seconds (0 means 60)
    #[arg(long, value_name = "int", default_value = "10", value_parser = int64)]
    pub(crate) ttl: i64,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct MakeMirror {
    /// Mirror only the keys with this prefix
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) prefix: String,
    /// Mirror changes starting at this revision, and skip the initial copy (0 or 1 copies all
    /// existing keys first)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) rev: i64,
    /// Maximum number of operations in a transaction at the destination
    #[arg(long, value_name = "uint", default_value = "128", value_parser = uint64)]
    pub(crate) max_txn_ops: u64,
    /// Prefix that replaces --prefix at the destination
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) dest_prefix: String,
    /// Strip --prefix from the keys at the destination
    #[arg(long)]
    pub(crate) no_dest_prefix: bool,
    /// Path to the client certificate for the destination
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) dest_cert: String,
    /// Path to the private key for --dest-cert
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) dest_key: String,
    /// Path to the CA certificates used to verify the destination
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) dest_cacert: String,
    /// Connect to the destination without TLS, unless an https endpoint or another TLS flag calls
    /// for it
    #[arg(long, action = ArgAction::SetFalse)]
    pub(crate) dest_insecure_transport: bool,
    /// User at the destination, as name or name:password; prompts for a missing password
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) dest_user: String,
    /// Password for --dest-user, which is then read as a name only
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) dest_password: String,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}
