//! Rebuilds the index from the rows in revision order, if there is no checkpoint of it.
//!
//! Several threads take turns in reading short spans of revisions, each into a run of its own; the
//! runs are sorted by key and merged into the index. This goes in rounds, so that the runs that
//! wait to be merged never take much more memory than the index itself, and the records of a later
//! round are newer than those of an earlier one. The result does not depend on the threads.
//!
//! A merge makes a second index. Once the memory is too small for that, the remaining rows are added
//! one by one, which is slower and needs none.

#[cfg(test)]
mod tests;

use std::num::NonZero;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::backend::{Bucket, ReadTxn};
use crate::index::{ALONE_MAX, Index, KeyRecord, RowFacts, Run, join};
use crate::memory_shares::SHARES;
use crate::revision::encode_revision;
use crate::row::KeyValue;
use crate::stored_row::StoredRow;
use crate::{Error, RecordKey, Revision};

/// A key that is attached to a lease, as the start finds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attachment<'a> {
    /// The key, which is alive.
    pub key: &'a [u8],
    /// The lease that its latest change attached it to, not 0.
    pub lease: i64,
}

/// The content of the rows.
#[derive(Default)]
pub(super) struct Loaded {
    pub(super) index: Index,
    /// Main revision of the newest row; 0 if there is none.
    pub(super) newest: i64,
}

/// Records that one round collects in each thread, until the index is larger.
const ROUND_RECORDS_MIN: usize = 1 << 20;
/// More threads wait for memory rather than work.
const THREADS_MAX: usize = 4;

/// Another read transaction of the same state, for another thread.
pub(super) type Again<'b> = dyn Fn() -> Result<Box<dyn ReadTxn>, Error> + Sync + 'b;

/// The memory for a load beside an index that stays.
pub(super) fn room_beside(kept: &Index) -> u64 {
    SHARES.load_bytes.saturating_sub(kept.totals().memory)
}

/// Reads all rows. Only the index itself takes more than about `room_bytes` of memory.
///
/// With `again`, other threads help if there are many rows.
///
/// Rows that an unfinished compaction supersedes come in too: the compaction is resumed and finds
/// them again.
pub(super) fn load(
    read_txn: &dyn ReadTxn,
    again: Option<&Again<'_>>,
    room_bytes: u64,
) -> Result<Loaded, Error> {
    let Some(spans) = Spans::of(read_txn)? else {
        return Ok(Loaded::default());
    };
    let again = again.filter(|_| spans.rows > ALONE_MAX as u64);
    let threads = match again {
        Some(_) => std::thread::available_parallelism().map_or(1, NonZero::get),
        None => 1,
    };
    let mut index = Index::default();
    while !spans.all_taken() {
        let keys = index.totals().live as usize;
        // The runs, their spare capacity and their keys in the new index take a third each.
        let for_runs = room_bytes.saturating_sub(2 * index.totals().memory) / 3;
        let limits = RunLimits {
            records: ROUND_RECORDS_MIN.max(keys / threads),
            memory: for_runs / threads.min(THREADS_MAX) as u64,
        };
        let (low, _) = spans.bounds(spans.next.load(Ordering::Relaxed));
        let helpers = again.map(|again| (again, threads.min(THREADS_MAX) - 1));
        let parts = round(read_txn, helpers, &spans, limits)?;
        if parts.iter().any(|part| part.has_overflowed) {
            drop(parts);
            add_rows_from(&low, read_txn, &mut index)?;
            break;
        }
        let runs: Vec<Run> = parts.into_iter().map(|part| part.run).collect();
        index = index.merged(&runs);
    }
    let newest = spans.last;
    Ok(Loaded { index, newest })
}

