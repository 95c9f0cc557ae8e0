//! `backup restore`, and `backup verify`, which restores into a temporary database.

use ferrod_archive::internal::{Position, retire_command};
use ferrod_datadir::internal::RestoredFrom;
use ferrod_migrate::Restore;
use ferrod_replay::Replay;

use super::reading::{self, Reading};
use super::signals::Signals;
use super::standby;
use crate::cli::{BackupRestore, BackupVerify};
use crate::command::offline::NewMember;
use crate::command::text;
use crate::{Error, Terminal, temporary};

pub(super) fn run(args: &BackupRestore, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let [url] = args.words.as_slice() else {
        return Err(Error::bad_arguments(
            "backup restore expects one argument <url>",
        ));
    };
    if args.follow && (args.moment.to_revision.is_some() || args.moment.to_time.is_some()) {
        return Err(Error::bad_arguments(
            "--follow restores the newest moment: leave out --to-revision and --to-time",
        ));
    }
    if args.follow && args.moment.generation.is_some() {
        terminal.complain(format_args!(
            "Warning: with --generation, a standby falls behind at the next gap or repair; to follow the cluster, give only --branch\n"
        ))?;
    }
    let member = NewMember::new(&args.member)?;
    let mut reading = Reading::new(&text(url), &args.bucket, &args.moment)?;
    let signals = Signals::watch(reading.archive.clone(), args.follow.into())?;
    let (restore, mut replay) = begin(&member, &mut reading, args.follow, terminal)?;
    let (mut doubt, mut followed) = (None, Vec::new());
    if args.follow {
        (replay, doubt) =
            standby::follow(replay, !reading.archive.is_directory(), &signals, terminal)?;
        let head = replay.position().folder;
        followed.push((head.number, head.nonce));
    }
    let position = replay.position().to_string();
    RestoredFrom { position, followed }.write(restore.directory().member())?;
    let (moment, dir) = (reading::describe(&replay), member.dirs.data_dir.display());
    let source = replay.generation().cluster;
    let retire = replay.replaces().map(|flag| {
        retire_command(
            &reading.archive.url,
            source,
            (source == member.cluster.id.0).then_some(flag),
        )
    });
    let revision = replay.moment().revision;
    let restored = restore.finish_in_place(replay.into_database()?, revision, &member.cluster)?;
    member.report(restored, terminal)?;
    if let Some(retire) = retire.filter(|_| doubt.is_none()) {
        terminal.complain(format_args!(
            "If the restored cluster replaces its source for good, run {retire} once it has a backup at this URL\n"
        ))?;
    }
    match doubt {
        None => Ok(terminal.say(format_args!("Restored {moment} in {dir}"))?),
        Some(doubt) => Err(Error::Failed(format!(
            "{dir} is complete and has {moment}, but that may not be the state that you want: {doubt}"
        ))),
    }
}

/// Claims the directories, and replays. A reboot completes a standby like any SIGTERM, so its next
/// start replaces that directory, once it has rebuilt the state.
fn begin(
    member: &NewMember,
    reading: &mut Reading<'_>,
    follows: bool,
    terminal: &mut Terminal<'_>,
) -> Result<(Restore, Replay), Error> {
    let member_dir = member.dirs.member_dir();
    let note = RestoredFrom::of_unused_standby(&member_dir).filter(|_| follows);
    let Some(last) = note.and_then(|it| Position::parse(&it.position)) else {
        let restore = member.begin().map_err(|error| match follows && member_dir.exists() {
            true => Error::Failed(format!(
                "{error}; a directory cannot follow again if a member has used it, or if it was not made with --follow"
            )),
            false => error,
        })?;
        let replay = reading.replay(restore.create_database()?, terminal)?;
        return Ok((restore, replay));
    };
    reading.selector.followed = Some(last.folder);
    let restore = member.begin_beside_standby()?;
    let replay = reading.replay(restore.create_database()?, terminal)?;
    reading
        .archive
        .check_leaving(last, replay.position().folder)?;
    restore.directory().remove_standby()?;
    Ok((restore, replay))
}

pub(super) fn verify(args: &BackupVerify, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let [url] = args.words.as_slice() else {
        return Err(Error::bad_arguments(
            "backup verify expects one argument <url>",
        ));
    };
    let reading = Reading::new(&text(url), &args.bucket, &args.moment)?;
    let _signals = Signals::watch(reading.archive.clone(), 0)?;
    let mut replay = reading.replay_in(&temporary::directory()?, terminal)?;
    let (moment, keys) = (
        reading::describe(&replay),
        reading::count_keys(&mut replay)?,
    );
    let (entries, damaged) = (
        replay.moment().index - replay.base().end.index,
        replay.passed_over().len(),
    );
    if damaged > 0 {
        return Err(Error::Failed(format!(
            "{moment} can be restored, but not from its own full backup"
        )));
    }
    Ok(terminal.say(format_args!(
        "Verified {moment}: {keys} keys, from a full backup and {entries} entries"
    ))?)
}
