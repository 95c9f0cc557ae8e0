//! Evaluates a range read, in the same steps and order as etcd.

mod output;
mod sequential_rows;
mod sort_value;
mod top_rows;

use std::collections::VecDeque;
use std::ops::ControlFlow;

use crate::backend::{Bucket, ReadTxn};
use crate::change::Change;
use crate::index::{Direction, Index, KeyRecord};
use crate::overlay::Overlay;
use crate::query::{RangeQuery, RowRef, SortTarget};
use crate::revision::encode_revision;
use crate::row::KeyValue;
use crate::stored_row::{self, Codec, StoredRow, VALUE_BYTES_MIN, is_compressed};
use crate::{Error, KeyRange, Revision, WorkLimit};
use sequential_rows::SequentialRows;
use top_rows::TopRows;

pub use output::RowBuffer;
pub(crate) use output::{Output, Sink};

/// The cost of reading a row in key order, in bytes copied.
const ROW_COST: u64 = 512;
/// The cost of searching a row that may be anywhere in the backend.
const SEARCH_COST: u64 = 2 << 10;
/// Rows of a range that the disk reads at the same time.
const READ_AHEAD_ROWS: usize = 32;

/// The sources of the rows of one view: index, overlay and backend.
#[derive(Clone, Copy)]
pub(crate) struct ViewRows<'a> {
    /// Changes of the running transaction, which are newer than all other rows.
    pub(crate) own: &'a [Change],
    pub(crate) overlay: &'a Overlay,
    pub(crate) flushed: i64,
    /// Must be taken after the view. May be missing if no row at or below `flushed` is needed.
    pub(crate) read_txn: Option<&'a dyn ReadTxn>,
}

impl<'a> ViewRows<'a> {
    /// Returns the row that a change wrote. No compaction of the view may have dropped it. A row in
    /// pieces is put together in `joined`, and a compressed one is expanded into `buffer`.
    pub(crate) fn get<'b>(
        &self,
        revision: Revision,
        joined: &'b mut Vec<u8>,
        buffer: &'b mut Vec<u8>,
    ) -> Result<&'b [u8], Error>
    where
        'a: 'b,
    {
        plain(revision, self.stored(revision, joined)?, buffer)
    }

    /// Returns whether reading this row may have to wait for the disk.
    pub(crate) fn is_cold(&self, revision: Revision) -> bool {
        revision.main <= self.flushed && self.read_txn.is_some_and(ReadTxn::is_cold)
    }

    /// Announces that this row will be read soon, and only once.
    pub(crate) fn read_ahead(&self, revision: Revision) {
        if let Some(read_txn) = self.read_txn.filter(|_| revision.main <= self.flushed) {
            read_txn.read_ahead(Bucket::Key, &encode_revision(revision));
        }
    }

    /// Returns the row as it is stored.
    fn stored<'b>(&self, revision: Revision, joined: &'b mut Vec<u8>) -> Result<&'b [u8], Error>
    where
        'a: 'b,
    {
        let found = if revision.main > self.flushed {
            let own = self
                .own
                .first()
                .is_some_and(|own| own.revision.main == revision.main);
            if own {
                self.own
                    .get(revision.sub as usize)
                    .map(|change| &change.row[..])
            } else {
                self.overlay.get(revision).map(|row| &row.encoded[..])
            }
        } else {
            match self.read_txn {
                Some(read_txn) => read_txn.read(Bucket::Key, &encode_revision(revision), joined)?,
                None => None,
            }
        };
        found.ok_or_else(|| corrupt(revision, "row is missing"))
    }
}

/// Returns the plain form of the stored row of a revision.
pub(crate) fn plain<'b>(
    revision: Revision,
    stored: &'b [u8],
    buffer: &'b mut Vec<u8>,
) -> Result<&'b [u8], Error> {
    stored_row::plain(stored, buffer).map_err(|reason| corrupt(revision, reason))
}

pub(crate) fn corrupt(revision: Revision, reason: &'static str) -> Error {
    Error::Corrupt {
        bucket: Bucket::Key.name(),
        key: encode_revision(revision).to_vec(),
        reason,
    }
}

/// A range read whose revision is resolved.
pub(crate) struct Evaluation<'a> {
    pub(crate) index: &'a Index,
    pub(crate) rows: ViewRows<'a>,
    pub(crate) query: &'a RangeQuery<'a>,
    /// The main revision to read at: that of the query, after it was checked.
    pub(crate) at: i64,
    pub(crate) work_limit: &'a WorkLimit,
}

