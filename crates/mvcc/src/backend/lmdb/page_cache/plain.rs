//! Systems that tell nothing about their page cache. All reads count as warm there.

use std::ops::Range;

pub(super) fn page_bytes() -> usize {
    4096
}

pub(super) fn disk_reads() -> u64 {
    0
}

pub(super) fn missing(_pages: Range<usize>) -> Vec<Range<usize>> {
    Vec::new()
}

pub(super) fn request(_pages: Range<usize>) {}

pub(super) fn demote(_pages: Range<usize>) {}
