//! Reads a log, and distinguishes a torn tail from damage.
//!
//! This only reads. It applies the rules in [`format`](crate::format): bytes are either valid, or a
//! tail that was never synced, or damage, which is reported with file and offset.

mod image;

use std::io;
use std::path::Path;

use bytes::Bytes;
use ferrod_env::Disk;

use crate::error::io_error;
use crate::format::Chain;
use crate::format::{
    DATA_OFFSET, HeaderFault, Marker, RECORD_HEADER_BYTES, SegmentHeader, VERSION, u32_at,
};
use crate::{Error, Identity, Record, SegmentSeq, TornTail};
pub(crate) use image::Image;

/// The content of a log, and its end.
pub(crate) struct Scan {
    pub(crate) identity: Identity,
    /// Segments with batches. Their numbers are consecutive.
    pub(crate) used: Vec<SegmentSeq>,
    /// Segments after those, in ascending order.
    pub(crate) unused: Vec<Unused>,
    pub(crate) records: Vec<Record>,
    pub(crate) torn: Option<TornTail>,
    pub(crate) end: End,
}

/// A segment that was prepared, or begun but never synced.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unused {
    pub(crate) seq: SegmentSeq,
    /// Whether it contains anything that could be mistaken for a part of this log.
    pub(crate) begun: bool,
}

/// The end of a log: the place for the next batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct End {
    pub(crate) offset: u64,
    /// Sequence number of the last valid batch.
    pub(crate) batch: u64,
    pub(crate) chain: Chain,
    /// The current segment's header.
    pub(crate) header: SegmentHeader,
    pub(crate) marker: Option<(Marker, usize)>,
    /// Current length of the file. It is shorter than the header says if the file was truncated.
    pub(crate) file_len: u64,
    /// The offset after the last byte that is not zero.
    pub(crate) data_end: u64,
}

/// Returns the numbers of the segment files in a directory, ascending.
pub(crate) fn segments(disk: &dyn Disk, dir: &Path) -> Result<Vec<SegmentSeq>, Error> {
    let names = match disk.list(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        other => other.map_err(io_error("list", dir))?,
    };
    let seqs = names
        .iter()
        .filter_map(|name| SegmentSeq::of_file_name(name));
    let mut seqs: Vec<_> = seqs.collect();
    seqs.sort_unstable();
    Ok(seqs)
}

impl Scan {
    /// Reads the log in a directory.
    pub(crate) fn of_dir(
        disk: &dyn Disk,
        dir: &Path,
        expected: Option<Identity>,
    ) -> Result<Self, Error> {
        let mut reader = SegmentReader::new(disk, dir, expected);
        reader.read()?;
        reader.finish()
    }
}

/// Reads segments in order. Records read before an error stay in `records`.
pub(crate) struct SegmentReader<'a> {
    disk: &'a dyn Disk,
    dir: &'a Path,
    /// The owner that all segments must have. If no owner is expected, this is the one in the first
    /// segment.
    identity: Option<Identity>,
    used: Vec<SegmentSeq>,
    unused: Vec<Unused>,
    pub(crate) records: Vec<Record>,
    torn: Option<TornTail>,
    /// The end of the last used segment, and the bytes of that segment.
    last: Option<(End, Image)>,
}

impl<'a> SegmentReader<'a> {
    pub(crate) fn new(disk: &'a dyn Disk, dir: &'a Path, expected: Option<Identity>) -> Self {
        Self {
            disk,
            dir,
            identity: expected,
            used: Vec::new(),
            unused: Vec::new(),
            records: Vec::new(),
            torn: None,
            last: None,
        }
    }

    /// Reads and checks everything.
    pub(crate) fn read(&mut self) -> Result<(), Error> {
        self.read_only(&segments(self.disk, self.dir)?)
    }

    pub(crate) fn read_only(&mut self, seqs: &[SegmentSeq]) -> Result<(), Error> {
        let mut before: Option<SegmentSeq> = None;
        for &seq in seqs {
            match before.map(SegmentSeq::next) {
                Some(missing) if missing != seq => return Err(Error::Missing { segment: missing }),
                _ => before = Some(seq),
            }
            self.read_image(seq, Image::read(self.disk, self.dir, seq)?)?;
        }
        self.check_tail()
    }

    /// Returns the log, if it was read without an error.
    pub(crate) fn finish(self) -> Result<Scan, Error> {
        let not_found = || Error::NotFound {
            dir: self.dir.to_owned(),
        };
        let (end, _) = self.last.ok_or_else(not_found)?;
        Ok(Scan {
            identity: end.header.identity,
            used: self.used,
            unused: self.unused,
            records: self.records,
            torn: self.torn,
            end,
        })
    }

    /// Returns the owner and the torn tail, as far as they are known.
    pub(crate) fn findings(&self) -> (Option<Identity>, Option<TornTail>) {
        (self.identity, self.torn)
    }

    /// Reads the valid part of one segment of a log that this process is writing.
    pub(crate) fn read_open_segment(&mut self, seq: SegmentSeq) -> Result<(), Error> {
        self.read_image(seq, Image::peek(self.disk, self.dir, seq)?)
    }

    fn read_image(&mut self, seq: SegmentSeq, image: Image) -> Result<(), Error> {
        match SegmentHeader::decode(&image.bytes) {
            Ok(header) => {
                self.check_header(&header, seq)?;
                self.read_batches(header, image)
            }
            Err(HeaderFault::Invalid) => self.check_unsynced(&image, false),
            Err(HeaderFault::Version(found)) => Err(Error::Version {
                segment: seq,
                found,
                supported: VERSION,
            }),
        }
    }

