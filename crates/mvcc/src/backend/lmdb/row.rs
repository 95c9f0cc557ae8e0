//! The encoding of a value in LMDB: the value, followed by its checksum.
//!
//! ```text
//! value bytes | CRC-32C, 4 bytes, little endian
//! ```
//!
//! LMDB's pages have no checksums, and rows of a misplaced page would look valid. So the checksum
//! also covers the place of the row: the bucket's name, a zero byte, the key's length (2 bytes,
//! little endian), and the key. The value follows.
//!
//! If those bytes are in pieces (`pieces.rs`), the bucket has a *stub* in their place. Its checksum is
//! inverted, so no value can be taken for one.
//!
//! ```text
//! length of the value, 4 bytes, little endian | inverted CRC-32C, 4 bytes, little endian
//! ```

use super::super::Bucket;
use crate::Error;

/// Bytes that a row has in addition to its value.
pub(super) const TRAILER_BYTES: usize = 4;
pub(super) const STUB_BYTES: usize = 4 + TRAILER_BYTES;

/// Replaces the content of `row` with `value` and its checksum.
pub(super) fn seal(bucket: Bucket, key: &[u8], value: &[u8], row: &mut Vec<u8>) {
    row.clear();
    row.reserve(value.len() + TRAILER_BYTES);
    row.extend_from_slice(value);
    row.extend_from_slice(&trailer(bucket, key, value));
}

pub(super) fn trailer(bucket: Bucket, key: &[u8], value: &[u8]) -> [u8; TRAILER_BYTES] {
    checksum(bucket, key, value).to_le_bytes()
}

/// Replaces the content of `row` with the stub for `value`.
pub(super) fn seal_stub(key: &[u8], value: &[u8], row: &mut Vec<u8>) -> Result<(), Error> {
    let len = u32::try_from(value.len()).map_err(|error| Error::backend("put row", error))?;
    row.clear();
    row.extend(len.to_le_bytes());
    row.extend((!checksum(Bucket::Key, key, row)).to_le_bytes());
    Ok(())
}

/// Returns the length of the pieces, if this is an undamaged stub.
pub(super) fn open_stub(bucket: Bucket, key: &[u8], row: &[u8]) -> Option<usize> {
    let (len, trailer) = row.split_first_chunk()?;
    let trailer = u32::from_le_bytes(trailer.try_into().ok()?);
    let is_stub = bucket == Bucket::Key && trailer == !checksum(bucket, key, len);
    is_stub.then(|| u32::from_le_bytes(*len) as usize + TRAILER_BYTES)
}

/// Returns the value in `row`.
///
/// # Errors
/// [`Error::Corrupt`] if the checksum is missing or does not match.
pub(super) fn open<'r>(bucket: Bucket, key: &[u8], row: &'r [u8]) -> Result<&'r [u8], Error> {
    let corrupt = |reason| Error::Corrupt {
        bucket: bucket.name(),
        key: key.to_vec(),
        reason,
    };
    let (value, trailer) = row
        .split_last_chunk::<TRAILER_BYTES>()
        .ok_or_else(|| corrupt("no checksum"))?;
    if u32::from_le_bytes(*trailer) != checksum(bucket, key, value) {
        return Err(corrupt("checksum does not match"));
    }
    Ok(value)
}

/// Returns the length of the value in `row`, without verifying the checksum.
///
/// # Errors
/// [`Error::Corrupt`] if the checksum is missing.
pub(super) fn value_bytes(bucket: Bucket, key: &[u8], row: &[u8]) -> Result<usize, Error> {
    let sealed_bytes = open_stub(bucket, key, row).unwrap_or(row.len());
    let value_bytes = sealed_bytes.checked_sub(TRAILER_BYTES);
    value_bytes.ok_or_else(|| Error::Corrupt {
        bucket: bucket.name(),
        key: key.to_vec(),
        reason: "no checksum",
    })
}

fn checksum(bucket: Bucket, key: &[u8], value: &[u8]) -> u32 {
    // Bucket names have at most 15 bytes, and most keys are short. So one checksum over a small
    // buffer is faster than three over its parts.
    let mut place = [0; 16 + 2 + 64];
    let name = bucket.name().as_bytes();
    let (head, rest) = place.split_at_mut(name.len() + 1);
    head[..name.len()].copy_from_slice(name);
    let (length, rest) = rest.split_at_mut(2);
    length.copy_from_slice(&(key.len() as u16).to_le_bytes());
    let mut crc = match rest.get_mut(..key.len()) {
        Some(room) => {
            room.copy_from_slice(key);
            crc32c::crc32c(&place[..name.len() + 3 + key.len()])
        }
        None => crc32c::crc32c_append(crc32c::crc32c(&place[..name.len() + 3]), key),
    };
    crc = crc32c::crc32c_append(crc, value);
    crc
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sealed(bucket: Bucket, key: &[u8], value: &[u8]) -> Vec<u8> {
        let mut row = Vec::new();
        seal(bucket, key, value, &mut row);
        row
    }

    #[test]
    fn the_format_is_fixed() {
        // Checked against CRC-32C of "key\0" 01 00 "a" "bc", computed bit by bit.
        let mut crc = !0_u32;
        for byte in *b"key\0\x01\0abc" {
            crc ^= u32::from(byte);
            for _ in 0..8 {
                crc = if crc & 1 == 1 {
                    crc >> 1 ^ 0x82f6_3b78
                } else {
                    crc >> 1
                };
            }
        }
        let mut expected = b"bc".to_vec();
        expected.extend_from_slice(&(!crc).to_le_bytes());
        assert_eq!(sealed(Bucket::Key, b"a", b"bc"), expected);
    }

    #[test]
    fn a_sealed_row_opens_at_its_place() {
        for key_len in [1, 17, 63, 64, 65, 90, 511] {
            let key = vec![7; key_len];
            let row = sealed(Bucket::MembersRemoved, &key, b"value");
            assert_eq!(open(Bucket::MembersRemoved, &key, &row).unwrap(), b"value");
        }
        assert_eq!(
            open(Bucket::Key, b"a", &sealed(Bucket::Key, b"a", b"")).unwrap(),
            b""
        );
    }

    // covers: D-06
    #[test]
    fn any_flipped_bit_is_found() {
        let row = sealed(Bucket::Lease, b"key", b"value");
        for bit in 0..row.len() * 8 {
            let mut bad = row.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert!(matches!(
                open(Bucket::Lease, b"key", &bad),
                Err(Error::Corrupt { .. })
            ));
        }
    }

    // covers: D-06, D-16
    #[test]
    fn a_row_at_another_place_is_found() {
        let row = sealed(Bucket::Auth, b"key", b"value");
        assert!(open(Bucket::AuthUsers, b"key", &row).is_err());
        assert!(open(Bucket::Auth, b"kez", &row).is_err());
        assert!(open(Bucket::Auth, b"keyv", &row[1..]).is_err());
        assert!(open(Bucket::Auth, b"key", b"abc").is_err());
    }
}
