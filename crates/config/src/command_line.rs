//! Parses the command line by the rules of Go's package flag.

use crate::flag_words::{FlagKind, FlagWord, FlagWordError, FlagWords};
use crate::flags::{Flag, ValueError};
use crate::renamed::{OldFlag, OldValue};
use crate::sources::{FlagSettings, Source};

/// A parsed command line.
#[derive(Debug)]
pub(crate) enum CommandLine {
    /// Flags, and the first argument after them.
    Flags { leftover: Option<String> },
    /// `-h` or `--help`, after valid flags only.
    Help,
}

/// An invalid command line. The messages are those of package flag.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Word(#[from] FlagWordError),
    #[error("invalid boolean value {value:?} for -{flag}: {source}")]
    Boolean {
        flag: String,
        value: String,
        source: ValueError,
    },
    #[error("invalid value {value:?} for flag -{flag}: {source}")]
    Value {
        flag: String,
        value: String,
        source: ValueError,
    },
}

/// Parses the arguments of the program into `settings`.
///
/// Stops before the first argument that is not a flag, and after `--`.
pub(crate) fn read(args: &[String], settings: &mut FlagSettings) -> Result<CommandLine, Error> {
    // etcd refuses these words, but people try them first.
    if let [word] = args
        && (word == "version" || word == "help")
    {
        return read(&[format!("--{word}")], settings);
    }
    let kind_of = |name: &str| {
        is_bool(name).map(|is_bool| match is_bool {
            true => FlagKind::Switch,
            false => FlagKind::Value,
        })
    };
    let mut words = FlagWords::new(args);
    while let Some(word) = words.flag(kind_of)? {
        let FlagWord::Flag { name, value } = word else {
            return Ok(CommandLine::Help);
        };
        set(name, value, settings).map_err(|source| refuse(name, value, source))?;
    }
    Ok(CommandLine::Flags {
        leftover: words.argument().map(str::to_owned),
    })
}

/// Whether a flag can be given without a value; `None` if it is unknown.
fn is_bool(name: &str) -> Option<bool> {
    let present = Flag::find(name).map(|flag| flag.field.is_bool());
    present.or_else(|| OldFlag::find(name).map(OldFlag::is_bool))
}

fn set(name: &str, value: &str, settings: &mut FlagSettings) -> Result<(), ValueError> {
    if let Some(old) = OldFlag::find(name) {
        return old.set(OldValue::Text(value), Source::CommandLine, settings);
    }
    let flag = Flag::find(name).expect("the flag has a kind");
    flag.field.set(&mut settings.options, value)?;
    settings.given.insert(flag.name, Source::CommandLine);
    Ok(())
}

fn refuse(name: &str, value: &str, source: ValueError) -> Error {
    let (flag, value) = (name.to_owned(), value.to_owned());
    match is_bool(name) {
        Some(true) => Error::Boolean {
            flag,
            value,
            source,
        },
        _ => Error::Value {
            flag,
            value,
            source,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_words(words: &[&str]) -> (FlagSettings, Result<CommandLine, Error>) {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let mut settings = FlagSettings::default();
        let outcome = read(&words, &mut settings);
        (settings, outcome)
    }

    #[test]
    fn one_dash_or_two_and_the_value_after_equals_or_as_next_word() {
        for words in [
            &["-name=x", "-pre-vote=f"][..],
            &["--name=x", "--pre-vote=F"],
            &["-name", "x", "--pre-vote=0"],
            &["--name", "x", "-pre-vote=false"],
        ] {
            let (settings, outcome) = read_words(words);
            assert!(matches!(outcome, Ok(CommandLine::Flags { leftover: None })));
            assert_eq!(settings.options.name, "x");
            assert!(!settings.options.pre_vote);
            assert!(settings.is_given("name"));
        }
    }

    #[test]
    fn a_bare_boolean_takes_no_next_word() {
        let (settings, outcome) = read_words(&["--force-new-cluster", "false", "--name=x"]);
        let Ok(CommandLine::Flags { leftover }) = outcome else {
            panic!("{outcome:?}");
        };
        assert_eq!(leftover.as_deref(), Some("false"));
        assert!(settings.options.force_new_cluster);
        assert_eq!(settings.options.name, "default");
    }

    #[test]
    fn a_value_may_look_like_a_flag_or_hold_equals() {
        let (settings, _) = read_words(&["--name", "--x", "--initial-cluster=a=http://b:1"]);
        assert_eq!(settings.options.name, "--x");
        assert_eq!(settings.options.initial_cluster, "a=http://b:1");
    }

    #[test]
    fn flags_end_at_a_lone_dash_and_after_two() {
        for (words, expected) in [
            (&["-", "--nope"][..], Some("-")),
            (&["--", "--nope"], Some("--nope")),
            (&["--"], None),
            (&["", "--nope"], Some("")),
        ] {
            let (_, outcome) = read_words(words);
            let Ok(CommandLine::Flags { leftover }) = outcome else {
                panic!("{outcome:?}");
            };
            assert_eq!(leftover.as_deref(), expected, "{words:?}");
        }
    }

    #[test]
    fn help_comes_before_later_mistakes_and_after_earlier_ones() {
        let (_, outcome) = read_words(&["-h", "--nope"]);
        assert!(matches!(outcome, Ok(CommandLine::Help)));
        let (_, outcome) = read_words(&["--nope", "--help"]);
        let unknown = FlagWordError::Unknown("nope".to_owned());
        assert_eq!(outcome.unwrap_err(), unknown.into());
    }

    /// The messages are those that etcd 3.5.1 printed for the same arguments, if it has the flag.
    #[test]
    fn errors_are_worded_as_in_go() {
        for (word, message) in [
            ("--nope=3", "flag provided but not defined: -nope"),
            ("---x", "bad flag syntax: ---x"),
            ("--=x", "bad flag syntax: --=x"),
            ("-=x", "bad flag syntax: -=x"),
            (
                "--heartbeat-interval",
                "flag needs an argument: -heartbeat-interval",
            ),
            (
                "--heartbeat-interval=x",
                r#"invalid value "x" for flag -heartbeat-interval: parse error"#,
            ),
            (
                "--heartbeat-interval=18446744073709551616",
                r#"invalid value "18446744073709551616" for flag -heartbeat-interval: value out of range"#,
            ),
            (
                "--pre-vote=maybe",
                r#"invalid boolean value "maybe" for -pre-vote: parse error"#,
            ),
            (
                "--max-concurrent-streams=4294967296",
                r#"invalid value "4294967296" for flag -max-concurrent-streams: strconv.ParseUint: parsing "4294967296": value out of range"#,
            ),
            (
                "--grpc-keepalive-min-time=5",
                r#"invalid value "5" for flag -grpc-keepalive-min-time: parse error"#,
            ),
            (
                "--initial-cluster-state=x",
                r#"invalid value "x" for flag -initial-cluster-state: invalid value"#,
            ),
            (
                "--v2-deprecation=not-yet",
                r#"invalid value "not-yet" for flag -v2-deprecation: invalid value "not-yet""#,
            ),
            (
                "--listen-client-urls=foo",
                r#"invalid value "foo" for flag -listen-client-urls: URL scheme must be http, https, unix, or unixs: foo"#,
            ),
            (
                "--cors=http://a,*",
                r#"invalid value "http://a,*" for flag -cors: URL address does not have the form "host:port": http://a"#,
            ),
        ] {
            let (_, outcome) = read_words(&[word]);
            assert_eq!(outcome.unwrap_err().to_string(), message);
        }
    }
}
