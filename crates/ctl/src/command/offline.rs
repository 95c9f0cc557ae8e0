//! The commands that work on files, without a server.

mod defrag;
mod hashkv;
mod migrate;
mod new_member;
mod restore;
mod source;
mod status;
mod stopped;
mod wal_dump;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::path::Path;

use ferrod_client::proto::AlarmType;
use ferrod_migrate::CopyProgress;

use crate::error::chain;
use crate::{Error, Terminal};
pub(super) use defrag::run as defrag;
pub(super) use hashkv::run as hashkv;
pub(super) use migrate::run as migrate;
pub(super) use new_member::NewMember;
pub(super) use restore::run as restore;
pub(super) use status::run as status;
pub(super) use stopped::back_up;
pub(super) use wal_dump::run as wal_dump;

impl From<ferrod_migrate::Error> for Error {
    fn from(error: ferrod_migrate::Error) -> Error {
        match error {
            ferrod_migrate::Error::InvalidVersion(text) => Error::BadArguments(text),
            error => Error::Failed(chain(&error)),
        }
    }
}

impl From<ferrod_datadir::Error> for Error {
    fn from(error: ferrod_datadir::Error) -> Error {
        Error::Failed(chain(&error))
    }
}

/// The path of a file that must exist. `operation` is what etcdutl does first with the file, and
/// names in its error.
fn existing<'w>(operation: &'static str, word: &'w OsStr) -> Result<&'w Path, Error> {
    let path = Path::new(word);
    std::fs::metadata(path).map_err(|error| ferrod_datadir::Error::file(operation, path, error))?;
    Ok(path)
}

/// Shows how far `copy` has come.
fn with_progress<T>(terminal: &mut Terminal<'_>, copy: impl FnOnce(CopyProgress<'_>) -> T) -> T {
    // The size is known with the first report.
    let (mut terminal, mut progress) = (Some(terminal), None);
    let outcome = copy(&mut |copied, total| {
        if let Some(terminal) = terminal.take() {
            progress = Some(terminal.progress("copied", total));
        }
        if let Some(progress) = &mut progress {
            progress.set(copied);
        }
    });
    if let Some(progress) = progress {
        progress.end();
    }
    outcome
}

fn warn_of_missing_leases(leases: &BTreeSet<i64>, terminal: &mut Terminal<'_>) -> io::Result<()> {
    leases.iter().try_for_each(|lease| {
        terminal.complain(format_args!(
            "Warning: keys are attached to lease {lease:x}, which does not exist: granted it again, for 285 years\n"
        ))
    })
}

/// Says what the alarms in a backup mean for a cluster that is restored from it.
pub(super) fn warn_of_alarms(alarms: &[AlarmType], terminal: &mut Terminal<'_>) -> io::Result<()> {
    for alarm in alarms {
        let meaning = match alarm {
            AlarmType::None => continue,
            AlarmType::Nospace => {
                "A restored cluster refuses puts until you free space or raise the quota, and"
            }
            AlarmType::Corrupt => {
                "The members differed, so these data may be wrong: prefer a backup from before the alarm. \
                 A restored cluster refuses writes until you"
            }
        };
        terminal.complain(format_args!(
            "Warning: the backup has a {} alarm. {meaning} run `ferroctl alarm disarm`\n",
            alarm.as_str_name()
        ))?;
    }
    Ok(())
}
