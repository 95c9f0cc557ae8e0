//! Reads the environment variables `ETCD_*`.

use std::collections::BTreeMap;

use ferrod_logging::{DeferredEvent, Level};

use crate::StartError;
use crate::flags::{FLAGS, Flag, ValueError, env_name};
use crate::renamed::{OldFlag, OldValue};
use crate::secrets::shown;
use crate::sources::{FlagSettings, Source};

/// An invalid environment. The messages are those of etcd.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    /// A setting is given by a variable and by a flag. This is an error even if the values are
    /// equal.
    #[error(
        "conflicting environment variable is shadowed by corresponding command-line flag \
         (either unset environment variable or disable flag))"
    )]
    Conflict { variable: String },
    #[error("invalid value {value:?} for {variable}: {source}")]
    Value {
        variable: String,
        value: String,
        source: ValueError,
    },
}

const PREFIX: &str = "ETCD_";
/// This variable does not set `--version`: a leftover would keep the server from starting.
const VERSION_VARIABLE: &str = "ETCD_VERSION";

const NEEDLESS: &str = "environment variable has no effect without another setting";

/// Reads the variables of all flags that the command line did not give into `settings`, and adds
/// events for the log.
pub(crate) fn read(
    variables: &BTreeMap<String, String>,
    settings: &mut FlagSettings,
    events: &mut Vec<DeferredEvent>,
) -> Result<(), Error> {
    let mut used = Vec::new();
    let mut bad_value = None;
    if let Some(value) = present(variables, VERSION_VARIABLE) {
        events.push(
            DeferredEvent::new(Level::Warn, "cannot set special environment variable")
                .field("key", VERSION_VARIABLE)
                .field("value", value),
        );
        used.push(VERSION_VARIABLE.to_owned());
    }
    let mut flags: Vec<_> = FLAGS.iter().filter(|flag| flag.name != "version").collect();
    flags.sort_by_key(|flag| flag.name);
    for flag in flags {
        let variable = flag.env_name();
        if settings.is_given(flag.name) {
            continue;
        }
        let Some(value) = present(variables, &variable) else {
            continue;
        };
        used.push(variable.clone());
        let needed = needed_by(flag.name);
        let is_set =
            |name: &&str| settings.is_given(name) || present(variables, &env_name(name)).is_some();
        if !needed.is_empty() && !needed.iter().any(is_set) {
            let event = DeferredEvent::new(Level::Warn, NEEDLESS).field("variable-name", &variable);
            events.push(event.field("needs", format!("--{}", needed.join(" or --"))));
            continue;
        }
        match flag.field.set(&mut settings.options, value) {
            Ok(()) => {
                settings.given.insert(flag.name, Source::Environment);
                events.push(
                    DeferredEvent::new(Level::Info, "recognized and used environment variable")
                        .field("variable-name", &variable)
                        .field("variable-value", shown(&variable, value)),
                );
            }
            Err(source) => {
                bad_value = Some(Error::Value {
                    variable,
                    value: value.to_owned(),
                    source,
                });
            }
        }
    }
    let old_ones = read_old(variables, &mut used, settings);
    check_unused(variables, &used, settings, events)?;
    bad_value.map_or(old_ones, Err)
}

/// The flags of which this one needs any. etcd does not know these settings, so without them the
/// variable may be that of a script around it, and must not prevent a start.
fn needed_by(flag: &str) -> &'static [&'static str] {
    match flag {
        "backup-dir" | "backup-url" => &[],
        "backup-interval" | "backup-keep" => &["backup-dir", "backup-url"],
        "audit-log-reads" => &["audit-log"],
        _ if flag.starts_with("backup-") => &["backup-url"],
        _ => &[],
    }
}

/// Adds the variable to an error that begins with a flag which was set by it.
pub(crate) fn name_variable(error: StartError, settings: &FlagSettings) -> StartError {
    let StartError::Flags(text) = &error else {
        return error;
    };
    let flag = text
        .trim_start_matches('-')
        .split(' ')
        .next()
        .unwrap_or_default();
    match settings.given.get(flag) {
        Some(Source::Environment) => StartError::Flags(format!(
            "{text}; it is set by the variable {}",
            env_name(flag)
        )),
        _ => error,
    }
}

/// Reads the variables of the `--experimental-` flags that the command line did not give.
fn read_old(
    variables: &BTreeMap<String, String>,
    used: &mut Vec<String>,
    settings: &mut FlagSettings,
) -> Result<(), Error> {
    for old in OldFlag::all() {
        let variable = old.env_name();
        let Some(value) = present(variables, &variable) else {
            continue;
        };
        used.push(variable.clone());
        if !old.is_given(settings) {
            let set = old.set(OldValue::Text(value), Source::Environment, settings);
            set.map_err(|source| Error::Value {
                variable,
                value: value.to_owned(),
                source,
            })?;
        }
    }
    Ok(())
}

