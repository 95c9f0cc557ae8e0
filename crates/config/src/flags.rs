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
