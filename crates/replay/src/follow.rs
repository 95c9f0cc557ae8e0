//! Keeps a replay at the newest moment of a backup that grows.

use ferrod_archive::{File, Generation, Target};

use crate::error::Error;
use crate::replay::Replay;

impl Replay {
    /// Applies what was added to the backup. If the cluster has begun a new generation, or the log
    /// cannot be continued, it starts over from a newer full backup.
    ///
    /// If `is_thorough`, it also compares all generations, which takes more requests. Returns the
    /// replay, and why it is still behind if it is. A later call may succeed.
    ///
    /// # Errors
    /// An error after which the database is useless.
    pub fn catch_up(mut self, is_thorough: bool) -> Result<(Replay, Option<Error>), Error> {
        let before = self.moment();
        let mut outcome = self.apply_new_files();
        let is_stuck = matches!(outcome, Err(Error::Unusable { .. }));
        if is_stuck || outcome.is_ok() && (is_thorough || self.moment() == before) {
            match self.has_newer_start(is_stuck, is_thorough) {
                Ok(true) => (self, outcome) = self.start_over_if_newer(outcome)?,
                Ok(false) => {}
                Err(error) => outcome = Err(error),
            }
        }
        match outcome {
            Err(error @ (Error::Diverged { .. } | Error::Storage(_))) => Err(error),
            outcome => Ok((self, outcome.err())),
        }
    }

    fn apply_new_files(&mut self) -> Result<(), Error> {
        let mut reached = self.moment().index;
        let mut listed = self
            .source
            .archive
            .logs_from(self.generation(), reached + 1)?;
        listed.sort_by_key(File::follows);
        let (mut logs, mut hole) = (Vec::new(), None);
        for file in listed {
            if file.follows() > reached {
                hole = Some((reached + 1, file.follows()));
                break;
            }
            if file.end.index > reached {
                reached = file.end.index;
                logs.push(file);
            }
        }
        self.apply(&logs, Target::Newest, &mut |_, _| {})?;
        let Some((first, last)) = hole else {
            return Ok(());
        };
        let cause = ferrod_archive::Error::File {
            name: format!("with the entries {first} to {last}"),
            problem: format!("is missing in {}/log", self.generation()),
        };
        Err(Error::of_file(cause, self.last_good()))
    }

    /// Whether a list of all recent files may show a better start.
    fn has_newer_start(&self, is_stuck: bool, is_thorough: bool) -> Result<bool, Error> {
        let (source, own) = (&self.source, self.generation());
        // An older generation may go on, if the newer one is that of a drill.
        let counts =
            |other: &Generation| *other != own && (is_thorough || other.number >= own.number);
        if source.generation.is_none()
            && source
                .archive
                .generations(source.cluster)?
                .iter()
                .any(counts)
        {
            return Ok(true);
        }
        let is_later = |file: &File| file.end.index > self.moment().index;
        Ok(is_stuck && source.archive.full_backups(own)?.iter().any(is_later))
    }

    /// Returns `outcome` if there is no better start.
    fn start_over_if_newer(
        self,
        outcome: Result<(), Error>,
    ) -> Result<(Replay, Result<(), Error>), Error> {
        let plan = match self.source.quick_plan(Target::Newest) {
            Ok(plan) => plan,
            Err(error) => return Ok((self, Err(error.into()))),
        };
        let base = plan.bases[0];
        if base.generation == self.generation() && base.end.index <= self.moment().index {
            return Ok((self, outcome));
        }
        let end = plan
            .logs
            .last()
            .map_or(base.end, |file| file.end.max(base.end));
        if end.revision < self.moment().revision {
            let refusal = ferrod_archive::Error::Moment(format!(
                "generation {} has only reached {end}, so the cluster may have begun again without its data; \
                 if it was set back on purpose, restore into a new directory",
                base.generation.number
            ));
            return Ok((self, Err(refusal.into())));
        }
        self.start_over(plan)
    }
}
