//! The entries that are left of a damaged log.

use std::collections::BTreeMap;
use std::path::Path;

use ferrod_env::Disk;

use crate::{Entry, Error, Identity, LogIndex, RecoveredLog, SnapshotMeta, StartingPoint, record};

/// What can be read of a log. Its entries may have gaps.
#[derive(Debug, Default)]
pub struct LogRemains {
    /// The owner, if it can be told.
    pub identity: Option<Identity>,
    /// The last snapshot whose installation was begun.
    pub snapshot: Option<SnapshotMeta>,
    /// The highest commit index.
    pub commit: LogIndex,
    entries: BTreeMap<LogIndex, Entry>,
}

impl LogRemains {
    /// Reads a log without changing it. Of a missing one, nothing remains.
    ///
    /// # Errors
    /// Those of the system, and a whole record that this version does not know.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<LogRemains, Error> {
        let mut remains = LogRemains {
            identity: ferrod_wal::identify(disk, dir)?,
            ..LogRemains::default()
        };
        for record in ferrod_wal::internal::intact_records(disk, dir)? {
            // Alone, a record need not fit those before it.
            let mut alone = RecoveredLog::default();
            record::replay(record, &mut alone)?;
            remains.commit = remains.commit.max(alone.hard_state().commit);
            if let Some(snapshot) = alone.snapshot() {
                remains.entries.clear();
                remains.snapshot = Some(snapshot.clone());
            }
            for entry in alone.entries() {
                let _replaced = remains.entries.split_off(&entry.index);
                remains.entries.insert(entry.index, entry.clone());
            }
        }
        Ok(remains)
    }

    /// The entries that continue a state, up to the first gap. Those behind it are of no use: the
    /// effect of an entry depends on all before it.
    #[must_use]
    pub fn continuing(&self, from: &StartingPoint) -> Vec<Entry> {
        let (mut index, mut term) = (from.applied, from.applied_term);
        if self
            .entries
            .get(&index)
            .is_some_and(|entry| entry.term != term)
        {
            return Vec::new();
        }
        let next = || {
            let entry = self
                .entries
                .get(&index.next())
                .filter(|entry| entry.term >= term)?;
            (index, term) = (entry.index, entry.term);
            Some(entry.clone())
        };
        std::iter::from_fn(next).collect()
    }

    /// The highest index that the log is known to have had.
    #[must_use]
    pub fn last(&self) -> LogIndex {
        let last = self.entries.keys().next_back().copied();
        last.unwrap_or_default().max(self.commit)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ferrod_env::OpenMode;
    use ferrod_env::sim::SimDisk;
    use ferrod_wal::{SegmentSeq, WalOptions};

    use super::*;
    use crate::{DurableLog, EntryKind, LogBatch, ReadyNumber, Term};

    #[test]
    fn damage_costs_only_what_follows_an_unapplied_entry() {
        let (disk, dir): (Arc<dyn Disk>, _) = (SimDisk::new(1), Path::new("/wal"));
        let identity = Identity {
            cluster: 3,
            member: 5,
        };
        let mut log =
            DurableLog::create(disk.clone(), dir, WalOptions::default(), identity, &[]).unwrap();
        for index in 1..=5 {
            let entry = Entry {
                index: LogIndex(index),
                term: Term(1),
                kind: EntryKind::Normal,
                payload: format!("entry {index}").into(),
            };
            let batch = LogBatch {
                number: ReadyNumber(index),
                snapshot: None,
                entries: vec![entry],
                hard_state: None,
                sync: true,
            };
            log.write(&[batch]).unwrap();
        }
        let after = |applied, term| {
            let from = StartingPoint {
                applied: LogIndex(applied),
                applied_term: Term(term),
                ..StartingPoint::default()
            };
            LogRemains::read(&*disk, dir)
                .unwrap()
                .continuing(&from)
                .len()
        };
        let file = disk
            .open(
                &dir.join(SegmentSeq::FIRST.file_name()),
                OpenMode::ReadWrite,
            )
            .unwrap();
        let mut bytes = vec![0; 64 << 10];
        file.read_full_at(&mut bytes, 0).unwrap();
        let third = bytes
            .windows(7)
            .position(|text| text == b"entry 3")
            .unwrap();
        for (at, expected) in [(0, [4, 2, 0]), (third, [1, 2, 0])] {
            file.write_all_at(b"XX", at as u64).unwrap();
            file.sync_all().unwrap();
            assert_eq!([after(1, 1), after(3, 1), after(4, 2)], expected);
        }
    }
}
