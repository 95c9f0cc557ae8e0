//! The page cache of Linux. Ranges are addresses of whole pages. All calls are only advice, so their
//! errors do not matter.

#![expect(unsafe_code, reason = "system calls on the pages of LMDB's map")]

use std::ops::Range;
use std::ptr::without_provenance_mut;
use std::sync::LazyLock;

/// Linux 5.4 has introduced it, and not each C library names it.
const MADV_COLD: libc::c_int = 20;

pub(super) fn page_bytes() -> usize {
    // SAFETY: takes and returns a number.
    static BYTES: LazyLock<libc::c_long> =
        LazyLock::new(|| unsafe { libc::sysconf(libc::_SC_PAGESIZE) });
    usize::try_from(*BYTES).unwrap_or(4096)
}

/// Returns the blocks of 512 bytes that this thread has read from a disk, plus its waits for a page.
pub(super) fn disk_reads() -> u64 {
    // SAFETY: the structure consists of numbers, and the call only fills it.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_THREAD, &raw mut usage);
        usage
    };
    (usage.ru_majflt + usage.ru_inblock).try_into().unwrap_or(0)
}

/// Returns the parts of the range that are not in memory.
pub(super) fn missing(pages: Range<usize>) -> Vec<Range<usize>> {
    let page = page_bytes();
    let mut states = vec![1_u8; pages.len().div_ceil(page)];
    // SAFETY: the call writes one byte for each page, and touches none of the pages.
    unsafe {
        libc::mincore(
            without_provenance_mut(pages.start),
            pages.len(),
            states.as_mut_ptr(),
        )
    };
    let mut end = pages.start;
    let runs = states.chunk_by(|one, next| one & 1 == next & 1);
    let missing = runs.filter_map(|run| {
        let start = end;
        end += run.len() * page;
        (run[0] & 1 == 0).then_some(start..end)
    });
    missing.collect()
}

/// Begins to read the pages.
pub(super) fn request(pages: Range<usize>) {
    // SAFETY: this advice changes no content, at any address.
    unsafe {
        libc::madvise(
            without_provenance_mut(pages.start),
            pages.len(),
            libc::MADV_WILLNEED,
        )
    };
}

/// Makes the pages the first to be dropped when memory is needed.
pub(super) fn demote(pages: Range<usize>) {
    // SAFETY: this advice changes no content, at any address.
    unsafe { libc::madvise(without_provenance_mut(pages.start), pages.len(), MADV_COLD) };
}
