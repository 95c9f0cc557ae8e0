//! `backup restore --follow`: when a standby looks at the bucket, and what it says.

use std::time::Duration;

use ferrod_replay::Replay;

use super::reading;
use super::signals::Signals;
use crate::{Error, Terminal};

const PAUSE_MIN: Duration = Duration::from_secs(1);
/// A look takes two or three requests.
const IDLE_PAUSE_MAX: Duration = Duration::from_secs(20);
/// A standby that is stuck reads the whole descent at each look.
const STUCK_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The position, or an error that lasts, is logged so often.
const LINE_INTERVAL: Duration = Duration::from_secs(60);

/// Applies what the cluster writes until a signal comes, and then what is left. A bucket that is away
/// then must not keep the standby from starting. Also returns why a restore would give another
/// state, if that is known.
pub(super) fn follow(
    mut replay: Replay,
    backs_off: bool,
    signals: &Signals,
    terminal: &mut Terminal<'_>,
) -> Result<(Replay, Option<String>), Error> {
    // The standby matters more than a reader of these lines that has gone.
    let mut say = |line: String| drop(terminal.complain(format_args!("{line}\n")));
    say(format!(
        "Following from {}; SIGINT or SIGTERM completes the directory",
        reading::describe(&replay)
    ));
    let (mut pause, mut silence) = (PAUSE_MIN, Duration::ZERO);
    let (mut reported, mut logged, mut warned) = (None, replay.position(), replay.guesses().len());
    loop {
        let is_last = signals.wait(pause);
        let before = replay.position();
        let behind;
        (replay, behind) = replay.catch_up(is_last)?;
        silence += pause;
        if backs_off {
            pause = next_pause(pause, replay.position() != before, behind.is_some());
        }
        let others = replay.other_lines().iter().map(|line| format!(
            "not following a cluster with the same ID, which may be a copy or have begun again without its data: {line}"
        ));
        let warnings = Vec::from_iter(others.chain(replay.guesses().iter().cloned()));
        if std::mem::replace(&mut warned, warnings.len()) < warned || is_last {
            warnings
                .iter()
                .for_each(|warning| say(format!("Warning: {warning}")));
        }
        // The same failure has other times and names in each try.
        let kind = behind.as_ref().map(std::mem::discriminant);
        let is_news = std::mem::replace(&mut reported, kind) != kind
            || replay.generation().number != logged.folder.number
            || replay.generation().cluster != logged.folder.cluster;
        let (is_due, at) = (silence >= LINE_INTERVAL, reading::describe(&replay));
        let line = match &behind {
            Some(error) if is_news || is_due || is_last => {
                Some(format!("Warning: stuck at {at}: {error}"))
            }
            None if is_news || is_due && replay.position() != logged => {
                Some(format!("Following at {at}"))
            }
            _ => None,
        };
        if let Some(line) = line {
            say(line);
            (logged, silence) = (replay.position(), Duration::ZERO);
        }
        if is_last {
            let doubt = behind
                .filter(|_| replay.is_behind())
                .map(|error| error.to_string());
            return Ok((replay, doubt));
        }
    }
}

fn next_pause(last: Duration, has_advanced: bool, is_stuck: bool) -> Duration {
    match (has_advanced, is_stuck) {
        (true, _) => PAUSE_MIN,
        (false, false) => (last * 3).min(IDLE_PAUSE_MAX),
        (false, true) => (last * 2).min(STUCK_PAUSE_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_standby_looks_three_times_a_minute_until_it_finds_something() {
        let idle = std::iter::successors(Some(PAUSE_MIN), |it| Some(next_pause(*it, false, false)));
        let seconds: Vec<u64> = idle.take(5).map(|pause| pause.as_secs()).collect();
        assert_eq!(seconds, [1, 3, 9, 20, 20]);
        assert_eq!(next_pause(IDLE_PAUSE_MAX, true, false), PAUSE_MIN);
    }
}
