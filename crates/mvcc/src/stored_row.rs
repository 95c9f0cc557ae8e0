//! The row of a key as the backend has it: plain, or with a compressed value.
//!
//! A plain row is an encoded `KeyValue`. A compressed one, which needs format 2, begins with a byte
//! that no protobuf message can begin with:
//!
//! ```text
//! 0x07 | CRC-32C of the plain row, 4 bytes, little endian | length of the value, varint
//!      | length of the head, varint | head: the KeyValue without its value | the value, one zstd frame
//! ```
//!
//! Each value is compressed alone. With a shared dictionary, the size of one user's row would tell
//! something about the values of others.

#[cfg(test)]
mod tests;

use std::cell::RefCell;

use bytes::Bytes;
use zstd::zstd_safe::{CCtx, DCtx};

use crate::row::{KeyValue, put_varint, read_bytes, read_varint, varint_len};

const COMPRESSED: u8 = 0x07;
/// The levels of zstd. The negative one has no entropy coding, whose tables would take most of the
/// time of a short value and save a twentieth of it.
const LEVEL: i32 = 1;
const SHORT_LEVEL: i32 = -1;
const SHORT_BYTES: usize = 2048;
/// Shorter values gain too little.
const VALUE_BYTES_MIN: usize = 512;
/// Longer values stay plain, so that no frame may expand to more.
const VALUE_BYTES_MAX: usize = 16 << 20;
/// A row is only compressed if that saves this fraction of it.
const SAVING_MIN: usize = 8;

thread_local! {
    static COMPRESSOR: RefCell<CCtx<'static>> = RefCell::new(CCtx::create());
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// Why a stored row cannot be read.
pub(crate) type Damage = &'static str;

/// A stored row, decoded as far as that is possible without decompressing it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StoredRow<'s> {
    /// The value is missing if it is compressed.
    pub(crate) head: KeyValue<'s>,
    form: Form<'s>,
}

#[derive(Debug, Clone, Copy)]
enum Form<'s> {
    Plain(&'s [u8]),
    Compressed {
        checksum: u32,
        value_len: usize,
        frame: &'s [u8],
    },
}

impl<'s> StoredRow<'s> {
    pub(crate) fn decode(stored: &'s [u8]) -> Result<Self, Damage> {
        let Some((&COMPRESSED, rest)) = stored.split_first() else {
            let head = KeyValue::decode(stored).ok_or("row is not a key-value")?;
            let form = Form::Plain(stored);
            return Ok(Self { head, form });
        };
        Self::decode_compressed(rest).ok_or("compressed row has a wrong head")
    }

    fn decode_compressed(stored: &'s [u8]) -> Option<Self> {
        let (checksum, mut rest) = stored.split_first_chunk()?;
        let value_len = usize::try_from(read_varint(&mut rest)?).ok()?;
        let head = KeyValue::decode(read_bytes(&mut rest)?)?;
        let form = Form::Compressed {
            checksum: u32::from_le_bytes(*checksum),
            value_len,
            frame: rest,
        };
        let is_sound = (1..=VALUE_BYTES_MAX).contains(&value_len) && head.value.is_empty();
        is_sound.then_some(Self { head, form })
    }

    pub(crate) fn plain_len(&self) -> usize {
        match self.form {
            Form::Plain(row) => row.len(),
            Form::Compressed { value_len, .. } => {
                self.head.encoded_len() + 1 + varint_len(value_len as u64) + value_len
            }
        }
    }

    /// Returns the CRC-32C of the plain row.
    pub(crate) fn checksum(&self) -> u32 {
        match self.form {
            Form::Plain(row) => crc32c::crc32c(row),
            Form::Compressed { checksum, .. } => checksum,
        }
    }

