//! Flags of earlier versions of etcd that have another name now.
//!
//! Those of etcd 3.6 are accepted with a warning, so that a manifest needs only another image. If
//! the successor is given too, that counts. Older ones are refused, and the message names the flag
//! that replaces them.

use std::fmt;

use ferrod_gotext::parse_bool;
use ferrod_logging::{DeferredEvent, Level};

use crate::Gate;
use crate::flags::{Flag, ValueError, env_name, shape};
use crate::sources::{FlagSettings, Source};
use crate::yaml::YamlValue;

const PREFIX: &str = "experimental-";

/// Flags of etcd 3.6 whose successors have the same name without the prefix.
const SHORTENED: &[&str] = &[
    "bootstrap-defrag-threshold-megabytes",
    "compact-hash-check-time",
    "compaction-batch-limit",
    "compaction-sleep-interval",
    "corrupt-check-time",
    "distributed-tracing-address",
    "distributed-tracing-instance-id",
    "distributed-tracing-sampling-rate",
    "distributed-tracing-service-name",
    "downgrade-check-time",
    "enable-distributed-tracing",
    "memory-mlock",
    "peer-skip-client-san-verification",
    "snapshot-catchup-entries",
    "warning-apply-duration",
    "warning-unary-request-duration",
    "watch-progress-notify-interval",
];

/// Flags that have become feature gates, without the prefix.
const GATES: &[(&str, Gate)] = &[
    ("compact-hash-check-enabled", Gate::CompactHashCheck),
    ("enable-lease-checkpoint", Gate::LeaseCheckpoint),
    (
        "enable-lease-checkpoint-persist",
        Gate::LeaseCheckpointPersist,
    ),
    ("initial-corrupt-check", Gate::InitialCorruptCheck),
    ("set-member-localaddr", Gate::SetMemberLocalAddr),
    ("stop-grpc-service-on-defrag", Gate::StopGRPCServiceOnDefrag),
    (
        "txn-mode-write-with-shared-buffer",
        Gate::TxnModeWriteWithSharedBuffer,
    ),
];

/// An `--experimental-` flag that is accepted.
#[derive(Clone, Copy)]
pub(crate) struct OldFlag {
    /// The name without the prefix.
    short: &'static str,
    successor: Successor,
}

#[derive(Clone, Copy)]
enum Successor {
    Flag(&'static Flag),
    Gate(Gate),
}

/// The value of an old flag.
#[derive(Clone, Copy)]
pub(crate) enum OldValue<'v> {
    /// From the command line or the environment.
    Text(&'v str),
    /// From the configuration file.
    Node(&'v YamlValue),
}

impl OldFlag {
    pub(crate) fn all() -> impl Iterator<Item = OldFlag> {
        let flag = |short: &&'static str| Some((*short, Successor::Flag(Flag::find(short)?)));
        let gate = |(short, gate): &(&'static str, Gate)| (*short, Successor::Gate(*gate));
        let all = SHORTENED.iter().filter_map(flag);
        all.chain(GATES.iter().map(gate))
            .map(|(short, successor)| OldFlag { short, successor })
    }

    /// Finds a flag by its whole name.
    pub(crate) fn find(name: &str) -> Option<OldFlag> {
        let short = name.strip_prefix(PREFIX)?;
        OldFlag::all().find(|flag| flag.short == short)
    }

    pub(crate) fn name(self) -> String {
        format!("{PREFIX}{}", self.short)
    }

    pub(crate) fn env_name(self) -> String {
        env_name(&self.name())
    }

    /// Its keys in the configuration file. etcd spells one of them differently there.
    pub(crate) fn file_keys(self) -> [String; 2] {
        [self.name(), self.name().replace("catchup", "catch-up")]
    }

    /// Whether the flag can be given without a value.
    pub(crate) fn is_bool(self) -> bool {
        match self.successor {
            Successor::Flag(flag) => flag.field.is_bool(),
            Successor::Gate(_) => true,
        }
    }

    pub(crate) fn is_given(self, settings: &FlagSettings) -> bool {
        settings.old_flags.contains_key(self.short)
    }

    /// Gives the value to the successor, unless that has its own.
    pub(crate) fn set(
        self,
        value: OldValue<'_>,
        source: Source,
        settings: &mut FlagSettings,
    ) -> Result<(), ValueError> {
        match (self.successor, value) {
            (Successor::Flag(flag), _) if settings.is_given(flag.name) => {}
            (Successor::Flag(flag), OldValue::Text(text)) => {
                flag.field.set(&mut settings.options, text)?;
            }
            (Successor::Flag(flag), OldValue::Node(node)) => {
                flag.field.set_from_file(&mut settings.options, node)?;
            }
            (Successor::Gate(gate), OldValue::Text(text)) => {
                settings.old_gates.insert(gate, parse_bool(text)?);
            }
            (Successor::Gate(gate), OldValue::Node(YamlValue::Bool(on))) => {
                settings.old_gates.insert(gate, *on);
            }
            (Successor::Gate(gate), OldValue::Node(YamlValue::Text(text))) => {
                settings.old_gates.insert(gate, parse_bool(text)?);
            }
            (Successor::Gate(_), OldValue::Node(node)) => return Err(shape("true or false", node)),
        }
        settings.old_flags.insert(self.short, source);
        Ok(())
    }
}

impl fmt::Display for Successor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Successor::Flag(flag) => write!(f, "--{}", flag.name),
            Successor::Gate(gate) => write!(f, "--feature-gates={gate}"),
        }
    }
}

