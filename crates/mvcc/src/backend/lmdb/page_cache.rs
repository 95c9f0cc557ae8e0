//! Reads from a map whose pages may not be in memory.
//!
//! The kernel's own read-ahead would fetch half a megabyte for each row. Without it, each page is a
//! wait of its own. So while reads are *cold*, the pages of a row are requested together, and scans
//! request those of the next rows. Whether they are cold is found by asking the kernel, after every
//! few rows, whether this thread has read from the disk.

#[cfg_attr(not(target_os = "linux"), path = "page_cache/plain.rs")]
#[cfg_attr(target_os = "linux", path = "page_cache/linux.rs")]
mod system;

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

/// Rows between two questions to the kernel. A thread that must not wait reads at most so many cold
/// ones.
const SAMPLE_ROWS: u32 = 16;
/// Reads are warm again after this many rows in a row that were in memory.
const WARM_AFTER_ROWS: u32 = 4096;
/// Requests of a scan grow to this size while it reads neighbouring pages.
const WINDOW_BYTES_MAX: usize = 512 << 10;
/// Pages count as neighbours across a gap of this size.
const GAP_BYTES_MAX: usize = 32 << 10;
/// A scan has finished with pages when it has requested this many bytes after them.
const BEHIND_BYTES: usize = 16 << 20;
/// Fewer pages push out little, and demoting them would interrupt the other processors.
const DEMOTED_BYTES_MIN: usize = 256 << 10;

thread_local! {
    /// Rows since the last question, and its answer.
    static SAMPLE: Cell<(u32, Option<u64>)> = const { Cell::new((0, None)) };
}

/// Whether the reads of a store wait for the disk.
#[derive(Debug, Default)]
pub(super) struct Temperature {
    /// Rows that must still be found in memory.
    cold_rows: AtomicU32,
}

impl Temperature {
    pub(super) fn is_cold(&self) -> bool {
        self.cold_rows.load(Ordering::Relaxed) > 0
    }

    /// Counts a row that this thread is about to read.
    pub(super) fn count_row(&self) {
        let (rows, before) = SAMPLE.get();
        if rows > 0 {
            return SAMPLE.set((rows - 1, before));
        }
        let reads = system::disk_reads();
        SAMPLE.set((SAMPLE_ROWS - 1, Some(reads)));
        if before.is_some_and(|before| reads > before) {
            self.cold_rows.store(WARM_AFTER_ROWS, Ordering::Relaxed);
        } else if self.is_cold() {
            let fewer = |rows: u32| rows.checked_sub(SAMPLE_ROWS);
            let _is_warm = self
                .cold_rows
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, fewer);
        }
    }
}

fn pages(bytes: &[u8]) -> Range<usize> {
    let (Range { start, end }, page) = (bytes.as_ptr_range(), system::page_bytes());
    start.addr() / page * page..end.addr().next_multiple_of(page)
}

/// Requests the pages of these bytes of the map, without waiting for them.
pub(super) fn request(bytes: &[u8]) {
    system::request(pages(bytes));
}

/// Requests pages that are read only once, and lets the kernel drop them first afterwards. Pages
/// that were in memory before keep their place.
#[derive(Debug, Default)]
pub(super) struct ReadAhead {
    /// The last requests for leaves, and for values on pages of their own.
    windows: [Range<usize>; 2],
    requested: VecDeque<Range<usize>>,
    requested_bytes: usize,
}

impl ReadAhead {
    /// For the next row of a scan. Its key is in a leaf.
    pub(super) fn next_row(&mut self, key: &[u8], value: &[u8]) {
        let (leaf, value) = (pages(key), pages(value));
        let is_apart = value != leaf;
        self.follow(0, leaf);
        if is_apart {
            self.follow(1, value);
        }
    }

    /// For a row at any place.
    pub(super) fn any_row(&mut self, value: &[u8]) {
        self.request(pages(value));
    }

    fn follow(&mut self, stream: usize, wanted: Range<usize>) {
        let window = self.windows[stream].clone();
        if window.start <= wanted.start && wanted.end <= window.end {
            return;
        }
        let is_next = (window.start..window.end + GAP_BYTES_MAX).contains(&wanted.start);
        let len = usize::from(is_next) * WINDOW_BYTES_MAX.min(2 * window.len());
        let next = wanted.start..wanted.end.max(wanted.start + len);
        self.windows[stream] = next.clone();
        self.request(next);
    }

    fn request(&mut self, pages: Range<usize>) {
        for missing in system::missing(pages) {
            system::request(missing.clone());
            self.requested_bytes += missing.len();
            self.requested.push_back(missing);
        }
        while self.requested_bytes > BEHIND_BYTES
            && let Some(behind) = self.requested.pop_front()
        {
            self.requested_bytes -= behind.len();
            system::demote(behind);
        }
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        if self.requested_bytes >= DEMOTED_BYTES_MIN {
            self.requested.drain(..).for_each(system::demote);
        }
    }
}
