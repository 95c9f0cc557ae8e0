//! Creates a log, or opens an existing one.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use ferrod_env::Disk;

use super::{Tail, Wal};
use crate::format::SegmentHeader;
use crate::recover::{Scan, segments};
use crate::segment::Segment;
use crate::segment_files::{FileWorker, NextSegment, SegmentFiles};
use crate::{Batch, Error, Identity, Record, SegmentSeq, WalOptions, WalRecovery, create, repair};

impl Wal {
    /// Creates a log whose first segment begins with the records that `preamble` adds. They are
    /// durable when this returns.
    ///
    /// After a crash or an error there is either a complete log or none.
    ///
    /// # Errors
    /// [`Error::Exists`] if there is one; [`Error::NoSpace`]; [`Error::Io`].
    pub fn create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        preamble: impl FnOnce(&mut Batch),
    ) -> Result<Self, Error> {
        create::create_dir(&*disk, dir, options.no_fsync)?;
        if !segments(&*disk, dir)?.is_empty() {
            return Err(Error::Exists { dir: dir.into() });
        }
        let mut files = SegmentFiles::new(disk.clone(), dir, &options);
        files.clean_up()?;
        let built = files.build(SegmentSeq::FIRST);
        let first = built.map_err(|error| error.or_no_space(SegmentSeq::FIRST))?;
        let header = SegmentHeader {
            reused: false,
            identity,
            seq: SegmentSeq::FIRST,
            first_batch: 1,
            file_len: options.segment_len(SegmentSeq::FIRST),
            prev: SegmentHeader::origin(identity),
        };
        let current = Segment::start(first, &header)?;
        let tail = Tail {
            batch: 0,
            chain: header.prev,
            synced: 0,
            marker_pending: false,
            unmarked: 0,
        };
        let mut wal = Self::assemble(dir, options, identity, current, tail, files);
        preamble(&mut wal.preamble);
        wal.write_preamble()?;
        wal.prove()?;
        wal.current.path = create::publish(&*disk, dir, &wal.current.path, options.no_fsync)?;
        Ok(wal)
    }

    /// Opens a log, cuts off a torn tail, and returns the content. When this returns, all of it is
    /// durable, and later damage to it will be detected.
    ///
    /// Nothing is written unless the whole log is valid. If this is interrupted by a crash, the
    /// next call returns the same content.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no log, so create one. [`Error::Foreign`] if it does not
    /// belong to `identity`; `None` accepts any owner. [`Error::Corrupt`], [`Error::Missing`],
    /// [`Error::Misplaced`], [`Error::BrokenChain`] and [`Error::Version`] if the log is damaged or
    /// of another version; [`Error::Io`].
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Option<Identity>,
    ) -> Result<(Self, WalRecovery), Error> {
        let scan = Scan::of_dir(&*disk, dir, identity)?;
        Self::open_scanned(disk, dir, options, scan)
    }

    /// As [`Wal::open`], and first passes the records to `check`. If that refuses them, nothing is
    /// written either.
    ///
    /// # Errors
    /// Those of [`Wal::open`] and of `check`.
    pub fn open_checked<E: From<Error>>(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Option<Identity>,
        check: impl FnOnce(&[Record]) -> Result<(), E>,
    ) -> Result<(Self, WalRecovery), E> {
        let scan = Scan::of_dir(&*disk, dir, identity)?;
        check(&scan.records)?;
        Ok(Self::open_scanned(disk, dir, options, scan)?)
    }

    fn open_scanned(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        scan: Scan,
    ) -> Result<(Self, WalRecovery), Error> {
        let mut files = SegmentFiles::new(disk.clone(), dir, &options);
        let current = repair::repair(&*disk, dir, &scan, &mut files, options.no_fsync)?;
        let tail = Tail {
            batch: scan.end.batch,
            chain: scan.end.chain,
            synced: scan.end.batch,
            marker_pending: false,
            unmarked: 0,
        };
        let mut wal = Self::assemble(dir, options, scan.identity, current, tail, files);
        wal.segments = scan.used.into();
        let recovery = WalRecovery {
            identity: scan.identity,
            records: scan.records,
            torn: scan.torn,
        };
        Ok((wal, recovery))
    }

    fn assemble(
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        current: Segment,
        tail: Tail,
        files: SegmentFiles,
    ) -> Self {
        Self {
            dir: dir.to_owned(),
            identity,
            no_fsync: options.no_fsync,
            segments: VecDeque::from([current.seq]),
            current,
            tail,
            next: NextSegment::new(FileWorker::inline(files), options.no_fsync),
            left: None,
            preamble: Batch::new(),
            poisoned: false,
        }
    }

    /// Makes everything durable, including the marker.
    fn prove(&mut self) -> Result<(), Error> {
        self.sync_current()?;
        self.tail.synced = self.tail.batch;
        self.mark()?;
        self.sync_current()
    }
}
