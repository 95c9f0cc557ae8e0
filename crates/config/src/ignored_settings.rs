//! Warns about settings that have no effect in a configuration file, or beside one.
//!
//! etcd starts with them, so they are not refused.

use std::collections::BTreeMap;

use ferrod_logging::{DeferredEvent, Level};

use crate::environment;
use crate::flags::{FLAGS, Flag, FlagGroup};
use crate::secrets::shown_word;
use crate::sources::FlagSettings;

const IGNORED: &str = "setting is ignored; the configuration file needs it under this key";
const IGNORED_SECURITY: &str =
    "security setting is ignored; the configuration file needs it under this key";
const UNKNOWN: &str = "unknown key in the configuration file is ignored";
const BLANK: &str = "key in the configuration file has no value, and is ignored";

/// Flags of other groups that close an interface, record access or encrypt data.
const OTHERS: [&str; 5] = [
    "audit-log",
    "backup-key-file",
    "enable-grpc-gateway",
    "enable-kv",
    "enable-v2",
];

/// One warning for each setting that has another value by a flag or a variable than by the file, or
/// whose key is in the wrong place or unknown.
pub(crate) fn warnings(
    by_file: &FlagSettings,
    by_flags: &FlagSettings,
    variables: &BTreeMap<String, String>,
) -> Vec<DeferredEvent> {
    let is_ignored = |flag: &&Flag| {
        let mut wanted = by_flags.options.clone();
        let is_wanted = by_flags.is_given(flag.name)
            || environment::present(variables, &flag.env_name())
                .is_some_and(|text| flag.field.set(&mut wanted, text).is_ok());
        let value = flag.field.show(&mut by_file.options.clone());
        by_file.misplaced.contains(&flag.name)
            || (is_wanted && flag.field.show(&mut wanted) != value)
    };
    let warning = |flag: &Flag| {
        let protects = matches!(flag.group, FlagGroup::Security | FlagGroup::Auth)
            || OTHERS.contains(&flag.name);
        let event = DeferredEvent::new(
            Level::Warn,
            if protects { IGNORED_SECURITY } else { IGNORED },
        );
        Some(
            event
                .field("setting", flag.name)
                .field("key", flag.dotted_key()?),
        )
    };
    let ignored = FLAGS.iter().filter(is_ignored).filter_map(warning);
    let unknown = by_file
        .unknown_keys
        .iter()
        .filter(|key| !by_file.misplaced.contains(&key.as_str()));
    // etcd's sample file has many keys without values, but none of these.
    let blank = by_file
        .blank
        .iter()
        .filter(|name| name.starts_with("backup-") || OTHERS.contains(name));
    ignored
        .chain(unknown.map(|key| unknown_key(key)))
        .chain(blank.map(|name| DeferredEvent::new(Level::Warn, BLANK).field("key", *name)))
        .collect()
}

fn unknown_key(key: &str) -> DeferredEvent {
    let event = DeferredEvent::new(Level::Warn, UNKNOWN).field("key", shown_word(key));
    let Some(flag) = Flag::nearest(key) else {
        return event;
    };
    let meant = match flag.dotted_key() {
        // In YAML a dot does not begin a section.
        Some(key) => key.replace('.', ": "),
        None => format!("--{}", flag.name),
    };
    event.field("did-you-mean", meant)
}
