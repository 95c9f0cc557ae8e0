//! Checks that the bucket has what the metrics call restorable, and that today's keys open it.
//!
//! The cost of a check does not grow with the window: a long log is listed less often, and only a
//! few of its files are read. The manual has the numbers.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrod_archive::{Archive, Error, File};

use super::Shared;
use super::chain::Chain;
use super::own_line::OwnLine;
use super::succession::Progress;

/// So many log files are listed for each `--backup-check-interval`, in ten requests.
const FILES_PER_INTERVAL: u32 = 10_000;
/// The window is not shown before the first check, which therefore leaves a longer log to the second.
const FIRST_ENTRIES_MAX: u64 = 100_000;
/// Each check reads the newest full backup to its end if it is no longer.
const SMALL_BYTES: u64 = 256 << 10;

/// Why a check has not passed.
#[derive(Debug)]
pub(super) enum Finding {
    /// A file is missing or cannot be read. A new generation mends that.
    Defect(String),
    /// This file is there, but a restore would not find it. More files would not help.
    Unlisted(File),
    /// A request has failed.
    Unknown(Error),
}

impl From<Error> for Finding {
    fn from(error: Error) -> Finding {
        match error {
            Error::File { .. } | Error::Key { .. } => Finding::Defect(error.to_string()),
            error => Finding::Unknown(error),
        }
    }
}

/// What the last check has seen of a window that was sound.
#[derive(Debug, Clone, Default)]
pub(super) struct Checked {
    /// In order. Empty before the first check.
    pub(super) full: Vec<File>,
    pub(super) line: OwnLine,
    /// Log files that need not be read again to know their key.
    opened: BTreeSet<File>,
    /// The last entry that had been shipped when the log was listed.
    shipped: u64,
    /// See [`Chain::sample`].
    cursor: Option<u64>,
    /// When the log is listed again.
    log_at: Duration,
}

/// One check of a window.
pub(super) struct Check<'a> {
    pub(super) shared: &'a Shared,
    pub(super) progress: Progress,
    /// The last log file that this member has written there.
    pub(super) last_log: Option<File>,
    pub(super) before: Checked,
}

impl Check<'_> {
    /// A defect must show twice, because a former leader may be removing old files.
    pub(super) fn run(&self) -> Result<Checked, Finding> {
        match self.once(&self.before.line) {
            Err(Finding::Defect(_)) => self.once(&OwnLine::default()),
            other => other,
        }
    }

    fn once(&self, known: &OwnLine) -> Result<Checked, Finding> {
        let (before, clock) = (&self.before, &self.shared.engine.clock);
        let line = known.refreshed(self.shared, self.progress.generation)?;
        let full = self.full_backups(&line)?;
        let base = full[0].end.index;
        let is_long = self.progress.shipped.saturating_sub(base) > FIRST_ENTRIES_MAX;
        if clock.now() < before.log_at || before.full.is_empty() && is_long {
            return Ok(Checked {
                full,
                line,
                ..before.clone()
            });
        }
        let chain = self.log_after(&line, base)?;
        let (sample, cursor) = chain.sample();
        let opened: BTreeSet<File> = chain.shortest().collect();
        let unknown = opened.difference(&before.opened);
        for file in unknown.filter(|file| !sample.contains(file)).chain(&sample) {
            self.shared.archive.fetch_log(*file).records()?;
        }
        // Each further turn takes a request, as a page of files does.
        let further = if self.shared.is_directory() {
            0
        } else {
            line.turns.len() as u32 - 1
        };
        let files = chain.files().saturating_add(further.saturating_mul(1000));
        let pause = (self.shared.settings.check_interval / FILES_PER_INTERVAL) * files;
        Ok(Checked {
            full,
            line,
            opened,
            shipped: self.progress.shipped,
            cursor,
            log_at: clock.now() + pause,
        })
    }

    /// Opens the full backups. Returns at least one.
    fn full_backups(&self, line: &OwnLine) -> Result<Vec<File>, Finding> {
        let archive = &self.shared.archive;
        let (_, base) = self.progress.full.expect("only a window is checked");
        let mut listed = line.full.clone();
        listed.retain(|file| file.end.index >= line.kept_from);
        let Some(&newest) = listed.last().filter(|file| file.end >= base.end) else {
            return Err(match archive.has(base)? {
                true if line.has_lost(base.generation) => Finding::Defect(format!(
                    "a folder between the file {} and the last log is missing or damaged",
                    base.name()
                )),
                true => Finding::Unlisted(base),
                false => Finding::Defect(missing(base)),
            });
        };
        for file in listed
            .iter()
            .filter(|file| !self.before.full.contains(file))
        {
            let mut known = self.before.full.iter().chain([&base]);
            if let Some(was) = known.find(|was| was.end == file.end && was.bytes != file.bytes) {
                let (name, bytes) = (file.name(), file.bytes);
                return Err(Finding::Defect(format!(
                    "the file {name} has {bytes} bytes instead of {}",
                    was.bytes
                )));
            }
            if *file != newest {
                open(archive, *file)?;
            }
        }
        open(archive, newest)?;
        Ok(listed)
    }

    /// Lists the log, which must reach from this entry to the last one that was shipped.
    fn log_after(&self, line: &OwnLine, base: u64) -> Result<Chain, Finding> {
        let (archive, shipped) = (&self.shared.archive, self.progress.shipped);
        let mut chain = Chain::new(base, self.before.cursor);
        for &(folder, until) in &line.turns {
            chain = archive.fold_logs(folder, base..=until, chain, Chain::add)?;
        }
        if chain.reach() >= shipped {
            return Ok(chain);
        }
        // The lists of some services take a moment to show a new file.
        if let (None, Some(last)) = (chain.hole_end(), self.last_log)
            && archive.has(last)?
        {
            let is_recent = chain.reach() >= self.before.shipped;
            return is_recent.then_some(chain).ok_or(Finding::Unlisted(last));
        }
        let (first, last) = (chain.reach() + 1, chain.hole_end().unwrap_or(shipped));
        Err(Finding::Defect(format!(
            "the log files with the entries {first} to {last} are missing"
        )))
    }
}

pub(super) fn missing(file: File) -> String {
    format!("the file {} is missing", file.name())
}

/// Reads the header of a full backup, and the rest if that takes no further request.
fn open(archive: &Archive, file: File) -> Result<(), Error> {
    read(archive, file, |_| file.bytes <= SMALL_BYTES)
}

/// Reads a full backup to its end, which verifies it. `goes_on` gets the bytes of content so far.
pub(super) fn read(
    archive: &Archive,
    file: File,
    goes_on: impl Fn(u64) -> bool,
) -> Result<(), Error> {
    let mut reader = archive.read_full(file)?;
    let (mut buffer, mut total) = (vec![0; 128 << 10], 0);
    while goes_on(total)
        && let bytes @ 1.. = reader.read(&mut buffer)?
    {
        total += bytes as u64;
    }
    Ok(())
}
