//! Prepares a log for writing, after it was read.

use std::path::Path;

use ferrod_env::{Disk, DiskFile, OpenMode};

use crate::Error;
use crate::error::io_error;
use crate::recover::Scan;
use crate::segment::Segment;
use crate::segment_files::SegmentFiles;

/// How many zeros are written at once.
const ZEROS_BYTES: usize = 1 << 20;

/// Removes torn data, makes the records durable and proves that they are, and returns the segment
/// in which to continue. If this is interrupted at any step, the log still has the same content.
pub(crate) fn repair(
    disk: &dyn Disk,
    dir: &Path,
    scan: &Scan,
    files: &mut SegmentFiles,
    no_fsync: bool,
) -> Result<Segment, Error> {
    files.clean_up()?;
    // In descending order, so that there is never a gap.
    for unused in scan.unused.iter().rev() {
        if unused.begun {
            files.remove(unused.seq)?;
        } else {
            // The file is kept for reuse, because a full disk may have no other space.
            files.recycle(unused.seq)?;
        }
    }
    let end = &scan.end;
    let path = dir.join(end.header.seq.file_name());
    let file = disk
        .open(&path, OpenMode::ReadWrite)
        .map_err(io_error("open", &path))?;
    let mut segment = Segment {
        seq: end.header.seq,
        path,
        file,
        len: end.header.file_len,
        offset: end.offset,
        salt: end.header.prev,
        slot: end.marker.map_or(0, |(_, slot)| slot ^ 1),
    };
    restore_length(&segment, end.file_len, no_fsync)?;
    // Otherwise a later batch could end exactly where an old batch begins that is cut off now, and
    // that one would then look valid.
    zero(&*segment.file, end.offset, end.data_end).map_err(io_error("clear", &segment.path))?;
    // The records may have been read from the page cache, after a process wrote them and died
    // before its sync.
    sync(&segment, no_fsync)?;
    prove(&mut segment, scan, no_fsync)?;
    Ok(segment)
}

fn restore_length(segment: &Segment, len: u64, no_fsync: bool) -> Result<(), Error> {
    if len >= segment.len {
        return Ok(());
    }
    let allocated = segment.file.allocate(segment.len);
    allocated.map_err(io_error("allocate", &segment.path))?;
    if no_fsync {
        return Ok(());
    }
    segment
        .file
        .sync_all()
        .map_err(io_error("sync", &segment.path))
}

/// Writes the marker of the last batch, if it does not exist.
fn prove(segment: &mut Segment, scan: &Scan, no_fsync: bool) -> Result<(), Error> {
    let end = &scan.end;
    let marker = segment.marker(end.batch, end.chain, false);
    if end.marker.is_some_and(|(found, _)| found == marker) {
        return Ok(());
    }
    segment.mark(&marker.encode(scan.identity, segment.seq))?;
    sync(segment, no_fsync)
}

fn sync(segment: &Segment, no_fsync: bool) -> Result<(), Error> {
    if no_fsync { Ok(()) } else { segment.sync() }
}

fn zero(file: &dyn DiskFile, low: u64, high: u64) -> std::io::Result<()> {
    let zeros = vec![0; ZEROS_BYTES.min(high.saturating_sub(low) as usize)];
    let mut at = low;
    while at < high {
        let count = zeros.len().min((high - at) as usize);
        file.write_all_at(&zeros[..count], at)?;
        at += count as u64;
    }
    Ok(())
}