/// Lets the successors of old flags count as given, once all sources are read. Returns the warnings.
pub(crate) fn settle(settings: &mut FlagSettings) -> Vec<DeferredEvent> {
    // Of two values for a gate the last one counts, so these come first.
    let gates = settings.old_gates.iter();
    let gates = gates.map(|(gate, on)| format!("{gate}={on},"));
    let gates: String = gates.collect();
    settings.options.feature_gates.insert_str(0, &gates);
    let mut warnings = Vec::new();
    for old in OldFlag::all() {
        let Some(source) = settings.old_flags.get(old.short).copied() else {
            continue;
        };
        if let Successor::Flag(flag) = old.successor {
            settings.given.entry(flag.name).or_insert(source);
        }
        let text = "this flag is deprecated, and etcd 3.7 does not have it; it sets its successor, unless that is given too";
        warnings.push(
            DeferredEvent::new(Level::Warn, text)
                .field("flag", format!("--{}", old.name()))
                .field("successor", old.successor.to_string()),
        );
    }
    warnings
}

/// A sentence about what to use instead of an unknown flag, if it is known.
pub(crate) fn hint(name: &str) -> Option<String> {
    let now = Flag::find(name.strip_prefix(PREFIX)?)?.name;
    Some(format!("--{name} was replaced by --{now}"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Config, ProcessInput, Startup};

    #[test]
    fn the_new_flag_is_named() {
        for (name, expected) in [
            (
                "experimental-max-learners",
                Some("--experimental-max-learners was replaced by --max-learners"),
            ),
            ("experimental-enable-v2v3", None),
            ("max-learner", None),
        ] {
            assert_eq!(hint(name).as_deref(), expected);
        }
    }

    #[test]
    fn each_old_flag_has_a_successor() {
        assert_eq!(OldFlag::all().count(), SHORTENED.len() + GATES.len());
    }

    /// The configuration, and the flags that the log warns about.
    fn read(input: &ProcessInput) -> (Config, usize) {
        let Startup::Prepared(start) = Startup::read(input) else {
            panic!("{input:?} is refused");
        };
        let events = start.events.iter().map(DeferredEvent::to_string);
        let warnings = events.filter(|event| event.starts_with("warn"));
        let warnings =
            warnings.filter(|event| event.contains("xperimental") || event.contains("XPERIMENTAL"));
        (start.outcome.clone().unwrap(), warnings.count())
    }

    fn with_variables(flags: &[&str], variables: &[(&str, &str)]) -> ProcessInput {
        let mut input = ProcessInput::from_flags(flags);
        let pairs = variables.iter();
        input.variables = pairs
            .map(|&(name, value)| (name.into(), value.into()))
            .collect();
        input
    }

    #[test]
    fn old_flags_take_effect_from_each_source() {
        let by_flags = ProcessInput::from_flags(&[
            "--experimental-initial-corrupt-check",
            "--experimental-watch-progress-notify-interval",
            "5s",
            "--experimental-snapshot-catchup-entries=7",
        ]);
        let by_variables = with_variables(
            &[],
            &[
                ("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", "true"),
                ("ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL", "5s"),
                ("ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES", "7"),
            ],
        );
        let by_file = ProcessInput {
            read_file: |_| {
                Ok(b"experimental-initial-corrupt-check: true\n\
                    experimental-watch-progress-notify-interval: 5000000000\n\
                    experimental-snapshot-catch-up-entries: 7\n"
                    .to_vec())
            },
            ..ProcessInput::from_flags(&["--config-file=etcd.yaml"])
        };
        for input in [by_flags, by_variables, by_file] {
            let (config, warnings) = read(&input);
            assert!(config.gates.is_enabled(Gate::InitialCorruptCheck));
            assert_eq!(
                config.watch_progress_notify_interval,
                Duration::from_secs(5)
            );
            assert_eq!(config.raft.snapshot_catchup_entries, 7);
            assert_eq!(warnings, 3, "{input:?}");
        }
    }

    #[test]
    fn the_successor_counts_wherever_it_is_given() {
        let old = [
            "--experimental-snapshot-catchup-entries=7",
            "--experimental-initial-corrupt-check",
        ];
        let new = [
            "--snapshot-catchup-entries=9",
            "--feature-gates=InitialCorruptCheck=false",
        ];
        let old_variables = [
            ("ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES", "7"),
            ("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", "true"),
        ];
        let new_variables = [
            ("ETCD_SNAPSHOT_CATCHUP_ENTRIES", "9"),
            ("ETCD_FEATURE_GATES", "InitialCorruptCheck=false"),
        ];
        for input in [
            with_variables(&[old, new].concat(), &[]),
            with_variables(&[new, old].concat(), &[]),
            with_variables(&new, &old_variables),
            with_variables(&old, &new_variables),
        ] {
            let (config, _) = read(&input);
            assert!(!config.gates.is_enabled(Gate::InitialCorruptCheck));
            assert_eq!(config.raft.snapshot_catchup_entries, 9, "{input:?}");
        }
    }

    #[test]
    fn an_invalid_value_is_reported_under_the_old_name() {
        let input = ProcessInput::from_flags(&["--experimental-corrupt-check-time=x"]);
        let Startup::Exit(message) = Startup::read(&input) else {
            panic!("it is accepted");
        };
        let expected =
            r#"invalid value "x" for flag -experimental-corrupt-check-time: parse error"#;
        assert!(message.stderr.starts_with(expected), "{}", message.stderr);
        let input = with_variables(&[], &[("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", "x")]);
        assert!(Startup::read(&input).config().is_none());
    }
}
