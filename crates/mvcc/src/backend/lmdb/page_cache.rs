//! Reads from a map whose pages may not be in memory.
//!
//! The kernel's own read-ahead would fetch half a megabyte for each row. Without it, each page is a
//! wait of its own. So while reads are *cold*, the pages of a row are requested together, and scans
//! request those of the next rows. Whether they are cold is found by asking the kernel, after every
//! few rows, whether this thread has read from the disk.
//!
//! Cold reads cost a change of thread each, so they last in proportion to what was read: a single
//! page that was missing is soon forgotten.

#[cfg_attr(not(target_os = "linux"), path = "page_cache/plain.rs")]
#[cfg_attr(target_os = "linux", path = "page_cache/linux.rs")]
mod system;

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

/// Rows between two questions to the kernel. A thread that must not wait reads at most so many cold
/// ones.
const SAMPLE_ROWS: u32 = 16;
/// Reads stay cold for this many rows for each block of 512 bytes from the disk. No block has more
/// rows, so a scan stays cold while it passes the pages that it has requested.
const COLD_ROWS_PER_BLOCK: u64 = 16;
/// Blocks of a page. Some file systems count only the wait for it.
const BLOCKS_MIN: u64 = 8;
/// Reads are warm at the latest after this many rows in a row that were in memory.
const COLD_ROWS_MAX: u64 = 4096;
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
    cold_rows: AtomicU64,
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
        self.note_sample(before.map_or(0, |before| reads.saturating_sub(before)));
    }

    /// Notes how many blocks a thread has read from the disk for its last [`SAMPLE_ROWS`] rows.
    fn note_sample(&self, blocks: u64) {
        let next = |rows: u64| match blocks {
            0 => (rows > 0).then(|| rows.saturating_sub(SAMPLE_ROWS.into())),
            _ => Some(COLD_ROWS_MAX.min(rows + blocks.max(BLOCKS_MIN) * COLD_ROWS_PER_BLOCK)),
        };
        let _stays_warm = self
            .cold_rows
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
    }
}

fn pages(bytes: &[u8]) -> Range<usize> {
    let (Range { start, end }, page) = (bytes.as_ptr_range(), system::page_bytes());
    start.addr() / page * page..end.addr().next_multiple_of(page)
}

/// Returns the pages of these parts of the map, with adjacent ones in one range.
fn page_runs<'m>(parts: impl IntoIterator<Item = &'m [u8]>) -> impl Iterator<Item = Range<usize>> {
    let mut parts = parts.into_iter().map(pages).peekable();
    std::iter::from_fn(move || {
        let mut run = parts.next()?;
        while let Some(next) = parts.next_if(|next| next.start == run.end) {
            run.end = next.end;
        }
        Some(run)
    })
}

/// Requests the pages of these parts of the map, without waiting for them.
pub(super) fn request<'m>(parts: impl IntoIterator<Item = &'m [u8]>) {
    page_runs(parts).for_each(system::request);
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
    pub(super) fn any_row<'m>(&mut self, parts: impl IntoIterator<Item = &'m [u8]>) {
        page_runs(parts).for_each(|run| self.request(run));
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The rows that must be found in memory after samples with so many blocks from the disk.
    fn cold_rows_after(samples: &[u64]) -> u32 {
        let temperature = Temperature::default();
        for &blocks in samples {
            temperature.note_sample(blocks);
        }
        let mut rows = 0;
        while temperature.is_cold() {
            temperature.note_sample(0);
            rows += SAMPLE_ROWS;
        }
        rows
    }

    #[test]
    fn reads_stay_cold_in_proportion_to_what_the_disk_has_read() {
        assert_eq!(cold_rows_after(&[0]), 0);
        assert_eq!(cold_rows_after(&[1]), 128);
        assert_eq!(cold_rows_after(&[8]), 128);
        assert_eq!(cold_rows_after(&[8, 0, 24]), 496);
        assert_eq!(cold_rows_after(&[0, 0, 0, 8].repeat(100)), 4096);
        assert_eq!(cold_rows_after(&[WINDOW_BYTES_MAX as u64 / 512]), 4096);
    }
}
