//! The log: appends and syncs. `open` creates and opens logs, and `roll` continues in the next
//! segment.

mod open;
mod roll;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use crate::error::io_error;
use crate::format::Chain;
use crate::format::{BATCH_HEADER_BYTES, BatchHeader};
use crate::segment::Segment;
use crate::segment_files::{FileTask, NextSegment};
use crate::{Batch, Error, Identity, SegmentSeq};

/// Maximum length of a batch. It must fit into the length field with some room to spare.
const BATCH_BYTES_MAX: u64 = 1 << 30;

/// Whether the disk has space for the next segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Space {
    /// There is enough space, as far as is known.
    Enough,
    /// The disk is full. Appends still work until the current segment is full, and then return
    /// [`Error::NoSpace`]. Refuse new writes now.
    Full,
}

/// An open log. It has one owner, which may be a thread of its own.
///
/// After any error except for [`Error::NoSpace`] and [`Error::TooLarge`], the log is poisoned. It
/// is then unknown what is on disk, until the log is opened again.
pub struct Wal {
    dir: PathBuf,
    identity: Identity,
    no_fsync: bool,
    /// Numbers of all segments in ascending order. The last one is the current segment.
    segments: VecDeque<SegmentSeq>,
    current: Segment,
    tail: Tail,
    next: NextSegment,
    /// The last marker of the previous segment, which must be written after the first sync of the
    /// current one.
    left: Option<FileTask>,
    /// The records with which a new segment begins. Kept to reuse its memory.
    preamble: Batch,
    poisoned: bool,
}

/// A marker adds a page to the next sync, which then takes 20 µs more than the 130 µs for one small
/// batch. While there are more batches, the header of each proves that the one before was synced,
/// so only the last batch needs a marker.
const SYNCS_PER_MARKER: u32 = 32;

/// The end of the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tail {
    /// Sequence number of the last written batch.
    pub(crate) batch: u64,
    /// Its chain value.
    pub(crate) chain: Chain,
    /// Sequence number of the last batch whose sync has returned. Invariant: `synced <= batch`.
    pub(crate) synced: u64,
    /// Whether a marker was written and not yet synced.
    pub(crate) marker_pending: bool,
    /// Number of syncs since the last marker was written.
    pub(crate) unmarked: u32,
}

impl Wal {
    /// Creates and deletes segment files on another thread from now on, so that [`Wal::append`] and
    /// [`Wal::purge`] do not wait for it. Otherwise the caller's thread does this; the next segment
    /// is created in [`Wal::sync`].
    ///
    /// # Errors
    /// [`Error::Io`] if the thread cannot be started.
    pub fn with_helper_thread(mut self) -> Result<Self, Error> {
        let started = self.next.into_thread();
        self.next = started.map_err(io_error("start a thread for", &self.dir))?;
        Ok(self)
    }

    /// Writes a batch and then empties it. It becomes durable with the next sync. Returns the
    /// segment that contains it.
    ///
    /// If the batch needs a new segment, `preamble` is called to add the records with which that
    /// segment must begin, before those of the batch. An empty batch writes nothing.
    ///
    /// # Errors
    /// After [`Error::NoSpace`] and [`Error::TooLarge`] the log and the batch are unchanged.
    /// [`Error::Io`] poisons the log, which then returns [`Error::Poisoned`].
    pub fn append(
        &mut self,
        batch: &mut Batch,
        preamble: impl FnOnce(&mut Batch),
    ) -> Result<SegmentSeq, Error> {
        self.check()?;
        if batch.is_empty() {
            return Ok(self.current.seq);
        }
        check_len(batch)?;
        if !self.current.fits(batch.bytes() as u64) {
            self.roll(batch.bytes() as u64, preamble)?;
        }
        self.write(batch)?;
        batch.clear();
        Ok(self.current.seq)
    }

    /// Makes all appended batches durable. They must not be acknowledged before this returns.
    ///
    /// If the log is read later, the header of the next batch proves that these batches were
    /// durable. So does a marker, which is written every few syncs and by [`Wal::sync_idle`].
    ///
    /// # Errors
    /// [`Error::Io`] poisons the log, because unsynced records may be lost and a second sync would
    /// not report that. All later calls return [`Error::Poisoned`].
    pub fn sync(&mut self) -> Result<(), Error> {
        self.check()?;
        if self.tail.synced == self.tail.batch {
            return Ok(());
        }
        self.sync_current()?;
        self.tail.synced = self.tail.batch;
        self.tail.unmarked += 1;
        if self.tail.unmarked >= SYNCS_PER_MARKER {
            self.mark()?;
        }
        // Now the previous segment can be marked as having a successor, so that a loss of the
        // current segment would be noticed.
        if let Some(left) = self.left.take() {
            self.next.submit(left);
        }
        self.next.prepare(self.current.seq.next());
        Ok(())
    }

