//! The folders in which a restore would look for the window of this member.

use std::time::Duration;

use ferrod_archive::{Error, File, Generation};

use super::Shared;
use super::full::retention;
use super::kinship::{self, Review};

/// While no folder comes or goes, so many are read again for each `--backup-check-interval`.
const FOLDERS_PER_INTERVAL: u32 = 3;

/// What a check has last read of the descent.
#[derive(Debug, Clone, Default)]
pub(super) struct OwnLine {
    /// Of all lines.
    folders: Vec<Generation>,
    /// Each with the last index of it that belongs to the line.
    pub(super) turns: Vec<(Generation, u64)>,
    /// In order.
    pub(super) full: Vec<File>,
    /// Retention may remove what ends before this entry, so that is no part of the window.
    pub(super) kept_from: u64,
    pub(super) review: Review,
    valid_until: Duration,
}

impl OwnLine {
    /// Reads the line of the turn `own` again; only its full backups if nothing else seems new.
    pub(super) fn refreshed(&self, shared: &Shared, own: Generation) -> Result<OwnLine, Error> {
        let archive = &shared.archive;
        if shared.engine.clock.now() >= self.valid_until
            || archive.generations(own.cluster)? != self.folders
        {
            return OwnLine::read(shared, own);
        }
        let mut full = Vec::new();
        for &(folder, until) in &self.turns {
            if folder == own || self.full.iter().any(|file| file.generation == folder) {
                let listed = archive.full_backups(folder)?.into_iter();
                full.extend(listed.filter(|file| file.end.index <= until));
            }
        }
        full.sort_by_key(|file| file.end);
        match full == self.full {
            true => Ok(self.clone()),
            false => OwnLine::read(shared, own),
        }
    }

    pub(super) fn read(shared: &Shared, own: Generation) -> Result<OwnLine, Error> {
        let descent = shared.archive.descent(own.cluster)?;
        let folders = descent.folders().to_vec();
        if folders.contains(&own) && !descent.is_recorded(own) {
            return Err(Error::File {
                name: format!("{own}/begin"),
                problem: "is missing or damaged".to_owned(),
            });
        }
        let is_settled = descent.unfinished().is_none() && descent.active_tips().contains(&own);
        let others = match is_settled && !shared.is_directory() {
            true => u32::try_from(folders.len().saturating_sub(1)).unwrap_or(u32::MAX),
            false => 0,
        };
        let pause = (shared.settings.check_interval / FOLDERS_PER_INTERVAL).saturating_mul(others);
        let full = descent.full_backups(own);
        let expired = retention(&shared.settings)
            .into_iter()
            .flat_map(|retention| descent.expired(own, retention));
        let kept_from = expired
            .filter(|turn| turn.folder.number == own.number)
            .map(|turn| turn.before)
            .fold(0, u64::max);
        Ok(OwnLine {
            folders,
            kept_from: kept_from.min(full.last().map_or(0, |file| file.end.index)),
            turns: descent.turns_of(own),
            full,
            review: kinship::review(shared, &descent, own)?,
            valid_until: shared.engine.clock.now().saturating_add(pause),
        })
    }

    /// Whether a folder is listed, but no longer leads to the turn of this member.
    pub(super) fn has_lost(&self, folder: Generation) -> bool {
        self.folders.contains(&folder) && self.turns.iter().all(|turn| turn.0 != folder)
    }
}
