//! Drops a large file from the page cache while it is being read for the last time.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use super::blocks;

/// Length of the regions that are dropped as a whole. The page cache has pieces of up to this
/// length, and keeps a piece unless all of it is dropped.
const REGION_BYTES: u64 = 2 << 20;

/// Drops each region of a file from the system's page cache when all readers have read it.
///
/// A copy of the file then gets the memory that the original had. So it needs half as much, and is
/// still in memory at the end. In a virtual machine this is also faster, because the host provides
/// unused memory only page by page.
///
/// Each reader reports each byte once, in any order. A region with a byte that a reader skips stays
/// in the cache. A wrong report can only cost a read from the disk. Does nothing on systems other
/// than Linux.
#[derive(Debug)]
pub struct DropBehind {
    file: File,
    /// For each whole region, the bytes that are still to be read, summed over all readers.
    unread: Box<[AtomicU32]>,
}

impl DropBehind {
    /// Prepares to drop a file that has this number of readers.
    ///
    /// # Errors
    /// If the file cannot be opened.
    pub fn new(path: &Path, readers: u8) -> io::Result<DropBehind> {
        let file = File::open(path)?;
        let regions = file.metadata()?.len() / REGION_BYTES;
        let unread = |_| AtomicU32::new(u32::from(readers) * REGION_BYTES as u32);
        let unread = (0..regions).map(unread).collect();
        Ok(DropBehind { file, unread })
    }

    /// Reports that a reader has read `len` bytes at `offset`.
    pub fn on_read(&self, offset: u64, len: u64) {
        self.count(offset, len, |region| {
            // If the system refuses, the region only stays in the cache.
            let _kept = blocks::drop_cached_range(&self.file, region * REGION_BYTES, REGION_BYTES);
        });
    }

    /// Counts a read, and calls `complete` with the number of each region that it completes.
    fn count(&self, offset: u64, len: u64, mut complete: impl FnMut(u64)) {
        let counted_bytes = self.unread.len() as u64 * REGION_BYTES;
        let (mut low, high) = (offset, offset.saturating_add(len).min(counted_bytes));
        while low < high {
            let region = low / REGION_BYTES;
            let bytes = (high.min((region + 1) * REGION_BYTES) - low) as u32;
            let subtract = |unread: u32| (unread > 0).then(|| unread.saturating_sub(bytes));
            let unread = &self.unread[region as usize];
            let before = unread.fetch_update(Ordering::Relaxed, Ordering::Relaxed, subtract);
            if before.is_ok_and(|before| before <= bytes) {
                complete(region);
            }
            low += u64::from(bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HALF: u64 = REGION_BYTES / 2;

    /// Reports reads of a file with three regions and a half, and returns the regions that each
    /// read completes.
    fn completed(readers: u8, reads: &[(u64, u64)]) -> Vec<Vec<u64>> {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(7 * HALF).unwrap();
        let behind = DropBehind::new(file.path(), readers).unwrap();
        let read = |&(offset, len)| {
            let mut regions = Vec::new();
            behind.count(offset, len, |region| regions.push(region));
            regions
        };
        reads.iter().map(read).collect()
    }

    #[test]
    fn a_region_stays_until_the_last_reader_has_read_all_of_it() {
        let first_reader = (0, 7 * HALF);
        let reads = [
            first_reader,
            (3 * HALF, 3 * HALF),
            (1, 3 * HALF - 1),
            (0, 1),
        ];
        assert_eq!(completed(2, &reads), [vec![], vec![2], vec![1], vec![0]]);
    }

    #[test]
    fn repeated_reads_and_reads_beyond_the_end_drop_nothing_more() {
        let reads = [(0, 3 * HALF), (0, 2 * HALF), (6 * HALF, u64::MAX)];
        assert_eq!(completed(1, &reads), [vec![0], vec![], vec![]]);
    }
}
