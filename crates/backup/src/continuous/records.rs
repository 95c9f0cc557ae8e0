//! Applied entries as the records of a log file.

use std::time::SystemTime;

use ferrod_archive::{LogRecord, RecordKind, RecordedState};
use ferrod_node::EntryKind;
use ferrod_replica::AppliedEntry;
use jiff::Timestamp;

pub(super) fn record(applied: AppliedEntry) -> LogRecord {
    let level = applied.level.and_then(|level| u8::try_from(level.0).ok());
    LogRecord {
        index: applied.entry.index.0,
        term: applied.entry.term.0,
        time: timestamp(applied.time),
        level: level.unwrap_or(0),
        kind: match applied.entry.kind {
            EntryKind::Normal => RecordKind::Normal,
            EntryKind::ConfChange => RecordKind::Membership,
        },
        payload: applied.entry.payload,
        after: applied
            .after
            .map(|(revision, hash)| RecordedState { revision, hash }),
    }
}

/// A time as files have it. A clock before 1970 counts as 1970.
pub(super) fn timestamp(time: SystemTime) -> Timestamp {
    let millis = Timestamp::try_from(time).map_or(0, Timestamp::as_millisecond);
    Timestamp::from_millisecond(millis.max(0)).unwrap_or_default()
}