/// Adds the rows from this key on, one by one, and returns their number.
pub(super) fn add_rows_from(
    low: &[u8],
    read_txn: &dyn ReadTxn,
    index: &mut Index,
) -> Result<u64, Error> {
    let mut rows = Ok(0);
    let mut visit = |key: &[u8], row: &[u8]| match index_entry(key, row) {
        Ok((key, record, facts)) => {
            index.write(key, |_| (record, facts));
            rows.iter_mut().for_each(|rows| *rows += 1);
            ControlFlow::Continue(())
        }
        Err(error) => {
            rows = Err(error);
            ControlFlow::Break(())
        }
    };
    let scanned = read_txn.scan(Bucket::Key, low, None, &mut visit);
    scanned.and(rows)
}

/// How much one thread reads in one round.
#[derive(Clone, Copy)]
struct RunLimits {
    /// With so many, it takes no further span.
    records: usize,
    /// With more, it gives up.
    memory: u64,
}

/// Reads rows in some threads, and sorts them.
fn round(
    read_txn: &dyn ReadTxn,
    helpers: Option<(&Again<'_>, usize)>,
    spans: &Spans,
    limits: RunLimits,
) -> Result<Vec<Part>, Error> {
    let results: Vec<_> = std::thread::scope(|scope| {
        let mut others = Vec::new();
        if let Some((again, count)) = helpers {
            let help = || match again() {
                Ok(read_txn) => Part::read(&*read_txn, spans, limits),
                Err(error) => Err(Failure { span: 0, error }),
            };
            let spawn = |_| std::thread::Builder::new().spawn_scoped(scope, help).ok();
            // Where no thread can be started, this one does the work.
            others.extend((0..count).filter_map(spawn));
        }
        let own = Part::read(read_txn, spans, limits);
        others.into_iter().map(join).chain([own]).collect()
    });
    let (mut parts, mut first_failure) = (Vec::new(), None);
    for result in results {
        match result {
            Ok(part) => parts.push(part),
            Err(failure) => first_failure = Failure::earlier(first_failure, failure),
        }
    }
    match first_failure {
        Some(failure) => Err(failure.error),
        None => Ok(parts),
    }
}

/// Divides the rows into spans of main revisions. Threads take one span after the other.
struct Spans {
    first: i64,
    last: i64,
    /// Number of rows in all spans.
    rows: u64,
    /// Number of main revisions in a span.
    len: u64,
    next: AtomicU64,
}

impl Spans {
    /// Average number of rows in a span. A transaction may write many rows with one main revision,
    /// and a compaction removes most of them, so the length of a span depends on the number of
    /// rows.
    const ROWS: u64 = 1 << 14;

    /// Returns `None` if there are no rows.
    fn of(read_txn: &dyn ReadTxn) -> Result<Option<Self>, Error> {
        let mut first = None;
        read_txn.scan(Bucket::Key, &[], None, &mut |key, _| {
            first = Some(RecordKey::decode(key));
            ControlFlow::Break(())
        })?;
        let last = read_txn.last(Bucket::Key)?;
        let (Some(first), Some((last, _))) = (first, last) else {
            return Ok(None);
        };
        let (first, last) = (first?.revision.main, RecordKey::decode(last)?.revision.main);
        let rows = read_txn.count(Bucket::Key)?;
        let revisions = last.abs_diff(first) + 1;
        Ok(Some(Self {
            first,
            last,
            rows,
            len: revisions.div_ceil(rows.div_ceil(Self::ROWS).max(1)),
            next: AtomicU64::new(0),
        }))
    }

    fn count(&self) -> u64 {
        (self.last.abs_diff(self.first) + 1).div_ceil(self.len)
    }

    fn all_taken(&self) -> bool {
        self.next.load(Ordering::Relaxed) >= self.count()
    }

    fn take(&self) -> Option<u64> {
        let span = self.next.fetch_add(1, Ordering::Relaxed);
        (span < self.count()).then_some(span)
    }

    /// Lets all threads stop, because one has failed.
    fn cancel(&self) {
        self.next.store(self.count(), Ordering::Relaxed);
    }

    /// Returns the keys between which the rows of a span are. Every row belongs to a span, whatever
    /// its key is.
    fn bounds(&self, span: u64) -> (Vec<u8>, Option<Vec<u8>>) {
        let bound = |span: u64| {
            let main = self.first.saturating_add_unsigned(span * self.len);
            encode_revision(Revision { main, sub: 0 }).to_vec()
        };
        let low = if span == 0 { Vec::new() } else { bound(span) };
        let high = (span + 1 < self.count()).then(|| bound(span + 1));
        (low, high)
    }
}

/// The rows that one thread has read in one round.
#[derive(Default)]
struct Part {
    run: Run,
    /// Whether it has stopped within a span, for lack of memory.
    has_overflowed: bool,
}

/// Why the rows could not be read, and where.
struct Failure {
    span: u64,
    error: Error,
}

impl Failure {
    /// Spans before a failed one have been read to their ends, so the earliest failure is the first
    /// of all.
    fn earlier(first: Option<Self>, second: Self) -> Option<Self> {
        first
            .filter(|first| first.span < second.span)
            .or(Some(second))
    }
}

impl Part {
    /// Reads spans until there are none, or enough.
    fn read(read_txn: &dyn ReadTxn, spans: &Spans, limits: RunLimits) -> Result<Self, Failure> {
        let mut part = Self::default();
        while part.run.len() < limits.records && part.run.byte_len() < Run::BYTES_MAX {
            let Some(span) = spans.take() else { break };
            if let Err(error) = part.read_span(read_txn, spans.bounds(span), limits) {
                spans.cancel();
                return Err(Failure { span, error });
            }
            if part.has_overflowed {
                spans.cancel();
                return Ok(part);
            }
        }
        part.run.sort();
        Ok(part)
    }

    fn read_span(
        &mut self,
        read_txn: &dyn ReadTxn,
        (low, high): (Vec<u8>, Option<Vec<u8>>),
        limits: RunLimits,
    ) -> Result<(), Error> {
        let mut result = Ok(());
        read_txn.scan(Bucket::Key, &low, high.as_deref(), &mut |key, row| {
            result = self.add(key, row);
            self.has_overflowed = self.run.memory() as u64 > limits.memory;
            if result.is_ok() && !self.has_overflowed {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        result
    }

    fn add(&mut self, key: &[u8], row: &[u8]) -> Result<(), Error> {
        let (key, record, facts) = index_entry(key, row)?;
        self.run.add(key, record, facts);
        Ok(())
    }
}

/// Returns what the index keeps of a stored row.
pub(super) fn index_entry<'r>(
    key: &[u8],
    row: &'r [u8],
) -> Result<(&'r [u8], KeyRecord, RowFacts), Error> {
    let corrupt = |reason| Error::Corrupt {
        bucket: Bucket::Key.name(),
        key: key.to_vec(),
        reason,
    };
    let record_key = RecordKey::decode(key)?;
    let row = StoredRow::decode(row).map_err(corrupt)?;
    let record = record(record_key, &row.head)
        .ok_or_else(|| corrupt("row does not belong to its revision"))?;
    let facts = RowFacts {
        checksum: row.checksum(),
        lease: if record_key.tombstone {
            0
        } else {
            row.head.lease
        },
    };
    Ok((row.head.key, record.of_length(row.plain_len()), facts))
}

/// The index record of a row; `None` if the row contradicts its key.
///
/// An empty row is the put of an empty key, which no request can make or read. Restoring a backup
/// writes it to raise the revision. Source: `--bump-revision` of etcdutl.
fn record(key: RecordKey, row: &KeyValue<'_>) -> Option<KeyRecord> {
    let Revision { main, sub } = key.revision;
    if key.tombstone {
        return Some(KeyRecord::tombstone(key.revision));
    }
    if *row == KeyValue::default() {
        return Some(KeyRecord::put(key.revision, None));
    }
    let sound = row.mod_revision == main && row.version > 0;
    (sound && (1..=main).contains(&row.create_revision)).then_some(KeyRecord {
        main,
        sub,
        create: row.create_revision,
        version: row.version,
        bytes: 0,
    })
}
