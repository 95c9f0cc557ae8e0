//! One change of a key, as the index stores it.

use crate::row::{put_varint, read_varint};
use crate::{RecordKey, Revision};

/// One change of a key, without its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct KeyRecord {
    pub(crate) main: i64,
    /// Main revision at which the key was created; 0 for a tombstone.
    pub(crate) create: i64,
    /// Number of puts since then; 0 for a tombstone.
    pub(crate) version: i64,
    pub(crate) sub: u32,
    /// Length of the row, uncompressed.
    pub(crate) bytes: u32,
}

/// What the index knows of the row of a key's newest record, so that it need not be read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RowFacts {
    /// CRC-32C of the row, uncompressed.
    pub(crate) checksum: u32,
    /// 0 for none.
    pub(crate) lease: i64,
}

impl KeyRecord {
    /// Makes the record of a put. `newest` is the key's newest record before it.
    pub(crate) fn put(revision: Revision, newest: Option<&KeyRecord>) -> Self {
        let Revision { main, sub } = revision;
        match newest.filter(|record| !record.is_tombstone()) {
            Some(alive) => Self {
                main,
                sub,
                create: alive.create,
                version: alive.version + 1,
                bytes: 0,
            },
            None => Self {
                main,
                sub,
                create: main,
                version: 1,
                bytes: 0,
            },
        }
    }

    pub(crate) fn tombstone(revision: Revision) -> Self {
        Self {
            main: revision.main,
            sub: revision.sub,
            create: 0,
            version: 0,
            bytes: 0,
        }
    }

    /// Adds the length of the row.
    pub(crate) fn of_length(self, bytes: usize) -> Self {
        let bytes = u32::try_from(bytes).expect("a row is far below 4 GiB");
        Self { bytes, ..self }
    }

    /// Appends five varints. Checkpoints contain them, so they must never change.
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let age = self.main.wrapping_sub(self.create);
        for number in [
            self.main,
            age,
            self.version,
            self.sub.into(),
            self.bytes.into(),
        ] {
            put_varint(out, number.cast_unsigned());
        }
    }

    pub(crate) fn decode(rest: &mut &[u8]) -> Option<Self> {
        let main = read_varint(rest)?.cast_signed();
        Some(Self {
            main,
            create: main.wrapping_sub(read_varint(rest)?.cast_signed()),
            version: read_varint(rest)?.cast_signed(),
            sub: read_varint(rest)?.try_into().ok()?,
            bytes: read_varint(rest)?.try_into().ok()?,
        })
    }

    pub(crate) fn is_tombstone(&self) -> bool {
        self.version == 0
    }

    /// Returns the key of the record's row in the backend.
    pub(crate) fn key(&self) -> RecordKey {
        RecordKey {
            revision: self.revision(),
            tombstone: self.is_tombstone(),
        }
    }

    pub(crate) fn revision(&self) -> Revision {
        Revision {
            main: self.main,
            sub: self.sub,
        }
    }
}
