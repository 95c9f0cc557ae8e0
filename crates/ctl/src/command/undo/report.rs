//! What `undo` prints. Keys are quoted, and values are never shown.

use ferrod_gotext::quote;
use ferrod_undo::{KeyOutcome, KeyUndo, Plan, UndoAction};

use super::{Moment, explained};
use crate::{Error, Terminal};

/// The changes that are listed before the question.
const LISTED: usize = 20;

/// A number of keys in words.
pub(super) fn keys(count: u64) -> String {
    match count {
        1 => "1 key".to_owned(),
        _ => format!("{count} keys"),
    }
}

/// Prints the first changes of a plan or all, and then their numbers.
pub(super) async fn plan(
    plan: &mut Plan,
    moment: &Moment,
    lists_all: bool,
    terminal: &mut Terminal<'_>,
) -> Result<(), Error> {
    let (counts, present) = (plan.counts(), plan.revision());
    let output = terminal.output();
    let limit = if lists_all { usize::MAX } else { LISTED };
    for change in plan.changes().map_err(explained)?.take(limit) {
        let change = change.map_err(explained)?;
        let verb = match change.action() {
            UndoAction::Restore => "restore",
            UndoAction::Revert => "revert",
            UndoAction::Delete => "delete",
            UndoAction::Skip => "skip",
        };
        let remark = match change.action() {
            UndoAction::Skip => " (its lease is gone)",
            _ if change.is_detached() => " (without its lease, which is gone)",
            _ => "",
        };
        let owner = match change.has_newer_lease() {
            true => " (it has a newer lease)",
            false => "",
        };
        writeln!(output, "{verb:7} {}{remark}{owner}", quote(change.key()))?;
        // A long list must not keep a signal from being noticed.
        tokio::task::coop::consume_budget().await;
    }
    let unlisted = (counts.writes() + counts.skip).saturating_sub(limit as u64);
    if unlisted > 0 {
        writeln!(output, "and {unlisted} more; --dry-run lists all")?;
    }
    if let Some(meaning) = &moment.meaning {
        writeln!(output, "{meaning}")?;
    }
    if counts.writes() + counts.skip + counts.equal == 0 {
        writeln!(output, "No such key exists now, or existed then.")?;
    }
    writeln!(
        output,
        "From revision {present} back to {}: {} to restore, {} to revert, {} to delete, {} unchanged.",
        moment.revision, counts.restore, counts.revert, counts.delete, counts.equal
    )?;
    if counts.skip > 0 {
        writeln!(
            output,
            "Skipping {} whose lease is gone; --lost-leases=detach writes such keys without a lease.",
            keys(counts.skip)
        )?;
    }
    if counts.detach > 0 {
        writeln!(
            output,
            "Detaching {} whose lease is gone; such keys never expire.",
            keys(counts.detach)
        )?;
    }
    if counts.newer_lease > 0 {
        writeln!(
            output,
            "Changing {} with a newer lease; the owner of such a lock or registration may still run.",
            keys(counts.newer_lease)
        )?;
    }
    Ok(terminal.flush()?)
}

/// What has become of the changes so far.
#[derive(Default)]
pub(super) struct Tally {
    planned: u64,
    settled: u64,
    written: u64,
    /// Those of the written keys that have lost their lease.
    detached: u64,
    lease_gone: u64,
    changed: u64,
    too_large: u64,
}

impl Tally {
    pub(super) fn new(plan: &Plan) -> Tally {
        Tally {
            planned: plan.counts().writes(),
            lease_gone: plan.counts().skip,
            ..Tally::default()
        }
    }

    pub(super) fn settled(&self) -> u64 {
        self.settled
    }

