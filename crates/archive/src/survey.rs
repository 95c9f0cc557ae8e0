//! Reads the descent of a cluster id from the bucket.

use crate::archive::Archive;
use crate::crossing::is_well_after;
use crate::descent::{Descent, LineSelector, Refusal};
use crate::error::Error;
use crate::log_file::LogRecord;
use crate::names::Generation;
use crate::target::Target;
use crate::turn::Turn;

/// Limit of the folders that are read at a time.
const READERS_MAX: usize = 16;

impl Archive {
    /// Reads the descent: one list and one small file for each turn, and a few lists more for a long
    /// one.
    #[doc(hidden)]
    pub fn descent(&self, cluster: u64) -> Result<Descent, Error> {
        self.survey(&self.generations(cluster)?, true)
    }

    /// With one folder there is nothing to choose, so a plan does not need its end.
    pub(crate) fn survey(&self, folders: &[Generation], needs_end: bool) -> Result<Descent, Error> {
        let read = |folders: &[Generation]| -> Result<Vec<Turn>, Error> {
            folders.iter().map(|it| self.turn(*it, needs_end)).collect()
        };
        let turns = std::thread::scope(|scope| {
            let shares = folders.chunks(folders.len().div_ceil(READERS_MAX).max(1));
            let spawn =
                |share| std::thread::Builder::new().spawn_scoped(scope, move || read(share));
            let readers: Vec<_> = shares.map(|share| (share, spawn(share))).collect();
            let results = readers.into_iter().map(|(share, reader)| match reader {
                Ok(reader) => reader
                    .join()
                    .unwrap_or_else(|it| std::panic::resume_unwind(it)),
                Err(_) => read(share),
            });
            results.collect::<Result<Vec<_>, _>>()
        })?;
        let mut descent = Descent::new(turns.into_iter().flatten().collect());
        let mut branches: Vec<Generation> = Vec::new();
        for shorter in descent.heads().into_iter().rev() {
            let mut is_branch = true;
            for longer in &branches {
                if self.overlaps(&descent, *longer, shorter)? {
                    descent.absorb(*longer, shorter);
                    is_branch &= longer.number != shorter.number;
                }
            }
            branches.extend(is_branch.then_some(shorter));
        }
        Ok(descent)
    }

    /// Whether the line of `longer` has all entries of `shorter`.
    fn overlaps(
        &self,
        descent: &Descent,
        longer: Generation,
        shorter: Generation,
    ) -> Result<bool, Error> {
        let turn = &descent.turns[&shorter];
        // A release that cannot read format 2 goes on in a new generation.
        let may_continue = longer.number == shorter.number
            || descent.turns[&longer].origin.is_none()
                && turn.origin.is_some()
                && descent.tips().contains(&shorter);
        if !may_continue || turn.logs.is_empty() && descent.knows_rival(shorter, longer) {
            return Ok(false);
        }
        if turn.logs.is_empty() && turn.follows().is_some_and(|it| descent.passes(longer, it)) {
            return Ok(true);
        }
        let index = turn.log_end().index;
        if let Some(one) = self.record(descent, longer, index)?
            && let Some(other) = self.record(descent, shorter, index)?
        {
            return Ok(one.is_same_entry(&other));
        }
        // Without the key, a writer that stopped when its successor began has handed over.
        let line = descent.line(longer);
        let mut origins = line
            .keys()
            .filter_map(|it| descent.turns[it].origin.as_ref());
        Ok(origins.any(|origin| {
            origin.follows.is_some_and(|it| it.folder == shorter)
                && !is_well_after(turn.log_end().time, origin.time)
        }))
    }

    /// An entry of a line, if it can be read.
    fn record(
        &self,
        descent: &Descent,
        head: Generation,
        index: u64,
    ) -> Result<Option<LogRecord>, Error> {
        let Some(file) = self.line_logs(descent, head, index..=index)?.pop() else {
            return Ok(None);
        };
        match self.fetch_log(file).records() {
            Ok(records) => Ok(records.into_iter().find(|record| record.index == index)),
            Err(Error::File { .. } | Error::Key { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The head of the line that has a moment. A refusal shows each candidate with its number of keys.
    #[doc(hidden)]
    pub fn choose(
        &self,
        descent: &Descent,
        selector: &LineSelector,
        target: Target,
    ) -> Result<Generation, Error> {
        let keys = |head| self.fetch_log(descent.last_log(head)?).read().ok()?.0.keys;
        let explain = |refusal: Refusal| descent.explain(refusal, target, &keys);
        descent.choose(selector, target).map_err(explain)
    }
}
