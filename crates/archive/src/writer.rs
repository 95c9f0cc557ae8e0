//! Writes the log of one turn.
//!
//! An index file lists the log files since the last one, a line `NAME BYTES` for each. It only saves
//! requests: without it, a reader lists the log.

use crate::archive::Archive;
use crate::error::Error;
use crate::log_file::{LogHeader, LogRecord, RecordedState};
use crate::names::{File, Generation, Moment, Object};
use crate::origin::{Position, TurnOrigin};

/// With a file every 0.7 s, the index files of two weeks fit on one page of a list.
pub const FILES_PER_INDEX: usize = 2000;

/// The only writer of a folder's log. Each call may be repeated after an error.
#[derive(Debug)]
pub struct TurnWriter {
    archive: Archive,
    folder: Generation,
    /// Until it is written.
    origin: Option<TurnOrigin>,
    /// The tips that are still to be retired.
    replaced: Vec<Position>,
    /// The state at the end of the predecessor of the next file.
    before: Option<RecordedState>,
    unindexed: Vec<File>,
}

impl TurnWriter {
    /// Writes nothing yet. `before` is the state at the end of the turn that this one follows.
    #[must_use]
    pub fn new(
        archive: Archive,
        folder: Generation,
        origin: TurnOrigin,
        before: Option<RecordedState>,
        replaced: Vec<Position>,
    ) -> TurnWriter {
        TurnWriter {
            archive,
            folder,
            origin: Some(origin),
            replaced,
            before,
            unindexed: Vec::new(),
        }
    }

    /// Writes what is due besides the log. That is mostly nothing.
    pub fn flush(&mut self) -> Result<(), Error> {
        if let Some(origin) = &self.origin {
            let name = Object::Begin.name(self.folder);
            self.archive.write_text(&name, &origin.encode())?;
            self.origin = None;
        }
        // Not before readers see this turn, or they would choose a third one.
        while let Some(tip) = self.replaced.last().filter(|_| self.before.is_some()) {
            self.archive.replace(*tip)?;
            self.replaced.pop();
        }
        if self.unindexed.len() >= FILES_PER_INDEX {
            self.archive.write_index(&self.unindexed)?;
            self.unindexed.clear();
        }
        Ok(())
    }

    /// Writes the next records as one file. The cluster has about so many keys after them.
    pub fn write_log(&mut self, records: &[LogRecord], keys: u64) -> Result<File, Error> {
        self.flush()?;
        let header = LogHeader {
            before: self.before,
            keys: Some(keys),
        };
        let file = self
            .archive
            .write_records(self.folder, Some(header), records)?;
        self.before = records.last().and_then(|record| record.after);
        self.unindexed.push(file);
        Ok(file)
    }
}

impl Archive {
    /// Notes that another cluster seems to have taken the place of the one whose log ends here. This is
    /// void once that writes again.
    fn replace(&self, end: Position) -> Result<(), Error> {
        self.write_text(&Object::Retired(end.moment.index).name(end.folder), "")
    }

    /// The same by the word of an operator, which also lets a successor remove its files.
    #[doc(hidden)]
    pub fn retire(&self, end: Position) -> Result<(), Error> {
        self.replace(end)?;
        self.write_text(&Object::Confirmed(end.moment.index).name(end.folder), "")
    }

    /// Writes the index of these consecutive log files.
    #[doc(hidden)]
    pub fn write_index(&self, files: &[File]) -> Result<(), Error> {
        let last = files.last().expect("an index has files");
        let lines = files.iter().map(|it| format!("{} {}", it.name(), it.bytes));
        let name = Object::Index(last.end).name(last.generation);
        self.write_text(&name, &lines.collect::<Vec<_>>().join("\n"))
    }

    /// Empty if the file cannot be used.
    pub(crate) fn read_index(&self, folder: Generation, end: Moment) -> Result<Vec<File>, Error> {
        let text = self.read_text(&Object::Index(end).name(folder), true)?;
        let parse = |line: &str| {
            let (name, bytes) = line.split_once(' ')?;
            let file = File::parse(name, bytes.parse::<u32>().ok()?.into())?;
            (file.generation == folder && !file.is_full()).then_some(file)
        };
        let files = text.and_then(|text| text.lines().map(parse).collect());
        Ok(files.unwrap_or_default())
    }
}
