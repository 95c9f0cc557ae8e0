//! The content of a log file: one record for each index in its name.
//!
//! ```text
//! term, 8 bytes | time in ms since 1970, 8 | revision, 8 | hash, 8 | level, 1 | kind, 1 | length, 4 | payload
//! ```
//!
//! In format 2, these come first, to tie the file to the state at the end of its predecessor:
//!
//! ```text
//! revision, 8 bytes | hash, 8 | number of keys when the file was written, 8
//! ```
//!
//! Numbers are little endian. A revision of 0 means that revision and hash are not known.

use std::io::{self, BufWriter, Read, Write};

use bytes::{Buf as _, Bytes};
use jiff::Timestamp;

use crate::error::Error;
use crate::names::File;

const HEADER_BYTES: usize = 38;
/// Limit of the content. A member writes a few MiB, or a single entry.
const CONTENT_BYTES_MAX: u64 = 1 << 30;

/// An entry of the log, as a member has applied it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRecord {
    /// Its position in the log.
    pub index: u64,
    /// The term of the leader that made it.
    pub term: u64,
    /// When it was applied, in whole milliseconds.
    pub time: Timestamp,
    /// The level of the cluster whose rules held for it; 0 if that is not known.
    pub level: u8,
    /// How to read the payload.
    pub kind: RecordKind,
    /// The bytes of the entry.
    pub payload: Bytes,
    /// Not known for an entry that was applied before the member started.
    pub after: Option<RecordedState>,
}

impl LogRecord {
    /// Whether two members have recorded the same entry. Their clocks may differ.
    #[doc(hidden)]
    #[must_use]
    pub fn is_same_entry(&self, other: &LogRecord) -> bool {
        (self.index, self.term, self.kind, &self.payload)
            == (other.index, other.term, other.kind, &other.payload)
            && self
                .after
                .zip(other.after)
                .is_none_or(|(one, other)| one == other)
    }
}

/// What a log file says besides its records. In format 1, nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogHeader {
    /// The state before the first record, unless the file is the first of its generation.
    pub before: Option<RecordedState>,
    /// The number of keys when the file was written.
    pub keys: Option<u64>,
}

impl LogHeader {
    pub(crate) fn encode(self) -> Vec<u8> {
        let (revision, hash) = self.before.map_or((0, 0), |it| (it.revision, it.hash));
        let numbers = [revision.cast_unsigned(), hash, self.keys.unwrap_or(0)];
        numbers.map(u64::to_le_bytes).concat()
    }

    pub(crate) fn decode(content: &mut impl Read) -> io::Result<LogHeader> {
        let mut bytes = [0; 24];
        content.read_exact(&mut bytes)?;
        let mut rest = &bytes[..];
        let (revision, hash) = (rest.get_i64_le(), rest.get_u64_le());
        Ok(LogHeader {
            before: (revision != 0).then_some(RecordedState { revision, hash }),
            keys: Some(rest.get_u64_le()),
        })
    }
}

/// What an entry does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordKind {
    /// It is a request, or empty.
    Normal = 0,
    /// It changes the members. The record has no payload.
    Membership = 1,
}

/// Identifies the state after an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedState {
    /// Its revision, at least 1.
    pub revision: i64,
    /// Its hash.
    pub hash: u64,
}

pub(crate) fn encode(records: &[LogRecord], out: impl Write) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(128 << 10, out);
    for record in records {
        let (revision, hash) = record
            .after
            .map_or((0, 0), |state| (state.revision, state.hash));
        let length = u32::try_from(record.payload.len()).map_err(io::Error::other)?;
        out.write_all(&record.term.to_le_bytes())?;
        out.write_all(&record.time.as_millisecond().to_le_bytes())?;
        out.write_all(&revision.to_le_bytes())?;
        out.write_all(&hash.to_le_bytes())?;
        out.write_all(&[record.level, record.kind as u8])?;
        out.write_all(&length.to_le_bytes())?;
        out.write_all(&record.payload)?;
    }
    // A flush would end a block of the compression.
    out.into_inner()
        .map(drop)
        .map_err(io::IntoInnerError::into_error)
}

/// Returns records only if the whole file is sound.
pub(crate) fn decode(file: &File, content: impl Read) -> Result<Vec<LogRecord>, Error> {
    let name = file.name();
    let mut bytes = Vec::new();
    let read = content.take(CONTENT_BYTES_MAX).read_to_end(&mut bytes);
    read.map_err(|error| Error::of_reading(&name, error))?;
    let mut rest = Bytes::from(bytes);
    let indexes = file.follows() + 1..=file.end.index;
    let records: Option<Vec<LogRecord>> = indexes.map(|index| record(index, &mut rest)).collect();
    let ends_as_named = |last: &LogRecord| {
        last.after
            .is_some_and(|state| state.revision == file.end.revision)
    };
    records
        .filter(|records| rest.is_empty() && records.last().is_some_and(ends_as_named))
        .ok_or_else(|| Error::file(&name, "does not have the entries that its name says"))
}

fn record(index: u64, rest: &mut Bytes) -> Option<LogRecord> {
    let mut header = rest.get(..HEADER_BYTES)?;
    let (term, time) = (header.get_u64_le(), header.get_i64_le());
    let (revision, hash) = (header.get_i64_le(), header.get_u64_le());
    let (level, kind, length) = (
        header.get_u8(),
        header.get_u8(),
        header.get_u32_le() as usize,
    );
    rest.advance(HEADER_BYTES);
    Some(LogRecord {
        index,
        term,
        time: Timestamp::from_millisecond(time).ok()?,
        level,
        kind: match kind {
            0 => RecordKind::Normal,
            1 => RecordKind::Membership,
            _ => return None,
        },
        payload: (length <= rest.len()).then(|| rest.split_to(length))?,
        after: (revision != 0).then_some(RecordedState { revision, hash }),
    })
}
