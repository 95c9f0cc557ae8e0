//! The callers of several members, added up.

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_client::proto::usage::CallerReport;

/// The rows by caller and prefix.
#[derive(Debug, Clone, Default)]
pub(crate) struct Callers(BTreeMap<(String, Bytes), CallerReport>);

fn counters(row: &mut CallerReport) -> [&mut u64; 7] {
    [
        &mut row.requests,
        &mut row.writes,
        &mut row.received_bytes,
        &mut row.sent_bytes,
        &mut row.microseconds,
        &mut row.queued_microseconds,
        &mut row.refused,
    ]
}

impl Callers {
    pub(crate) fn add(&mut self, rows: impl IntoIterator<Item = CallerReport>) {
        for mut row in rows {
            match self.0.get_mut(&(row.caller.clone(), row.prefix.clone())) {
                Some(sum) => {
                    for (sum, count) in counters(sum).into_iter().zip(counters(&mut row)) {
                        *sum = sum.saturating_add(*count);
                    }
                }
                None => drop(self.0.insert((row.caller.clone(), row.prefix.clone()), row)),
            }
        }
    }

    /// What has been counted since `before`.
    pub(crate) fn since(&self, mut before: Callers) -> impl Iterator<Item = CallerReport> {
        self.0.iter().map(move |(name, row)| {
            let (mut row, mut old) = (row.clone(), before.0.remove(name).unwrap_or_default());
            for (count, old) in counters(&mut row).into_iter().zip(counters(&mut old)) {
                *count = count.saturating_sub(*old);
            }
            row
        })
    }

    /// The rows with any work, those with the most requests first.
    pub(crate) fn sorted(self) -> Vec<CallerReport> {
        let busy = self
            .0
            .into_values()
            .filter(|row| row.requests > 0 || row.sent_bytes > 0 || row.queued_microseconds > 0);
        let mut rows: Vec<_> = busy.collect();
        rows.sort_by_key(|row| std::cmp::Reverse((row.requests, row.sent_bytes)));
        rows
    }
}
