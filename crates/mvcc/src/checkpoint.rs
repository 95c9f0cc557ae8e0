//! Checkpoints of the index, so that a start need not read all rows.
//!
//! A *base* has the whole index at one revision. A *delta* has the records between two revisions.
//! A start reads the newest base, the deltas that continue it, and the rows after them. Checkpoints
//! only repeat what the rows say, so if they are missing or damaged, a start reads all rows.
//!
//! They are [side files](crate::backend::SideFiles) called `index-AFTER-LAST`, with the records of
//! the main revisions above `AFTER`, which is 0 for a base, up to `LAST`:
//!
//! ```text
//! file:   "ferrodIX" | blocks: the head, any number with keys, an empty one
//! block:  length, 4 bytes | payload | CRC-32C of all payloads so far, 4 bytes; little endian
//! head:   version (1), AFTER, LAST, the latest compaction
//! key:    bytes shared with the key before, length of the rest, the rest,
//!         number of records, the records (see `KeyRecord::encode`), oldest first,
//!         CRC-32C of the newest row, its lease XOR that of the key before
//! ```
//!
//! Numbers in payloads are varints. Keys are in ascending order.

mod base;
mod chain;

use std::io::{self, BufReader, Read, Write};

pub(crate) use base::read_base;
pub(crate) use chain::{Chain, Link};

use crate::backend::SideFiles;
use crate::index::{KeyRecord, RecordSpan, RowFacts, common};
use crate::row::{put_varint, read_bytes, read_varint};

const MAGIC: &[u8; 8] = b"ferrodIX";
const VERSION: u64 = 1;
/// A block ends after the key with which it reaches this size.
const BLOCK_BYTES: usize = 256 << 10;
/// A record rarely has more bytes.
const RECORD_BYTES: usize = 20;
/// The records of a key are read in parts of this length.
const PART_RECORDS: usize = 4096;

/// Takes a key, its records in a checkpoint, and the facts of the last one.
pub(crate) type KeyVisitor<'v> = dyn FnMut(&[u8], RecordSpan<'_>, RowFacts) -> io::Result<()> + 'v;

/// Writes the checkpoint `link`, whose keys `walk` visits in order.
pub(crate) fn write(
    files: &dyn SideFiles,
    link: Link,
    compacted: i64,
    mut walk: impl FnMut(&mut KeyVisitor<'_>) -> io::Result<()>,
) -> io::Result<()> {
    files.write(&link.name(), &mut |file| {
        file.write_all(MAGIC)?;
        let (mut block, mut checksum) = (Vec::new(), 0);
        for number in [VERSION.cast_signed(), link.after, link.last, compacted] {
            put_varint(&mut block, number.cast_unsigned());
        }
        write_block(file, &mut block, &mut checksum)?;
        let (mut last_key, mut last_lease) = (Vec::new(), 0);
        walk(&mut |key, span, facts| {
            if block.len() >= BLOCK_BYTES {
                write_block(file, &mut block, &mut checksum)?;
            }
            let shared = common(&last_key, key);
            put_varint(&mut block, shared as u64);
            put_varint(&mut block, (key.len() - shared) as u64);
            block.extend_from_slice(&key[shared..]);
            let count = span.records().count();
            put_varint(&mut block, count as u64);
            // To grow step by step would take twice the memory for a long history.
            block.reserve(count * RECORD_BYTES);
            span.records().for_each(|record| record.encode(&mut block));
            put_varint(&mut block, facts.checksum.into());
            put_varint(&mut block, (facts.lease ^ last_lease).cast_unsigned());
            key.clone_into(&mut last_key);
            last_lease = facts.lease;
            Ok(())
        })?;
        if !block.is_empty() {
            write_block(file, &mut block, &mut checksum)?;
        }
        write_block(file, &mut block, &mut checksum)
    })
}

fn write_block(file: &mut dyn Write, block: &mut Vec<u8>, checksum: &mut u32) -> io::Result<()> {
    let len = u32::try_from(block.len()).map_err(io::Error::other)?;
    *checksum = crc32c::crc32c_append(*checksum, block);
    block.extend_from_slice(&checksum.to_le_bytes());
    file.write_all(&len.to_le_bytes())?;
    file.write_all(block)?;
    block.clear();
    Ok(())
}

/// Visits the keys of a checkpoint in order, with their records. A key with many is visited
/// several times, and only the last visit has its facts.
///
/// # Errors
/// If it is damaged. Some keys may have been visited by then.
pub(crate) fn read(
    files: &dyn SideFiles,
    link: Link,
    mut visit: impl FnMut(&[u8], &[KeyRecord], RowFacts),
) -> io::Result<()> {
    let (mut blocks, mut entry) = (Blocks::open(files, link)?, Entry::default());
    while let Some(block) = blocks.next()? {
        entry.read_keys(&block, link, |part| {
            visit(&part.key, &part.records, part.facts)
        })?;
    }
    Ok(())
}

fn damaged(link: Link, reason: &str) -> io::Error {
    io::Error::other(format!("checkpoint {} {reason}", link.name()))
}

/// The blocks with keys of a checkpoint.
struct Blocks {
    file: BufReader<Box<dyn Read>>,
    link: Link,
    checksum: u32,
    /// The latest compaction.
    compacted: i64,
}

impl Blocks {
    fn open(files: &dyn SideFiles, link: Link) -> io::Result<Blocks> {
        let mut file = BufReader::new(files.open(&link.name())?);
        let mut magic = [0; MAGIC.len()];
        file.read_exact(&mut magic)
            .map_err(|_| damaged(link, "is cut off"))?;
        let (mut block, mut checksum) = (Vec::new(), 0);
        read_block(&mut file, &mut block, &mut checksum).map_err(|why| damaged(link, why))?;
        let mut head = &block[..];
        let [version, after, last, compacted] = [(); 4].map(|()| read_varint(&mut head));
        let named = [link.after, link.last].map(|main| Some(main.cast_unsigned()));
        let is_known = magic == *MAGIC && version == Some(VERSION) && [after, last] == named;
        let compacted = compacted.filter(|_| is_known);
        let compacted = compacted.ok_or_else(|| damaged(link, "has a wrong head"))?;
        Ok(Blocks {
            file,
            link,
            checksum,
            compacted: compacted.cast_signed(),
        })
    }

    /// Returns the next block, which is verified; `None` at the end.
    fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut block = Vec::with_capacity(BLOCK_BYTES + BLOCK_BYTES / 16);
        let read = read_block(&mut self.file, &mut block, &mut self.checksum);
        read.map_err(|why| damaged(self.link, why))?;
        Ok((!block.is_empty()).then_some(block))
    }
}

