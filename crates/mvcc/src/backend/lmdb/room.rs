//! What still fits when the disk is full.
//!
//! A commit takes free pages of the file, then the blocks reserved behind it, then those of the
//! disk. Nobody can tell in advance whether free pages will do: before format 3 a long row needs
//! adjacent ones, a reader holds on to recently freed ones, and some file systems need new blocks to overwrite old
//! ones. So [`room`] is an estimate that learns from commits, and a commit that fails all the same
//! is rolled back.

use std::fs::Metadata;
use std::io::ErrorKind;

use super::super::{Op, Room, Sizes, WriteBatch};
use super::directory::{DATA_FILE, at};
use super::generation::Generation;
use super::{Lmdb, file_system};
use crate::Error;

/// Longer rows may need adjacent pages.
const LONG_ROW_BYTES: usize = 4000;
/// If less is free after a failed commit, the full disk is its cause.
const FULL_BELOW_BYTES: u64 = 1 << 20;

/// What is known about the free pages of the file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum FreePages {
    /// The disk has room.
    #[default]
    Unneeded,
    /// The disk is full, and new data are accepted because of these pages.
    ReliedOn,
    /// Long rows took from the reserve instead. The rest of it is for deletes, until fewer bytes
    /// than these are in use.
    Scattered { used_bytes: u64 },
}

impl FreePages {
    /// Learns from a commit.
    pub(super) fn note(&mut self, batch: &WriteBatch, before: Sizes, after: Sizes) {
        let is_long = |op: &Op| match op {
            Op::Put { value, .. } | Op::Append { value, .. } => value.len() > LONG_ROW_BYTES,
            Op::Delete { .. } => false,
        };
        let grown = after.allocated_bytes.saturating_sub(before.allocated_bytes);
        let added = after.used_bytes.saturating_sub(before.used_bytes);
        match *self {
            FreePages::ReliedOn if grown > 0 && batch.ops.iter().any(is_long) => {
                // Deleting these rows must be enough to get out.
                let used_bytes = after.used_bytes - grown.min(added) / 2;
                *self = FreePages::Scattered { used_bytes };
            }
            FreePages::Scattered { used_bytes } if after.used_bytes < used_bytes => {
                *self = FreePages::ReliedOn;
            }
            _ => {}
        }
    }
}

/// See [`Backend::room`](super::Backend::room).
pub(super) fn room(lmdb: &Lmdb, bytes: u64) -> Result<Room, Error> {
    let mut free_pages = lmdb.free_pages.lock();
    if file_system::has_room(lmdb.directory.volume(), bytes)? {
        *free_pages = FreePages::Unneeded;
        return Ok(Room::Enough);
    }
    let sizes = lmdb.sizes.get();
    if reusable_bytes(sizes) > bytes && !matches!(*free_pages, FreePages::Scattered { .. }) {
        *free_pages = FreePages::ReliedOn;
        return Ok(Room::Enough);
    }
    // Callers ask for twice the length of their rows, so half of it is worth an attempt.
    if spare_bytes(lmdb)? < bytes / 2 {
        return Ok(Room::None);
    }
    // Without the reservation, the commit competes with other programs.
    let _reserved = lmdb.current().reserve(sizes.allocated_bytes, bytes);
    Ok(Room::Last)
}

/// See [`Backend::spare_bytes`](super::Backend::spare_bytes).
pub(super) fn spare_bytes(lmdb: &Lmdb) -> Result<u64, Error> {
    let (generation, sizes) = (lmdb.current(), lmdb.sizes.get());
    let file = generation.path().join(DATA_FILE);
    // A store whose files were deleted goes on with the open ones.
    let blocks = std::fs::metadata(&file).map_or(0, |facts| block_bytes(&facts));
    let reserved = blocks.saturating_sub(sizes.allocated_bytes);
    let free =
        fs4::available_space(lmdb.directory.volume()).map_err(at("get free space", &file))?;
    Ok(free.saturating_add(reserved + reusable_bytes(sizes)))
}

/// Returns whether a write has failed for lack of space and has left the store as it was.
///
/// Until it writes its meta page, a commit touches only pages that the stored state does not use,
/// and a later one writes each page that it needs anew. So nothing depends on what became of them.
/// If the meta page fails, LMDB begins no further transaction.
pub(super) fn is_rolled_back(generation: &Generation, error: &Error) -> bool {
    let Error::Backend {
        operation: "commit batch",
        source,
    } = error
    else {
        return false;
    };
    let first: &(dyn std::error::Error + 'static) = &**source;
    let names_space = std::iter::successors(Some(first), |link| link.source()).any(|link| {
        matches!(link.downcast_ref(), Some(heed::Error::Io(io)) if io.kind() == ErrorKind::StorageFull)
    });
    // LMDB reports a write that was cut short as a plain input/output error.
    let is_full = fs4::available_space(generation.path()).is_ok_and(|free| free < FULL_BELOW_BYTES);
    (names_space || is_full) && generation.write().is_ok()
}

/// Half of the free pages, because those that were freed recently cannot be used yet.
fn reusable_bytes(sizes: Sizes) -> u64 {
    sizes.allocated_bytes.saturating_sub(sizes.used_bytes) / 2
}

#[cfg(unix)]
fn block_bytes(file: &Metadata) -> u64 {
    std::os::unix::fs::MetadataExt::blocks(file) * 512
}

/// Nothing is reserved on these systems.
#[cfg(not(unix))]
fn block_bytes(_file: &Metadata) -> u64 {
    0
}
