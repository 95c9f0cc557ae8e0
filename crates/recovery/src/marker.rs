//! The marker of a recovering member: a small file beside its log and its database.
//!
//! It exists from the moment damage is found until the member has caught up, so it survives
//! restarts. A damaged marker only says that the member must recover. That is enough, because the
//! other members can be asked again for the rest.

use std::io;
use std::path::{Path, PathBuf};

use ferrod_datadir::layout;
use serde::{Deserialize, Serialize};

use ferrod_datadir::{Contents, StateFile};

const FILE: StateFile = StateFile::named(layout::RECOVERING);

/// The marker of a recovering member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryMarker {
    /// The damage, for the administrator.
    pub reason: String,
    /// How to recover, once the other members have answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<ReplacementPlan>,
}

/// How a member recovers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacementPlan {
    /// The cluster to which the log belongs.
    pub cluster: u64,
    /// The member to which the log belongs.
    pub member: u64,
    /// The highest term in which this member may have voted.
    pub term: u64,
    /// The highest index of a committed entry that this member may have acknowledged.
    pub until: u64,
    /// The number in the names of the directories that keep the damaged files.
    pub number: u32,
    /// Whether the damaged files are already in these directories, so that log and database are
    /// new.
    pub aside: bool,
}

impl RecoveryMarker {
    /// Reads the marker in a member's directory; `None` if the member is not recovering.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(dir: &Path) -> io::Result<Option<RecoveryMarker>> {
        Ok(match FILE.read(dir)? {
            Contents::Valid(marker) => Some(marker),
            Contents::Damaged => Some(RecoveryMarker {
                reason: "the recovery marker is damaged itself".to_owned(),
                plan: None,
            }),
            Contents::Missing => None,
        })
    }

    /// Stores the marker, in place of an earlier one.
    ///
    /// # Errors
    /// If the file cannot be written. It then contains the earlier marker or this one.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        FILE.write(dir, self)
    }

    /// Removes the marker, because the member has recovered.
    ///
    /// # Errors
    /// If the file cannot be removed. The member then recovers again at its next start.
    pub fn remove(dir: &Path) -> io::Result<()> {
        FILE.remove(dir)
    }

    /// The path of the marker in this directory, whether it exists or not.
    pub fn path(dir: &Path) -> PathBuf {
        FILE.path(dir)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn marker() -> RecoveryMarker {
        RecoveryMarker {
            reason: "corrupt data in segment 1 at byte 4711".to_owned(),
            plan: Some(ReplacementPlan {
                cluster: u64::MAX,
                member: 2,
                term: 3,
                until: 4,
                number: 1,
                aside: true,
            }),
        }
    }

    /// covers: D-02, P-M-05
    #[test]
    fn it_exists_until_it_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(RecoveryMarker::read(dir.path()).unwrap(), None);
        marker().write(dir.path()).unwrap();
        assert_eq!(RecoveryMarker::read(dir.path()).unwrap(), Some(marker()));
        let later = RecoveryMarker {
            plan: None,
            ..marker()
        };
        later.write(dir.path()).unwrap();
        assert_eq!(RecoveryMarker::read(dir.path()).unwrap(), Some(later));
        RecoveryMarker::remove(dir.path()).unwrap();
        assert_eq!(RecoveryMarker::read(dir.path()).unwrap(), None);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    /// A damaged marker neither ends the recovery nor leads to a wrong plan.
    ///
    /// covers: P-M-05
    #[test]
    fn a_damaged_marker_still_requires_recovery() {
        let dir = tempfile::tempdir().unwrap();
        marker().write(dir.path()).unwrap();
        let whole = fs::read(RecoveryMarker::path(dir.path())).unwrap();
        // Another digit there looks like a newer version, at which the member stops.
        let version = "ferrod recovering ".len();
        for at in (0..whole.len()).filter(|at| *at != version) {
            let mut bytes = whole.clone();
            bytes[at] ^= 0x04;
            fs::write(RecoveryMarker::path(dir.path()), &bytes).unwrap();
            let read = RecoveryMarker::read(dir.path())
                .unwrap()
                .expect("still recovering");
            assert_eq!(read.plan, None, "byte {at}");
            fs::write(RecoveryMarker::path(dir.path()), &whole[..at]).unwrap();
            let read = RecoveryMarker::read(dir.path())
                .unwrap()
                .expect("still recovering");
            assert_eq!(read.plan, None, "cut at {at}");
        }
    }
}
