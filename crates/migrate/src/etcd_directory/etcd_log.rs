//! Reads etcd's write-ahead log. `writer.rs` writes one.
//!
//! The log is a directory of files `SEQUENCE-INDEX.wal`, both numbers in hexadecimal. `INDEX` is
//! that of the first entry in the file. A file contains records, each behind its length. Zeros
//! instead of a length end the file.
//!
//! ```text
//! length:   8 bytes, little endian. The lowest 56 bits are the length of the record. If the highest bit is set, the three bits
//!           at 56 to 58 are the number of bytes between this record and the next.
//! record:   protobuf: 1 type, 2 checksum, 3 data
//! ```
//!
//! The checksum is the CRC-32C of the data of all records so far. Each file begins with a record
//! that contains the checksum of the files before it, and then repeats the ids of cluster and
//! member.

pub(super) mod writer;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};

use bytes::{Buf as _, Bytes};
use ferrod_proto::internal::{FieldValue, Fields, RaftConf, RaftEntry};
use ferrod_raftlog::{Entry, EntryKind, HardState, Identity, LogIndex, MemberId, Term};
use prost::{DecodeError, Message};

use crate::Error;

/// The part of a log that begins with a certain entry.
#[derive(Debug, Default)]
pub(super) struct EtcdLog {
    pub(super) identity: Option<Identity>,
    /// Without gaps.
    pub(super) entries: Vec<Entry>,
    pub(super) hard_state: HardState,
    /// Index and term of the last snapshot. The entries that it replaced may be missing.
    pub(super) snapshot: (LogIndex, Term),
}

const METADATA: i64 = 1;
const ENTRY: i64 = 2;
const HARD_STATE: i64 = 3;
const CHECKSUM: i64 = 4;
const SNAPSHOT: i64 = 5;

const SECTOR_BYTES: usize = 512;

// Numbers are `required`, so that zeros are written too, as etcd does.
#[derive(Clone, PartialEq, Message)]
struct Record {
    #[prost(int64, required, tag = "1")]
    kind: i64,
    #[prost(uint32, required, tag = "2")]
    checksum: u32,
    #[prost(bytes = "bytes", tag = "3")]
    data: Bytes,
}

#[derive(Clone, PartialEq, Message)]
struct Metadata {
    #[prost(uint64, required, tag = "1")]
    member: u64,
    #[prost(uint64, required, tag = "2")]
    cluster: u64,
}

#[derive(Clone, PartialEq, Message)]
struct RaftState {
    #[prost(uint64, required, tag = "1")]
    term: u64,
    #[prost(uint64, required, tag = "2")]
    vote: u64,
    #[prost(uint64, required, tag = "3")]
    commit: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Snapshot {
    #[prost(uint64, required, tag = "1")]
    index: u64,
    #[prost(uint64, required, tag = "2")]
    term: u64,
    #[prost(message, optional, tag = "3")]
    conf: Option<RaftConf>,
}

/// Reads the files from the one that contains the entry with this index.
///
/// A last record that a crash has cut off is left out, like etcd does: it was never acknowledged.
///
/// # Errors
/// [`Error::Damaged`] if there is no log, or if it is damaged.
pub(super) fn read(dir: &Path, from: LogIndex) -> Result<EtcdLog, Error> {
    let mut log = EtcdLog::default();
    each_record(dir, from, &mut |record| log.add(record))?;
    if log.snapshot.0 <= log.hard_state.commit {
        log.remove_replaced();
    }
    Ok(log)
}

/// Reads the entries behind `from`, where the last intact snapshot file ends, and returns what
/// `convert` makes of them, by their index.
///
/// # Errors
/// [`Error::Damaged`] if the log is damaged, or does not have all entries up to `applied`.
pub(super) fn select<T>(
    dir: &Path,
    [from, applied]: [LogIndex; 2],
    convert: impl Fn(&Entry) -> Option<T>,
) -> Result<BTreeMap<LogIndex, T>, Error> {
    let (mut last, mut has_gap) = (from, false);
    let mut selected = BTreeMap::new();
    each_record(dir, from, &mut |record| {
        if record.kind != ENTRY {
            return Ok(());
        }
        let entry = read_entry(record.data)?;
        has_gap |= entry.index > last.next();
        last = entry.index.max(from);
        // It replaces an earlier one with the same index, and all entries after that.
        selected.split_off(&entry.index);
        if entry.index > from {
            selected.extend(convert(&entry).map(|converted| (entry.index, converted)));
        }
        Ok(())
    })?;
    if has_gap || last < applied {
        return Err(Error::Damaged(format!(
            "an entry is missing between {from} and {applied} in etcd's log: either that is damaged, or the newest `.snap` file in \
             member/snap is damaged or gone"
        )));
    }
    Ok(selected)
}

/// Visits all records in the files from the one that contains the entry with this index.
fn each_record(
    dir: &Path,
    from: LogIndex,
    visit: &mut dyn FnMut(Record) -> Result<(), &'static str>,
) -> Result<(), Error> {
    let files = files(dir)?;
    let first = files.iter().rposition(|file| file.first <= from);
    let files = &files[first.unwrap_or(0)..];
    let mut checksum = None;
    for (at, file) in files.iter().enumerate() {
        let damaged = |reason: &str| {
            let path = file.path.display();
            Error::Damaged(format!("etcd's log is damaged: {path}: {reason}"))
        };
        if at > 0 && file.sequence != files[at - 1].sequence + 1 {
            return Err(damaged("the file before it is missing"));
        }
        let bytes = fs::read(&file.path).map_err(|error| Error::file("read", &file.path, error))?;
        let mut records = Records {
            file_bytes: bytes.len(),
            rest: bytes.into(),
            checksum,
            is_last_file: at + 1 == files.len(),
        };
        while let Some(record) = records.next_record().map_err(damaged)? {
            visit(record).map_err(damaged)?;
        }
        checksum = records.checksum;
    }
    Ok(())
}

struct LogFile {
    sequence: u64,
    first: LogIndex,
    path: PathBuf,
}

/// The files in their order.
fn files(dir: &Path) -> Result<Vec<LogFile>, Error> {
    let failed = |error| Error::file("open", dir, error);
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if let Some((sequence, first)) = numbers(&entry.file_name()) {
            files.push(LogFile {
                sequence,
                first,
                path: entry.path(),
            });
        }
    }
    files.sort_unstable_by_key(|file| file.sequence);
    if files.is_empty() {
        let dir = dir.display();
        return Err(Error::Damaged(format!(
            "{dir} contains no log of etcd; if it is elsewhere, name it with --wal-dir"
        )));
    }
    Ok(files)
}

