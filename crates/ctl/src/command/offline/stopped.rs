//! The data directory of a stopped member.

use std::path::Path;
use std::time::Duration;

use ferrod_datadir::{Directories, StoppedMember};
use ferrod_migrate::CopiedMember;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::cli::SnapshotSave;
use crate::log_line::console;
use crate::{Error, Terminal};

const LOCK_RETRY: Duration = Duration::from_millis(100);

/// Waits until no other process uses the directory. A limit of zero means that there is none.
pub(super) async fn lock(
    path: &Path,
    limit: Duration,
) -> Result<StoppedMember, ferrod_datadir::Error> {
    let begin = Instant::now();
    loop {
        match StoppedMember::lock(path) {
            Err(ferrod_datadir::Error::InUse(_)) if limit.is_zero() || begin.elapsed() < limit => {
                sleep(LOCK_RETRY).await;
            }
            locked => return locked,
        }
    }
}

/// `snapshot save --data-dir`: passes on the pieces of a backup. A copy of the database is made in
/// `scratch`.
pub(in crate::command) fn back_up(
    args: &SnapshotSave,
    scratch: &Path,
    terminal: &mut Terminal<'_>,
    write: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    let given = Path::new(&args.data_dir);
    let dirs = Directories {
        data_dir: ferrod_datadir::meant_by(given).ok_or_else(|| ferrod_datadir::not_ours(given))?,
        wal_dir: (!args.wal_dir.is_empty()).then(|| (&args.wal_dir).into()),
    };
    let read = if args.salvage { salvage } else { copy };
    read(&dirs, scratch, terminal)?.back_up(write)
}

/// Copies what can be read of a damaged member, and says how far that goes.
fn salvage(
    dirs: &Directories,
    scratch: &Path,
    terminal: &mut Terminal<'_>,
) -> Result<CopiedMember, Error> {
    let salvaged = ferrod_migrate::internal::salvage(dirs, scratch)?;
    for warning in &salvaged.warnings {
        terminal.complain(format!("Warning: {warning}\n"))?;
    }
    terminal.complain(format!(
        "The salvaged data reach revision {}. Clients may have seen later ones: restore with --bump-revision and --mark-compacted\n",
        salvaged.member.report().revision
    ))?;
    Ok(salvaged.member)
}

/// Copies the state of the member, and says what it has found.
pub(super) fn copy(
    dirs: &Directories,
    scratch: &Path,
    terminal: &mut Terminal<'_>,
) -> Result<CopiedMember, Error> {
    let member = CopiedMember::read(dirs, scratch)?;
    let report = member.report();
    if report.is_unconfirmed {
        terminal.complain(
            "Warning: this member has not been found equal to the others, and may lack data: prefer another member\n",
        )?;
    }
    let fields = [
        ("data-dir", json!(dirs.data_dir.to_string_lossy())),
        ("revision", json!(report.revision)),
        ("entries-from-log", json!(report.entries_from_log)),
        (
            "entries-after-commit-index",
            json!(report.entries_after_commit_index),
        ),
    ];
    terminal.complain(console("read stopped member", &fields))?;
    Ok(member)
}
