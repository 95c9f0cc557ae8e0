//! The key space as directories, which it does not have itself: a directory is what lies below
//! `NAME/`.
//!
//! A level may have a million keys, and so may a directory in it. So keys are read in pages without
//! their values, and when a key lies in a directory, the next page begins behind the end of that
//! directory.

use bytes::Bytes;
use ferrod_client::proto::{KeyValue, RangeRequest};
use ferrod_client::{Client, KeyRange};

use crate::Error;

/// Keys that are read at a time.
const PAGE_KEYS: i64 = 500;

/// Keys in a sample whose sizes are measured, and the number of samples. A directory with fewer
/// keys than one sample is measured exactly.
const SAMPLE_KEYS: i64 = 50;
const SAMPLES: i64 = 5;

/// A key or a directory in a level.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LevelEntry {
    /// The whole key, or the prefix of all keys in the directory, with its slash.
    pub(crate) name: Bytes,
    pub(crate) is_directory: bool,
}

/// Lists the entries of one level in order.
pub(crate) struct Listing<'c> {
    client: &'c Client,
    parent: Bytes,
    /// The first key behind the last entry.
    from: Bytes,
    page: std::vec::IntoIter<KeyValue>,
    /// Whether there are keys behind the page.
    has_more: bool,
}

impl<'c> Listing<'c> {
    /// The level below a directory, whose name ends with a slash; an empty one means the root.
    pub(crate) fn new(client: &'c Client, parent: Bytes) -> Listing<'c> {
        Listing {
            client,
            from: parent.clone(),
            parent,
            page: Vec::new().into_iter(),
            has_more: true,
        }
    }

    /// Returns the next entry; `None` after the last one.
    pub(crate) async fn next(&mut self) -> Result<Option<LevelEntry>, Error> {
        loop {
            // The next keys may lie in the directory that was returned last.
            let from = &self.from;
            if let Some(row) = self.page.find(|row| row.key >= *from) {
                return Ok(Some(self.entry(row.key)));
            }
            if !self.has_more {
                return Ok(None);
            }
            let request = RangeRequest {
                limit: PAGE_KEYS,
                keys_only: true,
                ..rest_of(&self.parent, &self.from)
            };
            let answer = self.client.range(request).await?;
            self.has_more = answer.more && !answer.kvs.is_empty();
            self.page = answer.kvs.into_iter();
        }
    }

    fn entry(&mut self, key: Bytes) -> LevelEntry {
        let directory = directory_of(&key, &self.parent);
        self.from = match &directory {
            Some(directory) => end_of(directory),
            None => behind(&key),
        };
        LevelEntry {
            is_directory: directory.is_some(),
            name: directory.unwrap_or(key),
        }
    }
}

/// Number and size of the keys in a directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DirectorySize {
    pub(crate) keys: u64,
    /// Size of keys and values.
    pub(crate) bytes: u64,
    /// Whether the size was estimated from samples.
    pub(crate) is_estimate: bool,
}

impl DirectorySize {
    /// Adds other keys.
    pub(crate) fn include(&mut self, part: DirectorySize) {
        self.keys = self.keys.saturating_add(part.keys);
        self.bytes = self.bytes.saturating_add(part.bytes);
        self.is_estimate |= part.is_estimate;
    }
}

/// Counts the keys with this prefix, and measures or estimates their size.
pub(crate) async fn usage(client: &Client, prefix: &Bytes) -> Result<DirectorySize, Error> {
    usage_of_part(client, prefix, prefix, None).await
}