    /// Makes a marker for the last sync durable, so that damage to the last batch can be told from
    /// a torn tail. Call this when there was no append for a while. Otherwise the sync of the next
    /// batch proves the same. Returns whether there was anything to do.
    ///
    /// Records appended since the last [`Wal::sync`] become durable too.
    ///
    /// # Errors
    /// Like [`Wal::sync`].
    pub fn sync_idle(&mut self) -> Result<bool, Error> {
        self.check()?;
        if self.tail.unmarked > 0 {
            // A marker contains the end of the log, so the batches since the last sync must be
            // synced first.
            self.sync()?;
            self.mark()?;
        }
        let pending = self.tail.marker_pending;
        if pending {
            self.sync_current()?;
        }
        Ok(pending)
    }

    /// Deletes or recycles all segments below `low`, but never the current one. Also keeps the
    /// previous one while the current one has no durable batch.
    ///
    /// # Errors
    /// [`Error::Io`] poisons the log. With a helper thread, a later call may return it.
    /// [`Error::Poisoned`].
    pub fn purge(&mut self, low: SegmentSeq) -> Result<(), Error> {
        self.check()?;
        fail::fail_point!("walBeforePurge");
        let below = self.segments.iter().take_while(|&&seq| seq < low).count();
        let kept = if self.left.is_some() { 2 } else { 1 };
        let count = below.min(self.segments.len().saturating_sub(kept));
        let purged: Vec<_> = self.segments.drain(..count).collect();
        assert_eq!(
            self.segments.back(),
            Some(&self.current.seq),
            "the current segment stays"
        );
        if !purged.is_empty() {
            self.next.submit(FileTask::Dispose(purged));
        }
        self.check()
    }

    /// Returns whether the disk has space for the next segment. This is fast.
    pub fn space(&mut self) -> Space {
        // If there is an error, the next call that can return one does.
        self.next.poll();
        if self.next.is_full() {
            Space::Full
        } else {
            Space::Enough
        }
    }

    /// After [`Space::Full`], tries again to prepare the next segment.
    pub fn retry_space(&mut self) {
        if self.next.is_full() {
            self.next.retry(self.current.seq.next());
        }
    }

    /// Returns the owner of the log.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Returns the directory of the log.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the segment to which batches are written.
    pub fn current_segment(&self) -> SegmentSeq {
        self.current.seq
    }

    /// Returns an error if the log is poisoned, or if the helper thread had an error.
    fn check(&mut self) -> Result<(), Error> {
        if self.poisoned {
            return Err(Error::Poisoned);
        }
        self.next.poll();
        match self.next.take_error() {
            Some(error) => self.poison(Err(error)),
            None => Ok(()),
        }
    }

    fn poison<T>(&mut self, result: Result<T, Error>) -> Result<T, Error> {
        self.poisoned |= result.is_err();
        result
    }

    fn write(&mut self, batch: &mut Batch) -> Result<(), Error> {
        assert!(
            self.tail.synced <= self.tail.batch,
            "only what was written is synced"
        );
        let records = u32::try_from(batch.records()).expect("a batch counts in u32");
        let bytes = batch.as_mut_bytes();
        let body_len = bytes.len() - BATCH_HEADER_BYTES;
        let header = BatchHeader {
            body_len: u32::try_from(body_len).expect("the length was checked"),
            batch: self.tail.batch + 1,
            segment: self.current.seq,
            synced: self.tail.synced,
            records,
            prev: self.tail.chain,
            chain: self.tail.chain,
        };
        let chain = header.seal(self.current.salt, bytes);
        fail::fail_point!("walBeforeWrite");
        let written = self.current.write(bytes);
        self.poison(written)?;
        self.tail.batch += 1;
        self.tail.chain = chain;
        fail::fail_point!("walAfterWrite");
        Ok(())
    }

    fn sync_current(&mut self) -> Result<(), Error> {
        if !self.no_fsync {
            fail::fail_point!("walBeforeSync");
            let synced = self.current.sync();
            self.poison(synced)?;
            fail::fail_point!("walAfterSync");
        }
        self.tail.marker_pending = false;
        Ok(())
    }

    /// Writes a marker for the last sync.
    fn mark(&mut self) -> Result<(), Error> {
        fail::fail_point!("walBeforeMark");
        let marker = self
            .current
            .marker(self.tail.synced, self.tail.chain, false);
        let marked = self
            .current
            .mark(&marker.encode(self.identity, self.current.seq));
        self.poison(marked)?;
        self.tail.marker_pending = true;
        self.tail.unmarked = 0;
        Ok(())
    }
}

fn check_len(batch: &Batch) -> Result<(), Error> {
    let bytes = batch.bytes() as u64;
    if bytes > BATCH_BYTES_MAX {
        return Err(Error::TooLarge {
            bytes,
            bytes_max: BATCH_BYTES_MAX,
        });
    }
    Ok(())
}
