//! The bytes on disk, version 1.
//!
//! A log is a directory of segment files with consecutive numbers, each named by its number:
//! `0000000000000001.wal`. The directory may also contain `*.free` files, which are purged segments
//! that are kept for reuse, and `*.tmp` files, which are being prepared and are ignored after a
//! crash. All integers are little-endian and all checksums are CRC-32C.
//!
//! A segment has its full length from the beginning. Unwritten parts contain zeros, or in a reused
//! file the data of an older segment, which has another number and other checksums.
//!
//! ```text
//!     0  segment header: once, with the first batch
//!  4096  marker slot 0
//!  8192  marker slot 1
//! 12288  batches, back to back
//! ```
//!
//! Header and marker slots are in separate pages, so that an interrupted write of one cannot damage
//! another.
//!
//! # Segment header
//!
//! ```text
//!  0  8  "FERRODWL"
//!  8  4  version: 1
//! 12  4  flags: bit 0, the file is a reused one
//! 16  8  cluster
//! 24  8  member
//! 32  8  number of this segment
//! 40  8  sequence of its first batch
//! 48  8  length of the file
//! 56  4  chain value of the batch before; of the log's first segment: checksum of bytes 16 to 32
//! 60  4  checksum of bytes 0 to 60
//! ```
//!
//! A prepared segment has zeros here. The first batch of a segment contains the records with which
//! the caller wants each segment to begin. A header is written only after all earlier segments were
//! synced, so a segment that has a successor is complete. A header without a valid first batch
//! after it is ignored.
//!
//! # Batch
//!
//! ```text
//!  0  4  "FBt1"
//!  4  4  length of the body
//!  8  8  sequence: one more than that of the batch before, across segments
//! 16  8  number of the segment
//! 24  8  synced sequence: the highest batch whose sync had returned when this one was written
//! 32  4  number of records
//! 36  4  chain value of the batch before
//! 40  4  chain value: checksum of bytes 0 to 40 and the body, continued from the one before
//! 44  4  checksum of bytes 0 to 44, continued from the chain value in the segment header
//! 48     body: records back to back, each
//!           0  4  length of the payload
//!           4  1  kind
//!           5     payload
//! ```
//!
//! # Marker
//!
//! A marker is written after a sync has returned, to the two slots in turn. This happens when the
//! log becomes idle, and every few syncs while it is busy. The next sync makes the marker durable.
//! Until then, the header of the next batch proves that a batch was synced, because it contains the
//! last synced sequence.
//!
//! ```text
//!  0  4  "FMk1"
//!  4  4  flags: bit 0, the next segment is in use
//!  8  8  sequence of the last synced batch
//! 16  8  where that batch ends
//! 24  4  its chain value
//! 28  4  checksum of bytes 0 to 28, continued from the checksum of cluster, member and number
//! ```
//!
//! # Torn tails and damage
//!
//! Reading stops at the first invalid batch, say number *n*. If that batch was synced, this is
//! **damage**. This is the case if a marker contains the number *n* or a higher one, if the header
//! of any later batch says that *n* was synced, or if there is a later segment. Otherwise its sync
//! never returned, and it is a **torn tail**. Two batches may be written before one sync, and a
//! crash may keep only the second. So a valid batch after an invalid one proves nothing by itself.

mod batch_header;
mod marker;
mod segment_header;

pub(crate) use batch_header::{BATCH_HEADER_BYTES, BATCH_MAGIC, BatchHeader};
pub(crate) use marker::{MARKER_BYTES, Marker};
pub(crate) use segment_header::{HeaderFault, SEGMENT_HEADER_BYTES, SegmentHeader};

/// The format version that this program writes and reads.
pub const VERSION: u32 = 1;

/// The header and each marker slot have a page of their own.
pub(crate) const PAGE_BYTES: u64 = 4096;

/// The offset of the marker slots.
pub(crate) const MARKER_OFFSETS: [u64; 2] = [PAGE_BYTES, 2 * PAGE_BYTES];

/// The offset of the first batch.
pub(crate) const DATA_OFFSET: u64 = 3 * PAGE_BYTES;

/// Number of bytes before each payload, for its length and kind.
pub(crate) const RECORD_HEADER_BYTES: usize = 5;

/// Reads an integer from a header. The caller has checked the length of the header.
pub(crate) fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    let field = bytes[offset..offset + 4].try_into();
    u32::from_le_bytes(field.expect("the range is four bytes long"))
}

/// Reads an integer from a header. The caller has checked the length of the header.
pub(crate) fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    let field = bytes[offset..offset + 8].try_into();
    u64::from_le_bytes(field.expect("the range is eight bytes long"))
}

/// A CRC-32C over everything written up to a point. The checksum of each batch continues that of
/// the one before. So a batch that was lost, repeated or copied from elsewhere is detected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Chain(pub(crate) u32);

impl Chain {
    /// Returns the chain value after these bytes.
    pub(crate) fn over(self, bytes: &[u8]) -> Self {
        Self(crc32c::crc32c_append(self.0, bytes))
    }
}
