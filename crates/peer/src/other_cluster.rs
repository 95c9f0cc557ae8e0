//! What a founder remembers of a cluster that already runs in its place.
//!
//! The members of that cluster may be unreachable at the founder's next start, so a file keeps it from
//! serving a second, empty cluster then.

use std::io;
use std::path::Path;

use ferrod_datadir::layout;
use ferrod_env::files::{OwnerOnly as _, sync_dir};
use ferrod_recovery::{Contents, StateFile};
use serde::{Deserialize, Serialize};

const FILE: StateFile = StateFile::named(layout::OTHER_CLUSTER);

/// A running cluster, which forbids this member to found one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherCluster {
    /// Its id.
    pub cluster: u64,
    /// The peer URLs of one of its members.
    pub urls: Vec<String>,
    /// Whether this member had already founded a cluster when it learned of that one.
    pub has_data: bool,
}

impl OtherCluster {
    /// Reads the file in a member's directory. A damaged one forbids as much as any.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(dir: &Path) -> io::Result<Option<OtherCluster>> {
        if !dir.is_dir() {
            return Ok(None);
        }
        Ok(match FILE.read(dir)? {
            Contents::Valid(other) => Some(other),
            Contents::Damaged => Some(OtherCluster {
                cluster: 0,
                urls: Vec::new(),
                has_data: true,
            }),
            Contents::Missing => None,
        })
    }

    /// Removes the file.
    ///
    /// # Errors
    /// If it is missing or cannot be removed.
    pub fn forget(dir: &Path) -> io::Result<()> {
        FILE.remove(dir)
    }

    /// Writes the file, and returns [`OtherCluster::refusal`]. Waits for the disk.
    pub fn remember(&self, dir: &Path) -> String {
        if let Err(error) = self.write(dir) {
            tracing::error!(%error, "failed to note that another cluster runs in the place of this member");
        }
        self.refusal(dir)
    }

    fn write(&self, dir: &Path) -> io::Result<()> {
        std::fs::DirBuilder::new()
            .recursive(true)
            .owner_only()
            .create(dir)?;
        FILE.write(dir, self)?;
        dir.parent().map_or(Ok(()), sync_dir)
    }

    /// Why the member in this directory does not start, with the ways out.
    pub fn refusal(&self, dir: &Path) -> String {
        let (harm, first) = match self.has_data {
            true => (
                "counts this member, which has lost its data and begun a second cluster",
                format!("move {} aside, ", dir.display()),
            ),
            false => (
                "this member has no data, so it would begin a second, empty cluster",
                String::new(),
            ),
        };
        format!(
            "cluster {:x} has already been bootstrapped at {}, and {harm}. To join that cluster, {first}run `ferroctl member \
             remove` there if it lists this member, then `ferroctl member add`, and start with the --initial-cluster that it prints and \
             --initial-cluster-state=existing; with --members-file, start it empty with that cluster's file instead. If that cluster is \
             obsolete, stop its members and delete {}",
            self.cluster,
            self.urls.join(","),
            FILE.path(dir).display()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_of_the_file_is_read_and_a_damaged_one_still_forbids() {
        let dir = tempfile::tempdir().unwrap();
        let read = |text: &str| {
            std::fs::write(FILE.path(dir.path()), text).unwrap();
            OtherCluster::read(dir.path()).unwrap().unwrap()
        };
        let stored = concat!(
            "ferrod other-cluster 1 26f26aa1\n",
            r#"{"cluster":7,"urls":["http://m2:2380"],"has_data":false}"#
        );
        let expected = OtherCluster {
            cluster: 7,
            urls: vec!["http://m2:2380".to_owned()],
            has_data: false,
        };
        assert_eq!(read(stored), expected);
        assert!(read(&stored.replace("m2", "m3")).has_data);
    }
}