fn numbers(name: &OsStr) -> Option<(u64, LogIndex)> {
    let (sequence, index) = name.to_str()?.strip_suffix(".wal")?.split_once('-')?;
    let number = |text| u64::from_str_radix(text, 16).ok();
    Some((number(sequence)?, LogIndex(number(index)?)))
}

/// The records of a file.
struct Records {
    file_bytes: usize,
    rest: Bytes,
    /// Checksum of all records so far. `None` before the first file.
    checksum: Option<u32>,
    is_last_file: bool,
}

impl Records {
    /// Returns the next record, or `None` at the end.
    fn next_record(&mut self) -> Result<Option<Record>, &'static str> {
        loop {
            let frame = self.rest.clone();
            match self.next_frame()? {
                Some(record) if record.kind == CHECKSUM => {}
                None if self.has_damaged_length(&frame) => {
                    return Err("the length of a record is damaged");
                }
                record => return Ok(record),
            }
        }
    }

    /// Whether a frame that looks like the end has an intact record, which no crash leaves.
    fn has_damaged_length(&self, frame: &[u8]) -> bool {
        let Some((length, record)) = frame.split_first_chunk::<8>() else {
            return false;
        };
        // Except if only the sector with the length was not written.
        let begins_sector = (self.file_bytes - record.len()).is_multiple_of(SECTOR_BYTES);
        let is_unwritten = *length == [0; 8] && begins_sector;
        let is_intact =
            |(checksum, data)| checksum == crc32c::crc32c_append(self.checksum.unwrap_or(0), data);
        !is_unwritten && checksum_and_data(record).is_some_and(is_intact)
    }

    fn next_frame(&mut self) -> Result<Option<Record>, &'static str> {
        if self.rest.len() < 8 {
            return Ok(None);
        }
        let length = self.rest.get_u64_le();
        if length == 0 {
            return Ok(None);
        }
        let padding = if length >> 63 == 1 {
            length >> 56 & 7
        } else {
            0
        };
        let length = length & ((1 << 56) - 1);
        let bytes = match usize::try_from(length + padding) {
            Ok(framed) if framed <= self.rest.len() => self.rest.split_to(framed),
            _ => return self.cut_off("a record is longer than the rest of the file"),
        };
        // The padding is shorter than the whole.
        let Ok(record) = Record::decode(bytes.slice(..length as usize)) else {
            return self.torn(&bytes, "a record cannot be decoded");
        };
        if record.kind == CHECKSUM {
            if self
                .checksum
                .is_some_and(|checksum| checksum != record.checksum)
            {
                return Err("it does not follow the file before it");
            }
            self.checksum = Some(record.checksum);
            return Ok(Some(record));
        }
        let checksum = crc32c::crc32c_append(self.checksum.unwrap_or(0), &record.data);
        if checksum != record.checksum {
            return self.torn(&bytes, "the checksum of a record does not match");
        }
        self.checksum = Some(checksum);
        Ok(Some(record))
    }

    fn cut_off(&self, reason: &'static str) -> Result<Option<Record>, &'static str> {
        if self.is_last_file {
            Ok(None)
        } else {
            Err(reason)
        }
    }

    /// Tells a record that a crash has cut off from a damaged one: some sector of it was never
    /// written, so it is zero.
    fn torn(&self, bytes: &[u8], reason: &'static str) -> Result<Option<Record>, &'static str> {
        let start = self.file_bytes - self.rest.len() - bytes.len();
        let in_first = (SECTOR_BYTES - start % SECTOR_BYTES).min(bytes.len());
        let (first, others) = bytes.split_at(in_first);
        let mut sectors = std::iter::once(first).chain(others.chunks(SECTOR_BYTES));
        let is_torn = sectors.any(|sector| sector.iter().all(|byte| *byte == 0));
        if is_torn {
            self.cut_off(reason)
        } else {
            Err(reason)
        }
    }
}

/// Reads a record whose length is not known.
fn checksum_and_data(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let mut fields = Fields::new(bytes).map_while(Result::ok);
    let [
        (1, FieldValue::Varint(_)),
        (2, FieldValue::Varint(checksum)),
        (3, FieldValue::Bytes(data)),
    ] = [fields.next()?, fields.next()?, fields.next()?]
    else {
        return None;
    };
    Some((u32::try_from(checksum).ok()?, data))
}

impl EtcdLog {
    fn add(&mut self, record: Record) -> Result<(), &'static str> {
        let data = record.data;
        match record.kind {
            METADATA => {
                let Metadata { member, cluster } = Metadata::decode(data).map_err(undecodable)?;
                self.identity = Some(Identity { cluster, member });
            }
            ENTRY => self.add_entry(read_entry(data)?)?,
            HARD_STATE => {
                let state = RaftState::decode(data).map_err(undecodable)?;
                self.hard_state = HardState {
                    term: Term(state.term),
                    vote: MemberId(state.vote),
                    commit: LogIndex(state.commit),
                };
            }
            SNAPSHOT => {
                let snapshot = Snapshot::decode(data).map_err(undecodable)?;
                // etcd may log a snapshot of its own after a newer one from the leader.
                let (index, earlier) = (LogIndex(snapshot.index), self.snapshot.0);
                if index >= earlier || earlier > self.hard_state.commit {
                    self.snapshot = (index, Term(snapshot.term));
                }
            }
            _ => return Err("a record has an unknown type"),
        }
        Ok(())
    }

    /// Adds an entry. It replaces an earlier one with the same index, and all entries after that.
    fn add_entry(&mut self, entry: Entry) -> Result<(), &'static str> {
        if entry.index == self.snapshot.0.next() {
            self.remove_replaced();
        }
        let first = self
            .entries
            .first()
            .map_or(entry.index, |first| first.index);
        let kept = entry
            .index
            .0
            .checked_sub(first.0)
            .and_then(|kept| usize::try_from(kept).ok());
        match kept {
            Some(kept) if kept <= self.entries.len() => self.entries.truncate(kept),
            // The first file that was read may begin with entries that replace earlier ones.
            None => self.entries.clear(),
            Some(_) => return Err("an entry is missing"),
        }
        self.entries.push(entry);
        Ok(())
    }

    /// Removes the entries that a leader's snapshot has replaced.
    ///
    /// etcd also logs the snapshots that it has made itself, and these replace nothing: the log has
    /// their last entry.
    fn remove_replaced(&mut self) {
        let (index, term) = self.snapshot;
        let Some(first) = self.entries.first().filter(|first| first.index <= index) else {
            return;
        };
        let position = usize::try_from(index.0 - first.index.0).ok();
        let last = position.and_then(|position| self.entries.get(position));
        if last.is_none_or(|last| last.term != term) {
            self.entries.clear();
        }
    }
}

fn read_entry(data: Bytes) -> Result<Entry, &'static str> {
    let entry = RaftEntry::decode(data).map_err(undecodable)?;
    let kind = match entry.kind {
        0 => EntryKind::Normal,
        1 => EntryKind::ConfChange,
        _ => return Err("an entry has an unknown type"),
    };
    Ok(Entry {
        index: LogIndex(entry.index),
        term: Term(entry.term),
        kind,
        payload: entry.data,
    })
}

fn undecodable(_: DecodeError) -> &'static str {
    "a record cannot be decoded"
}

#[cfg(test)]
pub(super) mod tests;
