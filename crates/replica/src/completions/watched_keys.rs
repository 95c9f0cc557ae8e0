//! The keys for whose events a runtime is woken.

use std::ops::Range;

use ferrod_watch::KeyRange;

/// With more ranges or longer keys than these, all keys count as watched.
const RANGES_MAX: usize = 1024;
const KEY_BYTES_MAX: usize = 512;

/// At least the keys of all watchers of a runtime. Those of watchers that have ended stay, which
/// only costs wake-ups.
#[derive(Default)]
pub(super) enum WatchedKeys {
    #[default]
    All,
    /// In order, and apart from each other.
    Within(Vec<Range<Vec<u8>>>),
}

impl WatchedKeys {
    pub(super) const NONE: WatchedKeys = WatchedKeys::Within(Vec::new());

    pub(super) fn add(&mut self, range: &KeyRange) {
        match (&mut *self, short_bounds(range)) {
            _ if range.is_empty() => {}
            (WatchedKeys::Within(ranges), Some(new)) if ranges.len() < RANGES_MAX => {
                let first = ranges.partition_point(|old| old.end < new.start);
                let after = ranges.partition_point(|old| old.start <= new.end);
                let joined = ranges.drain(first..after).fold(new, |new, old| {
                    new.start.min(old.start)..new.end.max(old.end)
                });
                ranges.insert(first, joined);
            }
            _ => *self = WatchedKeys::All,
        }
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        let WatchedKeys::Within(ranges) = self else {
            return true;
        };
        let next = ranges.partition_point(|range| range.end.as_slice() <= key);
        ranges
            .get(next)
            .is_some_and(|range| range.start.as_slice() <= key)
    }
}

fn short_bounds(range: &KeyRange) -> Option<Range<Vec<u8>>> {
    let copy = |key: &[u8]| (key.len() <= KEY_BYTES_MAX).then(|| key.to_vec());
    match range {
        KeyRange::Key(key) => Some(copy(key)?..[&key[..], &[0]].concat()),
        KeyRange::Span { low, high } => Some(copy(low)?..copy(high)?),
        KeyRange::From(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watched<'r>(ranges: impl IntoIterator<Item = &'r KeyRange>) -> WatchedKeys {
        let mut watched = WatchedKeys::NONE;
        ranges.into_iter().for_each(|range| watched.add(range));
        watched
    }

    #[test]
    fn any_three_ranges_give_their_union() {
        let keys = ["", "a", "a\0", "b", "c", "d"];
        let from =
            |low: &'static str| keys.map(|high| KeyRange::from_request(low.into(), high.into()));
        let ranges = keys.map(from).concat();
        let count = ranges.len();
        for number in 0..count.pow(3) {
            let three = [0, 1, 2].map(|digit| &ranges[number / count.pow(digit) % count]);
            let watched = watched(three);
            for key in keys.map(str::as_bytes) {
                let expected = three.iter().any(|range| range.contains(key));
                assert_eq!(watched.contains(key), expected, "{key:?} in {three:?}");
            }
        }
    }

    #[test]
    fn what_is_not_stored_counts_as_all_keys() {
        let key = |key: String| KeyRange::Key(key.into());
        let many: Vec<_> = (0..=RANGES_MAX).map(|n| key(n.to_string())).collect();
        assert!(!watched(&many[1..]).contains(b"z"));
        assert!(watched(&many).contains(b"z"));
        assert!(watched(&[key("a".repeat(KEY_BYTES_MAX + 1))]).contains(b"z"));
        assert!(watched(&[KeyRange::From("a".into())]).contains(b"z"));
    }
}
