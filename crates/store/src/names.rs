//! Names that are not UTF-8, which etcd 3.6 accepts for users and roles.
//!
//! In memory such a name is read as Latin-1, and gets a mark. So does a name that has the mark
//! already, so that two names never become one. Rows and log entries have the original bytes.

use std::borrow::Cow;

/// Begins with a code point that Unicode reserves for such uses.
const MARK: &str = "\u{ffff}(not UTF-8)";

/// The name that has these bytes in rows and entries.
pub(crate) fn from_bytes(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(name) if !name.ends_with(MARK) => name.into(),
        _ => bytes
            .iter()
            .copied()
            .map(char::from)
            .chain(MARK.chars())
            .collect(),
    }
}

/// The inverse of [`from_bytes`].
pub(crate) fn to_bytes(name: &str) -> Vec<u8> {
    match name.strip_suffix(MARK) {
        Some(latin) => latin.chars().map(|sign| sign as u8).collect(),
        None => name.into(),
    }
}

/// Whether these bytes may contain a name with the mark.
pub(crate) fn contains_mark(bytes: &[u8]) -> bool {
    bytes
        .windows(MARK.len())
        .any(|part| part == MARK.as_bytes())
}
