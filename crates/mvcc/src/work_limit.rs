//! Limits the work of a read.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::Error;

/// Limit for the work of a read, in copied bytes. Other work is converted into bytes. That is less
/// exact than a clock, but the same on every machine.
///
/// [`Reader::within`](crate::Reader::within) returns whether the limit was high enough.
#[derive(Debug, Clone)]
pub struct WorkLimit {
    /// The remaining work, or `None` once a read has exceeded the limit.
    left: Cell<Option<u64>>,
    /// The work so far, also after the limit was exceeded.
    spent: Cell<u64>,
    canceled: Option<Arc<AtomicBool>>,
    /// Whether the read runs on a thread that others wait for.
    is_urgent: bool,
    may_wait: bool,
}

impl WorkLimit {
    /// Creates a limit that no read exceeds.
    pub fn unlimited() -> WorkLimit {
        WorkLimit::of(u64::MAX)
    }

    /// Creates a limit for the work of copying this many bytes. Copying a gigabyte takes about a
    /// third of a second.
    pub fn of(bytes: u64) -> WorkLimit {
        WorkLimit {
            left: Cell::new(Some(bytes)),
            spent: Cell::new(0),
            canceled: None,
            is_urgent: false,
            may_wait: true,
        }
    }

    /// Also ends the read soon after the flag is set: within about a microsecond, unless rows are
    /// being sorted.
    pub fn canceled_by(self, flag: Arc<AtomicBool>) -> WorkLimit {
        WorkLimit {
            canceled: Some(flag),
            ..self
        }
    }

    /// For a thread that others wait for: decompressing counts too. Other limits leave that out, so
    /// that they are the same on all members, however each has stored its rows.
    pub fn urgent(self) -> WorkLimit {
        WorkLimit {
            is_urgent: true,
            ..self
        }
    }

    /// Like [`WorkLimit::urgent`], and the read also ends at a row for which it might have to wait
    /// for the disk.
    pub fn in_memory(self) -> WorkLimit {
        WorkLimit {
            may_wait: false,
            ..self.urgent()
        }
    }

    pub(crate) fn spent(&self) -> u64 {
        self.spent.get()
    }

    pub(crate) fn is_urgent(&self) -> bool {
        self.is_urgent
    }

    pub(crate) fn may_wait(&self) -> bool {
        self.may_wait
    }

    /// Fails, as if the limit were exceeded.
    pub(crate) fn give_up(&self) -> Result<(), Error> {
        self.left.set(None);
        self.check()
    }

    /// Like [`WorkLimit::spend`], for work that other members may not have.
    pub(crate) fn spend_alone(&self, work: u64) -> Result<(), Error> {
        self.spend(if self.is_urgent { work } else { 0 })
    }

    /// Subtracts `work` from the limit, or fails if that exceeds it.
    pub(crate) fn spend(&self, work: u64) -> Result<(), Error> {
        let is_canceled = self
            .canceled
            .as_ref()
            .is_some_and(|flag| flag.load(Ordering::Relaxed));
        self.spent.set(self.spent.get().saturating_add(work));
        let left = self.left.get().and_then(|left| left.checked_sub(work));
        self.left.set(left.filter(|_| !is_canceled));
        self.check()
    }

    /// Fails at once if the work to come exceeds the limit.
    pub(crate) fn expect(&self, work: u64) -> Result<(), Error> {
        self.left.set(self.left.get().filter(|left| *left >= work));
        self.check()
    }

    /// Returns whether all reads have stayed within the limit.
    pub(crate) fn sufficed(&self) -> bool {
        self.left.get().is_some()
    }

    fn check(&self) -> Result<(), Error> {
        if self.sufficed() {
            Ok(())
        } else {
            Err(Error::Interrupted)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Memory;
    use crate::{
        EntryId, KeyRange, KeySpace, KeySpaceOptions, RangeQuery, Reader, SortOrder, SortTarget,
    };

    fn reader(keys: u32) -> Reader {
        let memory = Arc::new(Memory::new());
        let (mut space, _) =
            KeySpace::open(memory, KeySpaceOptions::default(), &mut |_| {}).unwrap();
        let mut txn = space.write();
        for key in 0..keys {
            txn.put(&key.to_be_bytes(), &[7; 100], 0);
        }
        txn.commit();
        space.publish(EntryId { index: 1, term: 1 });
        space.views().reader()
    }

    /// Returns how many rows a read with this limit passes on, and whether it was finished.
    fn read(reader: &mut Reader, work_limit: WorkLimit, query: &RangeQuery<'_>) -> (usize, bool) {
        let mut rows = 0;
        let done = reader.within(work_limit, |reader| {
            let view = reader.view();
            reader.range(&view, query, &mut |_| rows += 1).map(drop)
        });
        (rows, done.is_some())
    }

    #[test]
    fn a_read_that_is_too_large_ends_before_its_first_row() {
        let mut reader = reader(10_000);
        let all = RangeQuery::new(KeyRange::ALL);
        let by_value = RangeQuery {
            limit: 1,
            order: SortOrder::Descend,
            target: SortTarget::Value,
            ..all
        };
        let first = RangeQuery { limit: 10, ..all };
        let small = || WorkLimit::of(100_000);
        assert_eq!(read(&mut reader, small(), &all), (0, false));
        assert_eq!(read(&mut reader, small(), &by_value), (0, false));
        assert_eq!(read(&mut reader, small(), &first), (10, true));
        // The limit does not affect later reads.
        assert_eq!(
            read(&mut reader, WorkLimit::unlimited(), &all),
            (10_000, true)
        );
        assert_eq!(
            read(&mut reader, WorkLimit::unlimited(), &by_value),
            (1, true)
        );
    }

    /// The reads have one limit together, and the bytes of rows count.
    #[test]
    fn many_small_reads_are_a_large_one() {
        let mut reader = reader(100);
        let all = RangeQuery::new(KeyRange::ALL);
        let mut reads = 0;
        let done = reader.within(WorkLimit::of(1_000_000), |reader| {
            let view = reader.view();
            while reader.range(&view, &all, &mut |_| {}).is_ok() {
                reads += 1;
            }
            assert!((900_000..1_010_000).contains(&reader.work_spent()));
        });
        assert!(done.is_none());
        assert!((5..20).contains(&reads), "{reads}");
    }

    #[test]
    fn a_canceled_read_ends() {
        let mut reader = reader(10_000);
        let flag = Arc::new(AtomicBool::new(false));
        let work_limit = WorkLimit::unlimited().canceled_by(flag.clone());
        let mut rows = 0;
        let done = reader.within(work_limit, |reader| {
            let view = reader.view();
            let mut push = |_: crate::RowRef<'_>| {
                rows += 1;
                flag.store(rows == 100, Ordering::Relaxed);
            };
            let all = RangeQuery::new(KeyRange::ALL);
            reader.range(&view, &all, &mut push).map(drop)
        });
        assert!(done.is_none());
        assert_eq!(rows, 100);
    }
}
