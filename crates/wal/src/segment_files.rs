//! Creates, recycles and removes segment files, so that appends need not wait for it.

mod next_segment;
mod worker;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ferrod_env::{Disk, DiskFile, OpenMode};

use crate::error::io_error;
use crate::format::{DATA_OFFSET, MARKER_BYTES};
use crate::segment::Prepared;
use crate::{Error, SegmentSeq, WalOptions};
pub(crate) use next_segment::NextSegment;
pub(crate) use worker::FileWorker;

const FILL_STEP_BYTES: u64 = 4 << 20;
const FREE_SUFFIX: &str = ".free";
const TMP_SUFFIX: &str = ".tmp";

/// Work on segment files. Tasks run in the order in which they are submitted.
pub(crate) enum FileTask {
    /// Prepare this segment before it is needed.
    Prepare(SegmentSeq),
    /// Mark a completed segment as having a successor, durably.
    MarkSucceeded {
        file: Arc<dyn DiskFile>,
        path: PathBuf,
        marker: [u8; MARKER_BYTES],
        offset: u64,
    },
    /// Recycle or remove these segments, lowest first.
    Dispose(Vec<SegmentSeq>),
}

/// The result of a task.
pub(crate) enum TaskResult {
    Prepared(Prepared),
    /// The disk is full. Unfinished files were removed.
    NoSpace,
    Done,
    Failed(Error),
}

/// Creates and removes segment files. Nothing else uses the `*.free` and `*.tmp` files.
pub(crate) struct SegmentFiles {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    options: WalOptions,
    /// Files that can be reused. They still contain the data of old segments.
    free: Vec<PathBuf>,
}

