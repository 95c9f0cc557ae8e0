//! The flags that take a size or a duration. Only ferroctl knows more forms of them than etcdctl.

use clap::Arg;
use ferrod_gotext::internal::{DURATION_HINT, Unit};

use super::flags::ParsedFlag;

/// The flag with a plain number in the place of a value such as `2MiB`.
pub(super) fn to_plain(flag: &ParsedFlag) -> Option<ParsedFlag> {
    let value = unit_of(&flag.name)?.to_plain(flag.value.to_str()?);
    Some(ParsedFlag {
        name: flag.name.clone(),
        value: value.into_owned().into(),
    })
}

/// What would be a valid value.
pub(super) fn hint(arg: &Arg) -> Option<String> {
    match unit_of(arg.get_long()?) {
        Some(unit) => Some(format!("expected {}", unit.expected())),
        None => (arg.get_value_names()? == ["duration"]).then(|| DURATION_HINT.to_owned()),
    }
}

fn unit_of(flag: &str) -> Option<Unit> {
    match flag {
        "ttl" => Some(Unit::Seconds),
        "initial-memory-map-size" => Some(Unit::Bytes),
        _ => flag.ends_with("-bytes").then_some(Unit::Bytes),
    }
}
