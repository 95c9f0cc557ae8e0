//! Lists a turn with few requests, although it may have a million log files.

use std::ops::RangeInclusive;

use crate::archive::Archive;
use crate::descent::Descent;
use crate::error::Error;
use crate::names::{self, File, Generation, Object};
use crate::origin::TurnOrigin;
use crate::turn::Turn;

/// So many pages are read in a row before the end of a log is searched by leaps.
const PAGES_IN_A_ROW: u32 = 3;

impl Archive {
    /// Reads the outline of a folder. The end of a long log is only searched if `needs_end`.
    pub(crate) fn turn(&self, folder: Generation, needs_end: bool) -> Result<Turn, Error> {
        let is_log = |it: &Object| matches!(it, Object::File(file) if !file.is_full());
        // The log sorts last, so the first page of a bucket mostly has all else.
        let (mut objects, is_whole) = match self.is_directory {
            true => (Vec::new(), false),
            false => self.bucket.page(&folder.to_string(), None, Object::of)?,
        };
        if !is_whole && !objects.iter().any(is_log) {
            for kind in [names::RETIRED, "full", names::INDEX] {
                objects.extend(
                    self.bucket
                        .list(&format!("{folder}/{kind}"), None, Object::of)?,
                );
            }
        }
        let has_begin = objects.contains(&Object::Begin);
        let mut turn = Turn::new(folder, objects);
        if !is_whole {
            let indexed = turn.indexes.last().map_or(0, |end| end.index);
            let known = turn.end().index.max(indexed);
            (turn.listed_from, turn.logs) = (u64::MAX, Vec::new());
            // A full backup may be ahead of the log.
            for from in [known, 0] {
                if turn.logs.is_empty() && (needs_end || turn.full.is_empty()) {
                    (turn.listed_from, turn.logs) = self.last_logs(folder, from)?;
                }
            }
        }
        let text = self.read_text(&Object::Begin.name(folder), has_begin)?;
        turn.origin = text.as_deref().and_then(TurnOrigin::decode);
        Ok(turn)
    }

    /// The last page of a log that reaches `low`, and the index from which it is listed.
    fn last_logs(&self, folder: Generation, mut low: u64) -> Result<(u64, Vec<File>), Error> {
        let (mut from, mut high, mut pages, mut width) = (low, None, 0, 0);
        loop {
            let (files, next) = self.log_page(folder, from)?;
            match next {
                Some(next) => (low, width, pages) = (next, next - from, pages + 1),
                None if files.is_empty() && from > low => high = Some(from),
                None => return Ok((from, files)),
            }
            let leap = match high.map(|high| high.saturating_sub(low)) {
                Some(rest) if rest > width => rest / 2,
                None if pages >= PAGES_IN_A_ROW => {
                    width.saturating_mul(2_u64.saturating_pow(pages))
                }
                _ => 0,
            };
            from = low.saturating_add(leap);
        }
    }

    /// The first log files that end at this index or later, and the higher index to go on from.
    fn log_page(&self, folder: Generation, from: u64) -> Result<(Vec<File>, Option<u64>), Error> {
        if !self.is_directory {
            let log = format!("{folder}/log");
            let after = format!("{log}/{from:020}");
            let (mut files, is_whole) = self.bucket.page(&log, Some(&after), File::of)?;
            files.retain(|file| file.end.index >= from);
            files.sort_unstable();
            let next = files.last().map(|file| file.end.index);
            if is_whole || next > Some(from) {
                return Ok((files, next.filter(|_| !is_whole)));
            }
        }
        Ok((self.logs_from(folder, from)?, None))
    }

    /// The log files of a line that have any of these entries, in order.
    #[doc(hidden)]
    pub fn line_logs(
        &self,
        descent: &Descent,
        head: Generation,
        indexes: RangeInclusive<u64>,
    ) -> Result<Vec<File>, Error> {
        let (low, high) = indexes.into_inner();
        let mut files = Vec::new();
        for (folder, until) in descent.line(head) {
            let turn = &descent.turns[&folder];
            let follows = turn.follows().map_or(0, |it| it.moment.index);
            if follows < high && low <= until.index {
                let found = self.turn_logs(turn, low.max(follows), high.min(until.index))?;
                let fits = |file: &File| {
                    (low..=until.index).contains(&file.end.index) && file.follows() < high
                };
                files.extend(found.into_iter().filter(fits));
            }
        }
        files.sort_unstable_by_key(|file| (file.end, *file));
        files.dedup();
        Ok(files)
    }

    /// At least the log files with these entries: from the index files as far as they go.
    fn turn_logs(&self, turn: &Turn, mut low: u64, high: u64) -> Result<Vec<File>, Error> {
        let mut files = turn.logs.clone();
        let is_done = |low| low > high || low >= turn.listed_from;
        let skipped = turn.indexes.partition_point(|end| end.index < low);
        for end in &turn.indexes[skipped..] {
            if is_done(low) {
                break;
            }
            let indexed = self.read_index(turn.folder, *end)?;
            if indexed.first().is_none_or(|file| file.follows() > low) {
                break;
            }
            files.extend(indexed);
            low = end.index;
        }
        while !is_done(low) {
            let (page, next) = self.log_page(turn.folder, low)?;
            files.extend(page);
            low = next.unwrap_or(u64::MAX);
        }
        Ok(files)
    }
}
