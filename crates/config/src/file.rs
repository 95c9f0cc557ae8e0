//! Reads the configuration file.

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::flags::{FILE_SETTINGS, FLAGS, Field, FileKey, Flag, ValueError, shape};
use crate::renamed::{OldFlag, OldValue};
use crate::sources::{FlagSettings, Source};
use crate::yaml::{self, YamlValue};

/// An invalid configuration file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("open {}: {}", path.display(), plain(source))]
    Read {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("error converting YAML to JSON: yaml: {0}")]
    Syntax(#[from] yaml::Error),
    #[error("error converting YAML to JSON: yaml: the file is neither UTF-8 nor UTF-16")]
    Encoding,
    #[error("the configuration file must be a list of keys with values")]
    NoMapping,
    #[error("{key}: {source}")]
    Value { key: String, source: ValueError },
    /// An invalid URL. As in etcd, this error is printed instead of logged.
    #[error("unexpected error setting up {key}: {source}")]
    Url { key: String, source: ValueError },
    #[error("unexpected clusterState {0:?}")]
    ClusterState(String),
}

/// The message of the operating system as Go shows it: in lower case and without a number.
fn plain(error: &std::io::Error) -> String {
    let text = error.to_string();
    let words = text.split(" (os error").next().unwrap_or(&text);
    words.to_lowercase()
}

/// Parses a file into `settings`. Unknown keys are only noted, and a key without a value is not given.
pub(crate) fn read(bytes: &[u8], settings: &mut FlagSettings) -> Result<(), Error> {
    settings.are_from_file = true;
    let root = yaml::parse(&yaml::decode(bytes).ok_or(Error::Encoding)?)?;
    match &*root {
        YamlValue::Null => return Ok(()),
        YamlValue::Section(_) => {}
        _ => return Err(Error::NoMapping),
    }
    for flag in FLAGS.iter().chain(FILE_SETTINGS) {
        let own_name = [flag.name];
        let path: &[&str] = match flag.file_key {
            FileKey::SameName => &own_name,
            FileKey::Path(path) => path,
            FileKey::None => continue,
        };
        let find = |path: &[&str]| -> Result<_, Error> {
            Ok(lookup(&root, path)?.filter(|node| !flag.field.is_blank(node)))
        };
        let Some(node) = find(path)? else {
            let in_section = [&path[..path.len() - 1], &own_name].concat();
            if find(&own_name)?.or(find(&in_section)?).is_some() {
                settings.misplaced.push(flag.name);
            }
            if lookup(&root, path)?.is_some() {
                settings.blank.push(flag.name);
            }
            continue;
        };
        flag.field
            .set_from_file(&mut settings.options, node)
            .map_err(|source| refuse(flag, path, node, source))?;
        settings.given.insert(flag.name, Source::File);
    }
    let known = FLAGS
        .iter()
        .chain(FILE_SETTINGS)
        .filter_map(Flag::dotted_key);
    let known: Vec<String> = known
        .chain(OldFlag::all().flat_map(OldFlag::file_keys))
        .collect();
    note_unknown(&root, "", &known, &mut settings.unknown_keys);
    read_old(&root, settings)
}

/// Collects the keys of a section that have a value, and are not read.
fn note_unknown(node: &YamlValue, prefix: &str, known: &[String], unknown: &mut Vec<String>) {
    let YamlValue::Section(section) = node else {
        return;
    };
    let mut seen = BTreeSet::new();
    for (name, value) in section {
        let lower = name.to_ascii_lowercase();
        let (key, inner) = (format!("{prefix}{lower}"), format!("{prefix}{lower}."));
        let is_shadowed = *name != lower && section.contains_key(&lower);
        let is_read = !name.contains('.') && !is_shadowed && seen.insert(lower);
        if is_read && known.iter().any(|key| key.starts_with(&inner)) {
            note_unknown(value, &inner, known, unknown);
        } else if !(is_read && known.contains(&key)) && **value != YamlValue::Null {
            unknown.push(format!("{prefix}{name}"));
        }
    }
}

/// Reads the keys of the `--experimental-` flags.
fn read_old(root: &YamlValue, settings: &mut FlagSettings) -> Result<(), Error> {
    for old in OldFlag::all() {
        for key in old.file_keys() {
            if let Some(node) = lookup(root, &[&key])?.filter(|node| **node != YamlValue::Null) {
                let set = old.set(OldValue::Node(node), Source::File, settings);
                set.map_err(|source| Error::Value { key, source })?;
            }
        }
    }
    Ok(())
}

/// Finds the node at a path of keys.
fn lookup<'v>(root: &'v YamlValue, path: &[&str]) -> Result<Option<&'v YamlValue>, Error> {
    let mut node = root;
    for (depth, key) in path.iter().enumerate() {
        let section = match node {
            YamlValue::Null => return Ok(None),
            YamlValue::Section(section) => section,
            _ => {
                return Err(Error::Value {
                    key: path[..depth].join("."),
                    source: shape("a section", node),
                });
            }
        };
        // Like Go's decoder, accept a key in another case if the exact one is missing.
        let found = section.get(*key).or_else(|| {
            let mut entries = section.iter();
            let same = |(name, _): &(&String, _)| name.eq_ignore_ascii_case(key);
            entries.find(same).map(|(_, value)| value)
        });
        match found {
            Some(value) => node = value,
            None => return Ok(None),
        }
    }
    Ok(Some(node))
}

fn refuse(flag: &Flag, path: &[&str], node: &YamlValue, source: ValueError) -> Error {
    let key = path.join(".");
    match (flag.field, &source) {
        (Field::Word(..), ValueError::Word) => {
            Error::ClusterState(node.as_text().unwrap_or_default())
        }
        (Field::Urls(_) | Field::Origins(_), ValueError::Url(_)) => Error::Url { key, source },
        _ => Error::Value { key, source },
    }
}

#[cfg(test)]
mod tests;
