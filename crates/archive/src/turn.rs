//! What is known of one folder. In format 2, only one process ever writes its log.

use jiff::Timestamp;

use crate::names::{File, Generation, Moment, Object};
use crate::origin::{Position, TurnOrigin};

#[derive(Debug, Clone)]
pub(crate) struct Turn {
    pub(crate) folder: Generation,
    /// `None` in format 1, or if the file is lost.
    pub(crate) origin: Option<TurnOrigin>,
    pub(crate) full: Vec<File>,
    /// The ends of the index files.
    pub(crate) indexes: Vec<Moment>,
    /// All log files that end at `listed_from` or later.
    pub(crate) logs: Vec<File>,
    pub(crate) listed_from: u64,
    /// The turn is retired unless its log goes beyond this index.
    pub(crate) retired_at: Option<u64>,
    /// The same by the word of an operator.
    pub(crate) confirmed_at: Option<u64>,
}

impl Turn {
    pub(crate) fn new(folder: Generation, mut objects: Vec<Object>) -> Turn {
        let mut turn = Turn {
            folder,
            origin: None,
            full: Vec::new(),
            indexes: Vec::new(),
            logs: Vec::new(),
            listed_from: 0,
            retired_at: None,
            confirmed_at: None,
        };
        objects.sort_unstable();
        objects.dedup();
        for object in objects {
            match object {
                Object::Begin => {}
                Object::Retired(index) => turn.retired_at = Some(index),
                Object::Confirmed(index) => turn.confirmed_at = Some(index),
                Object::Index(end) => turn.indexes.push(end),
                Object::File(file) if file.is_full() => turn.full.push(file),
                Object::File(file) => turn.logs.push(file),
            }
        }
        turn
    }

    pub(crate) fn has_files(&self) -> bool {
        !self.full.is_empty() || !self.logs.is_empty()
    }

    pub(crate) fn follows(&self) -> Option<Position> {
        let follows = self.origin.as_ref()?.follows;
        follows.filter(|it| it.folder.number == self.folder.number)
    }

    pub(crate) fn writer(&self) -> Option<u64> {
        self.origin.as_ref().map(|origin| origin.writer)
    }

    pub(crate) fn rivals(&self) -> &[Position] {
        self.origin.as_ref().map_or(&[], |origin| &origin.rivals)
    }

    /// Where a successor continues. A full backup may be ahead of that.
    pub(crate) fn log_end(&self) -> Moment {
        let last = self.logs.last().map(|file| file.end);
        last.or(self.follows().map(|it| it.moment))
            .or(self.full.last().map(|file| file.end))
            .unwrap_or(Moment::FIRST)
    }

    pub(crate) fn first(&self) -> Moment {
        let first = self.full.first().or(self.logs.first());
        first.map_or(self.log_end(), |file| file.end)
    }

    pub(crate) fn end(&self) -> Moment {
        (self.full.last()).map_or(self.log_end(), |file| file.end.max(self.log_end()))
    }

    /// The last time at which its writer is known to have run.
    pub(crate) fn last_seen(&self) -> Timestamp {
        let began = self.origin.iter().map(|origin| origin.time);
        began.fold(self.end().time, Timestamp::max)
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.retired_at.max(self.confirmed_at) >= Some(self.log_end().index)
    }

    pub(crate) fn is_confirmed(&self) -> bool {
        self.confirmed_at >= Some(self.log_end().index)
    }
}
