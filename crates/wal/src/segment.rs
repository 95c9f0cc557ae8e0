//! Segments: their numbers, their owner, and the segment that is being written.

use std::path::PathBuf;
use std::sync::Arc;

use ferrod_env::DiskFile;

use crate::Error;
use crate::error::io_error;
use crate::format::Chain;
use crate::format::{DATA_OFFSET, MARKER_OFFSETS, Marker, SegmentHeader};
use crate::ids::SegmentSeq;

/// A new segment file, to which nothing was written yet.
pub(crate) struct Prepared {
    pub(crate) seq: SegmentSeq,
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) len: u64,
    pub(crate) reused: bool,
}

/// The segment that is being written: its file and the position of the next batch.
pub(crate) struct Segment {
    pub(crate) seq: SegmentSeq,
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) len: u64,
    /// The position of the next batch.
    pub(crate) offset: u64,
    /// The chain value with which the segment begins. The checksums of its batch headers include
    /// it.
    pub(crate) salt: Chain,
    /// The slot for the next marker, which is never the one with the newest durable marker.
    pub(crate) slot: usize,
}

impl Segment {
    /// Writes the header to a prepared segment. The sync of the first batch makes it durable.
    pub(crate) fn start(prepared: Prepared, header: &SegmentHeader) -> Result<Self, Error> {
        let mut head = vec![0; DATA_OFFSET as usize];
        let encoded = header.encode();
        head[..encoded.len()].copy_from_slice(&encoded);
        let segment = Self {
            seq: prepared.seq,
            path: prepared.path,
            file: prepared.file,
            len: prepared.len,
            offset: DATA_OFFSET,
            salt: header.prev,
            slot: 0,
        };
        let written = segment.file.write_all_at(&head, 0);
        written.map_err(io_error("write", &segment.path))?;
        Ok(segment)
    }

    /// Returns whether `bytes` more fit into the segment.
    pub(crate) fn fits(&self, bytes: u64) -> bool {
        self.len - self.offset >= bytes
    }

    /// Writes a batch, for which there must be space.
    pub(crate) fn write(&mut self, batch: &[u8]) -> Result<(), Error> {
        assert!(self.fits(batch.len() as u64), "a segment never grows");
        let written = self.file.write_all_at(batch, self.offset);
        written.map_err(io_error("write", &self.path))?;
        self.offset += batch.len() as u64;
        Ok(())
    }

    /// Makes everything written so far durable.
    pub(crate) fn sync(&self) -> Result<(), Error> {
        self.file.sync_data().map_err(io_error("sync", &self.path))
    }

    /// Returns the offset of the next marker. The one after that uses the other slot.
    pub(crate) fn next_slot(&mut self) -> u64 {
        let offset = MARKER_OFFSETS[self.slot];
        self.slot ^= 1;
        offset
    }

    /// Writes a marker. The next sync makes it durable.
    pub(crate) fn mark(&mut self, marker: &[u8]) -> Result<(), Error> {
        let offset = self.next_slot();
        let written = self.file.write_all_at(marker, offset);
        written.map_err(io_error("write", &self.path))
    }

    /// Returns the marker for a last batch with this sequence number and chain value.
    pub(crate) fn marker(&self, batch: u64, chain: Chain, succeeded: bool) -> Marker {
        Marker {
            succeeded,
            batch,
            end: self.offset,
            chain,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_round_trip_and_others_are_ignored() {
        let seq = SegmentSeq(0xab);
        assert_eq!(seq.file_name(), "00000000000000ab.wal");
        assert_eq!(SegmentSeq::of_file_name(&seq.file_name()), Some(seq));
        for name in [
            "ab.wal",
            "00000000000000AB.wal",
            "00000000000000ab.free",
            "+000000000000001.wal",
            "lock",
        ] {
            assert_eq!(SegmentSeq::of_file_name(name), None, "{name}");
        }
    }
}
