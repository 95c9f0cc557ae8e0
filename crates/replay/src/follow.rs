//! Keeps a replay at the newest moment of a backup that grows.

use ferrod_archive::Error::{Bucket, Canceled, Uncertain};
use ferrod_archive::internal::{Descent, Position};
use ferrod_archive::{File, Generation, RestorePlan, Target};

use crate::error::Error;
use crate::lookout::Lookout;
use crate::replay::Replay;
use crate::source::ClusterBackup;

impl Replay {
    /// Applies what was added to the backup. If the cluster has begun a new generation, or the log
    /// cannot be continued, it starts over from a newer full backup. It takes the line that a
    /// restore would, and stays on its own while that is in doubt.
    ///
    /// If `is_thorough`, it also compares all generations, which takes more requests. Returns the
    /// replay, and why it is still behind if it is. A later call may succeed.
    ///
    /// # Errors
    /// An error after which the database is useless.
    pub fn catch_up(mut self, is_thorough: bool) -> Result<(Replay, Option<Error>), Error> {
        let mut doubt = None;
        let (mut replay, outcome) = match self.advance(is_thorough, &mut doubt) {
            Ok(Some(plan)) => self.start_over(plan)?,
            outcome => (self, outcome.map(drop)),
        };
        if doubt.is_some() {
            replay.following.lookout = None;
        }
        replay.following.is_behind = doubt.is_some()
            || match &outcome {
                Err(Error::Archive(Bucket { .. } | Canceled)) => replay.following.is_behind,
                outcome => outcome.is_err(),
            };
        match outcome {
            Err(error @ Error::Storage(_)) => Err(error),
            Err(error) => Ok((replay.back_to_last_good(&error)?, Some(error))),
            Ok(()) => Ok((replay, doubt.map(|text| Uncertain(text).into()))),
        }
    }

    /// A sentence for each line that another cluster writes, as of the last [`Replay::catch_up`].
    #[must_use]
    pub fn other_lines(&self) -> &[String] {
        &self.following.other_lines
    }

    /// Whether this is known not to be the state that a restore would give. A bucket that is away changes
    /// nothing about that.
    #[doc(hidden)]
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.following.is_behind
    }

    pub(crate) fn set_head(&mut self, head: Generation) {
        self.source.selector.followed = Some(head);
        (self.source.cluster, self.head) = (head.cluster, head);
    }

    /// The line that a restore would take, or else the own one and the `doubt`.
    fn choose(&self, doubt: &mut Option<String>) -> Result<(Descent, Generation), Error> {
        let ClusterBackup {
            archive,
            cluster,
            is_named,
            selector,
        } = &self.source;
        let named = (*is_named || selector.generation.is_some()).then_some(*cluster);
        let choice = archive.choose_cluster(&archive.clusters()?, named, Some(*cluster))?;
        *doubt = choice.doubt;
        let descent = archive.descent(choice.cluster)?;
        let head = match archive.choose(&descent, selector, Target::Newest) {
            Err(Uncertain(text)) => {
                *doubt = Some(text.clone());
                descent.own_tip(self.head).ok_or(Uncertain(text))?
            }
            head => head?,
        };
        *doubt = doubt.take().or_else(|| descent.outdated(head));
        Ok((descent, head))
    }

    /// Returns a plan if the present state leads nowhere.
    fn advance(
        &mut self,
        is_thorough: bool,
        doubt: &mut Option<String>,
    ) -> Result<Option<RestorePlan>, Error> {
        let (archive, cluster) = (self.source.archive.clone(), self.source.cluster);
        // The list of the folders comes first, because a busy line may be that of a drill.
        if let Some(mut lookout) = self.following.lookout.take().filter(|_| !is_thorough)
            && !lookout.has_news(&archive, cluster)?
        {
            let listed = archive.logs_from(self.head, self.moment().index + 1)?;
            if !listed.is_empty() {
                lookout.idle_looks = 0;
            }
            match self.apply_listed(listed) {
                Err(Error::Unusable { .. }) => {}
                outcome => {
                    self.following.lookout = outcome.is_ok().then_some(lookout);
                    return outcome.map(|()| None);
                }
            }
        }
        let (descent, head) = self.choose(doubt)?;
        self.following.guesses = descent.guesses(head, &archive.url);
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
        self.following.is_behind = true;
        let archive = &self.source.archive;
        archive.check_leaving(self.position(), head)?;
        let plan = archive.plan_line(descent, head, Target::Newest);
        // Until the new generation can be used, the old one has the newest state.
        if plan.is_err() && descent.descends(head, self.head) {
            self.go_on(descent, descent.head_after(self.head))?;
        }
        Ok(plan?)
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
        self.following.is_behind |= !logs.is_empty();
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
