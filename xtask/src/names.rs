//! Part of `cargo xtask tidy`: a type name means one thing in all crates, and retired words do not
//! come back.

use std::collections::BTreeMap;

/// Type names that several crates may define, and why.
const SHARED: [(&str, &str); 5] = [
    (
        "Bucket",
        "both `bolt` and `mvcc` mean a bucket of etcd's database",
    ),
    (
        "Error",
        "each crate has its own, which others call `wal::Error`",
    ),
    ("Config", "a client has one, and a server has one"),
    (
        "KeyRange",
        "`client`, `mvcc` and `watch` can be used without each other",
    ),
    (
        "Revision",
        "`mvcc` and `watch` can be used without each other",
    ),
];

/// Words that the code once had for things with a better known name.
const RETIRED: [(&str, &str); 10] = [
    ("chore", "task"),
    ("crew", "workers"),
    ("desk", "scheduler"),
    ("guest", "connection"),
    ("mailbox", "completion queue"),
    ("nobody", "which member, client or caller is meant"),
    ("parcel", "envelope"),
    ("somebody", "which member, client or caller is meant"),
    ("whoever", "which member, client or caller is meant"),
    ("workshop", "segment files"),
];

/// The files that define each type name, by crate, and whether the crate exports the type.
#[derive(Debug, Default)]
pub(crate) struct TypeNames(BTreeMap<String, BTreeMap<String, Definition>>);

#[derive(Debug)]
struct Definition {
    file: String,
    is_exported: bool,
}

impl TypeNames {
    /// Adds the types of a file that the whole crate can see. Types of tests do not count, nor do
    /// the names of earlier releases.
    pub(crate) fn collect(&mut self, path: &str, text: &str) {
        let Some((package, file)) = path
            .strip_prefix("crates/")
            .and_then(|path| path.split_once("/src/"))
        else {
            return;
        };
        if file.ends_with("tests.rs") || file.contains("tests/") || file.ends_with("compat.rs") {
            return;
        }
        for (name, is_exported) in text.lines().filter_map(defined_type) {
            let definition = Definition {
                file: path.to_owned(),
                is_exported,
            };
            let crates = self.0.entry(name.to_owned()).or_default();
            let known = crates.get(package).is_some_and(|known| known.is_exported);
            if !known {
                crates.insert(package.to_owned(), definition);
            }
        }
    }

    /// Names that several crates define, and whether several crates export them, which is an error.
    pub(crate) fn repeated(&self) -> impl Iterator<Item = (String, bool)> {
        let is_shared = |name: &str| SHARED.iter().any(|(shared, _)| *shared == name);
        let repeated = self
            .0
            .iter()
            .filter(move |(name, crates)| crates.len() > 1 && !is_shared(name));
        repeated.map(|(name, crates)| {
            let files: Vec<&str> = crates.values().map(|known| known.file.as_str()).collect();
            let exported = crates.values().filter(|known| known.is_exported);
            let text = format!("type {name} has several meanings: {}", files.join(", "));
            (text, exported.count() > 1)
        })
    }
}

/// The name of the type whose definition begins on this line, and whether it is exported. `None` if
/// only a part of the crate sees it.
fn defined_type(line: &str) -> Option<(&str, bool)> {
    let rest = line.strip_prefix("pub")?;
    let (rest, is_exported) = match rest.strip_prefix("(crate)") {
        Some(rest) => (rest, false),
        None => (rest, true),
    };
    let rest = rest.trim_start();
    let rest = rest.strip_prefix("unsafe ").unwrap_or(rest);
    let (keyword, rest) = rest.split_once(' ')?;
    let name = rest.split(|c: char| !c.is_alphanumeric()).next()?;
    ["struct", "enum", "trait", "type", "union"]
        .contains(&keyword)
        .then_some((name, is_exported))
}

/// Retired words in names and comments.
pub(crate) fn retired_words(text: &str) -> Vec<String> {
    let mut faults = Vec::new();
    for (at, line) in text.lines().enumerate() {
        for word in words(line) {
            let found = RETIRED
                .iter()
                .find(|(old, _)| word.eq_ignore_ascii_case(old));
            faults.extend(found.map(|(old, new)| format!("line {}: say {new}, not {old}", at + 1)));
        }
    }
    faults
}

/// The words of a line, also those inside of names such as `next_row` and `NextRow`.
fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_ascii_alphabetic())
        .flat_map(|name| {
            let mut rest = name;
            std::iter::from_fn(move || {
                let first = rest.chars().next()?;
                let end = rest[first.len_utf8()..].find(|c: char| c.is_ascii_uppercase());
                let (word, after) = rest.split_at(end.map_or(rest.len(), |end| end + 1));
                rest = after;
                Some(word)
            })
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_crates_may_not_export_types_of_the_same_name() {
        let mut names = TypeNames::default();
        let repeated = |names: &TypeNames| -> Vec<bool> {
            names.repeated().map(|(_, is_error)| is_error).collect()
        };
        names.collect(
            "crates/a/src/x.rs",
            "pub struct Outbox;\npub enum Error {\n",
        );
        names.collect("crates/a/src/y.rs", "pub(crate) struct Outbox;\n");
        names.collect("crates/b/src/compat.rs", "pub type Outbox = u8;\n");
        names.collect("crates/b/src/tests.rs", "pub struct Outbox;\n");
        names.collect(
            "crates/b/src/x.rs",
            "pub(super) struct Outbox;\npub enum Error {\n",
        );
        assert_eq!(repeated(&names), Vec::<bool>::new());
        names.collect("crates/b/src/y.rs", "pub(crate) type Outbox<'a> = u8;\n");
        assert_eq!(repeated(&names), [false]);
        names.collect("crates/b/src/z.rs", "pub trait Outbox {\n");
        assert_eq!(repeated(&names), [true]);
    }

    #[test]
    fn retired_words_are_found_inside_of_names() {
        let (old, new) = RETIRED[0];
        for text in [
            old.to_owned(),
            format!("let next_{old} = 1;"),
            format!("struct Next{}{}List;", old[..1].to_uppercase(), &old[1..]),
        ] {
            assert_eq!(
                retired_words(&text),
                [format!("line 1: say {new}, not {old}")]
            );
        }
        assert_eq!(
            retired_words(&format!("{old}ography")),
            Vec::<String>::new()
        );
    }
}
