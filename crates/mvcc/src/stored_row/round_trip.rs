//! The properties of stored rows that the fuzz target checks.

use super::{Codec, StoredRow, compress, plain};
use crate::row::KeyValue;

/// Reads any bytes as a stored row. Then compresses them as a value, and expands that.
///
/// # Panics
/// If an accepted row is not what its head says, or the value does not come back.
pub fn check_stored_row(input: &[u8]) {
    let mut buffer = Vec::new();
    if let Ok(stored) = StoredRow::decode(input)
        && let Ok(row) = stored.plain(&mut buffer)
    {
        let value = stored.head.value;
        let head = KeyValue::decode(row).map(|row| KeyValue { value, ..row });
        assert_eq!(head, Some(stored.head));
    }
    let mut row = Vec::new();
    let key_value = KeyValue {
        key: b"key",
        value: input,
        ..KeyValue::default()
    };
    key_value.encode(&mut row);
    for codec in [Codec::Zstd, Codec::Lz4] {
        if let Some(stored) = compress(&row, codec) {
            assert_eq!(plain(&stored, &mut buffer), Ok(&row[..]));
        }
    }
}
