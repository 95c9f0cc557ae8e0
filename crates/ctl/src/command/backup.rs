//! `backup`: reads a continuous backup, without a server. Only `now` calls one.

mod export;
mod list;
mod now;
mod past;
mod reading;
mod restore;
mod retire;
mod signals;
mod standby;
mod time;

pub(crate) use past::BackupPast;
pub(crate) use time::parse_time;

use crate::Error;
use crate::cli::BackupCommand;
use crate::session::Session;

pub(super) async fn run(
    command: BackupCommand,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    match command {
        BackupCommand::Export(args) => export::run(&args, session.terminal),
        BackupCommand::List(args) => list::run(&args, session),
        BackupCommand::Now(args) => now::run(&args, session).await,
        BackupCommand::Restore(args) => restore::run(&args, session.terminal),
        BackupCommand::Retire(args) => retire::run(&args, session.terminal),
        BackupCommand::Verify(args) => restore::verify(&args, session.terminal),
    }
}

impl From<ferrod_archive::Error> for Error {
    fn from(error: ferrod_archive::Error) -> Error {
        ferrod_replay::Error::from(error).into()
    }
}

impl From<ferrod_replay::Error> for Error {
    fn from(error: ferrod_replay::Error) -> Error {
        match error {
            ferrod_replay::Error::Archive(ferrod_archive::Error::Settings(text)) => {
                Error::BadArguments(text)
            }
            ferrod_replay::Error::Archive(ferrod_archive::Error::Canceled) => {
                Error::Interrupted(error.to_string())
            }
            error => Error::Failed(error.to_string()),
        }
    }
}
