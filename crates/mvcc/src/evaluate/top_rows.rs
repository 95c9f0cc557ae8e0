//! The first rows in an order that is not that of the keys. Only about twice as many rows as needed
//! are kept in memory.

use std::cmp::Ordering;
use std::hash::{BuildHasher as _, RandomState};

use super::sort_value::SortValue;
use crate::Error;
use crate::index::{KeyRecord, SplitKey};
use crate::query::{RangeQuery, SortOrder, SortTarget};

/// A key that was fetched, with its value if the order depends on values.
pub(super) struct Fetched<'a> {
    pub(super) key: SplitKey<'a>,
    pub(super) record: KeyRecord,
    value: SortValue,
}

/// Replaces the content of a buffer with the value of a row.
type ReadValue<'r> = dyn FnMut(KeyRecord, &mut Vec<u8>) -> Result<(), Error> + 'r;

/// Collects rows in key order, and keeps those that come first in the requested order.
pub(super) struct TopRows<'a, 'r> {
    target: SortTarget,
    order: SortOrder,
    /// The number of rows to keep; at least one.
    wanted: usize,
    offered: usize,
    rows: Vec<Fetched<'a>>,
    /// Whether `rows` is sorted up to `wanted`, and further rows are only kept if they come before
    /// the last of these.
    is_cut: bool,
    read_value: &'r mut ReadValue<'r>,
    /// The first value that was offered.
    pivot: Option<Vec<u8>>,
    buffer: Vec<u8>,
}

impl<'a, 'r> TopRows<'a, 'r> {
    pub(super) fn new(query: &RangeQuery<'_>, read_value: &'r mut ReadValue<'r>) -> Self {
        TopRows {
            target: query.target,
            order: query.order,
            wanted: query.rows_max(),
            offered: 0,
            rows: Vec::new(),
            is_cut: false,
            read_value,
            pivot: None,
            buffer: Vec::new(),
        }
    }

    pub(super) fn offer(&mut self, key: SplitKey<'a>, record: KeyRecord) -> Result<(), Error> {
        /// Rows that are collected before the next sort even if only a few are wanted, so that
        /// there is not one sort per row.
        const SPARE_ROWS: usize = 64;
        self.offered += 1;
        let mut value = SortValue::Pivot;
        if self.target == SortTarget::Value {
            (self.read_value)(record, &mut self.buffer)?;
            let pivot = self.pivot.get_or_insert_with(|| self.buffer.clone());
            value = SortValue::of(&self.buffer, pivot);
        }
        let row = Fetched { key, record, value };
        if self.is_cut {
            let last = &self.rows[self.wanted - 1];
            // Of equal rows the earlier one comes first.
            if self.compare(&row, last).is_ge() && !row.value.is_undecided(&last.value) {
                return Ok(());
            }
        }
        self.rows.push(row);
        if self.rows.len() >= self.wanted.saturating_mul(2).saturating_add(SPARE_ROWS) {
            self.cut()?;
            self.is_cut = true;
        }
        Ok(())
    }

    /// Returns the rows in order, and whether there were more than wanted.
    pub(super) fn finish(mut self) -> Result<(Vec<Fetched<'a>>, bool), Error> {
        self.cut()?;
        Ok((self.rows, self.offered > self.wanted))
    }

    fn cut(&mut self) -> Result<(), Error> {
        let mut rows = std::mem::take(&mut self.rows);
        self.sort(&mut rows, self.wanted)?;
        rows.truncate(self.wanted);
        self.rows = rows;
        Ok(())
    }