impl<'a> Evaluation<'a> {
    /// Passes the rows to `output`, and returns the count and whether the limit cut off rows.
    pub(crate) fn run(
        &self,
        scratch: &mut Vec<u8>,
        output: &mut Output<'_>,
    ) -> Result<(i64, bool), Error> {
        if let KeyRange::Single(_) = self.query.range
            && !self.query.count_only
        {
            // A single key needs no count of its own: the read returns 0 or 1.
            return self.read(scratch, output);
        }
        let count = self.count()?;
        if self.query.count_only {
            return Ok((count as i64, false));
        }
        self.work_limit.expect(self.cost_at_least(count))?;
        if self.work_limit.is_urgent() {
            self.work_limit.expect(self.likely_bytes(count))?;
        }
        let (_seen, more) = self.read(scratch, output)?;
        Ok((count as i64, more))
    }

    fn count(&self) -> Result<u64, Error> {
        let mut check_limit = || self.work_limit.spend(ROW_COST);
        self.index
            .count_within(self.query.range, self.at, &mut check_limit)
    }

    /// Returns the minimal cost of reading the rows, of which there are `count` before the limit.
    /// It ignores their sizes and the filters.
    fn cost_at_least(&self, count: u64) -> u64 {
        let fetched = if self.query.key_order().is_some() {
            count.min(self.query.rows_max() as u64)
        } else {
            count.min(self.fetch_max() as u64)
        };
        fetched.saturating_mul(if self.query.target == SortTarget::Value {
            ROW_COST + SEARCH_COST
        } else {
            ROW_COST
        })
    }

    /// Returns the cost of copying and expanding the result, if its rows have the average length of the range.
    fn likely_bytes(&self, count: u64) -> u64 {
        /// Fewer rows are not worth an estimate.
        const FEW: u64 = 100;
        let rows = count.min(self.query.rows_max() as u64);
        if rows <= FEW || self.query.keys_only {
            return 0;
        }
        let totals = self.index.totals_of(self.query.range);
        let average = totals.live_bytes.checked_div(totals.live).unwrap_or(0);
        let expansion = u64::from(average >= VALUE_BYTES_MIN as u64) * Codec::Lz4.expansion_cost();
        rows.saturating_mul(ROW_COST + average * (1 + expansion))
    }

    /// Returns the number of visited keys, and whether the limit cut off rows.
    fn read(&self, scratch: &mut Vec<u8>, output: &mut Output<'_>) -> Result<(i64, bool), Error> {
        match self.query.key_order() {
            Some(direction) => self.stream(direction, scratch, output),
            None => self.sort(scratch, output),
        }
    }

    /// Returns the rows in key order, so each one is emitted as soon as it is found. Returns the
    /// number of visited keys.
    fn stream(
        &self,
        direction: Direction,
        scratch: &mut Vec<u8>,
        output: &mut Output<'_>,
    ) -> Result<(i64, bool), Error> {
        let (mut seen, mut left, mut more) = (0, self.query.rows_max(), false);
        let mut rows = SequentialRows::new(self.rows);
        let mut result = Ok(());
        let (mut announced, mut buffer) = (VecDeque::new(), Vec::new());
        let (range, at) = (self.query.range, self.at);
        let reads_ahead = !self.query.keys_only
            && !matches!(range, KeyRange::Single(_))
            && self.work_limit.may_wait();
        self.index.walk(range, at, direction, |key, record| {
            seen += 1;
            if !self.query.admits(record.main, record.create) {
                result = self.work_limit.spend(ROW_COST);
                return continue_if(result.is_ok());
            }
            if left == 0 {
                more = true;
                return ControlFlow::Break(());
            }
            left -= 1;
            let mut next = Some((key, record));
            if reads_ahead && (!announced.is_empty() || self.rows.is_cold(record.revision())) {
                self.rows.read_ahead(record.revision());
                announced.extend(next.take());
                if announced.len() > READ_AHEAD_ROWS {
                    next = announced.pop_front();
                }
            }
            if let Some((key, record)) = next {
                result = self.emit(key.joined(&mut buffer), record, &mut rows, scratch, output);
            }
            continue_if(result.is_ok())
        });
        result?;
        for (key, record) in announced {
            self.emit(key.joined(&mut buffer), record, &mut rows, scratch, output)?;
        }
        Ok((seen, more))
    }

