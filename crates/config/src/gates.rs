//! Feature gates.

use std::collections::BTreeMap;
use std::fmt;

use ferrod_gotext::{NumberError, parse_bool};

/// A feature that can be switched on and off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Gate {
    /// Compare the compaction hashes of all members periodically.
    CompactHashCheck,
    /// Renew a known lease without waiting until all committed entries are applied.
    FastLeaseKeepAlive,
    /// Compare the data with the other members before serving.
    InitialCorruptCheck,
    /// Replicate the remaining time of long leases.
    LeaseCheckpoint,
    /// Store replicated remaining times on disk.
    LeaseCheckpointPersist,
    /// Allow twice as many waiting proposals for revocations of leases.
    PriorityRequest,
    /// Connect to other members from an advertised address.
    SetMemberLocalAddr,
    /// Report not serving to health checks during a defragmentation.
    StopGRPCServiceOnDefrag,
    /// Share a read buffer in write transactions. This changes only the speed.
    TxnModeWriteWithSharedBuffer,
}

/// The stage of a feature in etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Off by default; may be removed.
    Alpha,
    /// On by default; may change.
    Beta,
}

impl Stage {
    /// The name of the stage in metrics.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Stage::Alpha => "ALPHA",
            Stage::Beta => "BETA",
        }
    }
}

impl Gate {
    /// All gates, in order of name.
    pub const ALL: [Gate; 9] = [
        Gate::CompactHashCheck,
        Gate::FastLeaseKeepAlive,
        Gate::InitialCorruptCheck,
        Gate::LeaseCheckpoint,
        Gate::LeaseCheckpointPersist,
        Gate::PriorityRequest,
        Gate::SetMemberLocalAddr,
        Gate::StopGRPCServiceOnDefrag,
        Gate::TxnModeWriteWithSharedBuffer,
    ];

    /// The name in `--feature-gates`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Gate::CompactHashCheck => "CompactHashCheck",
            Gate::FastLeaseKeepAlive => "FastLeaseKeepAlive",
            Gate::InitialCorruptCheck => "InitialCorruptCheck",
            Gate::LeaseCheckpoint => "LeaseCheckpoint",
            Gate::LeaseCheckpointPersist => "LeaseCheckpointPersist",
            Gate::PriorityRequest => "PriorityRequest",
            Gate::SetMemberLocalAddr => "SetMemberLocalAddr",
            Gate::StopGRPCServiceOnDefrag => "StopGRPCServiceOnDefrag",
            Gate::TxnModeWriteWithSharedBuffer => "TxnModeWriteWithSharedBuffer",
        }
    }

    /// The stage in etcd.
    #[must_use]
    pub fn stage(self) -> Stage {
        match self {
            Gate::FastLeaseKeepAlive | Gate::TxnModeWriteWithSharedBuffer => Stage::Beta,
            _ => Stage::Alpha,
        }
    }

    /// What the gate does in ferrod, for the help text and the manual.
    #[doc(hidden)]
    #[must_use]
    pub fn help(self) -> &'static str {
        match self {
            Gate::CompactHashCheck => {
                "Compare the members' compaction hashes. If set explicitly, a difference raises CORRUPT."
            }
            Gate::InitialCorruptCheck => {
                "Compare all data with the other members at a restart, and exit if they differ."
            }
            Gate::LeaseCheckpoint => {
                "Replicate the remaining time of long leases, so that a new leader does not reset it."
            }
            Gate::PriorityRequest => {
                "Give lease revocations priority when too many writes are waiting."
            }
            Gate::SetMemberLocalAddr => {
                "Connect to other members from an IP address in --initial-advertise-peer-urls."
            }
            Gate::StopGRPCServiceOnDefrag => {
                "Report NOT_SERVING to gRPC health checks during a defragmentation."
            }
            Gate::LeaseCheckpointPersist => {
                "Has no effect: lease checkpoints are always stored. Requires LeaseCheckpoint."
            }
            Gate::FastLeaseKeepAlive | Gate::TxnModeWriteWithSharedBuffer => "Has no effect.",
        }
    }

    /// The default of etcd, except for `CompactHashCheck`: ferrod always looks for members that
    /// differ.
    fn default_value(self) -> bool {
        self.stage() == Stage::Beta || self == Gate::CompactHashCheck
    }
}

impl fmt::Display for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

const ALL_ALPHA: &str = "AllAlpha";
const ALL_BETA: &str = "AllBeta";

/// An invalid value of `--feature-gates`. The messages are those of etcd.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("missing bool value for {0}")]
    NoValue(String),
    #[error("invalid value of {name}={}, err: {cause}", .cause.text)]
    Value { name: String, cause: NumberError },
    #[error("unrecognized feature gate: {0}")]
    Unknown(String),
    #[error(
        "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint"
    )]
    PersistWithoutCheckpoint,
}

/// The state of all feature gates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeatureGates {
    /// The gates that were given, and the collective names `AllAlpha` and `AllBeta`.
    explicit: BTreeMap<String, bool>,
}

