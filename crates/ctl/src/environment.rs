//! Flags that are set by environment variables, `ETCDCTL_*` and `FERROCTL_*`.

use std::ffi::OsString;

use crate::log_line::{LineLevel, about_variable};
use crate::syntax::{ParsedCommand, ParsedFlag};

const PREFIX: &str = "ETCDCTL_";

/// Defaults of flags: the group of commands, the flag, and its variable. With them, one environment
/// serves the client port, the peer port and the bucket, as it must in a container without a shell.
const DEFAULTS: [(&str, &str, &str); 8] = [
    ("cluster", "endpoints", "FERROCTL_PEER_ENDPOINTS"),
    ("cluster", "cacert", "FERROCTL_PEER_CACERT"),
    ("cluster", "cert", "FERROCTL_PEER_CERT"),
    ("cluster", "key", "FERROCTL_PEER_KEY"),
    ("backup", "backup-endpoint", "FERROCTL_BACKUP_ENDPOINT"),
    ("backup", "backup-ca-file", "FERROCTL_BACKUP_CA_FILE"),
    ("backup", "backup-key-file", "FERROCTL_BACKUP_KEY_FILE"),
    (
        "backup",
        "backup-machine-credentials",
        "FERROCTL_BACKUP_MACHINE_CREDENTIALS",
    ),
];

/// etcdctl prints this text with the doubled parenthesis.
const CONFLICT: &str = "conflicting environment variable is shadowed by corresponding command-line flag \
    (either unset environment variable or disable flag))";

/// The environment variables of the process, in order.
#[derive(Debug, Clone, Default)]
pub struct Environment(Vec<(String, String)>);

/// The flags from the environment.
pub(crate) struct Applied {
    /// Flags to add to those of the command line.
    pub(crate) flags: Vec<ParsedFlag>,
    /// Log lines.
    pub(crate) log: String,
    /// Whether a flag is set both by a variable and on the command line. The log names it.
    pub(crate) conflict: bool,
}