/// As [`usage`], for the keys from `low` on, and below `high` if it is given.
pub(crate) async fn usage_of_part(
    client: &Client,
    prefix: &Bytes,
    low: &Bytes,
    high: Option<&Bytes>,
) -> Result<DirectorySize, Error> {
    let part = |from: &Bytes| {
        let mut request = rest_of(prefix, from);
        if let Some(high) = high {
            request.range_end = high.clone();
        }
        request
    };
    let count = RangeRequest {
        count_only: true,
        ..part(low)
    };
    let keys = client.range(count).await?.count.max(0).cast_unsigned();
    let (mut sampled, mut bytes) = (0_u64, 0_u64);
    let mut from = low.clone();
    let mut is_estimate = false;
    for _ in 0..SAMPLES {
        let request = RangeRequest {
            limit: SAMPLE_KEYS,
            ..part(&from)
        };
        let answer = client.range(request).await?;
        sampled += answer.kvs.len() as u64;
        let sizes = answer.kvs.iter().map(|row| row.key.len() + row.value.len());
        bytes += sizes.sum::<usize>() as u64;
        let Some(last) = answer.kvs.last().filter(|_| answer.more) else {
            break;
        };
        is_estimate = true;
        // Keys of one directory are often alike, so the next sample is taken from another one.
        from = match directory_of(&last.key, prefix) {
            Some(directory) => end_of(&directory),
            None => behind(&last.key),
        };
    }
    // Samples that have met all keys are no estimate.
    is_estimate &= sampled < keys;
    if is_estimate {
        bytes = (u128::from(bytes) * u128::from(keys) / u128::from(sampled.max(1))) as u64;
    }
    Ok(DirectorySize {
        keys,
        bytes,
        is_estimate,
    })
}

/// A request for the keys with this prefix, beginning at `from`.
fn rest_of(prefix: &Bytes, from: &Bytes) -> RangeRequest {
    let (key, range_end) = KeyRange::prefix(prefix.clone()).into_parts();
    let key = if from.is_empty() { key } else { from.clone() };
    RangeRequest {
        key,
        range_end,
        ..RangeRequest::default()
    }
}

/// The directory directly below `parent` in which a key lies; `None` if the key is in `parent`
/// itself.
fn directory_of(key: &Bytes, parent: &Bytes) -> Option<Bytes> {
    // A slash at the beginning belongs to the first name: the root has `/registry/`, and not `/`.
    let skipped = parent.len() + usize::from(parent.is_empty());
    let rest = key.get(skipped..)?;
    let slash = rest.iter().position(|byte| *byte == b'/')?;
    Some(key.slice(..=skipped + slash))
}

/// The first key behind another one.
fn behind(key: &Bytes) -> Bytes {
    [key, &b"\0"[..]].concat().into()
}

/// The first key behind a directory.
fn end_of(directory: &Bytes) -> Bytes {
    KeyRange::prefix(directory.clone()).into_parts().1
}

/// The directory that a person has named, with the slash at its end.
pub(crate) fn directory(word: Option<Vec<u8>>) -> Bytes {
    let mut name = word.unwrap_or_default();
    if !name.is_empty() && !name.ends_with(b"/") {
        name.push(b'/');
    }
    name.into()
}

/// The name of an entry inside of its directory.
pub(crate) fn short_name(name: &Bytes, parent: &Bytes) -> String {
    printable(name.get(parent.len()..).unwrap_or_default())
}

/// Any bytes as text that cannot control the terminal.
pub(crate) fn printable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    text.chars()
        .flat_map(|c| match c.is_control() || sets_layout(c) {
            true => c.escape_default().collect::<Vec<_>>(),
            false => vec![c],
        })
        .collect()
}

/// Whether a character separates lines, or sets the direction of the text after it.
fn sets_layout(c: char) -> bool {
    matches!(
        c,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_lie_in_directories() {
        for (key, parent, expected) in [
            ("a/b/c", "", Some("a/")),
            ("a/b/c", "a/", Some("a/b/")),
            ("a/b/c", "a/b/", None),
            ("/registry/pods/x", "", Some("/registry/")),
            ("/x", "", None),
            ("a//b", "a/", Some("a//")),
            ("a/", "a/", None),
            ("a/", "", Some("a/")),
            ("", "", None),
        ] {
            let found = directory_of(&key.into(), &parent.into());
            assert_eq!(found, expected.map(Bytes::from), "{key} in {parent}");
        }
    }

    #[test]
    fn names_cannot_control_the_terminal() {
        let name = Bytes::from("a/b\x1b[2J\n\u{9b}c");
        assert_eq!(short_name(&name, &"a/".into()), "b\\u{1b}[2J\\n\\u{9b}c");
        let name = Bytes::from("é\u{202e}x\u{2066}");
        assert_eq!(short_name(&name, &Bytes::new()), "é\\u{202e}x\\u{2066}");
    }
}
