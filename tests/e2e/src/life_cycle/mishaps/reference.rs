//! Keeps the outcomes of etcd, which are the same until etcd or the way of playing changes.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;

use anyhow::Result;
use ferrod_harness::{binaries, disk};

use super::outcome::Outcome;
use super::script::Script;

/// The folder with a file for each script that etcd has played.
pub(super) struct Reference(PathBuf);

impl Reference {
    pub(super) fn open() -> Result<Reference> {
        let source = binaries::workspace().join("tests/e2e/src/life_cycle/mishaps");
        let source = Vec::from_iter(disk::contents(&source)?.into_values());
        let user = disk::contents(&binaries::workspace().join("tests/go/user"))?;
        let name = name_of((
            fs::read(binaries::etcd("etcd")?)?,
            source,
            Vec::from_iter(user.into_values()),
        ));
        let folder = binaries::target_dir()
            .join("tools/outcomes-of-etcd")
            .join(name);
        fs::create_dir_all(&folder)?;
        Ok(Reference(folder))
    }

    pub(super) fn recall(&self, script: &Script) -> Option<Outcome> {
        serde_json::from_slice(&fs::read(self.path(script)).ok()?).ok()
    }

    pub(super) fn keep(&self, script: &Script, outcome: &Outcome) -> Result<()> {
        Ok(fs::write(self.path(script), serde_json::to_vec(outcome)?)?)
    }

    fn path(&self, script: &Script) -> PathBuf {
        self.0.join(name_of(script.to_string()))
    }
}

fn name_of(value: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}
