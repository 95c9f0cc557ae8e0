//! The help text.

use std::fmt::Write;

use crate::flags::{FLAGS, Field, FileKey, FlagGroup};
use crate::options::Options;
use crate::{FeatureGates, Gate};

/// The usage, printed to standard error for `--help` and after an error in the flags.
pub(crate) const USAGE: &str = "\
Usage:

  ferrod [flags]
    Start a server.

  ferrod --version
    Show the version.

  ferrod -h | --help
    Show this help and all flags.

  ferrod --config-file PATH
    Start a server from a configuration file. Other flags and environment variables are ignored,
    except for --max-cluster-level, --max-cluster-version, --raft-read-timeout and --raft-write-timeout.

  ferrod gateway
    Forward TCP connections to the members of a cluster.

  ferrod grpc-proxy
    Proxy gRPC requests to the members of a cluster.

Flags can be written with one dash or two. Each can also be set with an environment variable:
ETCD_DATA_DIR for --data-dir, and so on. Sizes and durations can have a unit, as in 8GiB or 500ms.
";

const GROUPS: [(FlagGroup, &str); 10] = [
    (FlagGroup::Member, "Member"),
    (FlagGroup::Clustering, "Clustering"),
    (FlagGroup::Backups, "Backups"),
    (FlagGroup::Security, "Security"),
    (FlagGroup::Auth, "Auth"),
    (FlagGroup::Monitoring, "Profiling and Monitoring"),
    (FlagGroup::Logging, "Logging"),
    (FlagGroup::Tracing, "Distributed tracing"),
    (FlagGroup::Tuning, "Features and tuning"),
    (FlagGroup::Unsafe, "Unsafe feature"),
];

/// A flag of the server, as the help text, the man page and the manual describe it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FlagDescription {
    /// The title of its group.
    pub group: &'static str,
    /// The name without dashes.
    pub name: &'static str,
    /// The environment variable that sets it.
    pub variable: String,
    /// Its path of keys in the configuration file; empty if it cannot be set there.
    pub file_key: Vec<&'static str>,
    /// The value if it is not given.
    pub default: String,
    /// Whether it needs no value.
    pub is_switch: bool,
    /// What it does, in one or more lines.
    pub help: &'static str,
    is_number: bool,
}

/// The flags that are not hidden, grouped as in etcd.
#[must_use]
pub fn describe_flags() -> Vec<FlagDescription> {
    let mut defaults = Options::default();
    let mut described = Vec::new();
    for (group, title) in GROUPS {
        let flags = FLAGS.iter().filter(|flag| flag.group == group);
        described.extend(flags.map(|flag| FlagDescription {
            group: title,
            name: flag.name,
            variable: flag.env_name(),
            file_key: match flag.file_key {
                FileKey::SameName => vec![flag.name],
                FileKey::Path(path) => path.to_vec(),
                FileKey::None => Vec::new(),
            },
            default: match flag.name {
                "data-dir" => "${name}.etcd".to_owned(),
                _ => flag.field.show(&mut defaults),
            },
            is_switch: flag.field.is_bool(),
            help: flag.help,
            is_number: matches!(
                flag.field,
                Field::Unsigned(_)
                    | Field::Unsigned32(_)
                    | Field::Signed(_)
                    | Field::Amount(..)
                    | Field::SignedAmount(..)
            ),
        }));
    }
    described
}

/// The list of all flags and feature gates with their defaults.
pub(crate) fn flags_text() -> String {
    let mut text = String::new();
    for group in describe_flags().chunk_by(|one, next| one.group == next.group) {
        writeln!(text, "\n{}:", group[0].group).expect("a String takes any text");
        for flag in group {
            let quote = if flag.is_number { "" } else { "'" };
            writeln!(text, "  --{} {quote}{}{quote}", flag.name, flag.default)
                .expect("a String takes any text");
            for line in flag.help.lines() {
                writeln!(text, "    {line}").expect("a String takes any text");
            }
        }
    }
    text.push_str("\nUnsafe features can void the server's usual guarantees.\n");
    text.push_str("\nFeature gates:\n");
    for gate in Gate::ALL {
        let (stage, help) = (gate.stage().as_str(), gate.help());
        let default = FeatureGates::default().is_enabled(gate);
        text += &format!("  {gate}=true|false ({stage} - default={default})\n    {help}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use expect_test::expect_file;

    use super::*;

    /// `UPDATE_EXPECT=1` rewrites the file.
    #[test]
    fn the_help_text_equals_the_file() {
        let file = expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/src/help/help.txt")];
        file.assert_eq(&format!("{USAGE}{}", flags_text()));
    }

    #[test]
    fn every_flag_that_is_not_hidden_is_listed() {
        let text = flags_text();
        for flag in FLAGS {
            let listed = text.contains(&format!("  --{} ", flag.name));
            assert_eq!(listed, flag.group != FlagGroup::Hidden, "{}", flag.name);
        }
    }
}
