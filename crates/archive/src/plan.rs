//! Chooses the files that restore a moment.

use std::ops::RangeInclusive;

use crate::archive::Archive;
use crate::crossing;
use crate::descent::{Descent, LineSelector};
use crate::error::Error;
use crate::names::{File, Generation, Moment};
use crate::target::Target;
use crate::window::{self, BackupWindow};

/// The files that restore a moment.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RestorePlan {
    /// The moment.
    pub target: Target,
    /// The full backups to begin with, the best first. There is at least one.
    pub bases: Vec<File>,
    /// The log from the oldest of them to the moment.
    pub logs: Vec<File>,
    /// The end of the window before, which needs none of these files.
    pub earlier: Option<(Generation, Moment)>,
    /// The highest end of all windows before.
    pub highest_earlier: Option<(Generation, Moment)>,
    /// The newest other generation that has the revision too, if the target is one.
    pub rival: Option<Generation>,
    /// The last turn of the line.
    #[doc(hidden)]
    pub head: Generation,
    /// If the target is a revision: the log files with entries between it and the next one.
    #[doc(hidden)]
    pub same_revision: Vec<File>,
    /// A warning for each line that may be the real one instead.
    #[doc(hidden)]
    pub guesses: Vec<String>,
    /// The flag for the line that a restore of this moment replaces, unless it is retired.
    #[doc(hidden)]
    pub replaces: Option<String>,
}

impl Archive {
    /// Chooses a line, and plans with as few lists as it can.
    #[doc(hidden)]
    pub fn plan(
        &self,
        cluster: u64,
        selector: &LineSelector,
        target: Target,
    ) -> Result<RestorePlan, Error> {
        let folders = self.generations(cluster)?;
        let descent = self.survey(&folders, folders.len() > 1)?;
        let head = match (self.choose(&descent, selector, target), selector.followed) {
            (Err(doubt @ Error::Uncertain(_)), Some(own)) => descent.own_tip(own).ok_or(doubt)?,
            (head, _) => head?,
        };
        let first = self.plan_line(&descent, head, target);
        let Err(Error::Moment(_)) = first else {
            return first;
        };
        // The list of a directory that is being written may have a file and lack the one before it.
        // And the error is better with the end of the log.
        let descent = self.descent(cluster)?;
        self.plan_line(&descent, self.choose(&descent, selector, target)?, target)
    }

    /// Lists a line only from the nearest full backup to the moment.
    #[doc(hidden)]
    pub fn plan_line(
        &self,
        descent: &Descent,
        head: Generation,
        target: Target,
    ) -> Result<RestorePlan, Error> {
        self.plan_within(descent, head, target, descent.needed(head, target))
    }

    /// The same plan with all older full backups, whose log may take minutes to list.
    #[doc(hidden)]
    pub fn widen(&self, plan: &RestorePlan) -> Result<RestorePlan, Error> {
        let descent = self.descent(plan.head.cluster)?;
        let high = *descent.needed(plan.head, plan.target).end();
        self.plan_within(&descent, plan.head, plan.target, 0..=high)
    }

    /// Plans the newest moment of the files that end by this entry.
    #[doc(hidden)]
    pub fn plan_until(
        &self,
        descent: &Descent,
        head: Generation,
        index: u64,
    ) -> Result<RestorePlan, Error> {
        let base = descent
            .full_backups(head)
            .into_iter()
            .rfind(|it| it.end.index <= index);
        let mut logs =
            self.line_logs(descent, head, base.map_or(index, |it| it.end.index)..=index)?;
        logs.retain(|file| file.end.index <= index);
        let windows = window::windows(head, base.as_slice(), &logs);
        let plan = descent.plan_among(head, Target::Newest, &windows)?;
        plan.ok_or_else(|| descent.outside(Target::Newest, Some(head), &[]))
    }

    fn plan_within(
        &self,
        descent: &Descent,
        head: Generation,
        target: Target,
        indexes: RangeInclusive<u64>,
    ) -> Result<RestorePlan, Error> {
        let mut full = descent.full_backups(head);
        full.retain(|file| indexes.contains(&file.end.index));
        let logs = self.line_logs(descent, head, indexes)?;
        let mut guesses = descent.guesses(head, &self.url);
        guesses.extend(descent.outdated(head).filter(|_| target == Target::Newest));
        Ok(RestorePlan {
            guesses,
            ..descent.plan(head, target, &full, &logs)?
        })
    }
}

