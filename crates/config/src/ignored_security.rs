//! Warns about security settings that have no effect because there is a configuration file.
//!
//! etcd starts with them, so they are not refused.

use std::collections::BTreeMap;

use ferrod_logging::{DeferredEvent, Level};

use crate::environment;
use crate::flags::{FLAGS, FileKey, Flag, FlagGroup};
use crate::sources::FlagSettings;

const IGNORED: &str = "security setting is ignored; the configuration file needs it under this key";

/// One warning for each setting that the file lacks, but that a flag, a variable or a key in the
/// wrong place asks for.
pub(crate) fn warnings(
    by_file: &FlagSettings,
    by_flags: &FlagSettings,
    variables: &BTreeMap<String, String>,
) -> Vec<DeferredEvent> {
    let is_wanted = |flag: &&Flag| {
        by_flags.is_given(flag.name)
            || by_file.misplaced.contains(&flag.name)
            || environment::present(variables, &flag.env_name()).is_some()
    };
    let warning = |flag: &Flag| {
        let key = match flag.file_key {
            FileKey::Path(path) => path.join("."),
            FileKey::SameName | FileKey::None => flag.name.to_owned(),
        };
        let event = DeferredEvent::new(Level::Warn, IGNORED);
        event.field("setting", flag.name).field("key", key)
    };
    FLAGS
        .iter()
        .filter(|flag| flag.group == FlagGroup::Security && !by_file.is_given(flag.name))
        .filter(is_wanted)
        .map(warning)
        .collect()
}