impl SegmentFiles {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: &Path, options: &WalOptions) -> Self {
        Self {
            disk,
            dir: dir.to_owned(),
            options: *options,
            free: Vec::new(),
        }
    }

    /// Removes files that were unfinished at a crash, and finds reusable ones.
    pub(crate) fn clean_up(&mut self) -> Result<(), Error> {
        let names = self
            .disk
            .list(&self.dir)
            .map_err(io_error("list", &self.dir))?;
        for name in names {
            let path = self.dir.join(&name);
            if name.ends_with(TMP_SUFFIX) {
                self.unlink(&path)?;
            } else if name.ends_with(FREE_SUFFIX) {
                self.keep_free(path)?;
            }
        }
        Ok(())
    }

    pub(crate) fn run(&mut self, task: FileTask) -> TaskResult {
        let done = match task {
            FileTask::Prepare(seq) => return self.prepare_or_clean_up(seq),
            FileTask::MarkSucceeded {
                file,
                path,
                marker,
                offset,
            } => self.mark_succeeded(&*file, &path, &marker, offset),
            FileTask::Dispose(seqs) => self.dispose(&seqs),
        };
        match done {
            Ok(()) => TaskResult::Done,
            Err(error) => TaskResult::Failed(error),
        }
    }

    /// Creates a segment file of full length under a temporary name.
    pub(crate) fn build(&mut self, seq: SegmentSeq) -> Result<Prepared, Error> {
        let path = self.tmp_path();
        let file = self.disk.open(&path, OpenMode::CreateNew);
        let file = file.map_err(io_error("create", &path))?;
        let len = self.options.segment_len(seq);
        self.fill(&*file, &path, len)?;
        Ok(Prepared {
            seq,
            path,
            file,
            len,
            reused: false,
        })
    }

    /// Fills a file with zeros in several steps, because one long flush would delay the syncs of
    /// batches.
    fn fill(&self, file: &dyn DiskFile, path: &Path, len: u64) -> Result<(), Error> {
        // Reserves the space first, because this is tried again and again while the disk is full,
        // and should then write nothing.
        file.reserve(len).map_err(io_error("reserve", path))?;
        let mut filled = 0;
        while filled < len {
            filled = (filled + FILL_STEP_BYTES).min(len);
            file.allocate(filled).map_err(io_error("allocate", path))?;
            self.sync_all(file, path)?;
        }
        Ok(())
    }

    /// Gives a file its final name, durably. Its content must be durable.
    fn publish(&mut self, from: &Path, seq: SegmentSeq) -> Result<PathBuf, Error> {
        let path = self.dir.join(seq.file_name());
        self.disk
            .rename(from, &path)
            .map_err(io_error("rename", from))?;
        self.sync_dir()?;
        Ok(path)
    }

    /// Removes a segment, or keeps its file for reuse if that is useful.
    fn dispose_one(&mut self, seq: SegmentSeq) -> Result<(), Error> {
        // One free file lets the log go on when the disk is full. Further ones only save time.
        let available = self.disk.available_bytes(&self.dir).unwrap_or(u64::MAX);
        let is_short = available / 4 < self.options.segment_bytes;
        let is_outgrown = self.options.segment_len(seq) < self.options.segment_bytes;
        if !self.free.is_empty() && (is_short || is_outgrown) {
            return self.remove(seq);
        }
        self.recycle(seq)
    }

    /// Keeps the file of a segment for reuse, up to the limit of the options.
    ///
    /// This is durable when it returns: a crash must not bring back a segment while a later one
    /// stays deleted.
    pub(crate) fn recycle(&mut self, seq: SegmentSeq) -> Result<(), Error> {
        let path = self.dir.join(seq.file_name());
        if self.free.len() >= self.options.recycled_max {
            self.unlink(&path)?;
        } else {
            let free = self.dir.join(format!("{:016x}{FREE_SUFFIX}", seq.0));
            self.disk
                .rename(&path, &free)
                .map_err(io_error("rename", &path))?;
            // A file with this name may exist if an earlier start had prepared this segment too.
            if !self.free.contains(&free) {
                self.free.push(free);
            }
        }
        self.sync_dir()
    }

    /// Removes a segment, durably.
    pub(crate) fn remove(&mut self, seq: SegmentSeq) -> Result<(), Error> {
        self.unlink(&self.dir.join(seq.file_name()))?;
        self.sync_dir()
    }

    fn dispose(&mut self, seqs: &[SegmentSeq]) -> Result<(), Error> {
        seqs.iter().try_for_each(|&seq| self.dispose_one(seq))
    }

    fn prepare_or_clean_up(&mut self, seq: SegmentSeq) -> TaskResult {
        match self.prepare(seq).map_err(|error| error.or_no_space(seq)) {
            Ok(prepared) => TaskResult::Prepared(prepared),
            Err(Error::NoSpace { .. }) => {
                // The file may not exist. If it cannot be removed now, `clean_up` removes it at the
                // next start.
                let _ = self.disk.unlink(&self.tmp_path());
                TaskResult::NoSpace
            }
            Err(error) => TaskResult::Failed(error),
        }
    }

    fn prepare(&mut self, seq: SegmentSeq) -> Result<Prepared, Error> {
        let mut prepared = match self.reuse(seq)? {
            Some(prepared) => prepared,
            None => self.build(seq)?,
        };
        prepared.path = self.publish(&prepared.path, seq)?;
        Ok(prepared)
    }

    /// Takes a free file with the right length and clears its header and markers, durably. Under
    /// the new name, they would look like those of a segment in the wrong place.
    fn reuse(&mut self, seq: SegmentSeq) -> Result<Option<Prepared>, Error> {
        let len = self.options.segment_len(seq);
        while let Some(path) = self.free.pop() {
            let file = self.disk.open(&path, OpenMode::ReadWrite);
            let file = file.map_err(io_error("open", &path))?;
            if file.len().map_err(io_error("measure", &path))? != len {
                self.unlink(&path)?;
                continue;
            }
            let cleared = file.write_all_at(&[0; DATA_OFFSET as usize], 0);
            cleared.map_err(io_error("write", &path))?;
            self.sync_all(&*file, &path)?;
            return Ok(Some(Prepared {
                seq,
                path,
                file,
                len,
                reused: true,
            }));
        }
        Ok(None)
    }

    fn mark_succeeded(
        &self,
        file: &dyn DiskFile,
        path: &Path,
        marker: &[u8],
        offset: u64,
    ) -> Result<(), Error> {
        file.write_all_at(marker, offset)
            .map_err(io_error("write", path))?;
        if self.options.no_fsync {
            return Ok(());
        }
        file.sync_data().map_err(io_error("sync", path))
    }

    fn keep_free(&mut self, path: PathBuf) -> Result<(), Error> {
        if self.free.len() >= self.options.recycled_max {
            return self.unlink(&path);
        }
        self.free.push(path);
        Ok(())
    }

    fn unlink(&self, path: &Path) -> Result<(), Error> {
        self.disk.unlink(path).map_err(io_error("remove", path))
    }

    fn sync_all(&self, file: &dyn DiskFile, path: &Path) -> Result<(), Error> {
        if self.options.no_fsync {
            return Ok(());
        }
        file.sync_all().map_err(io_error("sync", path))
    }

    fn sync_dir(&self) -> Result<(), Error> {
        if self.options.no_fsync {
            return Ok(());
        }
        self.disk
            .sync_dir(&self.dir)
            .map_err(io_error("sync", &self.dir))
    }

    fn tmp_path(&self) -> PathBuf {
        self.dir.join(format!("next{TMP_SUFFIX}"))
    }
}
