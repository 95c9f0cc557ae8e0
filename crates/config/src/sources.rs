//! The sources of the values of flags.

use std::collections::BTreeMap;

use crate::Gate;
use crate::members_file::MembersFile;
use crate::options::Options;

/// The source of the value of a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    CommandLine,
    Environment,
    File,
}

/// The values of all flags, and their sources.
#[derive(Debug, Default, Clone)]
pub(crate) struct FlagSettings {
    pub options: Options,
    /// The file that `--members-file` names, once it is read.
    pub members_file: Option<MembersFile>,
    /// The flags that were given, by name. All others have their defaults.
    pub given: BTreeMap<&'static str, Source>,
    /// Whether the values come from the configuration file, and no other source.
    pub are_from_file: bool,
    /// Flags that the file calls by their names, although they have other keys.
    pub misplaced: Vec<&'static str>,
    /// Keys of the file that no setting has, with a dot after each section.
    pub unknown_keys: Vec<String>,
    /// Flags whose keys have no value in the file.
    pub blank: Vec<&'static str>,
    /// The `--experimental-` flags that were given, by their names without that prefix.
    pub old_flags: BTreeMap<&'static str, Source>,
    /// The values of those that have become feature gates.
    pub old_gates: BTreeMap<Gate, bool>,
}

impl FlagSettings {
    /// Whether the flag was given, even if with its default value.
    pub(crate) fn is_given(&self, flag: &str) -> bool {
        self.given.contains_key(flag)
    }
}