impl FeatureGates {
    /// Parses `A=true,B=false`. If a gate occurs twice, the last value counts.
    pub(crate) fn parse(text: &str) -> Result<FeatureGates, Error> {
        let mut explicit = BTreeMap::new();
        for part in text.split(',').filter(|part| !part.is_empty()) {
            let (name, value) = match part.split_once('=') {
                Some((name, value)) => (name.trim(), value.trim()),
                None => return Err(Error::NoValue(part.trim().to_owned())),
            };
            let on = parse_bool(value).map_err(|cause| Error::Value {
                name: name.to_owned(),
                cause,
            })?;
            let known = Gate::ALL.iter().any(|gate| gate.name() == name);
            if !known && name != ALL_ALPHA && name != ALL_BETA {
                return Err(Error::Unknown(name.to_owned()));
            }
            explicit.insert(name.to_owned(), on);
        }
        Ok(FeatureGates { explicit })
    }

    /// Refuses gates that need another gate which is off.
    pub(crate) fn check(&self) -> Result<(), Error> {
        if self.is_enabled(Gate::LeaseCheckpointPersist) && !self.is_enabled(Gate::LeaseCheckpoint)
        {
            return Err(Error::PersistWithoutCheckpoint);
        }
        Ok(())
    }

    /// Whether a feature is on. Its own name takes precedence over the collective name, and that
    /// over the default.
    #[must_use]
    pub fn is_enabled(&self, gate: Gate) -> bool {
        self.set_value(gate).unwrap_or(gate.default_value())
    }

    /// The value that was given for a gate or for its collective name.
    #[doc(hidden)]
    #[must_use]
    pub fn set_value(&self, gate: Gate) -> Option<bool> {
        let collective = match gate.stage() {
            Stage::Alpha => ALL_ALPHA,
            Stage::Beta => ALL_BETA,
        };
        self.explicit
            .get(gate.name())
            .or_else(|| self.explicit.get(collective))
            .copied()
    }

    /// Name, stage and state of every gate and of the two collective names, for the metrics.
    pub fn report(&self) -> impl Iterator<Item = (&'static str, Stage, bool)> {
        let collective = |name| self.explicit.get(name).copied().unwrap_or(false);
        let gates = Gate::ALL.map(|gate| (gate.name(), gate.stage(), self.is_enabled(gate)));
        gates.into_iter().chain([
            (ALL_ALPHA, Stage::Alpha, collective(ALL_ALPHA)),
            (ALL_BETA, Stage::Beta, collective(ALL_BETA)),
        ])
    }

    /// The gates that were given, as the log shows them.
    #[must_use]
    pub fn log_text(&self) -> String {
        let mut parts: Vec<String> = Gate::ALL
            .into_iter()
            .filter_map(|gate| Some(format!("{gate}={}", self.set_value(gate)?)))
            .collect();
        for name in [ALL_ALPHA, ALL_BETA] {
            if let Some(on) = self.explicit.get(name) {
                parts.push(format!("{name}={on}"));
            }
        }
        parts.sort();
        parts.join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_follow_the_stage() {
        let gates = FeatureGates::parse("").unwrap();
        assert!(gates.is_enabled(Gate::FastLeaseKeepAlive));
        assert!(gates.is_enabled(Gate::CompactHashCheck));
        assert!(!gates.is_enabled(Gate::InitialCorruptCheck));
        assert_eq!(gates.log_text(), "");
        assert_eq!(gates.report().count(), 11);
    }

    #[test]
    fn a_name_takes_precedence_over_a_collective_name() {
        for text in [
            "AllAlpha=true,CompactHashCheck=false",
            "CompactHashCheck=false,AllAlpha=true",
        ] {
            let gates = FeatureGates::parse(text).unwrap();
            assert!(gates.is_enabled(Gate::LeaseCheckpoint));
            assert!(!gates.is_enabled(Gate::CompactHashCheck));
            assert!(gates.is_enabled(Gate::FastLeaseKeepAlive));
        }
        let gates = FeatureGates::parse("AllBeta=false, PriorityRequest = 1").unwrap();
        assert_eq!(
            gates.log_text(),
            "AllBeta=false,FastLeaseKeepAlive=false,PriorityRequest=true,\
             TxnModeWriteWithSharedBuffer=false"
        );
    }

    #[test]
    fn errors_are_worded_as_in_etcd() {
        for (text, message) in [
            ("A", "missing bool value for A"),
            (
                "CompactHashCheck=x",
                r#"invalid value of CompactHashCheck=x, err: strconv.ParseBool: parsing "x": invalid syntax"#,
            ),
            ("Foo=true", "unrecognized feature gate: Foo"),
        ] {
            assert_eq!(FeatureGates::parse(text).unwrap_err().to_string(), message);
        }
        let gates = FeatureGates::parse("LeaseCheckpointPersist=true").unwrap();
        assert_eq!(gates.check(), Err(Error::PersistWithoutCheckpoint));
    }
}