    /// Accepts a segment without a valid header, or without valid batches, if it may never have
    /// been synced.
    fn check_unsynced(&mut self, image: &Image, has_header: bool) -> Result<(), Error> {
        let offset = if has_header { DATA_OFFSET } else { 0 };
        let Some((end, _)) = &self.last else {
            return Err(corrupt(image.seq, offset));
        };
        let is_next = self.unused.is_empty();
        let behind = image.behind(0, end.chain, end.batch + 1);
        let succeeded = end.marker.is_some_and(|(marker, _)| marker.succeeded);
        let proven = image.marker(end.header.identity).is_some();
        if proven || is_next && (succeeded || behind.synced) {
            return Err(corrupt(image.seq, offset));
        }
        let begun = has_header || behind.begun;
        if begun {
            self.torn = Some(TornTail {
                segment: image.seq,
                offset: 0,
                bytes: image.data_end(),
            });
        }
        self.unused.push(Unused {
            seq: image.seq,
            begun,
        });
        Ok(())
    }

    fn check_header(&mut self, header: &SegmentHeader, seq: SegmentSeq) -> Result<(), Error> {
        let expected = *self.identity.get_or_insert(header.identity);
        if header.identity != expected {
            return Err(Error::Foreign {
                segment: seq,
                found: header.identity,
                expected,
            });
        }
        if header.seq != seq {
            return Err(Error::Misplaced {
                segment: seq,
                found: header.seq,
            });
        }
        // A segment is begun only after the previous one was synced.
        if let Some(unused) = self.unused.first() {
            return Err(corrupt(unused.seq, 0));
        }
        self.check_chain(header)
    }

    fn check_chain(&self, header: &SegmentHeader) -> Result<(), Error> {
        let (batch, chain) = match &self.last {
            Some((end, _)) if header.first_batch > end.batch + 1 => {
                return Err(corrupt(end.header.seq, end.offset));
            }
            Some((end, _)) => (end.batch, end.chain),
            None if header.seq == SegmentSeq::FIRST => (0, SegmentHeader::origin(header.identity)),
            // Earlier segments were purged.
            None => return Ok(()),
        };
        if header.first_batch != batch + 1 || header.prev != chain {
            return Err(Error::BrokenChain {
                segment: header.seq,
            });
        }
        Ok(())
    }

    fn read_batches(&mut self, header: SegmentHeader, image: Image) -> Result<(), Error> {
        let mut end = End {
            offset: DATA_OFFSET,
            batch: header.first_batch - 1,
            chain: header.prev,
            header,
            marker: image.marker(header.identity),
            file_len: image.file_len,
            data_end: image.data_end(),
        };
        while let Some(batch) = image.batch(&end) {
            let stop = end.offset + batch.batch_len();
            let body = image.body(end.offset, stop);
            if !push_records(&mut self.records, header.seq, &body, batch.records) {
                return Err(corrupt(header.seq, end.offset));
            }
            let proof = end.marker.filter(|(marker, _)| marker.batch == batch.batch);
            if proof.is_some_and(|(marker, _)| (marker.end, marker.chain) != (stop, batch.chain)) {
                return Err(corrupt(header.seq, end.offset));
            }
            (end.offset, end.batch, end.chain) = (stop, batch.batch, batch.chain);
        }
        // Only the first segment of a log may be empty. All others begin with the records that the
        // caller wants there.
        if end.offset == DATA_OFFSET && header.seq != SegmentSeq::FIRST {
            return self.check_unsynced(&image, true);
        }
        self.used.push(header.seq);
        self.last = Some((end, image));
        Ok(())
    }

    /// Decides whether the data after the last good batch is a torn tail or damage.
    fn check_tail(&mut self) -> Result<(), Error> {
        let Some((end, image)) = &self.last else {
            return Ok(());
        };
        let seq = end.header.seq;
        let behind = image.behind(end.offset as usize, end.header.prev, end.batch + 1);
        let marked = end
            .marker
            .is_some_and(|(marker, _)| marker.batch > end.batch);
        if marked || behind.synced {
            return Err(corrupt(seq, end.offset));
        }
        if end.marker.is_some_and(|(marker, _)| marker.succeeded) && self.unused.is_empty() {
            return Err(Error::Missing {
                segment: seq.next(),
            });
        }
        // In a reused file, remains of an older segment are expected and not worth reporting.
        if end.data_end > end.offset && (!end.header.reused || behind.begun) {
            self.torn = Some(TornTail {
                segment: seq,
                offset: end.offset,
                bytes: end.data_end - end.offset,
            });
        }
        Ok(())
    }
}

fn corrupt(segment: SegmentSeq, offset: u64) -> Error {
    Error::Corrupt { segment, offset }
}

/// Splits a batch into its records. Returns whether it consists of exactly `count` records.
pub(crate) fn push_records(
    out: &mut Vec<Record>,
    segment: SegmentSeq,
    body: &Bytes,
    count: u32,
) -> bool {
    let mut at = 0;
    for _ in 0..count {
        let Some(head) = body.get(at..at + RECORD_HEADER_BYTES) else {
            return false;
        };
        let start = at + RECORD_HEADER_BYTES;
        let len = u32_at(head, 0) as usize;
        if body.len() - start < len {
            return false;
        }
        out.push(Record {
            segment,
            kind: head[4],
            payload: body.slice(start..start + len),
        });
        at = start + len;
    }
    at == body.len()
}
