//! `backup restore`, and `backup verify`, which restores into a temporary database.

use std::time::Duration;

use ferrod_replay::Replay;

use super::reading::{self, Reading};
use super::signals::Signals;
use crate::cli::{BackupRestore, BackupVerify};
use crate::command::offline::NewMember;
use crate::command::text;
use crate::{Error, Terminal, temporary};

const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// Without an error, the position is logged once in so many intervals.
const INTERVALS_PER_LINE: u64 = 60;
/// All generations are compared once in so many, and at the end. That lists the log of a day.
const INTERVALS_PER_COMPARISON: u64 = 600;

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
    let member = NewMember::new(&args.member)?;
    let reading = Reading::new(&text(url), &args.bucket, &args.moment)?;
    let signals = Signals::watch(reading.archive.clone(), args.follow.into())?;
    let is_complete = member.dirs.data_dir.join("member").exists();
    let restore = member.begin().map_err(|error| match args.follow && is_complete {
        true => Error::Failed(format!(
            "{error}; a completed directory cannot follow again: remove it, unless a member has used it"
        )),
        false => error,
    })?;
    let mut replay = reading.replay(restore.create_database()?, terminal)?;
    if args.follow {
        replay = follow(replay, &signals, terminal)?;
    }
    let moment = reading::describe(&replay);
    let revision = replay.moment().revision;
    let restored = restore.finish_in_place(replay.into_database()?, revision, &member.cluster)?;
    member.report(restored, terminal)?;
    Ok(terminal.say(format_args!(
        "Restored {moment} in {}",
        member.dirs.data_dir.display()
    ))?)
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

/// Applies what the cluster writes until a signal comes, and then what is left. A bucket that is away
/// then must not keep the standby from starting.
fn follow(
    mut replay: Replay,
    signals: &Signals,
    terminal: &mut Terminal<'_>,
) -> Result<Replay, Error> {
    // The standby matters more than a reader of these lines that has gone.
    let mut say = |line: String| drop(terminal.complain(format_args!("{line}\n")));
    say(format!(
        "Following from {}; SIGINT or SIGTERM completes the directory",
        reading::describe(&replay)
    ));
    let (mut reported, mut logged) = (None, (replay.generation(), replay.moment()));
    for count in 1_u64.. {
        let is_last = signals.wait(FOLLOW_INTERVAL);
        let is_due = count.is_multiple_of(INTERVALS_PER_LINE);
        let behind;
        (replay, behind) =
            replay.catch_up(is_last || count.is_multiple_of(INTERVALS_PER_COMPARISON))?;
        // The same failure has other times and names in each try.
        let kind = behind.as_ref().map(std::mem::discriminant);
        let is_news =
            std::mem::replace(&mut reported, kind) != kind || replay.generation() != logged.0;
        match behind {
            Some(error) if is_news || is_due || is_last => {
                say(format!(
                    "Warning: stuck at {}: {error}",
                    reading::describe(&replay)
                ));
            }
            None if is_news || is_due && replay.moment() != logged.1 => {
                say(format!("Following at {}", reading::describe(&replay)));
            }
            _ if is_last => break,
            _ => continue,
        }
        logged = (replay.generation(), replay.moment());
        if is_last {
            break;
        }
    }
    Ok(replay)
}
