//! The log on disk. It writes the batches of a raft core as records of a WAL.

pub(crate) mod force_new_cluster;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use ferrod_env::{Disk, Mutant, mutated};
use ferrod_wal::{Identity, SegmentSeq, Space, TornTail, Wal, WalOptions};

use crate::log_reader::{LogReader, SegmentTops};
use crate::{
    ConfChange, ConfChangeKind, Entry, EntryKind, Error, HardState, LogBatch, LogIndex, MemberId,
    RecoveredLog, Term, record,
};

pub use self::force_new_cluster::ForceNewClusterStats;

/// The log on disk, open for writing.
///
/// After an error it is unknown what was written at the end of the log. So the member must stop,
/// and open the log again.
pub struct DurableLog {
    wal: Wal,
    /// Kept to reuse its memory.
    buffer: ferrod_wal::Batch,
    /// Written again at the beginning of the next segment.
    hard_state: HardState,
    /// The highest index in each segment, oldest first. Shared with the readers.
    tops: SegmentTops,
    disk: Arc<dyn Disk>,
    options: WalOptions,
}

/// The result of opening a log.
#[derive(Debug)]
pub struct OpenedLog {
    /// The cluster and member that the log belongs to.
    pub identity: Identity,
    /// The entries and the hard state, for the start of a core.
    pub recovered: RecoveredLog,
    /// The torn tail that was cut off after a crash. It should be logged.
    pub torn: Option<TornTail>,
}

/// The result of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteStats {
    /// Bytes written.
    pub bytes: usize,
    /// Whether a sync made them durable.
    pub synced: bool,
}