    /// Puts the first `wanted` rows in place. The sort is stable, so equal rows stay in key order,
    /// also in descending order.
    fn sort(&mut self, rows: &mut [Fetched<'a>], mut wanted: usize) -> Result<(), Error> {
        rows.sort_by(|a, b| self.compare(a, b));
        for tied in rows.chunk_by_mut(|a, b| a.value.is_undecided(&b.value)) {
            if tied.len() > 1 && wanted > 0 {
                let shared = tied[0].value.clone();
                self.choose_pivot(tied)?;
                self.sort(tied, wanted)?;
                // Rows that are offered later have the earlier pivot.
                tied.iter_mut().for_each(|row| row.value = shared.clone());
            }
            wanted = wanted.saturating_sub(tied.len());
        }
        Ok(())
    }

    /// Reads the values again, and relates them to one of them. As in a quicksort, that is a random
    /// one, or a client could choose values that take quadratic time. The order does not depend on it.
    fn choose_pivot(&mut self, rows: &mut [Fetched<'a>]) -> Result<(), Error> {
        let pivot_idx = RandomState::new().hash_one(()) as usize % rows.len();
        let mut pivot = Vec::new();
        (self.read_value)(rows[pivot_idx].record, &mut pivot)?;
        for row in rows {
            (self.read_value)(row.record, &mut self.buffer)?;
            row.value = SortValue::of(&self.buffer, &pivot);
        }
        Ok(())
    }

    fn compare(&self, a: &Fetched<'_>, b: &Fetched<'_>) -> Ordering {
        match self.order {
            SortOrder::Descend => compare(self.target, b, a),
            SortOrder::None | SortOrder::Ascend => compare(self.target, a, b),
        }
    }
}

fn compare(target: SortTarget, a: &Fetched<'_>, b: &Fetched<'_>) -> Ordering {
    match target {
        SortTarget::Key => a.key.cmp(&b.key),
        SortTarget::Version => a.record.version.cmp(&b.record.version),
        SortTarget::Create => a.record.create.cmp(&b.record.create),
        SortTarget::Mod => a.record.main.cmp(&b.record.main),
        SortTarget::Value => a.value.cmp(&b.value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KeyRange, Revision};

    fn record(main: i64) -> KeyRecord {
        KeyRecord::put(Revision { main, sub: 0 }, None)
    }

    /// Compares a sort by value with one of the whole values, and returns how many it has read.
    fn sort_values(values: &[Vec<u8>], order: SortOrder, limit: i64) -> usize {
        let query = RangeQuery {
            limit,
            order,
            target: SortTarget::Value,
            ..RangeQuery::new(KeyRange::ALL)
        };
        let mut reads = 0;
        let mut read = |record: KeyRecord, value: &mut Vec<u8>| {
            reads += 1;
            value.clone_from(&values[record.main as usize]);
            Ok(())
        };
        let mut top = TopRows::new(&query, &mut read);
        let mut all: Vec<usize> = (0..values.len()).collect();
        for &at in &all {
            top.offer(b"k"[..].into(), record(at as i64)).unwrap();
        }
        match order {
            SortOrder::Descend => all.sort_by_key(|at| std::cmp::Reverse(&values[*at])),
            _ => all.sort_by_key(|at| &values[*at]),
        }
        all.truncate(query.rows_max());
        let (rows, _) = top.finish().unwrap();
        assert!(rows.iter().map(|row| row.record.main as usize).eq(all));
        reads
    }

    #[test]
    fn values_with_a_common_header_are_read_once() {
        let value = |n: u32| [&[7; 1000][..], &(n * 7919 % 500).to_be_bytes(), &[8; 1000]].concat();
        let values: Vec<_> = (0..500).map(value).collect();
        for limit in [0, 10] {
            assert_eq!(sort_values(&values, SortOrder::Ascend, limit), 500);
        }
    }

    #[test]
    fn values_with_nested_headers_are_sorted_by_all_their_bytes() {
        let value = |n: usize| {
            let parts = [2, 3, 5].map(|kinds| [(n % kinds) as u8; 300]);
            parts.concat()[..[0, 255, 256, 257, 556, 899, 900][n % 7]].to_vec()
        };
        for first in 0..7 {
            let values: Vec<_> = (first..500).map(value).collect();
            for order in [SortOrder::Ascend, SortOrder::Descend] {
                for limit in [0, 1, 100] {
                    sort_values(&values, order, limit);
                }
            }
        }
    }

    /// At most about twice the wanted number of rows is kept, however many are offered, in any
    /// order.
    #[test]
    fn a_limit_bounds_what_is_kept() {
        let keys: Vec<[u8; 4]> = (0..10_000u32).map(u32::to_be_bytes).collect();
        for order in [SortOrder::Ascend, SortOrder::Descend] {
            for (limit, spread) in [(1, 7919), (100, 7919), (100, 3), (20_000, 7919)] {
                let query = RangeQuery {
                    limit,
                    order,
                    target: SortTarget::Mod,
                    ..RangeQuery::new(KeyRange::ALL)
                };
                // With a small spread there are many equal rows.
                let revision = |at: usize| (at as i64 * 7919) % spread;
                let mut no_value = |_, _: &mut Vec<u8>| Err(Error::Interrupted);
                let mut top = TopRows::new(&query, &mut no_value);
                for (at, key) in keys.iter().enumerate() {
                    top.offer(key[..].into(), record(revision(at))).unwrap();
                    assert!(top.rows.len() < 2 * limit as usize + 64);
                }
                let mut all: Vec<usize> = (0..keys.len()).collect();
                match order {
                    SortOrder::Descend => all.sort_by_key(|at| std::cmp::Reverse(revision(*at))),
                    _ => all.sort_by_key(|at| revision(*at)),
                }
                let (rows, more) = top.finish().unwrap();
                let want = all
                    .iter()
                    .take(limit as usize)
                    .map(|at| keys[*at][..].into());
                assert!(rows.iter().map(|row| row.key).eq(want), "{order:?} {limit}");
                assert_eq!(more, limit < 10_000);
            }
        }
    }
}
