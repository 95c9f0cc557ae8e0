//! Percent-encodes the bytes of a request's target that Go's parser accepts and hyper's does not.
//!
//! Scripts send them with `curl -g`, for example as JSON in a query. After decoding, the path and
//! the parameters are what the client has meant.

/// Whether hyper would refuse a target with this byte, or cut it off there.
pub(super) fn must_escape(byte: u8) -> bool {
    matches!(byte, b'"' | b'#' | b'<' | b'>' | b'`' | 0x80..)
}

/// The encoded form of a byte.
pub(super) fn escaped(byte: u8) -> [u8; 3] {
    let digit = |value: u8| b"0123456789ABCDEF"[usize::from(value)];
    [b'%', digit(byte >> 4), digit(byte & 0xf)]
}

/// The encoded form of a target; `None` if it needs none.
pub(super) fn corrected(target: &[u8]) -> Option<Vec<u8>> {
    if !target.iter().copied().any(must_escape) {
        return None;
    }
    let mut out = Vec::with_capacity(target.len() * 2);
    for &byte in target {
        match must_escape(byte) {
            true => out.extend_from_slice(&escaped(byte)),
            false => out.push(byte),
        }
    }
    Some(out)
}
