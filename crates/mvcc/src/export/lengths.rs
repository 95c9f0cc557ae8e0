//! The lengths of an export's rows, from the key index, so that no row is read for them.
//!
//! The index is in the order of keys, and the rows in that of revisions. To sort all records at once
//! would take too much memory, so each walk over the index selects the next batch of them.
//!
//! Each record up to the revision of the export has a row. So if there are as many records as rows,
//! they are the same. There are fewer if a compaction has dropped records whose rows are not deleted
//! yet, and then the lengths come from the rows.

use std::convert::Infallible;

use super::Export;
use crate::index::KeyRecord;
use crate::{Error, RecordKey};

/// Limit of the walks over the index.
const BATCHES_MAX: usize = 8;
const BATCH_ROWS_MIN: usize = 1 << 18;
/// Rows that are shorter on average are not worth several walks.
const ROW_BYTES_MIN: u64 = 512;
/// A view or a read transaction is held for so many keys or rows.
const STEP_ROWS: usize = 10_000;

impl Export {
    /// Visits all rows of [`Bucket::Key`](crate::Bucket::Key) with the lengths of their values, and
    /// then returns to the beginning. Unlike [`Export::step_lengths`], this usually reads no row.
    ///
    /// # Errors
    /// Like [`Export::step`].
    pub fn lengths(&mut self, visit: &mut dyn FnMut(&[u8], usize)) -> Result<(), Error> {
        let batch_rows = self.rows.div_ceil(BATCHES_MAX).max(BATCH_ROWS_MIN);
        self.lengths_in_batches(batch_rows, visit)
    }

    fn lengths_in_batches(
        &mut self,
        batch_rows: usize,
        visit: &mut dyn FnMut(&[u8], usize),
    ) -> Result<(), Error> {
        let bytes = self.shared.current.load().index.totals().bytes;
        let uses_index = self.rows <= batch_rows || bytes / ROW_BYTES_MIN >= self.rows as u64;
        let (mut last, mut rows_left) = (None, self.rows);
        while uses_index && rows_left > 0 {
            let batch = self.batch_after(last, batch_rows);
            if batch.offered != rows_left {
                break;
            }
            for (key, bytes) in batch.into_sorted() {
                visit(&key.encode(), bytes as usize);
                (last, rows_left) = (Some(key), rows_left - 1);
            }
        }
        self.seek(last);
        while self.step_lengths(STEP_ROWS, visit)? {}
        self.seek(None);
        Ok(())
    }

    /// Each step takes the newest view, because one that is held beside writes doubles the index.
    fn batch_after(&self, last: Option<RecordKey>, batch_rows: usize) -> LowestRecords {
        let after = last.map_or(0, |key| key.revision.main - 1);
        let is_wanted =
            |record: &KeyRecord| record.main <= self.head.revision && Some(record.key()) > last;
        let mut batch = LowestRecords::new(batch_rows);
        let mut next = Some(Vec::new());
        while let Some(from) = next {
            let view = self.shared.current.load_full();
            let Ok(rest) = view.index.changed(after, &from, STEP_ROWS, |_, span, _| {
                for record in span.records().filter(is_wanted) {
                    batch.offer(&record);
                }
                Ok::<_, Infallible>(())
            });
            next = rest;
        }
        batch
    }
}

/// Selects the records with the lowest revisions.
struct LowestRecords {
    batch_rows: usize,
    /// The candidates, with the lengths of their rows.
    lengths: Vec<(RecordKey, u32)>,
    /// The lowest record that was dropped.
    high: Option<RecordKey>,
    offered: usize,
}

impl LowestRecords {
    fn new(batch_rows: usize) -> LowestRecords {
        LowestRecords {
            batch_rows,
            lengths: Vec::new(),
            high: None,
            offered: 0,
        }
    }

    fn offer(&mut self, record: &KeyRecord) {
        self.offered += 1;
        if self.high.is_none_or(|high| record.key() < high) {
            self.lengths.push((record.key(), record.bytes));
        }
        if self.lengths.len() > self.batch_rows + self.batch_rows / 2 {
            let (_, (high, _), _) = self.lengths.select_nth_unstable(self.batch_rows);
            self.high = Some(*high);
            self.lengths.truncate(self.batch_rows);
        }
    }

    /// Returns all records below `high`, which may be half as many again as were asked for.
    fn into_sorted(mut self) -> Vec<(RecordKey, u32)> {
        self.lengths.sort_unstable();
        self.lengths
    }
}

#[cfg(test)]
mod tests;
