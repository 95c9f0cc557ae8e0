//! The commands: each checks its arguments, calls the server and prints the response.

mod alarm;
mod auth;
#[cfg(feature = "offline")]
mod backup;
mod check;
mod child;
mod cluster;
mod compaction;
mod completion;
mod dashboard;
mod defrag;
mod del;
mod doctor;
mod downgrade;
mod elect;
mod endpoint;
mod get;
mod help;
mod lease;
mod lock;
mod ls;
mod make_mirror;
mod member;
mod member_argument;
mod move_leader;
#[cfg_attr(not(feature = "offline"), path = "command/without_offline.rs")]
mod offline;
mod put;
mod role;
mod snapshot_save;
mod top;
mod tree;
mod txn;
mod undo;
mod usage;
mod user;
pub(crate) mod version;
mod watch;

use std::ffi::OsString;

use ferrod_client::proto::ApiError;

use crate::Error;
use crate::cli::{
    AlarmCommand, CheckCommand, Command, DebugCommand, EndpointCommand, LeaseCommand,
    MemberCommand, SnapshotCommand,
};
use crate::interrupt::Interrupt;
use crate::session::Session;
#[cfg(feature = "offline")]
use backup::run as run_backup;
#[cfg(not(feature = "offline"))]
use offline::refuse_later as run_backup;

/// Runs a parsed command.
pub(crate) async fn run(command: Command, session: &mut Session<'_, '_>) -> Result<(), Error> {
    match command {
        Command::Alarm(alarm) => match alarm.command {
            AlarmCommand::Disarm(args) => alarm::disarm(args, session).await,
            AlarmCommand::List(args) => alarm::list(args, session).await,
        },
        Command::Auth(auth) => auth::run(auth.command, session).await,
        Command::Backup(backup) => run_backup(backup.command, session).await,
        Command::Check(check) => match check.command {
            CheckCommand::Datascale(args) => check::datascale(args, session).await,
            CheckCommand::Perf(args) => check::perf(args, session).await,
        },
        Command::Cluster(group) => cluster::run(group.command, session).await,
        Command::Compaction(args) => compaction::run(args, session).await,
        Command::Completion(args) => completion::run(args, session),
        Command::Dashboard(args) => dashboard::run(args, session).await,
        Command::Debug(debug) => match debug.command {
            DebugCommand::WalDump(args) => offline::wal_dump(args, session),
        },
        Command::Defrag(args) => defrag::run(args, session).await,
        Command::Del(args) => del::run(args, session).await,
        Command::Doctor(args) => doctor::run(args, session).await,
        Command::Downgrade(downgrade) => downgrade::run(downgrade.command, session).await,
        Command::Elect(args) => elect::run(args, session).await,
        Command::Endpoint(endpoint) => match endpoint.command {
            EndpointCommand::Hashkv(args) => endpoint::hashkv(args, session).await,
            EndpointCommand::Health(_) => endpoint::health(session).await,
            EndpointCommand::Status(_) => endpoint::status(session).await,
        },
        Command::Get(args) => get::run(args, session).await,
        Command::Hashkv(args) => offline::hashkv(args, session).await,
        Command::Help(args) => help::run(args, session),
        Command::Lease(lease) => match lease.command {
            LeaseCommand::Grant(args) => lease::grant(args, session).await,
            LeaseCommand::KeepAlive(args) => lease::keep_alive(args, session).await,
            LeaseCommand::List(_) => lease::list(session).await,
            LeaseCommand::Revoke(args) => lease::revoke(args, session).await,
            LeaseCommand::Timetolive(args) => lease::time_to_live(args, session).await,
        },
        Command::Lock(args) => lock::run(args, session).await,
        Command::Ls(args) => ls::run(args, session).await,
        Command::MakeMirror(args) => make_mirror::run(args, session).await,
        Command::Member(member) => match member.command {
            MemberCommand::Add(args) => member::add(args, session).await,
            MemberCommand::List(args) => member::list(args, session).await,
            MemberCommand::Promote(args) => member::promote(args, session).await,
            MemberCommand::Remove(args) => member::remove(args, session).await,
            MemberCommand::Update(args) => member::update(args, session).await,
        },
        Command::Migrate(args) => offline::migrate(args, session).await,
        Command::MoveLeader(args) => move_leader::run(args, session).await,
        Command::Options(_) => help::options(session),
        Command::Put(args) => put::run(args, session).await,
        Command::Role(role) => role::run(role.command, session).await,
        Command::Snapshot(snapshot) => match snapshot.command {
            SnapshotCommand::Restore(args) => offline::restore(args, session),
            SnapshotCommand::Save(args) => snapshot_save::save(args, session).await,
            SnapshotCommand::Status(args) => offline::status(args, session),
        },
        Command::Usage(args) => usage::run(args, session).await,
        Command::Top(args) => top::run(args, session).await,
        Command::Tree(args) => tree::run(args, session).await,
        Command::Txn(args) => txn::run(args, session).await,
        Command::Undo(args) => undo::run(args, session).await,
        Command::User(user) => user::run(user.command, session).await,
        Command::Version(_) => version::run(session),
        Command::Watch(args) => watch::run(args, session).await,
    }
}

/// Revokes the lease of a lock or an election, which deletes its key.
///
/// Another signal ends the command without the server's answer. The key then exists until the lease
/// expires.
async fn close(lease: ferrod_client::LeaseSession) -> Result<(), Error> {
    let mut interrupt = Interrupt::new()?;
    let closed = tokio::select! {
        closed = lease.close() => closed,
        () = interrupt.received() => return Err(Error::canceled()),
    };
    match closed {
        Err(error) if error.api() == Some(ApiError::LeaseNotFound) => Ok(()),
        closed => Ok(closed?),
    }
}

/// The unchanged bytes of an argument.
fn bytes(word: OsString) -> bytes::Bytes {
    word.into_encoded_bytes().into()
}

/// An argument as text, to be parsed as a number.
fn text(word: &OsString) -> String {
    word.to_string_lossy().into_owned()
}

/// Converts bytes to an argument.
#[cfg(unix)]
fn os_string(bytes: Vec<u8>) -> OsString {
    std::os::unix::ffi::OsStringExt::from_vec(bytes)
}

/// Converts bytes to an argument, which must be Unicode here. Invalid bytes are replaced.
#[cfg(not(unix))]
fn os_string(bytes: Vec<u8>) -> OsString {
    String::from_utf8_lossy(&bytes).into_owned().into()
}
