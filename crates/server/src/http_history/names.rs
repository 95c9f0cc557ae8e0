//! The names of the keys that are written through HTTP, in bounded memory.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Bound;

use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use serde::{Deserialize, Serialize};

/// With more names, the most similar ones are replaced by their common beginning.
const NAMES_MAX: usize = 2048;
const REPLACED: usize = NAMES_MAX / 32;
/// Of a longer name, only the beginning is kept.
const NAME_BYTES_MAX: usize = 256;
/// Digits in the name of a file that `POST` has created. Each name is new.
const QUEUED_DIGITS: usize = 20;

const ENCODED: &AsciiSet = &CONTROLS.add(b'%');

/// A set of keys, which may contain more than were added. Names are percent-encoded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HttpNames {
    keys: BTreeSet<String>,
    /// Invariant: none of them begins with another one.
    prefixes: BTreeSet<String>,
    #[serde(skip)]
    has_changed: bool,
}

impl HttpNames {
    pub(crate) fn add_key(&mut self, key: &[u8]) {
        self.add(&encode(key), false);
    }

    pub(crate) fn add_prefix(&mut self, prefix: &[u8]) {
        self.add(&encode(prefix), true);
    }

    /// Adds names from a file, or from another member.
    pub(crate) fn add_all(&mut self, other: &HttpNames) {
        let prefixes = other.prefixes.iter().map(|name| (name, true));
        let keys = other.keys.iter().map(|name| (name, false));
        for (name, is_prefix) in prefixes.chain(keys).filter(|(name, _)| name.is_ascii()) {
            self.add(name, is_prefix);
        }
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let name = encode(key);
        self.keys.contains(&*name) || self.has_prefix_of(&name)
    }

    /// Whether a name was added since the last call.
    pub(crate) fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    fn add(&mut self, name: &str, is_prefix: bool) {
        if self.has_prefix_of(name) || (!is_prefix && self.keys.contains(name)) {
            return;
        }
        self.has_changed = true;
        let unnumbered = without_digits(name);
        if name.len() > NAME_BYTES_MAX {
            self.insert_prefix(&name[..NAME_BYTES_MAX]);
        } else if name.len() - unnumbered.len() == QUEUED_DIGITS && unnumbered.ends_with('/') {
            self.insert_prefix(&name[..=unnumbered.len()]);
        } else if is_prefix {
            self.insert_prefix(name);
        } else {
            self.keys.insert(name.to_owned());
        }
        if self.keys.len() + self.prefixes.len() > NAMES_MAX {
            match self.common_beginning() {
                // A slash alone would stand for nearly all keys of the v3 API, too.
                short if short.len() <= 1 => {
                    drop(self.keys.pop_first().or_else(|| self.prefixes.pop_first()))
                }
                beginning => self.insert_prefix(&beginning),
            }
        }
    }

    fn has_prefix_of(&self, name: &str) -> bool {
        let up_to = (Bound::Unbounded, Bound::Included(name));
        let last = self.prefixes.range::<str, _>(up_to).next_back();
        last.is_some_and(|prefix| name.starts_with(prefix))
    }

    fn insert_prefix(&mut self, prefix: &str) {
        self.keys.retain(|name| !name.starts_with(prefix));
        self.prefixes.retain(|name| !name.starts_with(prefix));
        self.prefixes.insert(prefix.to_owned());
    }

    /// The longest beginning that many names share. A shorter one could reach beyond the rights of
    /// their user.
    fn common_beginning(&self) -> String {
        let names: Vec<&String> = self.keys.union(&self.prefixes).collect();
        let beginnings = names.windows(REPLACED).map(|names| {
            let pairs = names[0].bytes().zip(names[REPLACED - 1].bytes());
            &names[0][..pairs.take_while(|(a, b)| a == b).count()]
        });
        let longest = beginnings.max_by_key(|name| name.len()).unwrap_or("");
        longest.to_owned()
    }
}

fn encode(key: &[u8]) -> Cow<'_, str> {
    percent_encode(key, ENCODED).into()
}

fn without_digits(name: &str) -> &str {
    name.trim_end_matches(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_names_are_exact() {
        let mut names = HttpNames::default();
        names.add_key(b"/a/b\xff");
        names.add_prefix(b"/d/");
        names.add_key(b"/q/00000000000000000007");
        assert!(names.take_change());
        for key in [&b"/a/b\xff"[..], b"/d/x/y", b"/q/00000000000000000123"] {
            assert!(names.contains(key), "{key:?}");
            names.add_key(key);
        }
        assert!(!names.take_change());
        for key in ["/a/b", "/a/b%FF", "/a", "/d", "/d0", "/q/x", "other"] {
            assert!(!names.contains(key.as_bytes()), "{key}");
        }
    }

    #[test]
    fn names_stay_below_the_prefix_of_their_user() {
        let mut names = HttpNames::default();
        (0..3 * NAMES_MAX).for_each(|n| names.add_key(format!("/registry/tools{n}").as_bytes()));
        assert!(names.contains(b"/registry/tools7") && !names.contains(b"/registry/pods/a"));
    }

    #[test]
    fn many_names_are_all_kept_without_those_of_others() {
        let keys = (0..20_000u64).map(|n| {
            let random = n.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            match n % 4 {
                0 => format!("/key{n}"),
                1 => format!("/jobs/{random:x}/state"),
                2 => format!("/{random:016x}"),
                _ => format!("/long/{n}/{}", "x".repeat(300)),
            }
        });
        let mut names = HttpNames::default();
        keys.clone().for_each(|key| names.add_key(key.as_bytes()));
        assert!(names.keys.len() + names.prefixes.len() <= NAMES_MAX);
        let mut read = HttpNames::default();
        read.add_all(&serde_json::from_slice(&serde_json::to_vec(&names).unwrap()).unwrap());
        assert!({ keys }.all(|key| read.contains(key.as_bytes())));
        assert!(!read.contains(b"/registry/pods/a"));
    }
}