impl DurableLog {
    /// Creates a log whose first entries add the initial voters, one each and in this order. All of
    /// these entries are committed in term 1.
    ///
    /// All initial members must use equal lists. A member that joins the cluster later uses an
    /// empty list, because it gets all entries from its leader. After a crash or an error there is
    /// either a complete log or none.
    ///
    /// # Errors
    /// [`Error::Wal`].
    pub fn create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        initial: &[ConfChange],
    ) -> Result<DurableLog, Error> {
        let count = initial.len() as u64;
        let hard_state = HardState {
            term: Term(u64::from(count > 0)),
            vote: MemberId::NONE,
            commit: LogIndex(count),
        };
        let entries = (1..).zip(initial).map(|(index, change)| Entry {
            index: LogIndex(index),
            term: Term(1),
            kind: EntryKind::ConfChange,
            payload: change.encode(),
        });
        Self::create_with(disk, dir, options, identity, entries, hard_state)
    }

    /// Opens the log. If there is none, creates it with `voters` as initial members, in this order.
    ///
    /// # Errors
    /// Those of [`DurableLog::create`] and [`DurableLog::open`].
    pub fn open_or_create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        voters: &[MemberId],
    ) -> Result<(DurableLog, OpenedLog), Error> {
        let add = |member: &MemberId| ConfChange {
            id: 0,
            kind: ConfChangeKind::AddVoter,
            member: *member,
            context: Bytes::new(),
        };
        let initial: Vec<_> = voters.iter().map(add).collect();
        match Self::create(disk.clone(), dir, options, identity, &initial) {
            Ok(_) | Err(Error::Wal(ferrod_wal::Error::Exists { .. })) => {}
            Err(error) => return Err(error),
        }
        Self::open(disk, dir, options, Some(identity))
    }

    /// Creates an empty log in place of a lost one. The member must not have promised anything in a
    /// term above `term`. The new log says that it voted for itself in `term`, so it does not vote
    /// for any other member in that term, and ignores earlier terms.
    ///
    /// After a crash or an error there is either a complete log or none.
    ///
    /// # Errors
    /// [`Error::Wal`], also if there already is a log.
    pub fn recreate(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        term: Term,
    ) -> Result<DurableLog, Error> {
        let hard_state = HardState {
            term,
            vote: MemberId(identity.member),
            commit: LogIndex::ZERO,
        };
        Self::create_with(disk, dir, options, identity, std::iter::empty(), hard_state)
    }

    fn create_with(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        entries: impl Iterator<Item = Entry>,
        hard_state: HardState,
    ) -> Result<DurableLog, Error> {
        let wal = Wal::create(disk.clone(), dir, options, identity, |first| {
            for entry in entries {
                record::push_entry(first, &entry);
            }
            record::push_hard_state(first, &hard_state);
        })?;
        let tops = VecDeque::from([(wal.current_segment(), hard_state.commit)]);
        Ok(DurableLog {
            wal,
            buffer: ferrod_wal::Batch::new(),
            hard_state,
            tops: Arc::new(Mutex::new(tops)),
            disk,
            options,
        })
    }

    /// Opens a log and reads all of it.
    ///
    /// # Errors
    /// [`Error::Wal`] if the log is damaged or belongs to another member; other errors if its
    /// records contradict each other.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Option<Identity>,
    ) -> Result<(DurableLog, OpenedLog), Error> {
        DurableLog::open_checked(disk, dir, options, identity, |_| true)
    }

    /// As [`DurableLog::open`], and asks `is_known` about each entry before anything is written.
    ///
    /// # Errors
    /// Also one for which [`Error::is_from_newer_version`] is true, if an entry is not known.
    pub fn open_checked(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Option<Identity>,
        is_known: impl Fn(&Entry) -> bool,
    ) -> Result<(DurableLog, OpenedLog), Error> {
        let mut recovered = RecoveredLog::default();
        let mut tops = VecDeque::new();
        let (wal, recovery) = Wal::open_checked(disk.clone(), dir, options, identity, |records| {
            for record in records {
                if let Some(index) = record::replay(record.clone(), &mut recovered)? {
                    raise_top(&mut tops, record.segment, index);
                }
            }
            let unknown = recovered.entries().iter().find(|entry| !is_known(entry));
            unknown.map_or(Ok(()), |entry| Err(record::unknown_entry(entry)))
        })?;
        let hard_state = recovered.hard_state();
        let log = DurableLog {
            wal,
            buffer: ferrod_wal::Batch::new(),
            hard_state,
            tops: Arc::new(Mutex::new(tops)),
            disk,
            options,
        };
        Ok((
            log,
            OpenedLog {
                identity: recovery.identity,
                recovered,
                torn: recovery.torn,
            },
        ))
    }

    /// Creates segment files on another thread from now on, so that writes do not wait for it.
    ///
    /// # Errors
    /// [`Error::Wal`] if the thread cannot be started.
    pub fn with_helper_thread(self) -> Result<DurableLog, Error> {
        Ok(DurableLog {
            wal: self.wal.with_helper_thread()?,
            ..self
        })
    }

    /// Writes several batches of a core together, with one sync if any of them needs one.
    ///
    /// # Errors
    /// [`Error::Wal`]. Nothing may be acknowledged then, and nothing more written. Only if the
    /// error says that there is no space was nothing written, and the same batches may be tried
    /// again later.
    pub fn write(&mut self, batches: &[LogBatch]) -> Result<WriteStats, Error> {
        self.write_with(batches, || {})
    }

    /// Like [`DurableLog::write`], but calls `appended` when everything is written and not yet
    /// synced.
    ///
    /// # Errors
    /// Like [`DurableLog::write`].
    pub fn write_with(
        &mut self,
        batches: &[LogBatch],
        appended: impl FnOnce(),
    ) -> Result<WriteStats, Error> {
        let mut hard_state = self.hard_state;
        let mut top = None;
        for batch in batches {
            if let Some(snapshot) = &batch.snapshot {
                record::push_snapshot(&mut self.buffer, snapshot);
                top = top.max(Some(snapshot.index));
            }
            // The next start would take either for damage, when it is too late to find the cause.
            assert!(
                batch.entries.is_sorted_by(
                    |one, next| one.index.next() == next.index && one.term <= next.term
                ),
                "entries have no gaps, and their terms never fall"
            );
            assert!(
                batch
                    .entries
                    .first()
                    .is_none_or(|first| first.index > hard_state.commit),
                "a committed entry is never replaced"
            );
            for entry in &batch.entries {
                record::push_entry(&mut self.buffer, entry);
                top = top.max(Some(entry.index));
            }
            if let Some(mut state) = batch.hard_state {
                assert!(state.term >= hard_state.term, "the term never falls");
                if mutated(Mutant::VoteNotPersisted) {
                    state.vote = MemberId::NONE;
                }
                record::push_hard_state(&mut self.buffer, &state);
                hard_state = state;
            }
        }
        let bytes = self.buffer.bytes();
        // A segment begins with the hard state before this batch, because that of the batch may
        // commit entries that follow in the same batch.
        let before = self.hard_state;
        let written = self.wal.append(&mut self.buffer, |first| {
            record::push_hard_state(first, &before);
        });
        self.buffer.clear();
        let segment = written?;
        appended();
        self.hard_state = hard_state;
        if let Some(top) = top {
            raise_top(&mut lock(&self.tops), segment, top);
        }
        let synced = batches.iter().any(|batch| batch.sync);
        if synced && !mutated(Mutant::AckBeforeFsync) {
            self.wal.sync()?;
        }
        Ok(WriteStats { bytes, synced })
    }

    /// Makes it possible to tell damage of the last batch from a torn tail. Call this when the log
    /// becomes idle.
    ///
    /// # Errors
    /// Like [`DurableLog::write`].
    pub fn sync_idle(&mut self) -> Result<(), Error> {
        self.wal.sync_idle()?;
        Ok(())
    }

    /// Deletes segments whose entries are all below `flushed`, the index up to which the state
    /// machine is durable. The entry at `flushed` stays, because at the next start its term is
    /// compared with that of the state machine. Segments with entries from `wanted` on are kept for
    /// members that lag, up to `wanted_bytes_max` bytes of them, and half of the space that is left.
    ///
    /// Returns the highest index that may be deleted now.
    ///
    /// # Errors
    /// Like [`DurableLog::write`].
    pub fn release(
        &mut self,
        flushed: LogIndex,
        wanted: LogIndex,
        wanted_bytes_max: u64,
    ) -> Result<Option<LogIndex>, Error> {
        let (mut gone, mut low) = (None, None);
        let available = self
            .disk
            .available_bytes(self.wal.dir())
            .unwrap_or(u64::MAX);
        let mut tops = lock(&self.tops);
        let unneeded = tops.iter().take_while(|(_, top)| *top < flushed);
        let unneeded_bytes: u64 = unneeded
            .map(|(seq, _)| self.options.segment_len(*seq))
            .sum();
        // The next two segments come first.
        let spare = available
            .saturating_add(unneeded_bytes)
            .saturating_sub(self.options.segment_bytes.saturating_mul(2));
        let mut over = unneeded_bytes.saturating_sub(wanted_bytes_max.min(spare / 2));
        while tops.len() > 1 && tops[0].1 < flushed && (tops[0].1 < wanted || over > 0) {
            over = over.saturating_sub(self.options.segment_len(tops[0].0));
            gone = gone.max(tops.pop_front().map(|(_, top)| top));
            low = Some(tops[0].0);
        }
        drop(tops);
        if let Some(low) = low {
            self.wal.purge(low)?;
        }
        Ok(gone)
    }

    /// Returns a reader for another thread, which reads the log while it is being written.
    #[must_use]
    pub fn reader(&self) -> LogReader {
        let dir = self.wal.dir().to_owned();
        LogReader::new(self.disk.clone(), dir, self.tops.clone())
    }

    /// Returns whether to refuse new entries because the disk is full.
    pub fn is_full(&mut self) -> bool {
        self.wal.space() == Space::Full
    }

    /// Checks again whether a full disk has space. For this, a whole segment may be written.
    pub fn retry_space(&mut self) {
        self.wal.retry_space();
    }

    /// Returns the cluster and the member that the log belongs to.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.wal.identity()
    }
}

fn lock(tops: &SegmentTops) -> MutexGuard<'_, VecDeque<(SegmentSeq, LogIndex)>> {
    tops.lock().unwrap_or_else(PoisonError::into_inner)
}

fn raise_top(tops: &mut VecDeque<(SegmentSeq, LogIndex)>, segment: SegmentSeq, index: LogIndex) {
    match tops.back_mut() {
        Some((last, top)) if *last == segment => *top = index.max(*top),
        _ => tops.push_back((segment, index)),
    }
}
