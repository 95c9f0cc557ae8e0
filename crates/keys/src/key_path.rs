//! Names of files and directories, and the keys that belong to them.
//!
//! | Key | Meaning |
//! |---|---|
//! | `/config/url` | the file `/config/url` |
//! | any key that begins with `/config/` | makes `/config` a directory |
//! | `/config/` with the value `ferrod:directory` | the marker of the directory `/config` |
//!
//! A marker keeps a directory that is or may become empty, and its lease is the TTL of the
//! directory. No file has a name that ends with a slash. A key of this form with another value was
//! written through the v3 API. It counts as content of the directory, so it is only deleted
//! together with the others.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use percent_encoding::percent_decode_str;

/// The value of markers.
pub(crate) const MARKER: &[u8] = b"ferrod:directory";

/// Whether a key of the v3 API only marks a directory. Its name ends with a slash, and its value is
/// `ferrod:directory`.
#[must_use]
pub fn is_marker(key: &[u8], value: &[u8]) -> bool {
    key.ends_with(b"/") && value == MARKER
}

/// The absolute name of a file or directory. The root is empty; all others begin with a slash, and
/// their parts are not empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KeyPath(Bytes);

/// The keys in `[low, high)`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KeySpan {
    pub(crate) low: Bytes,
    pub(crate) high: Bytes,
}

impl KeyPath {
    /// Decodes a part of a URL. Empty parts and `.` are left out, and `..` removes the part before
    /// it.
    pub(crate) fn from_url(path: &str) -> KeyPath {
        let decoded: Vec<u8> = percent_decode_str(path).collect();
        let mut parts: Vec<&[u8]> = Vec::new();
        for part in decoded.split(|byte| *byte == b'/') {
            match part {
                b"" | b"." => {}
                b".." => drop(parts.pop()),
                part => parts.push(part),
            }
        }
        let mut path = BytesMut::with_capacity(decoded.len() + 1);
        for part in parts {
            path.put_u8(b'/');
            path.put_slice(part);
        }
        KeyPath(path.freeze())
    }

    /// The name that is this key, which must have the form of one.
    pub(crate) fn of_key(key: Bytes) -> KeyPath {
        KeyPath(key)
    }

    /// The name in a directory, of one part that is not empty.
    pub(crate) fn child(&self, part: &[u8]) -> KeyPath {
        let mut path = BytesMut::with_capacity(self.0.len() + 1 + part.len());
        path.put_slice(&self.0);
        path.put_u8(b'/');
        path.put_slice(part);
        KeyPath(path.freeze())
    }

    pub(crate) fn is_root(&self) -> bool {
        self.0.is_empty()
    }

    /// Number of parts.
    pub(crate) fn levels(&self) -> usize {
        self.0.iter().filter(|byte| **byte == b'/').count()
    }

    /// The directory that contains this name; `None` for the root.
    pub(crate) fn parent(&self) -> Option<KeyPath> {
        let slash = self.0.iter().rposition(|byte| *byte == b'/')?;
        Some(KeyPath(self.0.slice(..slash)))
    }

    /// The directories above this name, from the top, without the root.
    pub(crate) fn ancestors(&self) -> Vec<KeyPath> {
        let slashes = self.0.iter().enumerate().skip(1);
        let slashes = slashes.filter(|(_, byte)| **byte == b'/');
        slashes
            .map(|(slash, _)| KeyPath(self.0.slice(..slash)))
            .collect()
    }

    /// The key of the file. The root has none.
    pub(crate) fn key(&self) -> Bytes {
        self.0.clone()
    }

    /// The key of the directory's marker.
    pub(crate) fn marker(&self) -> Bytes {
        self.followed_by(b"/")
    }

    /// The key of the file, as a span.
    pub(crate) fn file(&self) -> KeySpan {
        KeySpan {
            low: self.key(),
            high: self.followed_by(b"\0"),
        }
    }

    /// Returns the range of all keys that make this name a directory.
    pub(crate) fn below(&self) -> KeySpan {
        KeySpan {
            low: self.marker(),
            // The byte after the slash.
            high: self.followed_by(b"0"),
        }
    }

    /// Returns the same range without the marker.
    pub(crate) fn content(&self) -> KeySpan {
        KeySpan {
            low: self.followed_by(b"/\0"),
            ..self.below()
        }
    }

    /// Returns the rest of a key that is below this directory.
    pub(crate) fn strip<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        key.strip_prefix(&self.0[..])?.strip_prefix(b"/")
    }

    /// Whether a key is that of this file, or below this directory.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        key == self.0 || self.strip(key).is_some()
    }

    fn followed_by(&self, end: &[u8]) -> Bytes {
        [&self.0[..], end].concat().into()
    }
}

/// Bytes that are not UTF-8 are replaced, as in etcd's JSON.
impl fmt::Display for KeyPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_root() {
            true => f.write_str("/"),
            false => f.write_str(&String::from_utf8_lossy(&self.0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_in_urls_are_cleaned() {
        for (url, key) in [
            ("", ""),
            ("/", ""),
            ("/a", "/a"),
            ("/a/b/", "/a/b"),
            ("//a///b", "/a/b"),
            ("/a/./b/../c", "/a/c"),
            ("/../../a", "/a"),
            ("/a/..", ""),
            ("/a%2Fb%2f%2fc", "/a/b/c"),
            ("/a%20b%00", "/a b\0"),
            ("/...", "/..."),
            ("/a%", "/a%"),
        ] {
            assert_eq!(KeyPath::from_url(url).key(), key, "{url}");
        }
        assert_eq!(KeyPath::from_url("/%ff").key(), &b"/\xff"[..]);
    }

    #[test]
    fn a_directory_is_what_is_below_its_name() {
        let config = KeyPath::from_url("/config");
        let KeySpan { low, high } = config.below();
        for (key, inside) in [
            ("/config", false),
            ("/config-old/x", false),
            ("/config.d", false),
            ("/config/", true),
            ("/config/a/b", true),
            ("/config0", false),
            ("/configs", false),
        ] {
            assert_eq!((&low[..]..&high[..]).contains(&key.as_bytes()), inside);
            assert_eq!(config.strip(key.as_bytes()).is_some(), inside);
        }
    }

    #[test]
    fn the_directories_above_a_name() {
        let path = KeyPath::from_url("/a/b/c");
        let above: Vec<_> = path.ancestors().iter().map(KeyPath::to_string).collect();
        assert_eq!(above, ["/a", "/a/b"]);
        assert_eq!(path.levels(), 3);
        assert_eq!(path.parent(), Some(KeyPath::from_url("/a/b")));
        let top = KeyPath::from_url("/a");
        assert_eq!((top.ancestors().len(), top.levels()), (0, 1));
        let root = top.parent().unwrap();
        assert!(root.is_root());
        assert_eq!((root.parent(), root.levels()), (None, 0));
        assert_eq!(root.to_string(), "/");
    }
}
