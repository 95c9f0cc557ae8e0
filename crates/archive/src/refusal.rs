//! Says why a moment cannot be restored, and what can.

use crate::descent::{Descent, Refusal};
use crate::error::Error;
use crate::names::{File, Generation, Moment};
use crate::target::Target;
use crate::window::BackupWindow;

/// Limit of the windows that an error lists.
const WINDOWS_SHOWN: usize = 5;

/// How to restore a moment. A revision would leave out what has followed its write, such as changes
/// of the users.
#[must_use]
pub fn last_good_advice(generation: Generation, good: Moment) -> String {
    format!(
        "the last good moment is {good}: restore it with --generation {} --to-time {:.3}",
        generation.number, good.time
    )
}

impl Descent {
    pub(crate) fn explain(
        &self,
        refusal: Refusal,
        target: Target,
        keys: &dyn Fn(Generation) -> Option<u64>,
    ) -> Error {
        let candidate = |head: &Generation| {
            let keys = keys(*head).map_or_else(
                || "`backup verify` counts its keys".to_owned(),
                |keys| format!("it ends with {keys} keys"),
            );
            format!("  {}: {}; {keys}", self.flag(*head), self.describe(*head))
        };
        match refusal {
            Refusal::Unknown(name) => Error::Moment(format!("the backup has no {name}")),
            Refusal::Outside(head) => self.outside(target, head, &[]),
            Refusal::Uncertain(reason, heads) => Error::Uncertain(format!(
                "{reason}; choose one, or give the flag of one that is gone to `ferroctl backup retire`:\n{}",
                heads.iter().map(candidate).collect::<Vec<_>>().join("\n")
            )),
        }
    }

    /// `windows` are those of `head`, if its log was listed.
    pub(crate) fn outside(
        &self,
        target: Target,
        head: Option<Generation>,
        windows: &[BackupWindow],
    ) -> Error {
        let mut spans = Vec::new();
        for other in self.heads() {
            match Some(other) == head && !windows.is_empty() {
                true => spans.extend(windows.iter().map(|it| (other, (it.first(), it.last())))),
                false => spans.extend(self.span(other).map(|span| (other, span))),
            }
        }
        if spans.is_empty() {
            return Error::Moment("nothing can be restored: there is no full backup".to_owned());
        }
        let is_own = |other| head.is_none_or(|head| self.descends(head, other));
        let mut lines = vec![format!("{target} is outside of what can be restored:")];
        for (other, (first, last)) in spans.iter().rev().take(WINDOWS_SHOWN) {
            let remark = match is_own(*other) {
                true => String::new(),
                false => format!(" (another line: {})", self.flag(*other)),
            };
            let number = other.number;
            lines.push(format!(
                "  generation {number}: from {first} to {last}{remark}"
            ));
        }
        if let Target::Time(time) = target
            && let Some((_, (_, last))) = spans.iter().rfind(|(other, _)| is_own(*other))
            && last.time < time
        {
            lines.push(format!(
                "if that time has passed, the cluster was idle or could not write its backup: for the end of the window, use --to-time {:.3}",
                last.time
            ));
        }
        Error::Moment(lines.join("\n"))
    }

    /// Refuses the newest moment of a line if its last window does not reach it.
    pub(crate) fn check_end(
        &self,
        head: Generation,
        window: Option<&BackupWindow>,
        logs: &[File],
    ) -> Result<(), Error> {
        let ends = logs.iter().map(|file| file.end);
        let end = ends.fold(self.log_end(head).moment, Moment::max);
        let Some(good) = window.map(BackupWindow::last) else {
            let Some((earlier, good)) = self.earlier_ends(head).next() else {
                return Err(self.outside(Target::Newest, Some(head), &[]));
            };
            return Err(Error::Moment(format!(
                "generation {} reaches {end}, but its full backup is missing or not complete yet; {}",
                head.number,
                last_good_advice(earlier, good)
            )));
        };
        if end.index <= good.index {
            return Ok(());
        }
        let later = logs.iter().filter(|file| file.end.index > good.index);
        Err(Error::Moment(format!(
            "the backup reaches {end}, but the file with the entries {} to {} is missing in generation {}; {}",
            good.index + 1,
            later.map(File::follows).min().unwrap_or(end.index),
            head.number,
            last_good_advice(head, good)
        )))
    }
}