impl Descent {
    /// The entries among which a moment is, from the full backup before them on.
    fn needed(&self, head: Generation, target: Target) -> RangeInclusive<u64> {
        let outline = self.outline(&self.line(head));
        let (before, after) = match target {
            Target::Newest => (outline.len(), outline.len()),
            Target::Revision(revision) => (
                outline.partition_point(|it| it.revision < revision),
                outline.partition_point(|it| it.revision <= revision),
            ),
            Target::Time(time) => crossing::bounds(&outline, time),
        };
        let reached = outline.get(before.saturating_sub(1));
        let full = self.full_backups(head);
        let base = full.iter().rfind(|file| Some(&file.end) <= reached);
        let low = base.map_or(self.log_end(head).moment, |file| file.end);
        low.index..=outline.get(after).map_or(u64::MAX, |it| it.index)
    }

    /// Plans with the newest window that has the moment, among these files of a line.
    pub(crate) fn plan(
        &self,
        head: Generation,
        target: Target,
        full: &[File],
        logs: &[File],
    ) -> Result<RestorePlan, Error> {
        let windows = window::windows(head, full, logs);
        if target == Target::Newest {
            self.check_end(head, windows.last(), logs)?;
        }
        let is_broken = windows.len() > 1
            || logs.last().map(|it| it.end.index) > windows.first().map(|it| it.last().index);
        let shown = if is_broken { &windows[..] } else { &[] };
        let plan = self.plan_among(head, target, &windows)?;
        plan.ok_or_else(|| self.outside(target, Some(head), shown))
    }

    fn plan_among(
        &self,
        head: Generation,
        target: Target,
        windows: &[BackupWindow],
    ) -> Result<Option<RestorePlan>, Error> {
        for (position, window) in windows.iter().enumerate().rev() {
            let Some((bases, logs)) = window.files_before(target)? else {
                continue;
            };
            let own = windows[..position].iter().rev().map(|it| (head, it.last()));
            let ends: Vec<_> = own.chain(self.earlier_ends(head)).collect();
            let (mut rival, mut same_revision) = (None, Vec::new());
            if let Target::Revision(revision) = target {
                let next = window
                    .logs
                    .partition_point(|it| it.end.revision <= revision);
                same_revision.extend(window.logs.iter().take(next + 1).skip(logs));
                rival = self.abandoned_with(head, revision);
            }
            return Ok(Some(RestorePlan {
                target,
                bases: window.full[..bases.max(1)].iter().rev().copied().collect(),
                logs: window.logs.iter().take(logs + 1).copied().collect(),
                earlier: ends.first().copied(),
                highest_earlier: ends.into_iter().max_by_key(|(_, end)| end.revision),
                rival,
                head,
                same_revision,
                guesses: Vec::new(),
                replaces: self
                    .tip_after(head)
                    .filter(|tip| self.kept_tips().contains(tip))
                    .map(|tip| self.flag(tip)),
            }));
        }
        Ok(None)
    }

    /// The last moments of the generations before a line, the nearest first.
    pub(crate) fn earlier_ends(
        &self,
        head: Generation,
    ) -> impl Iterator<Item = (Generation, Moment)> {
        let earlier = self.past(head).into_iter().skip(1);
        earlier.filter_map(|it| Some((it.head, self.outline(&it.line).pop()?)))
    }

    /// A generation in which the cluster had this revision too, before it was set back.
    fn abandoned_with(&self, head: Generation, revision: i64) -> Option<Generation> {
        let abandoned = self.past(head).into_iter().filter(|it| it.is_abandoned);
        abandoned.map(|it| it.head).find(|other| {
            let span = self.span(*other);
            span.is_some_and(|(first, last)| (first.revision..=last.revision).contains(&revision))
        })
    }
}

impl BackupWindow {
    /// How many full backups and log files end before a moment; `None` if it is outside.
    fn files_before(&self, target: Target) -> Result<Option<(usize, usize)>, Error> {
        match target {
            Target::Newest => Ok(Some((self.full.len(), self.logs.len()))),
            Target::Revision(revision) => {
                // A full backup of the same revision may have later entries, such as a compaction.
                let count = |files: &[File]| files.partition_point(|it| it.end.revision < revision);
                let is_inside = (self.first().revision..=self.last().revision).contains(&revision);
                Ok(is_inside.then(|| (count(&self.full), count(&self.logs))))
            }
            Target::Time(time) => {
                let mut moments = vec![self.first()];
                moments.extend(self.logs.iter().map(|file| file.end).chain([self.last()]));
                Ok(crossing::locate(&moments, time)?.map(|count| {
                    let reached = moments[count - 1];
                    let next = moments.get(count).unwrap_or(&reached);
                    let is_before = |File { end, .. }: &File| {
                        end.index <= reached.index
                            || end.index < next.index && (reached.time..=time).contains(&end.time)
                    };
                    (
                        self.full.iter().take_while(|it| is_before(it)).count(),
                        count - 1,
                    )
                }))
            }
        }
    }
}
