//! The command tree as clap types: names, flags and short texts.
//!
//! clap holds the tree, fills these types, and generates completion scripts. Command lines follow
//! Go's rules, so [`crate::syntax`] parses them first.
//!
//! Every command takes its positional arguments as one list, because the commands check their
//! number with etcdctl's texts.

mod auth;
mod backup;
mod cluster;
mod global;
mod snapshot;
mod tree;
mod undo;
mod utility;

use std::ffi::OsString;

use clap::{Args, Parser, Subcommand};

pub(crate) use auth::*;
pub(crate) use backup::*;
pub(crate) use cluster::*;
pub(crate) use global::GlobalFlags;
use global::int64;
pub(crate) use snapshot::*;
pub(crate) use tree::{GROUPS, tree};
pub(crate) use undo::Undo;
pub(crate) use utility::*;

/// Root of the tree.
#[derive(Debug, Parser)]
#[command(
    name = "etcdctl",
    disable_help_flag = true,
    disable_help_subcommand = true
)]
pub(crate) struct Ctl {
    #[command(flatten)]
    pub(crate) globals: GlobalFlags,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Lists and clears alarms
    Alarm(AlarmGroup),
    /// Enables, disables and inspects authentication
    Auth(AuthGroup),
    /// Writes, lists, restores, exports and verifies a continuous backup
    Backup(BackupGroup),
    /// Runs performance and memory checks against the cluster
    Check(CheckGroup),
    /// Founds or recovers a cluster that has a members file
    Cluster(ClusterGroup),
    /// Discards the history of all keys before a revision
    #[command(override_usage = "compaction [options] <revision>")]
    Compaction(Compaction),
    /// Generates a shell completion script
    #[command(override_usage = "completion <bash|zsh|fish|powershell>")]
    Completion(Plain),
    /// Serves the dashboard to a browser on this machine, with the credentials of this command
    #[command(override_usage = "dashboard [options]")]
    Dashboard(Dashboard),
    /// Inspects the files of a stopped member
    Debug(DebugGroup),
    /// Defragments the database of the member at each endpoint
    Defrag(Defrag),
    /// Deletes a key or a range of keys
    #[command(override_usage = "del [options] <key> [range_end]")]
    Del(Del),
    /// Examines all members, and says what is wrong and what to do; exits with 1 on a problem
    Doctor(Plain),
    /// Manages a downgrade of the cluster version
    Downgrade(DowngradeGroup),
    /// Campaigns in a named election, or observes its leader
    #[command(override_usage = "elect <election-name> [proposal]")]
    Elect(Elect),
    /// Shows the health, status or hash of each endpoint
    Endpoint(EndpointGroup),
    /// Reads a key or a range of keys
    #[command(override_usage = "get [options] <key> [range_end]")]
    Get(Get),
    /// Prints the hash of the key space in a database file or a data directory
    #[command(override_usage = "hashkv <filename or data directory>")]
    Hashkv(Hashkv),
    /// Shows help for a command
    #[command(override_usage = "help [command]")]
    Help(Plain),
    /// Manages leases
    Lease(LeaseGroup),
    /// Acquires a named lock
    #[command(override_usage = "lock <lockname> [exec-command arg1 arg2 ...]")]
    Lock(LockOptions),
    /// Lists a directory of the key space, with key counts and sizes
    #[command(override_usage = "ls [directory]")]
    Ls(Plain),
    /// Mirrors keys to another cluster and keeps them up to date
    #[command(override_usage = "make-mirror [options] <destination>")]
    MakeMirror(MakeMirror),
    /// Manages cluster membership
    Member(MemberGroup),
    /// Converts a stopped member's data directory from etcd's format to ferrod's, or back
    #[command(override_usage = "migrate (--data-dir <dir> | --check) [options]")]
    Migrate(Migrate),
    /// Transfers leadership to another member of the cluster
    #[command(override_usage = "move-leader <transferee-member-id>")]
    MoveLeader(Plain),
    /// Lists the global flags
    Options(Plain),
    /// Writes a key
    #[command(
        override_usage = "put [options] <key> <value> (<value> can also be given from stdin)"
    )]
    Put(Put),
    /// Manages roles and their permissions
    Role(RoleGroup),
    /// Manages database snapshots
    Snapshot(SnapshotGroup),
    /// Shows members, rates and latencies, refreshed every second
    #[command(override_usage = "top [options]")]
    Top(Top),
    /// Shows the key space as a directory tree, with key counts and sizes
    #[command(override_usage = "tree [options] [directory]")]
    Tree(Tree),
    /// Shows which prefixes fill the database, or who sends the requests
    #[command(override_usage = "usage [options] [prefix]")]
    Usage(Usage),
    /// Runs a transaction read from standard input
    #[command(override_usage = "txn [options]")]
    Txn(TxnOptions),
    /// Sets keys back to an earlier revision or time, from the history or from a backup
    #[command(override_usage = "undo [options] [key...]")]
    Undo(Undo),
    /// Manages users and their roles
    User(UserGroup),
    /// Prints the version
    Version(Plain),
    /// Watches a key or a range of keys and prints each change
    #[command(
        override_usage = "watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]"
    )]
    Watch(Watch),
}

