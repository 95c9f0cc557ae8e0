//! Exports the whole durable state at one applied entry, in short read transactions.
//!
//! Rows never change, and revisions only grow. So the rows up to the newest one in the first read
//! transaction are the state at its applied index, even if they are read in later transactions. It
//! is only necessary that no row is deleted meanwhile: see `pause`.

mod lengths;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::backend::{Bucket, ReadTxn};
use crate::memory_shares::SHARES;
use crate::meta::Marks;
use crate::pause::PauseId;
use crate::stored_row::{self, Codec, Damage, StoredRow, compress, recompress};
use crate::view::SharedState;
use crate::{EntryId, Error, RecordKey, Views};

/// A copy of the whole state at one applied index, while it is being read.
///
/// While it exists, superseded rows are not deleted from the backend, up to a limit. It holds no
/// read transaction between its steps.
#[derive(Debug)]
pub struct Export {
    shared: Arc<SharedState>,
    pause: PauseId,
    head: ExportHead,
    /// Number of rows in [`Bucket::Key`].
    rows: usize,
    compresses: bool,
    may_pack: bool,
    /// The key of the next row to visit, and the key at which to stop.
    low: Vec<u8>,
    high: Vec<u8>,
}

/// The beginning of an export, all from one read transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportHead {
    /// The last applied entry in the copy.
    pub applied: EntryId,
    /// The current main revision of the copy.
    pub revision: i64,
    /// The rows of all buckets except [`Bucket::Key`], bucket by bucket in the order of
    /// [`Bucket::ALL`], in key order.
    pub small_rows: Vec<(Bucket, Bytes, Bytes)>,
}

impl Views {
    /// Begins a copy of the current state of the backend. Flush before this if the copy must
    /// contain the latest changes.
    ///
    /// While the export exists, superseded rows are not deleted. `held_rows_max` is the number of
    /// additional ones that may wait. If there are more, they are deleted and the export fails. With
    /// `usize::MAX`, compactions wait instead, until [`Views::prefer_deletes`].
    ///
    /// This waits until a running commit has finished.
    ///
    /// # Errors
    /// [`Error::Backend`] if nothing was applied yet, or if the backend cannot be read.
    pub fn export(&self, held_rows_max: usize) -> Result<Export, Error> {
        let shared = Arc::clone(&self.shared);
        let pause = {
            // A running commit may delete rows that a read transaction begun now would still
            // contain.
            let _no_commit = shared.gate.lock();
            // A compaction pauses at this limit by itself, so no higher one would be reached.
            shared.pauses.begin(match held_rows_max {
                usize::MAX => usize::MAX,
                rows => SHARES
                    .deletes_pending_max
                    .min(shared.deletes_pending().saturating_add(rows)),
            })
        };
        let mut export = Export {
            compresses: shared.compresses.load(Ordering::Relaxed),
            may_pack: shared.all_may_pack.load(Ordering::Acquire),
            shared,
            pause,
            head: ExportHead {
                applied: EntryId::default(),
                revision: 0,
                small_rows: Vec::new(),
            },
            rows: 0,
            low: Vec::new(),
            high: Vec::new(),
        };
        export.begin()?;
        Ok(export)
    }
}

impl Export {
    fn begin(&mut self) -> Result<(), Error> {
        let read_txn = self.read_txn()?;
        let marks = Marks::read(&*read_txn)?;
        if marks.applied.index == 0 {
            return Err(Error::backend("export rows", "nothing is flushed yet"));
        }
        let newest = read_txn.last(Bucket::Key)?;
        let newest = newest.map(|(key, _)| key.to_vec()).unwrap_or_default();
        let newest_main = if newest.is_empty() {
            0
        } else {
            RecordKey::decode(&newest)?.revision.main
        };
        self.head = ExportHead {
            applied: marks.applied,
            revision: newest_main.max(marks.scheduled).max(marks.finished).max(1),
            small_rows: small_rows(&*read_txn)?,
        };
        self.rows = read_txn.count(Bucket::Key)? as usize;
        self.high = after(newest);
        Ok(())
    }

    /// Returns the beginning of the export.
    pub fn head(&self) -> &ExportHead {
        &self.head
    }

    /// Continues after the row with this key, or at the beginning. The next rows may have been
    /// visited already.
    pub fn seek(&mut self, behind: Option<RecordKey>) {
        self.low = behind.map(|key| after(key.encode())).unwrap_or_default();
    }

