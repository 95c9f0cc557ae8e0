//! Builds an index from a base, with several threads if it is large.
//!
//! A block begins with the difference from the last key before it. So one thread reads and checks
//! all blocks in order, and others make leaves of them, which takes most of the time.

use std::io;
use std::num::NonZero;
use std::sync::mpsc::sync_channel;

use super::{BLOCK_BYTES, Blocks, Entry, Link};
use crate::backend::SideFiles;
use crate::index::{Index, IndexBuilder, join};

/// The one thread that reads cannot keep more of them busy.
const BUILDERS_MAX: u64 = 4;
/// Blocks that are worth another thread.
const BLOCKS_PER_BUILDER: u64 = 4;

/// The content of a base.
pub(crate) struct Base {
    pub(crate) index: Index,
    pub(crate) records: u64,
    /// The latest compaction.
    pub(crate) compacted: i64,
}

/// A block, with its number and the key before it.
struct Job(usize, Entry, Vec<u8>);

/// Reads a base of this many bytes.
///
/// # Errors
/// If it is damaged.
pub(crate) fn read_base(files: &dyn SideFiles, link: Link, bytes: u64) -> io::Result<Base> {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get) as u64;
    let worth = bytes / (BLOCKS_PER_BUILDER * BLOCK_BYTES as u64);
    let mut blocks = Blocks::open(files, link)?;
    let (mut parts, mut records) = (Vec::new(), 0);
    std::thread::scope(|scope| {
        let start = |_| {
            let (sender, jobs) = sync_channel(2);
            let work = move || -> Vec<_> { jobs.iter().map(|job| build(job, link)).collect() };
            let thread = std::thread::Builder::new().spawn_scoped(scope, work);
            Some((sender, thread.ok()?))
        };
        let wanted = 0..worth.min(cores).min(BUILDERS_MAX);
        let (senders, threads): (Vec<_>, Vec<_>) = wanted.filter_map(start).unzip();
        let (mut turns, mut entry, mut number) = (senders.iter().cycle(), Entry::default(), 0);
        while let Some(block) = blocks.next()? {
            let before = entry.clone();
            entry.read_keys(&block, link, |part| records += part.records.len() as u64)?;
            let job = Job(number, before, block);
            number += 1;
            match turns.next() {
                // A thread only ends early by a panic, which the join continues.
                Some(sender) => drop(sender.send(job)),
                None => parts.push(build(job, link)),
            }
        }
        drop(senders);
        parts.extend(threads.into_iter().flat_map(join));
        io::Result::Ok(())
    })?;
    parts.sort_unstable_by_key(|(number, _)| *number);
    Ok(Base {
        index: Index::from_parts(parts.into_iter().map(|(_, part)| part)),
        records,
        compacted: blocks.compacted,
    })
}

fn build(Job(number, mut entry, block): Job, link: Link) -> (usize, IndexBuilder) {
    let mut builder = IndexBuilder::default();
    let read = entry.read_keys(&block, link, |part| {
        if !part.continues {
            builder.begin(&part.key);
        }
        for record in &part.records {
            builder.add(*record, part.facts);
        }
    });
    read.expect("the block has been read once");
    // Its buffers would stay until all blocks are read.
    builder.finish();
    (number, builder)
}
