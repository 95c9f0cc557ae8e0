//! Keeps a replay at the newest moment of a backup that grows.

use ferrod_archive::internal::{Descent, Position};
use ferrod_archive::{File, Generation, RestorePlan, Target};

use crate::error::Error;
use crate::lookout::Lookout;
use crate::replay::Replay;

/// Limit of the turns that a standby remembers.
const FOLLOWED_MAX: usize = 64;

impl Replay {
    /// Applies what was added to the backup. If the cluster has begun a new generation, or the log
    /// cannot be continued, it starts over from a newer full backup. At a fork, it stays with the
    /// original.
    ///
    /// If `is_thorough`, it also compares all generations, which takes more requests. Returns the
    /// replay, and why it is still behind if it is. A later call may succeed.
    ///
    /// # Errors
    /// An error after which the database is useless.
    pub fn catch_up(mut self, is_thorough: bool) -> Result<(Replay, Option<Error>), Error> {
        let (replay, outcome) = match self.advance(is_thorough) {
            Ok(Some(plan)) => self.start_over(plan)?,
            outcome => (self, outcome.map(drop)),
        };
        match outcome {
            Err(error @ Error::Storage(_)) => Err(error),
            Err(error) => Ok((replay.back_to_last_good(&error)?, Some(error))),
            Ok(()) => Ok((replay, None)),
        }
    }

    /// A sentence for each line that another cluster writes, as of the last [`Replay::catch_up`].
    #[must_use]
    pub fn other_lines(&self) -> &[String] {
        &self.following.other_lines
    }

    /// The turns that it has followed, the present one last.
    #[doc(hidden)]
    #[must_use]
    pub fn followed(&self) -> &[Generation] {
        &self.source.selector.followed
    }

    pub(crate) fn set_head(&mut self, head: Generation) {
        let followed = &mut self.source.selector.followed;
        followed.retain(|other| *other != head);
        followed.push(head);
        followed.drain(..followed.len().saturating_sub(FOLLOWED_MAX));
        self.head = head;
    }

    /// Returns a plan if the present state leads nowhere.
    fn advance(&mut self, is_thorough: bool) -> Result<Option<RestorePlan>, Error> {
        let (archive, cluster) = (self.source.archive.clone(), self.source.cluster);
        // The list of the folders comes first, because a busy line may be that of a drill.
        if let Some(mut lookout) = self.following.lookout.take().filter(|_| !is_thorough)
            && !lookout.has_news(&archive, cluster)?
        {
            match self.apply_listed(archive.logs_from(self.head, self.moment().index + 1)?) {
                Err(Error::Unusable { .. }) => {}
                outcome => {
                    self.following.lookout = outcome.is_ok().then_some(lookout);
                    return outcome.map(|()| None);
                }
            }
        }
        let descent = archive.descent(cluster)?;
        let head = archive.choose(&descent, &self.source.selector, Target::Newest)?;
        let others = descent.active_tips().into_iter().filter(|tip| *tip != head);
        self.following.other_lines = others.map(|tip| descent.describe(tip)).collect();
        if !descent.passes(head, self.last_applied()) {
            return self.change_line(&descent, head).map(Some);
        }
        let Err(error) = self.go_on(&descent, head) else {
            self.following.lookout = Some(Lookout::new(&descent, head));
            return Ok(None);
        };
        let is_ahead = |file: &File| file.end.index > self.moment().index;
        let is_stuck = matches!(error, Error::Unusable { .. } | Error::Diverged { .. });
        if is_stuck && self.spoiled_by.is_none() && descent.full_backups(head).iter().any(is_ahead)
        {
            return Ok(Some(archive.plan_line(&descent, head, Target::Newest)?));
        }
        Err(error)
    }

    fn go_on(&mut self, descent: &Descent, head: Generation) -> Result<(), Error> {
        self.set_head(head);
        let rest = self.moment().index + 1..=u64::MAX;
        self.apply_listed(self.source.archive.line_logs(descent, head, rest)?)?;
        match descent.log_end(head).moment.index {
            end if end > self.moment().index => Err(self.hole_up_to(end)),
            _ => Ok(()),
        }
    }

    fn change_line(&mut self, descent: &Descent, head: Generation) -> Result<RestorePlan, Error> {
        let plan = self.source.archive.plan_line(descent, head, Target::Newest);
        let end = descent.log_end(head).moment;
        let is_set_back =
            end.revision < self.moment().revision && descent.supersedes(head, self.head);
        let refusal = match plan {
            Ok(plan) if !is_set_back => return Ok(plan),
            Ok(_) => ferrod_archive::Error::Moment(format!(
                "generation {} has only reached {end}, so the cluster was set back; \
                 if that was on purpose, restore into a new directory",
                head.number
            )),
            Err(error) => error,
        };
        // Until the new generation can be used, the old one has the newest state.
        if descent.supersedes(head, self.head) {
            self.go_on(descent, descent.head_after(self.head))?;
        }
        Err(refusal.into())
    }

    /// Applies files as far as they are an unbroken log.
    fn apply_listed(&mut self, mut listed: Vec<File>) -> Result<(), Error> {
        listed.sort_by_key(File::follows);
        let refused = self.following.refused.clone();
        let (mut logs, mut reached, mut obstacle) = (Vec::new(), self.moment().index, None);
        for file in listed {
            if file.end.index <= reached {
                continue;
            }
            if file.follows() > reached || refused.as_ref().is_some_and(|it| it.0 == file) {
                obstacle = Some(file);
                break;
            }
            reached = file.end.index;
            logs.push(file);
        }
        self.apply(&logs, Target::Newest, &mut |_, _| {})?;
        match (obstacle, refused) {
            (None, _) => Ok(()),
            (Some(file), Some((refused, error))) if file == refused => Err(error),
            (Some(file), _) => Err(self.hole_up_to(file.follows())),
        }
    }

    fn hole_up_to(&self, last: u64) -> Error {
        let cause = ferrod_archive::Error::File {
            name: format!("with the entries {} to {last}", self.moment().index + 1),
            problem: format!("is missing in generation {}", self.head.number),
        };
        Error::of_file(cause, self.last_good())
    }

    /// If an entry has led to a wrong state, rebuilds the one before its file.
    fn back_to_last_good(self, error: &Error) -> Result<Replay, Error> {
        let Some(file) = self.spoiled_by else {
            return Ok(self);
        };
        let Position { folder, moment } = self.position();
        let archive = &self.source.archive;
        let plan = archive.plan_until(&archive.descent(folder.cluster)?, folder, moment.index)?;
        let (mut replay, outcome) = self.start_over(plan)?;
        replay.following.refused = Some((file, error.clone()));
        outcome.map(|()| replay)
    }
}