    /// Returns the rows in any other order: fetches all of them, sorts them, and then cuts them to
    /// the limit. Returns the number of visited keys.
    fn sort(&self, scratch: &mut Vec<u8>, output: &mut Output<'_>) -> Result<(i64, bool), Error> {
        let (mut seen, fetch_max) = (0, self.fetch_max());
        let mut rows = SequentialRows::new(self.rows);
        let mut read_value =
            |record, value: &mut Vec<u8>| self.read_value(record, &mut rows, scratch, value);
        let mut top = TopRows::new(self.query, &mut read_value);
        let search_cost = u64::from(self.query.target == SortTarget::Value) * SEARCH_COST;
        let mut result = Ok(());
        let (range, at) = (self.query.range, self.at);
        self.index.walk(range, at, Direction::Up, |key, record| {
            seen += 1;
            result = self.work_limit.spend(ROW_COST);
            if result.is_ok() && self.query.admits(record.main, record.create) {
                let spent = self.work_limit.spend(search_cost);
                result = spent.and_then(|()| top.offer(key, record));
            }
            continue_if(result.is_ok() && seen < fetch_max)
        });
        result?;
        let (sorted, more) = top.finish()?;
        let mut buffer = Vec::new();
        for row in sorted {
            self.work_limit.spend(SEARCH_COST)?;
            self.emit(
                row.key.joined(&mut buffer),
                row.record,
                &mut rows,
                scratch,
                output,
            )?;
        }
        Ok((seen as i64, more))
    }

    /// Returns how many keys are fetched at most, to be sorted.
    fn fetch_max(&self) -> usize {
        if self.query.stops_at_limit() {
            self.query.rows_max().saturating_add(1)
        } else {
            usize::MAX
        }
    }

    /// Replaces the content of `value` with that of a row, for a sort.
    fn read_value(
        &self,
        record: KeyRecord,
        rows: &mut SequentialRows<'a>,
        scratch: &mut Vec<u8>,
        value: &mut Vec<u8>,
    ) -> Result<(), Error> {
        self.work_limit.spend_alone(record.bytes.into())?;
        let revision = record.revision();
        let row = KeyValue::decode(plain(revision, self.stored(record, rows)?, scratch)?);
        let row = row.ok_or_else(|| corrupt(revision, "row is not a key-value"))?;
        row.value.clone_into(value);
        Ok(())
    }

    /// Reads a stored row, if the limit allows it.
    fn stored<'r>(
        &self,
        record: KeyRecord,
        rows: &'r mut SequentialRows<'a>,
    ) -> Result<&'r [u8], Error> {
        if !self.work_limit.may_wait() && self.rows.is_cold(record.revision()) {
            self.work_limit.give_up()?;
        }
        let stored = rows.get(record.revision())?;
        if let Some(codec) = Codec::of(stored) {
            self.work_limit
                .spend_alone(codec.expansion_cost() * u64::from(record.bytes))?;
        }
        Ok(stored)
    }

    fn emit(
        &self,
        key: &[u8],
        record: KeyRecord,
        rows: &mut SequentialRows<'a>,
        scratch: &mut Vec<u8>,
        output: &mut Output<'_>,
    ) -> Result<(), Error> {
        let encoded = if !self.query.keys_only {
            let stored = self.stored(record, rows)?;
            if let Output::Buffer(buffer) = output
                && is_compressed(stored)
            {
                return self.expand_into(*buffer, record.revision(), stored);
            }
            plain(record.revision(), stored, scratch)?
        } else {
            // Made from the index, which does not know the lease. etcd includes the lease only if
            // the order depends on values, for which the row must be read anyway.
            let row = match self.query.target {
                SortTarget::Value => {
                    let stored = StoredRow::decode(self.stored(record, rows)?);
                    let stored = stored.map_err(|reason| corrupt(record.revision(), reason))?;
                    KeyValue {
                        value: &[],
                        ..stored.head
                    }
                }
                _ => KeyValue {
                    key,
                    create_revision: record.create,
                    mod_revision: record.main,
                    version: record.version,
                    ..KeyValue::default()
                },
            };
            scratch.clear();
            row.encode(scratch);
            scratch
        };
        self.work_limit.spend(ROW_COST + encoded.len() as u64)?;
        match output {
            Output::Sink(visit) => visit(row_ref(key, record, encoded)),
            Output::Buffer(buffer) => {
                if let Some(out) = buffer.begin_row(key, encoded.len()) {
                    out.extend_from_slice(encoded);
                }
            }
        }
        Ok(())
    }

    fn expand_into(
        &self,
        buffer: &mut dyn RowBuffer,
        revision: Revision,
        stored: &[u8],
    ) -> Result<(), Error> {
        let damaged = |reason| corrupt(revision, reason);
        let row = StoredRow::decode(stored).map_err(damaged)?;
        self.work_limit.spend(ROW_COST + row.plain_len() as u64)?;
        let out = buffer.begin_row(row.head.key, row.plain_len());
        out.map_or(Ok(()), |out| row.append_plain(out).map_err(damaged))
    }
}

pub(crate) fn row_ref<'a>(key: &'a [u8], record: KeyRecord, encoded: &'a [u8]) -> RowRef<'a> {
    RowRef {
        key,
        revision: record.revision(),
        create_revision: record.create,
        version: record.version,
        encoded,
    }
}

fn continue_if(condition: bool) -> ControlFlow<()> {
    if condition {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}
