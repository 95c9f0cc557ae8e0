//! `snapshot restore`: makes the data directory of a new cluster's member from a backup, or from
//! the data directory of a stopped member.

use std::path::Path;

use serde_json::json;

use super::source::BackupSource;
use super::{NewMember, with_progress};
use crate::Error;
use crate::cli::SnapshotRestore;
use crate::log_line::console;
use crate::session::Session;

pub(in crate::command) fn run(
    args: SnapshotRestore,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let [file] = args.words.as_slice() else {
        let message = "snapshot restore requires exactly one argument";
        return Err(Error::bad_arguments(message));
    };
    let member = NewMember::new(&args.member)?;
    let source = BackupSource::find("open", file)?;
    let shown = |path: &Path| json!(path.to_string_lossy());
    let places = [
        ("path", shown(Path::new(file))),
        ("wal-dir", shown(&member.dirs.wal_dir())),
        ("data-dir", shown(&member.dirs.data_dir)),
    ];
    let restore = member.begin()?.verify_checksum(!args.skip_hash_check);
    let terminal = &mut *session.terminal;
    terminal.complain(console("restoring snapshot", &places))?;
    // The volume of the new member has room, which that for temporary files may lack.
    let backup = source.into_file(Some(restore.scratch()), terminal)?;
    let restored = with_progress(terminal, |progress| {
        restore.finish(backup, &member.cluster, progress)
    })?;
    member.report(restored, terminal)?;
    Ok(terminal.complain(console("restored snapshot", &places))?)
}