fn read_block(
    file: &mut impl Read,
    block: &mut Vec<u8>,
    checksum: &mut u32,
) -> Result<(), &'static str> {
    let mut read = || {
        let (mut len, mut stored) = ([0; 4], [0; 4]);
        file.read_exact(&mut len)?;
        block.clear();
        // A damaged length takes no more memory than the file has.
        file.take(u32::from_le_bytes(len).into())
            .read_to_end(block)?;
        file.read_exact(&mut stored)?;
        io::Result::Ok(u32::from_le_bytes(stored))
    };
    let stored = read().map_err(|_| "is cut off, or cannot be read")?;
    *checksum = crc32c::crc32c_append(*checksum, block);
    (stored == *checksum)
        .then_some(())
        .ok_or("does not match its checksum")
}

/// The key that was read last, with a part of its records.
#[derive(Debug, Clone, Default)]
struct Entry {
    key: Vec<u8>,
    records: Vec<KeyRecord>,
    /// Whether the key has earlier records.
    continues: bool,
    /// Until the last part, those of the key before.
    facts: RowFacts,
}

impl Entry {
    /// Visits the keys of the block that follows this key.
    fn read_keys(
        &mut self,
        mut block: &[u8],
        link: Link,
        mut visit: impl FnMut(&Entry),
    ) -> io::Result<()> {
        while !block.is_empty() {
            self.advance(&mut block, link, &mut visit)
                .ok_or_else(|| damaged(link, "has a wrong key"))?;
        }
        Ok(())
    }

    /// Visits the next key. Returns `None` if it is malformed or out of order.
    fn advance(
        &mut self,
        rest: &mut &[u8],
        link: Link,
        visit: &mut impl FnMut(&Entry),
    ) -> Option<()> {
        let shared = usize::try_from(read_varint(rest)?).ok()?;
        let own = read_bytes(rest)?;
        let is_first = self.records.is_empty();
        (own > self.key.get(shared..)? || is_first).then_some(())?;
        self.key.truncate(shared);
        self.key.extend_from_slice(own);
        self.records.clear();
        self.continues = false;
        for _ in 0..read_varint(rest)? {
            let record = KeyRecord::decode(rest)?;
            let follows = self
                .records
                .last()
                .is_none_or(|last| last.revision() < record.revision());
            (follows && record.main > link.after && record.main <= link.last).then_some(())?;
            if self.records.len() == PART_RECORDS {
                visit(self);
                self.records.clear();
                self.continues = true;
            }
            self.records.push(record);
        }
        self.facts = RowFacts {
            checksum: read_varint(rest)?.try_into().ok()?,
            lease: read_varint(rest)?.cast_signed() ^ self.facts.lease,
        };
        (!self.records.is_empty()).then(|| visit(self))
    }
}
