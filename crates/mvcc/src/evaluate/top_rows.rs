//! The first rows in an order that is not that of the keys. Only about twice as many rows as needed
//! are kept in memory.

use std::cmp::Ordering;

use super::sort_value::SortValue;
use crate::index::{KeyRecord, SplitKey};
use crate::query::{RangeQuery, SortOrder, SortTarget};

/// A key that was fetched, with its value if the order depends on values.
pub(super) struct Fetched<'a> {
    pub(super) key: SplitKey<'a>,
    pub(super) record: KeyRecord,
    pub(super) value: SortValue<'a>,
}

/// Collects rows in key order, and keeps those that come first in the requested order.
pub(super) struct TopRows<'a> {
    target: SortTarget,
    order: SortOrder,
    /// The number of rows to keep; at least one.
    wanted: usize,
    offered: usize,
    rows: Vec<Fetched<'a>>,
    /// Whether `rows` is sorted up to `wanted`, and further rows are only kept if they come before
    /// the last of these.
    is_cut: bool,
}

impl<'a> TopRows<'a> {
    pub(super) fn new(query: &RangeQuery<'_>) -> TopRows<'a> {
        TopRows {
            target: query.target,
            order: query.order,
            wanted: query.rows_max(),
            offered: 0,
            rows: Vec::new(),
            is_cut: false,
        }
    }

    pub(super) fn offer(&mut self, row: Fetched<'a>) {
        /// Rows that are collected before the next sort even if only a few are wanted, so that
        /// there is not one sort per row.
        const SPARE_ROWS: usize = 64;
        self.offered += 1;
        // Of equal rows the earlier one comes first.
        if self.is_cut && self.compare(&row, &self.rows[self.wanted - 1]).is_ge() {
            return;
        }
        self.rows.push(row);
        if self.rows.len() >= self.wanted.saturating_mul(2).saturating_add(SPARE_ROWS) {
            self.cut();
            self.is_cut = true;
        }
    }

    /// Returns the rows in order, and whether there were more than wanted.
    pub(super) fn finish(mut self) -> (Vec<Fetched<'a>>, bool) {
        self.cut();
        let more = self.offered > self.wanted;
        (self.rows, more)
    }

    /// The sort is stable, so equal rows stay in key order, also in descending order.
    fn cut(&mut self) {
        let mut rows = std::mem::take(&mut self.rows);
        rows.sort_by(|a, b| self.compare(a, b));
        rows.truncate(self.wanted);
        self.rows = rows;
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
        SortTarget::Value => a.value.compare(&b.value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KeyRange, Revision};

    fn record(main: i64) -> KeyRecord {
        KeyRecord::put(Revision { main, sub: 0 }, None)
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
                let mut top = TopRows::new(&query);
                for (at, key) in keys.iter().enumerate() {
                    top.offer(Fetched {
                        key: key[..].into(),
                        record: record(revision(at)),
                        value: SortValue::NONE,
                    });
                    assert!(top.rows.len() < 2 * limit as usize + 64);
                }
                let mut all: Vec<usize> = (0..keys.len()).collect();
                match order {
                    SortOrder::Descend => all.sort_by_key(|at| std::cmp::Reverse(revision(*at))),
                    _ => all.sort_by_key(|at| revision(*at)),
                }
                let (rows, more) = top.finish();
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
