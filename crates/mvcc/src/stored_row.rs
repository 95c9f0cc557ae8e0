//! The row of a key as the backend has it: plain, or with a compressed value.
//!
//! A plain row is an encoded `KeyValue`. A compressed one begins with the byte of its [`Codec`],
//! which no protobuf message can begin with:
//!
//! ```text
//! codec | CRC-32C of the plain row, 4 bytes, little endian | length of the value, varint
//!       | length of the head, varint | head: the KeyValue without its value | the compressed value
//! ```
//!
//! Each value is compressed alone. With a shared dictionary, the size of one user's row would tell
//! something about the values of others.
//!
//! The backend verifies the stored bytes at each read. The checksum of the plain row is there for the
//! key index, and only the scrub verifies it.

mod codec;
mod round_trip;
#[cfg(test)]
mod tests;

use bytes::{Bytes, BytesMut};

pub(crate) use self::codec::Codec;
pub use self::round_trip::check_stored_row;
use crate::row::{KeyValue, put_varint, read_bytes, read_varint, varint_len};

/// Shorter values gain too little.
pub(crate) const VALUE_BYTES_MIN: usize = 512;
/// Longer values stay plain, so that no frame may expand to more.
const VALUE_BYTES_MAX: usize = 16 << 20;

/// Why a stored row cannot be read.
pub(crate) type Damage = &'static str;

const DAMAGED: Damage = "compressed value is damaged";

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
        codec: Codec,
        checksum: u32,
        value_len: usize,
        frame: &'s [u8],
    },
}

impl<'s> StoredRow<'s> {
    pub(crate) fn decode(stored: &'s [u8]) -> Result<Self, Damage> {
        let Some(codec) = Codec::of(stored) else {
            let head = KeyValue::decode(stored).ok_or("row is not a key-value")?;
            let form = Form::Plain(stored);
            return Ok(Self { head, form });
        };
        Self::decode_compressed(codec, &stored[1..]).ok_or("compressed row has a wrong head")
    }

    fn decode_compressed(codec: Codec, stored: &'s [u8]) -> Option<Self> {
        let (checksum, mut rest) = stored.split_first_chunk()?;
        let value_len = usize::try_from(read_varint(&mut rest)?).ok()?;
        let head = KeyValue::decode(read_bytes(&mut rest)?)?;
        let form = Form::Compressed {
            codec,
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
        if let Form::Plain(row) = self.form {
            return Ok(row);
        }
        buffer.resize(self.plain_len(), 0);
        self.write_plain(buffer)?;
        Ok(buffer)
    }

    /// Appends the plain row.
    pub(crate) fn append_plain(&self, out: &mut BytesMut) -> Result<(), Damage> {
        let start = out.len();
        out.resize(start + self.plain_len(), 0);
        self.write_plain(&mut out[start..])
    }

    /// Checks that a compressed row expands to the one that was written.
    pub(crate) fn verify(&self, buffer: &mut Vec<u8>) -> Result<(), Damage> {
        match self.form {
            Form::Compressed { checksum, .. }
                if crc32c::crc32c(self.plain(buffer)?) != checksum =>
            {
                Err(DAMAGED)
            }
            _ => Ok(()),
        }
    }

    /// Fills `out`, which has the length of the plain row.
    fn write_plain(&self, mut out: &mut [u8]) -> Result<(), Damage> {
        match self.form {
            Form::Plain(row) => out.copy_from_slice(row),
            Form::Compressed {
                codec,
                value_len,
                frame,
                ..
            } => {
                self.head.encode_before_value(&mut out, value_len);
                // A frame that is longer than it claims finds no room.
                let (room, mut after) = out.split_at_mut(value_len);
                if codec.expand(frame, room) != Some(value_len) {
                    return Err(DAMAGED);
                }
                self.head.encode_after_value(&mut after);
            }
        }
        Ok(())
    }
}

pub(crate) fn is_compressed(stored: &[u8]) -> bool {
    Codec::of(stored).is_some()
}

/// Returns a compressed row as it would be stored with another preferred codec.
pub(crate) fn recompress(stored: &[u8], preferred: Codec) -> Result<Bytes, Damage> {
    let (row, mut plain) = (StoredRow::decode(stored)?, Vec::new());
    let plain = row.plain(&mut plain)?;
    let compressed = compress_summed(plain, preferred, || row.checksum());
    Ok(compressed.unwrap_or_else(|| Bytes::copy_from_slice(plain)))
}

/// Returns the plain form of a stored row. One that is plain already is not decoded.
pub(crate) fn plain<'b>(stored: &'b [u8], buffer: &'b mut Vec<u8>) -> Result<&'b [u8], Damage> {
    match is_compressed(stored) {
        true => StoredRow::decode(stored)?.plain(buffer),
        false => Ok(stored),
    }
}

/// Compresses a plain row, if that is worth it.
pub(crate) fn compress(plain: &[u8], preferred: Codec) -> Option<Bytes> {
    compress_summed(plain, preferred, || crc32c::crc32c(plain))
}

/// Like [`compress`], for a caller that knows the CRC-32C of the row.
pub(crate) fn compress_summed(
    plain: &[u8],
    preferred: Codec,
    checksum: impl FnOnce() -> u32,
) -> Option<Bytes> {
    if plain.len() < VALUE_BYTES_MIN {
        return None;
    }
    let row = KeyValue::decode(plain)?;
    let value = row.value;
    if !(VALUE_BYTES_MIN..=VALUE_BYTES_MAX).contains(&value.len()) || looks_random(value) {
        return None;
    }
    let head = KeyValue { value: &[], ..row };
    let mut stored = Vec::with_capacity(plain.len());
    // A row from another program may be encoded in another way, and its bytes must not change.
    head.encode_before_value(&mut stored, value.len());
    let before = stored.len();
    head.encode_after_value(&mut stored);
    let is_usual = plain.len() == stored.len() + value.len()
        && plain.starts_with(&stored[..before])
        && plain.ends_with(&stored[before..]);
    if !is_usual {
        return None;
    }
    stored.clear();
    stored.push(preferred as u8);
    stored.extend_from_slice(&checksum().to_le_bytes());
    put_varint(&mut stored, value.len() as u64);
    put_varint(&mut stored, head.encoded_len() as u64);
    head.encode(&mut stored);
    let start = stored.len();
    stored.resize(plain.len(), 0);
    let (codec, written) = preferred.attempts(plain.len()).find_map(|(codec, room)| {
        Some((codec, codec.compress(value, stored.get_mut(start..room)?)?))
    })?;
    stored[0] = codec as u8;
    stored.truncate(start + written);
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