/// A command without flags of its own.
#[derive(Debug, Args)]
pub(crate) struct Plain {
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Get {
    /// Read consistency: l (linearizable) or s (serializable)
    #[arg(long, value_name = "string", default_value = "l")]
    pub(crate) consistency: String,
    /// Sort order: ASCEND or DESCEND
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) order: String,
    /// Field to sort by: CREATE, KEY, MODIFY, VALUE or VERSION
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) sort_by: String,
    /// Maximum number of keys to return (0 means no limit)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) limit: i64,
    /// Read all keys with this prefix
    #[arg(long)]
    pub(crate) prefix: bool,
    /// Read all keys greater than or equal to the given key, in byte order
    #[arg(long)]
    pub(crate) from_key: bool,
    /// Revision to read at (0 means the latest)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) rev: i64,
    /// Return only the keys
    #[arg(long)]
    pub(crate) keys_only: bool,
    /// Return only the number of keys; requires --write-out=fields
    #[arg(long)]
    pub(crate) count_only: bool,
    /// Print only the values; requires --write-out=simple
    #[arg(long)]
    pub(crate) print_value_only: bool,
    /// Return only keys created at or after this revision (0 means no limit)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) min_create_rev: i64,
    /// Return only keys created at or before this revision (0 means no limit)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) max_create_rev: i64,
    /// Return only keys last modified at or after this revision (0 means no limit)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) min_mod_rev: i64,
    /// Return only keys last modified at or before this revision (0 means no limit)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) max_mod_rev: i64,
    /// Receive the results as a stream
    #[arg(long)]
    pub(crate) stream: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Put {
    /// ID of the lease to attach the key to, in hexadecimal (0 means no lease)
    #[arg(long, value_name = "string", default_value = "0")]
    pub(crate) lease: String,
    /// Return the previous key-value pair
    #[arg(long)]
    pub(crate) prev_kv: bool,
    /// Keep the key's current value
    #[arg(long)]
    pub(crate) ignore_value: bool,
    /// Keep the key's current lease
    #[arg(long)]
    pub(crate) ignore_lease: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Del {
    /// Delete all keys with this prefix
    #[arg(long)]
    pub(crate) prefix: bool,
    /// Return the deleted key-value pairs
    #[arg(long)]
    pub(crate) prev_kv: bool,
    /// Delete all keys greater than or equal to the given key, in byte order
    #[arg(long)]
    pub(crate) from_key: bool,
    /// Skip the warning and the 2-second delay before deleting a range of keys
    #[arg(long)]
    pub(crate) range: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct TxnOptions {
    /// Prompt for the comparisons, the success requests and the failure requests
    #[arg(long, short)]
    pub(crate) interactive: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Dashboard {
    /// Port on 127.0.0.1; 0 chooses a free one
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) port: i64,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Top {
    /// Use the endpoints of all members of the cluster
    #[arg(long)]
    pub(crate) cluster: bool,
    /// Do not show callers and the most written prefixes; etcd streams every change for those
    #[arg(long)]
    pub(crate) no_keys: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Usage {
    /// Show requests, bytes, time, waits and refusals by caller and prefix, since each member has started
    #[arg(long)]
    pub(crate) callers: bool,
    /// With --callers, use the endpoints of all members of the cluster
    #[arg(long)]
    pub(crate) cluster: bool,
    /// Maximum number of rows
    #[arg(long, value_name = "int", default_value = "20", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) limit: u32,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Tree {
    /// Number of directory levels to show
    #[arg(long, value_name = "int", default_value = "3", value_parser = int64)]
    pub(crate) depth: i64,
    /// Maximum number of entries to show per directory
    #[arg(long, value_name = "int", default_value = "20", value_parser = int64)]
    pub(crate) limit: i64,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Compaction {
    /// Wait until the compacted revisions have been deleted from the database
    #[arg(long)]
    pub(crate) physical: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Watch {
    /// Read watch commands from standard input
    #[arg(long, short)]
    pub(crate) interactive: bool,
    /// Watch all keys with this prefix
    #[arg(long)]
    pub(crate) prefix: bool,
    /// Revision to start watching from (0 means new changes only)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) rev: i64,
    /// Show the previous key-value pair of each event
    #[arg(long)]
    pub(crate) prev_kv: bool,
    /// Request periodic progress notifications
    #[arg(long)]
    pub(crate) progress_notify: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct LeaseGroup {
    #[command(subcommand)]
    pub(crate) command: LeaseCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LeaseCommand {
    /// Grants a lease with a time to live in seconds
    #[command(override_usage = "grant <ttl>")]
    Grant(Plain),
    /// Keeps a lease alive by renewing it
    #[command(override_usage = "keep-alive [options] <leaseID>")]
    KeepAlive(LeaseKeepAlive),
    /// Lists all leases
    List(Plain),
    /// Revokes a lease and deletes its keys
    #[command(override_usage = "revoke <leaseID>")]
    Revoke(Plain),
    /// Shows the remaining time to live of a lease
    #[command(override_usage = "timetolive <leaseID> [options]")]
    Timetolive(LeaseTimeToLive),
}

#[derive(Debug, Args)]
pub(crate) struct LeaseKeepAlive {
    /// Renew the lease once and exit
    #[arg(long)]
    pub(crate) once: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct LeaseTimeToLive {
    /// Show the keys attached to the lease
    #[arg(long)]
    pub(crate) keys: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct MemberGroup {
    #[command(subcommand)]
    pub(crate) command: MemberCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// Adds a member to the cluster; run this before starting the new member
    #[command(override_usage = "add <memberName> [options]")]
    Add(MemberAdd),
    /// Lists all members of the cluster
    List(MemberList),
    /// Promotes a learner to a voting member
    #[command(override_usage = "promote <memberID>")]
    Promote(Plain),
    /// Removes a member from the cluster
    #[command(override_usage = "remove <memberID>")]
    Remove(Plain),
    /// Changes the peer URLs of a member
    #[command(override_usage = "update <memberID> [options]")]
    Update(MemberUpdate),
}

#[derive(Debug, Args)]
pub(crate) struct MemberAdd {
    /// Comma-separated peer URLs of the new member
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) peer_urls: String,
    /// Add the member as a non-voting learner
    #[arg(long)]
    pub(crate) learner: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct MemberUpdate {
    /// Comma-separated new peer URLs of the member
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) peer_urls: String,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct MemberList {
    /// Read consistency: l (linearizable) or s (serializable)
    #[arg(long, value_name = "string", default_value = "l")]
    pub(crate) consistency: String,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct EndpointGroup {
    /// Use the endpoints of all members of the cluster
    #[arg(long, global = true)]
    pub(crate) cluster: bool,
    #[command(subcommand)]
    pub(crate) command: EndpointCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum EndpointCommand {
    /// Prints the hash of each endpoint's key space
    Hashkv(EndpointHashkv),
    /// Checks the health of each endpoint
    Health(Plain),
    /// Prints the status of each endpoint
    Status(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct EndpointHashkv {
    /// Revision to hash up to (0 means the latest)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) rev: i64,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct AlarmGroup {
    #[command(subcommand)]
    pub(crate) command: AlarmCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AlarmCommand {
    /// Clears all alarms
    Disarm(Plain),
    /// Lists all alarms
    List(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct Defrag {
    /// Use the endpoints of all members of the cluster
    #[arg(long)]
    pub(crate) cluster: bool,
    /// Path to the data directory of the stopped member
    #[arg(long, value_name = "string", hide = true)]
    pub(crate) data_dir: Option<String>,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct Hashkv {
    /// Revision to hash up to (0 means the latest)
    #[arg(long, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) rev: i64,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct DowngradeGroup {
    #[command(subcommand)]
    pub(crate) command: DowngradeCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DowngradeCommand {
    /// Cancels the downgrade in progress
    Cancel(Plain),
    /// Starts downgrading the cluster to the target version
    #[command(override_usage = "enable <TARGET_VERSION>")]
    Enable(Plain),
    /// Checks whether the cluster can be downgraded to the target version
    #[command(override_usage = "validate <TARGET_VERSION>")]
    Validate(Plain),
}

#[derive(Debug, Args)]
pub(crate) struct DebugGroup {
    #[command(subcommand)]
    pub(crate) command: DebugCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DebugCommand {
    /// Prints every entry of the write-ahead log and the last hard state
    #[command(override_usage = "wal-dump --data-dir <dir>")]
    WalDump(WalDump),
}

#[derive(Debug, Args)]
pub(crate) struct WalDump {
    /// Path to the data directory of the stopped member
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) data_dir: String,
    /// Path to the write-ahead log directory, if it is outside the data directory
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) wal_dir: String,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

/// The commands that a request line of `txn` may contain.
#[derive(Debug, Parser)]
#[command(name = "txn", disable_help_flag = true, disable_help_subcommand = true)]
pub(crate) struct RequestLine {
    #[command(subcommand)]
    pub(crate) request: Request,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Request {
    /// Deletes a key or a range of keys
    #[command(override_usage = "del [options] <key> [range_end]")]
    Del(Del),
    /// Reads a key or a range of keys
    #[command(override_usage = "get [options] <key> [range_end]")]
    Get(Get),
    /// Writes a key
    #[command(override_usage = "put [options] <key> <value>")]
    Put(Put),
}

/// The flags and arguments after the word `watch` in a line of interactive `watch`.
#[derive(Debug, Parser)]
#[command(
    name = "watch",
    disable_help_flag = true,
    disable_help_subcommand = true
)]
pub(crate) struct WatchLine {
    #[command(flatten)]
    pub(crate) watch: Watch,
}

/// The global flags alone.
#[derive(Debug, Parser)]
#[command(
    name = "options",
    disable_help_flag = true,
    disable_help_subcommand = true
)]
pub(crate) struct Globals {
    #[command(flatten)]
    pub(crate) flags: GlobalFlags,
    /// Under `endpoint` this is a global flag too.
    #[arg(long, hide = true)]
    pub(crate) cluster: bool,
}
