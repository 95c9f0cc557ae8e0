//! Reads what is left of a damaged log.

use std::path::Path;

use ferrod_env::Disk;
use memchr::memmem;

use crate::format::{BATCH_MAGIC, BatchHeader, Chain, DATA_OFFSET, HeaderFault, SegmentHeader};
use crate::recover::{Image, push_records, segments};
use crate::{Error, Identity, Record, identify};

/// Returns the records of all whole batches in order, also of those behind damage. So any record may
/// be missing. Only reads.
///
/// # Errors
/// [`Error::Io`], except for a segment that the disk cannot read.
pub fn intact_records(disk: &dyn Disk, dir: &Path) -> Result<Vec<Record>, Error> {
    let (owner, mut records) = (identify(disk, dir)?, Vec::new());
    for seq in segments(disk, dir)? {
        let image = match Image::read(disk, dir, seq) {
            Err(Error::Io { source, .. }) if ferrod_env::files::is_unreadable(&source) => continue,
            image => image?,
        };
        if let Some(salt) = salt(&image, owner) {
            push_intact(&image, salt, &mut records);
        }
    }
    Ok(records)
}

/// The value with which the headers of a segment's batches are checked; `None` for a foreign segment.
fn salt(image: &Image, owner: Option<Identity>) -> Option<Chain> {
    match SegmentHeader::decode(&image.bytes) {
        Ok(header) => (Some(header.identity) == owner).then_some(header.prev),
        // The first batch repeats it.
        Err(HeaderFault::Invalid) => {
            BatchHeader::unchecked_prev(image.bytes.get(DATA_OFFSET as usize..)?)
        }
        Err(HeaderFault::Version(_)) => None,
    }
}

fn push_intact(image: &Image, salt: Chain, records: &mut Vec<Record>) {
    let (mut low, mut last_batch) = (0, 0);
    for at in memmem::find_iter(&image.bytes, BATCH_MAGIC) {
        let rest = &image.bytes[at..];
        // A payload may contain anything, even a copy of earlier batches.
        let is_next = |header: &BatchHeader| {
            at as u64 >= low && header.segment == image.seq && header.batch > last_batch
        };
        let Some(header) = BatchHeader::decode(salt, rest).filter(is_next) else {
            continue;
        };
        (low, last_batch) = (at as u64 + header.batch_len(), header.batch);
        let whole = rest.get(..header.batch_len() as usize);
        if whole.is_some_and(|whole| header.matches(whole)) {
            push_records(
                records,
                image.seq,
                &image.body(at as u64, low),
                header.records,
            );
        }
    }
}