impl Environment {
    /// Creates the environment from variables. Those that are not Unicode are ignored.
    pub fn new(variables: impl IntoIterator<Item = (OsString, OsString)>) -> Environment {
        let text = |(name, value): (OsString, OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Environment(variables.into_iter().filter_map(text).collect())
    }

    /// The value of a variable, empty if it is not set.
    pub(crate) fn get(&self, name: &str) -> &str {
        let found = self.0.iter().rfind(|(known, _)| known == name);
        found.map_or("", |(_, value)| value.as_str())
    }

    /// Adds the [`DEFAULTS`] that the command line lacks. Either hides the flag's `ETCDCTL_` variable,
    /// which is meant for the client port.
    pub(crate) fn add_defaults(&mut self, line: &mut ParsedCommand<'_>) {
        for (group, flag, name) in DEFAULTS {
            if line.path.names().next() != Some(group) || line.path.long_flag(flag).is_none() {
                continue;
            }
            if !line.has_flag(flag) && !self.get(name).is_empty() {
                line.add_flag(ParsedFlag {
                    name: flag.to_owned(),
                    value: self.get(name).into(),
                });
            }
            if line.has_flag(flag) {
                let hidden = variable(flag);
                self.0.retain(|(name, _)| *name != hidden);
            }
        }
    }

    /// Finds the variables for the global flags of the command.
    ///
    /// A value that cannot be parsed is ignored. Variables in `silent` are known, but have no
    /// effect here.
    pub(crate) fn apply(&self, line: &ParsedCommand<'_>, silent: &[&str]) -> Applied {
        let mut applied = Applied {
            flags: Vec::new(),
            log: String::new(),
            conflict: false,
        };
        for (name, value) in &self.0 {
            let Some(flag) = name.strip_prefix(PREFIX) else {
                continue;
            };
            // Scripts set this for etcdctl before version 3.4. Any other value asks for an API that
            // is not used.
            let is_own_api = flag == "API" && value == "3";
            if is_own_api || silent.contains(&name.as_str()) {
                continue;
            }
            let flag = flag.to_lowercase().replace('_', "-");
            let known = inherits(line, &flag) && variable(&flag) == *name;
            if known && line.has_flag(&flag) {
                applied.log += &about_variable(LineLevel::Fatal, CONFLICT, name);
                applied.conflict = true;
                return applied;
            } else if known && !value.is_empty() {
                let flag = ParsedFlag {
                    name: flag,
                    value: value.into(),
                };
                if line.accepts(&flag) {
                    applied.flags.push(flag);
                } else if let Some(hint) = line.hint(&flag.name) {
                    applied.log += &format!("Ignoring {name}={value:?}: {hint}.\n");
                }
            } else {
                let variable = format!("{name}={value}");
                applied.log += &about_variable(
                    LineLevel::Warn,
                    "unrecognized environment variable",
                    &variable,
                );
            }
        }
        applied
    }
}

/// The name of a flag's variable.
pub(crate) fn variable(flag: &str) -> String {
    format!("{PREFIX}{}", flag.to_uppercase().replace('-', "_"))
}

/// Whether the command inherits the flag. Only inherited flags can be set by the environment.
fn inherits(line: &ParsedCommand<'_>, flag: &str) -> bool {
    line.path
        .long_flag(flag)
        .is_some_and(|arg| arg.is_global_set())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli;

    fn check(words: &str, variables: &[(&str, &str)], flags: &[(&str, &str)], log: &[&str]) {
        let tree = cli::tree("etcdctl");
        let words: Vec<OsString> = words.split_whitespace().map(OsString::from).collect();
        let line = ParsedCommand::parse(&tree, &words).unwrap();
        let variables = variables
            .iter()
            .map(|(name, value)| (name.into(), value.into()));
        let applied = Environment::new(variables).apply(&line, &["ETCDCTL_WATCH_KEY"]);
        let found: Vec<_> = applied
            .flags
            .iter()
            .map(|f| (&*f.name, f.value.to_str().unwrap()))
            .collect();
        assert_eq!(found, flags);
        assert_eq!(applied.log.lines().count(), log.len(), "{}", applied.log);
        for (line, part) in applied.log.lines().zip(log) {
            assert!(line.contains(part), "{line}");
        }
    }

    #[test]
    fn a_variable_sets_a_flag() {
        check(
            "get a",
            &[("ETCDCTL_WRITE_OUT", "json")],
            &[("write-out", "json")],
            &[],
        );
        check(
            "endpoint health",
            &[("ETCDCTL_CLUSTER", "true")],
            &[("cluster", "true")],
            &[],
        );
    }

    #[test]
    fn a_variable_and_a_flag_conflict_even_if_the_variable_is_empty() {
        let expected = ["\"level\":\"fatal\""];
        check(
            "get a -w json",
            &[("ETCDCTL_WRITE_OUT", "")],
            &[],
            &expected,
        );
    }

    #[test]
    fn a_value_that_does_not_parse_is_passed_over() {
        check(
            "get a",
            &[("ETCDCTL_DIAL_TIMEOUT", "5"), ("ETCDCTL_HEX", "maybe")],
            &[],
            &[],
        );
    }

    #[test]
    fn what_is_not_a_flag_from_above_draws_a_warning() {
        let expected = [
            "\"environment-variable\":\"ETCDCTL_API=2\"",
            "ETCDCTL_PREFIX=1",
            "ETCDCTL_USER=",
        ];
        let variables = [
            ("ETCDCTL_API", "2"),
            ("PATH", "/"),
            ("ETCDCTL_PREFIX", "1"),
            ("ETCDCTL_USER", ""),
        ];
        check("get a", &variables, &[], &expected);
        check("get a", &[("ETCDCTL_API", "3")], &[], &[]);
        check("watch a", &[("ETCDCTL_WATCH_KEY", "k")], &[], &[]);
        check(
            "defrag",
            &[("ETCDCTL_CLUSTER", "true")],
            &[],
            &["unrecognized"],
        );
    }
}
