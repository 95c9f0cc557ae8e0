//! Finds the data that a member has renamed, because it was removed or they were damaged.

use std::path::{Path, PathBuf};

use ferrod_config::Config;
use ferrod_datadir::layout::{REMOVED, kept_at};

/// The directories in which they can be, each with the beginning of their names there.
#[derive(Debug, Clone)]
pub(super) struct Places(Vec<(PathBuf, String)>);

impl Places {
    pub(super) fn of(config: &Config) -> Places {
        let member = config.member_dir();
        let wal = config.wal_dir.clone().unwrap_or_else(|| member.join("wal"));
        let removed = [&config.data_dir, &member, &wal].map(|dir| dir.join(format!("{REMOVED}1")));
        let damaged = [wal, member.join("db")].map(|dir| kept_at(&dir, 1));
        let place = |first: &PathBuf| {
            let stem = first.file_name()?.to_str()?.strip_suffix('1')?;
            let dir = std::path::absolute(first).ok()?.parent()?.to_owned();
            Some((dir, stem.to_owned()))
        };
        Places(
            removed
                .iter()
                .chain(damaged.as_flattened())
                .filter_map(place)
                .collect(),
        )
    }

    /// Their paths. Waits for the disk.
    pub(super) fn list(&self) -> Vec<String> {
        let mut found: Vec<_> = self
            .0
            .iter()
            .flat_map(|(dir, stem)| named(dir, stem))
            .collect();
        found.sort();
        found
    }
}

fn named(dir: &Path, stem: &str) -> impl Iterator<Item = String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .filter(move |entry| entry.file_name().to_string_lossy().starts_with(stem))
        .map(|entry| entry.path().display().to_string())
}
