//! Which program each other member ran when it was last seen.
//!
//! A member of ferrod is known by its counted starts (`incarnation.rs`). Those of etcd have a file
//! of their own, which a cluster that has never had one lacks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_datadir::layout;
use ferrod_node::MemberId;
use ferrod_recovery::{Contents, StateFile};
use ferrod_requests::PeerKind;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::incarnation::PeerIncarnations;

const FILE: StateFile = StateFile::named(layout::ETCD_PEERS);

/// The programs of the other members. The default knows none, and stores nothing.
#[derive(Debug, Default)]
pub struct PeerKinds {
    dir: Option<PathBuf>,
    known: watch::Sender<Known>,
    began_beside_etcd: Arc<AtomicBool>,
    /// Held while the file is written.
    writing: Mutex<()>,
}

#[derive(Debug, Default)]
struct Known {
    ferrods: BTreeSet<u64>,
    /// The version of each.
    etcds: BTreeMap<u64, String>,
}

/// The contents of the file.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Stored {
    etcds: BTreeMap<u64, String>,
    began_beside_etcd: bool,
}

impl PeerKinds {
    /// Reads what the member in this directory has seen. A damaged file counts as empty.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(dir: &Path, starts: &PeerIncarnations) -> io::Result<PeerKinds> {
        let stored = match FILE.read(dir)? {
            Contents::Valid(stored) => stored,
            Contents::Missing => Stored::default(),
            Contents::Damaged => {
                let path = FILE.path(dir);
                tracing::warn!(path = %path.display(), "the list of the members that run etcd is damaged; it begins anew");
                Stored::default()
            }
        };
        Ok(PeerKinds {
            dir: Some(dir.to_owned()),
            known: watch::Sender::new(Known {
                ferrods: starts.members(),
                etcds: stored.etcds,
            }),
            began_beside_etcd: Arc::new(stored.began_beside_etcd.into()),
            writing: Mutex::default(),
        })
    }

    /// The program of a member; `None` if it has never been seen.
    pub fn of(&self, member: MemberId) -> Option<PeerKind> {
        let known = self.known.borrow();
        if known.etcds.contains_key(&member.0) {
            return Some(PeerKind::Etcd);
        }
        known
            .ferrods
            .contains(&member.0)
            .then_some(PeerKind::Ferrod)
    }

    /// Whether a member runs etcd.
    pub fn is_etcd(&self, member: MemberId) -> bool {
        self.known.borrow().etcds.contains_key(&member.0)
    }

    /// The version of a member, if it runs etcd.
    pub fn etcd_version(&self, member: MemberId) -> Option<String> {
        self.known.borrow().etcds.get(&member.0).cloned()
    }

    /// Set when this member has met an etcd before its cluster had a level. No entry raises the level
    /// of such a cluster in time, so the state machine must do that before it applies another one.
    pub fn began_beside_etcd(&self) -> &Arc<AtomicBool> {
        &self.began_beside_etcd
    }

    /// Waits until a member is known to run etcd, or not to.
    pub(crate) async fn until(&self, member: MemberId, is_etcd: bool) {
        let mut known = self.known.subscribe();
        let is_so = |known: &Known| known.etcds.contains_key(&member.0) == is_etcd;
        // This never fails, because `self` owns the sender.
        drop(known.wait_for(is_so).await);
    }

    /// Notes that a member runs ferrod. Returns whether it ran etcd before; then call
    /// [`PeerKinds::store`].
    pub(crate) fn saw_ferrod(&self, member: MemberId) -> bool {
        self.known.send_if_modified(|known| {
            known.ferrods.insert(member.0);
            known.etcds.remove(&member.0).is_some()
        })
    }

    /// Notes that a member runs etcd. Returns whether that or its version is new; then call
    /// [`PeerKinds::store`].
    pub(crate) fn saw_etcd(&self, member: MemberId, version: &str) -> bool {
        self.known.send_if_modified(|known| {
            let before = known.etcds.insert(member.0, version.to_owned());
            before.as_deref() != Some(version)
        })
    }

    /// Forgets a member that has left.
    pub(crate) fn forget(&self, member: MemberId) {
        self.known.send_if_modified(|known| {
            known.ferrods.remove(&member.0);
            known.etcds.remove(&member.0);
            false
        });
    }

    /// Writes the file. If `begins_beside_etcd`, that is durable before anything relies on it.
    ///
    /// Waits for the disk.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn store(&self, begins_beside_etcd: bool) -> io::Result<()> {
        let _writing = self.writing.lock();
        let stored = Stored {
            etcds: self.known.borrow().etcds.clone(),
            began_beside_etcd: begins_beside_etcd || self.began_beside_etcd.load(Ordering::Acquire),
        };
        if let Some(dir) = &self.dir {
            FILE.write(dir, &stored)?;
        }
        self.began_beside_etcd
            .store(stored.began_beside_etcd, Ordering::Release);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(dir: &Path) -> PeerKinds {
        PeerKinds::read(dir, &PeerIncarnations::read(dir).unwrap()).unwrap()
    }

    #[test]
    fn a_member_has_the_kind_that_was_seen_last_also_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let (kinds, [one, other]) = (read(dir.path()), [MemberId(1), MemberId(2)]);
        assert_eq!(kinds.of(one), None);
        assert!(!kinds.saw_ferrod(one));
        assert_eq!(kinds.of(one), Some(PeerKind::Ferrod));
        assert!(kinds.saw_etcd(one, "3.6.14") && !kinds.saw_etcd(one, "3.6.14"));
        assert!(kinds.saw_etcd(other, "3.7.4") && kinds.saw_ferrod(other));
        kinds.store(true).unwrap();
        kinds.store(false).unwrap();

        let kinds = read(dir.path());
        assert_eq!(kinds.of(one), Some(PeerKind::Etcd));
        assert_eq!(kinds.etcd_version(one).as_deref(), Some("3.6.14"));
        assert!(!kinds.is_etcd(other));
        assert!(kinds.began_beside_etcd().load(Ordering::Acquire));
    }
}