    /// Returns the plain row, which is in `buffer` if it had to be decompressed.
    pub(crate) fn plain<'b>(&self, buffer: &'b mut Vec<u8>) -> Result<&'b [u8], Damage>
    where
        's: 'b,
    {
        let (checksum, value_len, frame) = match self.form {
            Form::Plain(row) => return Ok(row),
            Form::Compressed {
                checksum,
                value_len,
                frame,
            } => (checksum, value_len, frame),
        };
        buffer.clear();
        buffer.reserve(self.plain_len());
        self.head.encode_before_value(buffer, value_len);
        let start = buffer.len();
        // A frame that is longer than it claims finds no room.
        buffer.resize(start + value_len, 0);
        let room = &mut buffer[start..];
        let written = DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(room, frame));
        self.head.encode_after_value(buffer);
        if written != Ok(value_len) || crc32c::crc32c(buffer) != checksum {
            return Err("compressed value is damaged");
        }
        Ok(buffer)
    }
}

pub(crate) fn is_compressed(stored: &[u8]) -> bool {
    stored.first() == Some(&COMPRESSED)
}

/// Returns the plain form of a stored row. One that is plain already is not decoded.
pub(crate) fn plain<'b>(stored: &'b [u8], buffer: &'b mut Vec<u8>) -> Result<&'b [u8], Damage> {
    match is_compressed(stored) {
        true => StoredRow::decode(stored)?.plain(buffer),
        false => Ok(stored),
    }
}

/// Compresses a plain row, if that is worth it.
pub(crate) fn compress(plain: &[u8]) -> Option<Bytes> {
    compress_summed(plain, || crc32c::crc32c(plain))
}

/// Like [`compress`], for a caller that knows the CRC-32C of the row.
pub(crate) fn compress_summed(plain: &[u8], checksum: impl FnOnce() -> u32) -> Option<Bytes> {
    if plain.len() < VALUE_BYTES_MIN {
        return None;
    }
    let row = KeyValue::decode(plain)?;
    let value = row.value;
    if !(VALUE_BYTES_MIN..=VALUE_BYTES_MAX).contains(&value.len()) || looks_random(value) {
        return None;
    }
    let head = KeyValue { value: &[], ..row };
    let room = plain.len() - plain.len() / SAVING_MIN;
    let mut stored = Vec::with_capacity(room);
    // A row from another program may be encoded in another way, and its bytes must not change.
    head.encode_before_value(&mut stored, value.len());
    let before = stored.len();
    head.encode_after_value(&mut stored);
    let is_usual = plain.len() == stored.len() + value.len()
        && plain.starts_with(&stored[..before])
        && plain.ends_with(&stored[before..]);
    stored.clear();
    stored.push(COMPRESSED);
    stored.extend_from_slice(&checksum().to_le_bytes());
    put_varint(&mut stored, value.len() as u64);
    put_varint(&mut stored, head.encoded_len() as u64);
    head.encode(&mut stored);
    let start = stored.len();
    if !is_usual || start >= room {
        return None;
    }
    stored.resize(room, 0);
    let frame = &mut stored[start..];
    let level = if value.len() < SHORT_BYTES {
        SHORT_LEVEL
    } else {
        LEVEL
    };
    // Fails if the frame does not fit.
    let written = COMPRESSOR.with_borrow_mut(|zstd| zstd.compress(frame, value, level));
    stored.truncate(start + written.ok()?);
    Some(stored.into())
}

/// Recognises encrypted and compressed values by a sample: 256 random bytes have about 162
/// different ones, and text has less than 100.
fn looks_random(value: &[u8]) -> bool {
    const PARTS: usize = 16;
    const DIFFERENT_MIN: usize = 145;
    let mut seen = [false; 256];
    for part in value.chunks_exact(value.len() / PARTS).take(PARTS) {
        part[..256 / PARTS]
            .iter()
            .for_each(|&byte| seen[usize::from(byte)] = true);
    }
    seen.iter().filter(|&&is_seen| is_seen).count() >= DIFFERENT_MIN
}
