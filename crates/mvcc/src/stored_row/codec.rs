//! The two ways to compress a value.

use std::cell::RefCell;

use zstd::zstd_safe::{CCtx, DCtx};

/// The levels of zstd. The negative one has no entropy coding, whose tables would take most of the
/// time of a short value and save a twentieth of it.
const LEVEL: i32 = 1;
const SHORT_LEVEL: i32 = -1;
const SHORT_BYTES: usize = 2048;
/// LZ4 is about a quarter longer than zstd. From this length on, that is more than a row gains by
/// sharing pages, so data that fit a quota in format 2 might exceed it in format 3.
const LONG_BYTES: usize = 20 << 10;

thread_local! {
    static COMPRESSOR: RefCell<CCtx<'static>> = RefCell::new(CCtx::create());
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// The numbers are the first bytes of their rows. Both have wire type 7, which protobuf lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    /// One frame. Needs format 2.
    Zstd = 0x07,
    /// One block. Needs format 3.
    Lz4 = 0x0f,
}

impl Codec {
    /// Returns `None` for a plain row.
    pub(crate) fn of(stored: &[u8]) -> Option<Codec> {
        let first = *stored.first()?;
        [Codec::Lz4, Codec::Zstd]
            .into_iter()
            .find(|codec| *codec as u8 == first)
    }

    /// Returns the codec for new rows, where format 3 is allowed or is not.
    pub(crate) fn preferred(may_pack: bool) -> Codec {
        if may_pack { Codec::Lz4 } else { Codec::Zstd }
    }

    /// Returns the codecs to try in turn, each with the most that a row of `len` bytes may keep.
    /// LZ4 has no entropy coding, and so gains little from text such as base64.
    pub(super) fn attempts(self, len: usize) -> impl Iterator<Item = (Codec, usize)> {
        let codec = if len < LONG_BYTES { self } else { Codec::Zstd };
        let has_fallback = codec == Codec::Lz4 && len >= SHORT_BYTES;
        let room = len - len / 8;
        let first = if has_fallback { len - len / 4 } else { room };
        std::iter::once((codec, first)).chain(has_fallback.then_some((Codec::Zstd, room)))
    }

    /// Returns the cost of expanding a byte, in bytes copied.
    pub(crate) fn expansion_cost(self) -> u64 {
        match self {
            Codec::Zstd => 4,
            Codec::Lz4 => 1,
        }
    }

    /// Returns the length of the result, if it fits into `room`.
    pub(super) fn compress(self, value: &[u8], room: &mut [u8]) -> Option<usize> {
        match self {
            Codec::Zstd => {
                let level = if value.len() < SHORT_BYTES {
                    SHORT_LEVEL
                } else {
                    LEVEL
                };
                COMPRESSOR.with_borrow_mut(|zstd| zstd.compress(room, value, level).ok())
            }
            Codec::Lz4 => lz4::block::compress_to_buffer(value, None, false, room).ok(),
        }
    }

    /// Returns the length of the value, if the frame is valid and fits into `room`.
    pub(super) fn expand(self, frame: &[u8], room: &mut [u8]) -> Option<usize> {
        match self {
            Codec::Zstd => DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(room, frame).ok()),
            Codec::Lz4 => {
                let len = i32::try_from(room.len()).ok()?;
                lz4::block::decompress_to_buffer(frame, Some(len), room).ok()
            }
        }
    }
}