    /// Visits the next rows of [`Bucket::Key`] with key and value, until they have `bytes_max`
    /// bytes. Visits at least one row, if there is one. Returns whether there may be more.
    ///
    /// # Errors
    /// [`Error::Corrupt`], and [`Error::Backend`] if rows had to be deleted or a snapshot was
    /// installed meanwhile. Then the export cannot continue.
    pub fn step(
        &mut self,
        bytes_max: usize,
        visit: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<bool, Error> {
        let mut buffer = Vec::new();
        self.scan(bytes_max, |key, stored| {
            let row = stored_row::plain(stored, &mut buffer)?;
            visit(key, row);
            Ok(key.len() + row.len())
        })
    }

    /// Returns whether [`Export::step_compressed`] may visit compressed rows, because the key space
    /// [compressed](Views::set_compression) when the export began.
    pub fn compresses(&self) -> bool {
        self.compresses
    }

    /// Returns whether these rows may need format 3, because it was [allowed](Views::allow_packed)
    /// when the export began.
    pub fn may_pack(&self) -> bool {
        self.may_pack
    }

    /// Like [`Export::step`], with rows in a form that only an [`Import`](crate::Import) can read.
    ///
    /// # Errors
    /// Like [`Export::step`].
    pub fn step_compressed(
        &mut self,
        bytes_max: usize,
        visit: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<bool, Error> {
        if !self.compresses {
            return self.step(bytes_max, visit);
        }
        let codec = Codec::preferred(self.may_pack);
        self.scan(bytes_max, |key, stored| {
            let compressed = match (Codec::of(stored), codec) {
                (None, _) => compress(stored, codec),
                (Some(Codec::Lz4), Codec::Zstd) => Some(recompress(stored, codec)?),
                (Some(_), _) => None,
            };
            let row = compressed.as_deref().unwrap_or(stored);
            visit(key, row);
            Ok(key.len() + row.len())
        })
    }

    /// Visits stored rows until the costs that `visit` returns add up to `cost_max`.
    fn scan(
        &mut self,
        cost_max: usize,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<usize, Damage>,
    ) -> Result<bool, Error> {
        if self.low >= self.high {
            return Ok(false);
        }
        let read_txn = self.read_txn()?;
        let (mut cost, mut stopped_at) = (Ok(0), None);
        let mut visit = |key: &[u8], stored: &[u8]| {
            cost = cost.and_then(|cost| Ok(cost + visit(key, stored)?));
            if cost.is_ok_and(|cost| cost < cost_max) {
                return ControlFlow::Continue(());
            }
            stopped_at = Some(key.to_vec());
            ControlFlow::Break(())
        };
        read_txn.scan(Bucket::Key, &self.low, Some(&self.high), &mut visit)?;
        match cost {
            Ok(_) => Ok(self.continue_after(stopped_at)),
            Err(reason) => Err(Error::Corrupt {
                bucket: Bucket::Key.name(),
                key: stopped_at.unwrap_or_default(),
                reason,
            }),
        }
    }

    /// Like [`Export::step`], but visits the next `rows_max` rows with the lengths of their values.
    /// Long values are only read from the disk if some may be compressed.
    ///
    /// # Errors
    /// Like [`Export::step`].
    pub fn step_lengths(
        &mut self,
        rows_max: usize,
        visit: &mut dyn FnMut(&[u8], usize),
    ) -> Result<bool, Error> {
        if self.shared.backend.may_have_compressed() {
            return self.scan(rows_max, |key, stored| {
                visit(key, StoredRow::decode(stored)?.plain_len());
                Ok(1)
            });
        }
        if self.low >= self.high {
            return Ok(false);
        }
        let read_txn = self.read_txn()?;
        let mut rows = 0;
        let mut stopped_at = None;
        read_txn.scan_lengths(
            Bucket::Key,
            &self.low,
            Some(&self.high),
            &mut |key, value_bytes| {
                visit(key, value_bytes);
                rows += 1;
                if rows >= rows_max {
                    stopped_at = Some(key.to_vec());
                    return ControlFlow::Break(());
                }
                ControlFlow::Continue(())
            },
        )?;
        Ok(self.continue_after(stopped_at))
    }

    /// Moves the position after the last visited row, or to the end. Returns whether there may be
    /// more.
    fn continue_after(&mut self, stopped_at: Option<Vec<u8>>) -> bool {
        self.low = stopped_at.map_or_else(|| self.high.clone(), after);
        self.low < self.high
    }

    /// Begins a read transaction that contains all rows of the export.
    fn read_txn(&self) -> Result<Box<dyn ReadTxn>, Error> {
        let read_txn = self.shared.backend.read_txn()?;
        if !self.shared.pauses.is_active(self.pause) {
            return Err(Error::backend(
                "export rows",
                "superseded rows had to be deleted before the export was through, because space ran short or the state was replaced",
            ));
        }
        Ok(read_txn)
    }
}

impl Drop for Export {
    fn drop(&mut self) {
        self.shared.end_pause(self.pause);
    }
}

fn small_rows(read_txn: &dyn ReadTxn) -> Result<Vec<(Bucket, Bytes, Bytes)>, Error> {
    let mut rows = Vec::new();
    for bucket in Bucket::ALL.into_iter().filter(|b| *b != Bucket::Key) {
        read_txn.scan(bucket, &[], None, &mut |key, value| {
            let [key, value] = [key, value].map(Bytes::copy_from_slice);
            rows.push((bucket, key, value));
            ControlFlow::Continue(())
        })?;
    }
    Ok(rows)
}

/// Returns the lowest key above `key`.
fn after(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}
