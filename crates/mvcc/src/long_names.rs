//! Keys for the rows of users and roles whose names are too long for a backend.
//!
//! In etcd the key is the name, of up to 32 KiB. Here a long name has a key of [`KEY_BYTES_MAX`] bytes:
//! its beginning, the byte `0xff`, and its SHA-256. The whole name is the first field of the value.

use sha2::{Digest as _, Sha256};

use crate::backend::{Bucket, KEY_BYTES_MAX};

/// The buckets whose keys are names.
pub const BUCKETS: [Bucket; 2] = [Bucket::AuthRoles, Bucket::AuthUsers];

/// Does not occur in UTF-8.
const SEPARATOR: u8 = 0xff;
const BEGINNING_BYTES: usize = KEY_BYTES_MAX - 1 - 32;

/// The key of the row with this name.
#[must_use]
pub fn to_key(name: &[u8]) -> Vec<u8> {
    if name.len() <= KEY_BYTES_MAX && !is_shortened(name) {
        return name.to_vec();
    }
    [
        &name[..BEGINNING_BYTES],
        &[SEPARATOR],
        &Sha256::digest(name)[..],
    ]
    .concat()
}

/// The name of a row, which is its key in etcd.
#[must_use]
pub fn of_row<'r>(key: &'r [u8], value: &'r [u8]) -> &'r [u8] {
    match is_shortened(key) {
        true => first_field(value).unwrap_or(key),
        false => key,
    }
}

fn is_shortened(key: &[u8]) -> bool {
    key.len() == KEY_BYTES_MAX && key[BEGINNING_BYTES] == SEPARATOR
}

/// Field 1 at the beginning of a protobuf message.
fn first_field(message: &[u8]) -> Option<&[u8]> {
    let mut rest = message.strip_prefix(b"\x0a")?;
    let mut len = 0;
    for shift in [0, 7, 14] {
        let byte = *rest.split_off_first()?;
        len |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return rest.get(..len);
        }
    }
    None
}
