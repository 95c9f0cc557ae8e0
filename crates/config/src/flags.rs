//! The table of all flags, which the command line, the environment, the file and the help text use.
//!
//! There is no parser for Rust with the syntax and the messages of Go's package flag: long flags
//! with one dash, values of boolean flags only after `=`, and an end at the first argument that is
//! not a flag.

mod table;
mod value;

pub(crate) use table::{FILE_SETTINGS, FLAGS};
pub(crate) use value::{Field, ValueError, shape};

/// A heading of the help text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlagGroup {
    Member,
    Clustering,
    Backups,
    Security,
    Auth,
    Monitoring,
    Logging,
    Tracing,
    Tuning,
    Unsafe,
    /// The help text does not contain the flag.
    Hidden,
}

/// A flag.
#[derive(Clone, Copy)]
pub(crate) struct Flag {
    /// The name without dashes.
    pub name: &'static str,
    pub group: FlagGroup,
    /// The type of the value, and its place in [`Options`](crate::options::Options).
    pub field: Field,
    /// The help text, of one or more lines.
    pub help: &'static str,
    /// The key in the configuration file.
    pub file_key: FileKey,
}

/// The key of a flag in the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileKey {
    /// The name of the flag, at the top level.
    SameName,
    /// A path of keys.
    Path(&'static [&'static str]),
    /// The flag cannot be set in the file.
    None,
}

impl Flag {
    /// The environment variable that sets the flag.
    pub(crate) fn env_name(&self) -> String {
        env_name(self.name)
    }

    /// The key in the configuration file, with a dot after each section.
    pub(crate) fn dotted_key(&self) -> Option<String> {
        match self.file_key {
            FileKey::SameName => Some(self.name.to_owned()),
            FileKey::Path(path) => Some(path.join(".")),
            FileKey::None => None,
        }
    }

    /// Finds the flag that was probably meant by a misspelt name or key.
    pub(crate) fn nearest(word: &str) -> Option<&'static Flag> {
        const WORD_BYTES_MAX: usize = 100;
        if word.len() > WORD_BYTES_MAX {
            return None;
        }
        let word = word.to_ascii_lowercase().replace('_', "-");
        let last = word.rsplit('.').next().unwrap_or_default();
        let distance = |flag: &Flag| {
            let by_key = flag
                .dotted_key()
                .map_or(usize::MAX, |key| strsim::osa_distance(&word, &key));
            (by_key.min(strsim::osa_distance(last, flag.name)), by_key)
        };
        let visible = FLAGS.iter().filter(|flag| flag.group != FlagGroup::Hidden);
        let nearest = visible.min_by_key(|flag| distance(flag))?;
        (distance(nearest).0 * 3 <= last.len().max(nearest.name.len())).then_some(nearest)
    }

    /// Finds a flag by its name.
    pub(crate) fn find(name: &str) -> Option<&'static Flag> {
        FLAGS.iter().find(|flag| flag.name == name)
    }
}

/// The environment variable for the flag with this name.
pub(crate) fn env_name(name: &str) -> String {
    format!("ETCD_{}", name.to_ascii_uppercase().replace('-', "_"))
}

#[cfg(test)]
mod tests;
