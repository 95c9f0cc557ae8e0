//! Warns about security settings that have no effect because there is a configuration file.
//!
//! etcd starts with them, so they are not refused.

use std::collections::BTreeMap;

use ferrod_logging::{DeferredEvent, Level};

use crate::environment;
use crate::flags::{FLAGS, FileKey, Flag, FlagGroup};
use crate::sources::FlagSettings;

const IGNORED: &str = "security setting is ignored; the configuration file needs it under this key";

/// Flags of other groups that close an interface, record access or encrypt data.
const OTHERS: [&str; 5] = [
    "audit-log",
    "backup-key-file",
    "enable-grpc-gateway",
    "enable-kv",
    "enable-v2",
];

/// One warning for each setting that has another value by a flag or a variable than by the file, or
/// whose key is in the wrong place.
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
        let key = match flag.file_key {
            FileKey::Path(path) => path.join("."),
            FileKey::SameName | FileKey::None => flag.name.to_owned(),
        };
        let event = DeferredEvent::new(Level::Warn, IGNORED);
        event.field("setting", flag.name).field("key", key)
    };
    let protects = |flag: &&Flag| {
        matches!(flag.group, FlagGroup::Security | FlagGroup::Auth) || OTHERS.contains(&flag.name)
    };
    let ignored = FLAGS.iter().filter(protects).filter(is_ignored);
    ignored.map(warning).collect()
}
