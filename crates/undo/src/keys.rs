//! The keys that an undo concerns.

use bytes::Bytes;
use ferrod_client::KeyRange;

/// A set of keys, as ranges that are sorted and do not overlap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keys(Vec<Span>);

/// A range that is not empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Span {
    start: Bytes,
    /// The first key above it, if there is one.
    end: Option<Bytes>,
}

impl Keys {
    /// The keys that are in any of these ranges.
    pub fn new(ranges: impl IntoIterator<Item = KeyRange>) -> Keys {
        let mut spans: Vec<Span> = ranges.into_iter().filter_map(Span::of).collect();
        spans.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        let mut merged: Vec<Span> = Vec::new();
        for span in spans {
            match merged.last_mut() {
                Some(last) if last.contains(&span.start) => {
                    last.end = last.end.take().zip(span.end).map(|(a, b)| a.max(b));
                }
                _ => merged.push(span),
            }
        }
        Keys(merged)
    }

    /// The ranges, in the order of their keys.
    pub fn ranges(&self) -> impl Iterator<Item = KeyRange> {
        self.0.iter().map(Span::range)
    }

    pub(crate) fn spans(&self) -> &[Span] {
        &self.0
    }
}

impl Span {
    fn new(start: Bytes, end: Option<Bytes>) -> Option<Span> {
        // No key is empty, and no request may begin with an empty one.
        let start = start.max(successor(b""));
        let has_keys = end.as_ref().is_none_or(|end| start < *end);
        has_keys.then_some(Span { start, end })
    }

    fn of(range: KeyRange) -> Option<Span> {
        let (key, range_end) = range.into_parts();
        let end = match &range_end[..] {
            [] => Some(successor(&key)),
            [0] => None,
            _ => Some(range_end),
        };
        Span::new(key, end)
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.start[..] <= *key && self.end.as_ref().is_none_or(|end| *key < end[..])
    }

    /// The part above a key.
    pub(crate) fn after(&self, key: &[u8]) -> Option<Span> {
        Span::new(successor(key), self.end.clone())
    }

    pub(crate) fn range(&self) -> KeyRange {
        let start = self.start.clone();
        match &self.end {
            None => KeyRange::from_key(start),
            Some(end) if *end == successor(&start) => KeyRange::single(start),
            Some(end) => KeyRange::between(start, end.clone()),
        }
    }
}

/// The lowest key above this one.
fn successor(key: &[u8]) -> Bytes {
    [key, b"\0"].concat().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged(ranges: &[KeyRange]) -> Vec<KeyRange> {
        Keys::new(ranges.iter().cloned()).ranges().collect()
    }

    #[test]
    fn each_key_is_in_one_range() {
        let (prefix, single) = (KeyRange::prefix, KeyRange::single);
        assert_eq!(
            merged(&[
                prefix("b/x"),
                single("b/"),
                single("a"),
                prefix("b/"),
                single("a")
            ]),
            [single("a"), prefix("b/")]
        );
        assert_eq!(
            merged(&[KeyRange::between("c", "f"), KeyRange::between("a", "d")]),
            [KeyRange::between("a", "f")]
        );
        assert_eq!(merged(&[single("z"), prefix("")]), [KeyRange::all()]);
        assert_eq!(
            merged(&[prefix("a"), KeyRange::from_key("ab")]),
            [KeyRange::from_key("a")]
        );
    }

    #[test]
    fn ranges_without_keys_are_dropped() {
        assert_eq!(
            merged(&[KeyRange::single(""), KeyRange::between("b", "a")]),
            []
        );
    }
}