/// The value of a variable. An empty value counts as none.
pub(crate) fn present<'v>(variables: &'v BTreeMap<String, String>, name: &str) -> Option<&'v str> {
    variables
        .get(name)
        .map(String::as_str)
        .filter(|value| !value.is_empty())
}

/// Reports the variables that were not used: they conflict with a flag, or are unknown.
fn check_unused(
    variables: &BTreeMap<String, String>,
    used: &[String],
    settings: &FlagSettings,
    events: &mut Vec<DeferredEvent>,
) -> Result<(), Error> {
    let on_command_line: Vec<String> = FLAGS
        .iter()
        .filter(|flag| settings.given.get(flag.name) == Some(&Source::CommandLine))
        .map(|flag| flag.env_name())
        .collect();
    let unused = variables
        .iter()
        .filter(|(name, _)| name.starts_with(PREFIX) && !used.contains(name));
    for (name, value) in unused {
        if on_command_line.contains(name) {
            return Err(Error::Conflict {
                variable: name.clone(),
            });
        }
        let event = DeferredEvent::new(Level::Warn, "unrecognized environment variable").field(
            "environment-variable",
            format!("{name}={}", shown(name, value)),
        );
        events.push(
            match Flag::nearest(&name[PREFIX.len()..]).map(Flag::env_name) {
                Some(meant) if meant != *name => event.field("did-you-mean", meant),
                _ => event,
            },
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command_line;

    fn read_pairs(
        pairs: &[(&str, &str)],
        words: &[&str],
    ) -> (FlagSettings, Vec<String>, Result<(), Error>) {
        let variables = pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let mut settings = FlagSettings::default();
        command_line::read(&words, &mut settings).unwrap();
        let mut events = Vec::new();
        let outcome = read(&variables, &mut settings, &mut events);
        let events = events.iter().map(DeferredEvent::to_string).collect();
        (settings, events, outcome)
    }

    #[test]
    fn a_variable_sets_its_flag_and_is_logged() {
        let (settings, events, outcome) = read_pairs(
            &[("ETCD_NAME", "x"), ("PATH", "/bin"), ("ETCD_PRE_VOTE", "0")],
            &[],
        );
        assert_eq!(outcome, Ok(()));
        assert_eq!(settings.options.name, "x");
        assert!(!settings.options.pre_vote);
        assert_eq!(
            events,
            [
                r#"info recognized and used environment variable {"variable-name":"ETCD_NAME","variable-value":"x"}"#,
                r#"info recognized and used environment variable {"variable-name":"ETCD_PRE_VOTE","variable-value":"0"}"#,
            ]
        );
    }

    #[test]
    fn unknown_and_empty_variables_only_warn() {
        let (settings, events, outcome) = read_pairs(
            &[("ETCD_FOO", "1"), ("ETCD_NAME", ""), ("ETCD_VERIFY", "all")],
            &[],
        );
        assert_eq!(outcome, Ok(()));
        assert_eq!(settings.options.name, "default");
        assert_eq!(
            events,
            [
                r#"warn unrecognized environment variable {"environment-variable":"ETCD_FOO=1"}"#,
                r#"warn unrecognized environment variable {"environment-variable":"ETCD_NAME="}"#,
                r#"warn unrecognized environment variable {"environment-variable":"ETCD_VERIFY=all"}"#,
            ]
        );
    }

    #[test]
    fn a_variable_and_its_flag_are_in_conflict_with_any_values() {
        for value in ["x", "y", ""] {
            let (_, _, outcome) = read_pairs(&[("ETCD_NAME", value)], &["--name=x"]);
            let variable = "ETCD_NAME".to_owned();
            assert_eq!(outcome, Err(Error::Conflict { variable }));
        }
    }

    #[test]
    fn an_invalid_value_is_reported_with_its_variable() {
        let (_, _, outcome) = read_pairs(&[("ETCD_HEARTBEAT_INTERVAL", "x")], &[]);
        assert_eq!(
            outcome.unwrap_err().to_string(),
            r#"invalid value "x" for ETCD_HEARTBEAT_INTERVAL: parse error"#
        );
    }

    #[test]
    fn the_version_variable_has_no_effect() {
        let (settings, events, outcome) = read_pairs(&[("ETCD_VERSION", "1")], &[]);
        assert_eq!(outcome, Ok(()));
        assert!(!settings.options.version);
        assert_eq!(
            events,
            [r#"warn cannot set special environment variable {"key":"ETCD_VERSION","value":"1"}"#]
        );
    }
}
