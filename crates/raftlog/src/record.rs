//! The records of the log, byte by byte.
//!
//! | kind | record | content, integers little-endian |
//! |---|---|---|
//! | 1 | normal entry | index u64, term u64, payload |
//! | 2 | change of membership | index u64, term u64, encoded [`ConfChange`](crate::ConfChange) |
//! | 3 | hard state | term u64, vote u64, commit u64 |
//! | 4 | snapshot marker | index u64, term u64, number of voters u64, voters u64 each, learners u64 each |
//!
//! An entry replaces an earlier one with the same index, and all entries after that. A snapshot
//! marker replaces all entries, and says that the installation of a leader's snapshot has begun.
//! Only the last hard state is valid, and each segment begins with the current one.
//!
//! If a format changes, it gets a new kind, and old kinds are never reused.

use bytes::Bytes;
use ferrod_wal::{Batch, Record};

use crate::error::{UNKNOWN_ENTRY, UNKNOWN_KIND};
use crate::{
    ConfState, Entry, EntryKind, Error, HardState, LogIndex, MemberId, RecoveredLog, SnapshotMeta,
    Term,
};

const NORMAL: u8 = 1;
const CONF_CHANGE: u8 = 2;
const HARD_STATE: u8 = 3;
const SNAPSHOT: u8 = 4;

/// Adds an entry.
pub(crate) fn push_entry(batch: &mut Batch, entry: &Entry) {
    batch.push_with(kind_of(entry), |out| {
        out.extend_from_slice(&entry.index.0.to_le_bytes());
        out.extend_from_slice(&entry.term.0.to_le_bytes());
        out.extend_from_slice(&entry.payload);
    });
}

fn kind_of(entry: &Entry) -> u8 {
    match entry.kind {
        EntryKind::Normal => NORMAL,
        EntryKind::ConfChange => CONF_CHANGE,
    }
}

/// The error for an entry whose payload this version does not know.
pub(crate) fn unknown_entry(entry: &Entry) -> Error {
    Error::Record {
        kind: kind_of(entry),
        reason: UNKNOWN_ENTRY,
    }
}

/// Adds a hard state.
pub(crate) fn push_hard_state(batch: &mut Batch, state: &HardState) {
    batch.push_with(HARD_STATE, |out| {
        for word in [state.term.0, state.vote.0, state.commit.0] {
            out.extend_from_slice(&word.to_le_bytes());
        }
    });
}

/// Adds a marker which says that the installation of a leader's snapshot has begun.
pub(crate) fn push_snapshot(batch: &mut Batch, snapshot: &SnapshotMeta) {
    let SnapshotMeta { index, term, conf } = snapshot;
    let head = [index.0, term.0, conf.voters.len() as u64];
    let members = conf.voters.iter().chain(&conf.learners);
    batch.push_with(SNAPSHOT, |out| {
        for word in head.into_iter().chain(members.map(|member| member.0)) {
            out.extend_from_slice(&word.to_le_bytes());
        }
    });
}

/// Updates `log` with a record. Returns the index if the record is an entry.
///
/// # Errors
/// [`Error::Record`] if the record is invalid, and those of [`RecoveredLog::push_entry`].
pub(crate) fn replay(record: Record, log: &mut RecoveredLog) -> Result<Option<LogIndex>, Error> {
    let kind = record.kind;
    let wrong = |reason| Error::Record { kind, reason };
    match kind {
        NORMAL | CONF_CHANGE => {
            let entry = entry(kind, record.payload).ok_or(wrong("too short for an entry"))?;
            let index = entry.index;
            log.push_entry(entry)?;
            Ok(Some(index))
        }
        HARD_STATE => {
            let state =
                hard_state(&record.payload).ok_or(wrong("wrong length for a hard state"))?;
            log.push_hard_state(state);
            Ok(None)
        }
        SNAPSHOT => {
            let snapshot = snapshot(&record.payload).ok_or(wrong("invalid snapshot marker"))?;
            let index = snapshot.index;
            log.push_snapshot(snapshot)?;
            Ok(Some(index))
        }
        _ => Err(wrong(UNKNOWN_KIND)),
    }
}

/// Returns the entry in a record, if the record contains the entry with this index.
pub(crate) fn entry_at(record: &Record, index: LogIndex) -> Option<Entry> {
    let is_entry = matches!(record.kind, NORMAL | CONF_CHANGE);
    let first = record
        .payload
        .first_chunk()
        .copied()
        .map(u64::from_le_bytes);
    if !is_entry || first != Some(index.0) {
        return None;
    }
    entry(record.kind, record.payload.clone())
}

fn entry(kind: u8, mut bytes: Bytes) -> Option<Entry> {
    let index = take_word(&mut bytes)?;
    let term = take_word(&mut bytes)?;
    let kind = if kind == NORMAL {
        EntryKind::Normal
    } else {
        EntryKind::ConfChange
    };
    (index > 0).then_some(Entry {
        index: LogIndex(index),
        term: Term(term),
        kind,
        payload: bytes,
    })
}

fn hard_state(bytes: &[u8]) -> Option<HardState> {
    let words: &[[u8; 8]; 3] = bytes.as_chunks().0.try_into().ok()?;
    let [term, vote, commit] = words.map(u64::from_le_bytes);
    let state = HardState {
        term: Term(term),
        vote: MemberId(vote),
        commit: LogIndex(commit),
    };
    (bytes.len() == 24).then_some(state)
}

fn snapshot(bytes: &[u8]) -> Option<SnapshotMeta> {
    let (words, rest) = bytes.as_chunks();
    let words: Vec<_> = words.iter().map(|word| u64::from_le_bytes(*word)).collect();
    let [index, term, voters, members @ ..] = words.as_slice() else {
        return None;
    };
    let (voters, learners) = members.split_at_checked(usize::try_from(*voters).ok()?)?;
    let ids = |ids: &[u64]| ids.iter().copied().map(MemberId).collect();
    let conf = ConfState::new(ids(voters), ids(learners));
    let sound = rest.is_empty() && *index > 0 && *term > 0 && conf.flaw().is_none();
    sound.then_some(SnapshotMeta {
        index: LogIndex(*index),
        term: Term(*term),
        conf,
    })
}

fn take_word(bytes: &mut Bytes) -> Option<u64> {
    let word = *bytes.first_chunk()?;
    let _ = bytes.split_to(8);
    Some(u64::from_le_bytes(word))
}
