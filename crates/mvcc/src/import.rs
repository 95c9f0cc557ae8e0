//! Receives a snapshot, which consists of the rows of an [`Export`](crate::Export).

use bytes::Bytes;

use crate::backend::{Backend, Bucket, Incoming, Op, WriteBatch};
use crate::meta::{CONSISTENT_INDEX, TERM, number_row};
use crate::stored_row::{Codec, StoredRow, compress};
use crate::{EntryId, Error, RecordKey};

/// Number of bytes that are written together: so few that they are still in the processor's cache
/// when the file system copies them.
const BATCH_BYTES: usize = 1 << 20;

/// A copy of another member's state that is being received. If it is dropped before it is finished,
/// its files are deleted.
#[derive(Debug)]
pub struct Import {
    incoming: Box<dyn Incoming>,
    applied: EntryId,
    batch: WriteBatch,
    batch_bytes: usize,
    /// Whether rows of [`Bucket::Meta`] with the announced index and term have arrived.
    index_seen: bool,
    term_seen: bool,
    compresses: bool,
    preferred: Codec,
    /// The codecs that the format was raised for.
    allowed: Vec<Codec>,
    row_bytes_max: usize,
}

impl Import {
    /// Begins to receive the state after this entry, whose index also identifies the snapshot.
    ///
    /// # Errors
    /// Those of [`Backend::receive`].
    pub fn begin(backend: &dyn Backend, applied: EntryId) -> Result<Import, Error> {
        Ok(Import {
            incoming: backend.receive(applied.index)?,
            applied,
            batch: WriteBatch::default(),
            batch_bytes: 0,
            index_seen: false,
            term_seen: false,
            compresses: false,
            preferred: Codec::preferred(backend.may_pack()),
            allowed: Vec::new(),
            row_bytes_max: usize::MAX,
        })
    }

    /// Compresses the values of plain rows. The store then has format 2, or 3 if the backend
    /// [may pack](Backend::may_pack).
    #[must_use]
    pub fn compressing(self) -> Import {
        Import {
            compresses: true,
            ..self
        }
    }

    /// Refuses the rows of keys that are longer than this when they are decompressed.
    #[must_use]
    pub fn with_row_limit(self, row_bytes_max: usize) -> Import {
        Import {
            row_bytes_max,
            ..self
        }
    }

    /// Adds a row, whose key must be above all previous ones of its bucket.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the row contradicts its key; those of [`Incoming::write`]. Drop the
    /// import then.
    pub fn add(&mut self, bucket: Bucket, key: Bytes, mut value: Bytes) -> Result<(), Error> {
        match bucket {
            Bucket::Key => {
                check_row(&key, &value, self.row_bytes_max)?;
                if self.compresses {
                    value = compress(&value, self.preferred).unwrap_or(value);
                }
                if let Some(codec) = Codec::of(&value) {
                    self.allow(codec)?;
                }
            }
            Bucket::Meta => self.check_applied(&key, &value),
            _ => {}
        }
        self.batch_bytes += key.len() + value.len();
        self.batch.ops.push(Op::Append {
            bucket,
            key: key.to_vec(),
            value,
        });
        if self.batch_bytes >= BATCH_BYTES {
            self.write()?;
        }
        Ok(())
    }

    /// Verifies all rows and makes them durable. From then on a restart finds the snapshot among
    /// [`Backend::received`].
    ///
    /// # Errors
    /// [`Error::Backend`] if the rows are from another index or term than the announced ones; those
    /// of [`Incoming::finish`]. The files of the snapshot are deleted then.
    pub fn finish(mut self) -> Result<(), Error> {
        if !self.index_seen || !self.term_seen {
            return Err(Error::backend(
                "finish import",
                "the state is not that of the announced index and term",
            ));
        }
        self.write()?;
        self.incoming.finish()
    }

    fn allow(&mut self, codec: Codec) -> Result<(), Error> {
        if !self.allowed.contains(&codec) {
            if codec == Codec::Lz4 {
                self.incoming.allow_packed();
            }
            self.incoming.allow_compressed()?;
            self.allowed.push(codec);
        }
        Ok(())
    }

    fn check_applied(&mut self, key: &[u8], value: &[u8]) {
        if key == CONSISTENT_INDEX {
            self.index_seen = value == number_row(self.applied.index);
        } else if key == TERM {
            self.term_seen = value == number_row(self.applied.term);
        }
    }

    fn write(&mut self) -> Result<(), Error> {
        self.batch_bytes = 0;
        let batch = std::mem::take(&mut self.batch);
        self.incoming.write(&batch)
    }
}

fn check_row(key: &[u8], value: &[u8], bytes_max: usize) -> Result<(), Error> {
    RecordKey::decode(key)?;
    let reason = match StoredRow::decode(value) {
        Ok(row) if row.plain_len() <= bytes_max => return Ok(()),
        Ok(_) => "row is longer than the limit of a value",
        Err(reason) => reason,
    };
    Err(Error::Corrupt {
        bucket: Bucket::Key.name(),
        key: key.to_vec(),
        reason,
    })
}
