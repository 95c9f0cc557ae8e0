//! Finds segments that a copy has left in front of the log.

use std::path::{Path, PathBuf};

use ferrod_env::Disk;

use crate::SegmentSeq;
use crate::inspect::identify;
use crate::recover::{SegmentReader, segments};

/// The files of earlier states of the log, each whole, that do not lead to the present one. A copy in several
/// passes leaves them. Only the caller can tell whether the rest has all that is needed.
#[doc(hidden)]
pub fn stale_segments(disk: &dyn Disk, dir: &Path) -> Vec<PathBuf> {
    let seqs = segments(disk, dir).unwrap_or_default();
    let owner = identify(disk, dir).ok().flatten();
    let read = |seqs: &[SegmentSeq]| SegmentReader::new(disk, dir, owner).read_only(seqs);
    let begin_of_log = |end: usize| (0..end).find(|first| read(&seqs[*first..end]).is_ok());
    let begins = Vec::from_iter(std::iter::successors(begin_of_log(seqs.len()), |end| {
        begin_of_log(*end)
    }));
    let count = if begins.last() == Some(&0) {
        begins[0]
    } else {
        0
    };
    seqs[..count]
        .iter()
        .map(|seq| dir.join(seq.file_name()))
        .collect()
}