    /// Counts a change. Returns a line about it if it did not go as planned.
    pub(super) fn add(&mut self, change: &KeyUndo, outcome: KeyOutcome) -> Option<String> {
        let (count, surprise) = match outcome {
            KeyOutcome::Done => (&mut self.written, None),
            KeyOutcome::Detached => (&mut self.written, Some(("detached", "its lease has ended"))),
            KeyOutcome::LeaseEnded => (
                &mut self.lease_gone,
                Some(("skipped", "its lease has ended")),
            ),
            KeyOutcome::ChangedMeanwhile => (
                &mut self.changed,
                Some(("skipped", "changed after the comparison")),
            ),
            KeyOutcome::TooLarge => (
                &mut self.too_large,
                Some(("skipped", "too large for a transaction")),
            ),
        };
        *count += 1;
        self.settled += 1;
        let is_written = matches!(outcome, KeyOutcome::Done | KeyOutcome::Detached);
        self.detached += u64::from(is_written && change.is_detached());
        surprise.map(|(verb, reason)| format!("{verb} {} ({reason})", quote(change.key())))
    }

    /// Prints the result. Fails if keys were left out that the user has not agreed to leave out.
    pub(super) fn finished(
        &self,
        moment: &Moment,
        terminal: &mut Terminal<'_>,
    ) -> Result<(), Error> {
        let (written, revision) = (keys(self.written), moment.revision);
        terminal.say(format_args!("Set {written} back to revision {revision}."))?;
        for (verb, count) in [("Detached", self.detached), ("Skipped", self.lease_gone)] {
            if count > 0 {
                terminal.say(format_args!("{verb} {} whose lease is gone.", keys(count)))?;
            }
        }
        let mut failures = Vec::new();
        if self.changed > 0 {
            failures.push(format!(
                "skipped {} that changed after the comparison; another undo with {} would overwrite such changes",
                keys(self.changed),
                moment.flags()
            ));
        }
        if self.too_large > 0 {
            failures.push(format!(
                "skipped {} too large for a transaction; raise --max-request-bytes of the server and of this command",
                keys(self.too_large)
            ));
        }
        match failures.is_empty() {
            true => Ok(()),
            false => Err(Error::Failed(failures.join(". Also "))),
        }
    }

    /// Says how far the writing has come, and how to go on.
    pub(super) fn stopped(
        &self,
        moment: &Moment,
        terminal: &mut Terminal<'_>,
    ) -> Result<(), Error> {
        // The last transaction may have had no answer.
        Ok(terminal.complain(format_args!(
            "Stopped after at least {} of {}. To do the rest, repeat the command with {} as its moment. \
             If a quota is full, raise it: a compaction would remove that moment from the history.\n",
            self.written,
            keys(self.planned),
            moment.flags()
        ))?)
    }
}

impl Moment {
    /// The flags that name this moment, also when "10m ago" has become another one.
    fn flags(&self) -> String {
        let revision = self.revision;
        match self.generation {
            Some(generation) => format!("--to-revision={revision} --generation={generation}"),
            None => format!("--to-revision={revision}"),
        }
    }
}

/// A line on a terminal with the number of keys that are done. It makes way for other lines.
pub(super) struct Progress {
    verb: &'static str,
    total: Option<u64>,
    /// The number at which the line is written again.
    next: u64,
    /// The length of the line that is shown.
    width: usize,
}

impl Progress {
    const STEP: u64 = 1000;

    pub(super) fn comparing() -> Progress {
        Progress::new("compared", None)
    }

    pub(super) fn writing(total: u64) -> Progress {
        Progress::new("written", Some(total))
    }

    fn new(verb: &'static str, total: Option<u64>) -> Progress {
        Progress {
            verb,
            total,
            next: 1,
            width: 0,
        }
    }

    pub(super) fn set(&mut self, done: u64, terminal: &mut Terminal<'_>) {
        if done < self.next || !terminal.shows_progress() {
            return;
        }
        // Few keys take long if they are large.
        self.next = done + (done / 100).min(Progress::STEP);
        let line = match self.total {
            Some(total) => format!("{} {done} of {}", self.verb, keys(total)),
            None => format!("{} {}", self.verb, keys(done)),
        };
        self.width = line.len();
        // A step does not fail because its progress cannot be shown.
        let _ = terminal.complain(format_args!("\r{line}"));
    }

    pub(super) fn erase(&mut self, terminal: &mut Terminal<'_>) {
        let width = std::mem::take(&mut self.width);
        if width > 0 {
            let _ = terminal.complain(format_args!("\r{:width$}\r", ""));
        }
    }
}
