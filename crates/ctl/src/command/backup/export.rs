//! `backup export`: one moment as a snapshot file.

use std::path::Path;

use ferrod_replay::Replay;

use super::reading::{self, Reading};
use super::signals::Signals;
use crate::cli::BackupExport;
use crate::command::snapshot_save::{WritePiece, write_whole};
use crate::command::text;
use crate::{Error, Terminal};

pub(super) fn run(args: &BackupExport, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let [url, path] = args.words.as_slice() else {
        return Err(Error::bad_arguments(
            "backup export expects two arguments <url> <filename>",
        ));
    };
    let path = Path::new(path);
    // It could be the key, or the export of a moment that is no longer kept.
    if path.is_file() {
        return Err(Error::Failed(format!(
            "{} exists already: remove it, or name another file",
            path.display()
        )));
    }
    let reading = Reading::new(&text(url), &args.bucket, &args.moment)?;
    let _signals = Signals::watch(reading.archive.clone(), 0)?;
    let moment = write_whole(path, |dir, write| {
        let replay = reading.replay_in(dir, terminal)?;
        let moment = reading::describe(&replay);
        export(replay, &reading, write, terminal).map(|()| moment)
    })?;
    Ok(terminal.say(format_args!("Exported {moment} to {}", path.display()))?)
}

fn export(
    replay: Replay,
    reading: &Reading<'_>,
    write: WritePiece<'_>,
    terminal: &mut Terminal<'_>,
) -> Result<(), Error> {
    let (mut idle, mut progress, mut done) = (Some(terminal), None, 0);
    let exported = replay.export(|piece, total| {
        if reading.archive.is_canceled() {
            return Err(ferrod_archive::Error::Canceled.into());
        }
        if let Some(terminal) = idle.take() {
            progress = Some(terminal.progress("written", total));
        }
        done += piece.len() as u64;
        if let Some(progress) = &mut progress {
            progress.set(done.min(total));
        }
        write(piece)
    });
    if let Some(progress) = progress {
        progress.end();
    }
    exported
}
