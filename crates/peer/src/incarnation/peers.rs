//! The latest start of each other member that this one has seen.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use ferrod_datadir::layout;
use ferrod_node::MemberId;
use ferrod_recovery::{Contents, StateFile};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{BOOT_LEAP_MAX, Incarnation, Rollback, Start};

const FILE: StateFile = StateFile::named(layout::MET);
/// With so many, the file still fits into one block.
const EARLIER_MAX: usize = 96;

/// The latest start of each other member that this one has seen, stored in its directory.
#[derive(Debug)]
pub struct PeerIncarnations {
    dir: PathBuf,
    known: Mutex<Known>,
    /// Held while the file is written. Checking a known start does not need it.
    writing: Mutex<()>,
}

/// The contents of the file.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Known {
    members: BTreeMap<u64, Start>,
    /// The random numbers of their earlier starts and of removed members, the latest first. The
    /// continuous backup recognises its own files by them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier: Vec<u64>,
}

/// The result of comparing a start with the latest one that was seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IncarnationCheck {
    /// This start was seen before.
    Known,
    /// This start is later than any that was seen.
    New,
    /// The member has forgotten a start.
    Rollback(Rollback),
    /// The count is too high to be true.
    Impossible,
}

impl PeerIncarnations {
    /// Reads the starts that the member in this directory has seen. A damaged file counts as empty.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn read(dir: &Path) -> io::Result<PeerIncarnations> {
        let known = match FILE.read(dir)? {
            Contents::Valid(known) => known,
            Contents::Missing => Known::default(),
            Contents::Damaged => {
                let path = FILE.path(dir);
                tracing::warn!(path = %path.display(), "what is known of the other members' starts is damaged; it begins anew");
                Known::default()
            }
        };
        Ok(PeerIncarnations {
            dir: dir.to_owned(),
            known: Mutex::new(known),
            writing: Mutex::new(()),
        })
    }

    /// The member's directory.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// The members of which a start was seen.
    pub(crate) fn members(&self) -> BTreeSet<u64> {
        self.known.lock().members.keys().copied().collect()
    }

    /// The random numbers of all starts that are remembered.
    pub(crate) fn nonces(&self) -> Vec<u64> {
        self.known.lock().nonces().collect()
    }

    /// Checks a start that a member claims, without waiting.
    pub(crate) fn check(&self, member: MemberId, claimed: &Incarnation) -> IncarnationCheck {
        self.known.lock().check(member, claimed)
    }

    /// Forgets the start of a member that runs etcd now, which counts none. Waits for the disk.
    pub(crate) fn forget(&self, member: MemberId) {
        let _writing = self.writing.lock();
        let mut known = self.known.lock().clone();
        let Some(start) = known.members.remove(&member.0) else {
            return;
        };
        known.earlier.insert(0, start.nonce);
        if let Err(error) = FILE.write(&self.dir, &known) {
            tracing::warn!(%member, %error, "failed to forget the start of another member");
        }
        *self.known.lock() = known;
    }

    /// Checks a start, and stores it if it is new. Forgets members that were `removed`, because
    /// they never return.
    ///
    /// Waits for the disk.
    ///
    /// # Errors
    /// If the file cannot be written, except if the disk is full.
    pub(crate) fn record(
        &self,
        member: MemberId,
        claimed: &Incarnation,
        removed: impl Fn(MemberId) -> bool,
    ) -> io::Result<IncarnationCheck> {
        let _writing = self.writing.lock();
        let mut known = self.known.lock().clone();
        let check = known.check(member, claimed);
        if let (IncarnationCheck::New, Some(start)) = (check, claimed.start()) {
            let all: Vec<u64> = claimed
                .nonces
                .iter()
                .copied()
                .chain(known.nonces())
                .collect();
            known.members.insert(member.0, start);
            known.members.retain(|id, _| !removed(MemberId(*id)));
            let mut seen: BTreeSet<u64> = known.members.values().map(|it| it.nonce).collect();
            known.earlier = all
                .into_iter()
                .filter(|it| seen.insert(*it))
                .take(EARLIER_MAX)
                .collect();
            match FILE.write(&self.dir, &known) {
                Ok(()) => {}
                // The file is unchanged. The member is accepted nevertheless, and its start is
                // remembered until this process ends.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                    tracing::warn!(%member, %error, "the start of another member is not remembered");
                }
                Err(error) => return Err(error),
            }
            *self.known.lock() = known;
        }
        Ok(check)
    }
}

impl Known {
    fn nonces(&self) -> impl Iterator<Item = u64> {
        let latest = self.members.values().map(|start| start.nonce);
        latest.chain(self.earlier.iter().copied())
    }

    fn check(&self, member: MemberId, claimed: &Incarnation) -> IncarnationCheck {
        let seen = self.members.get(&member.0).copied();
        let boot = seen.map_or(0, |seen| seen.boot);
        match seen {
            Some(seen) if claimed.has_forgotten(seen) => IncarnationCheck::Rollback(Rollback {
                claimed: claimed.boot,
                seen: boot,
            }),
            Some(_) if claimed.boot == boot => IncarnationCheck::Known,
            _ if claimed.boot - boot > BOOT_LEAP_MAX => IncarnationCheck::Impossible,
            _ => IncarnationCheck::New,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const B: MemberId = MemberId(2);
    const C: MemberId = MemberId(u64::MAX);

    fn record(
        seen: &PeerIncarnations,
        member: MemberId,
        claimed: &Incarnation,
    ) -> IncarnationCheck {
        let check = seen.record(member, claimed, |_| false).unwrap();
        let again = seen.check(member, claimed);
        match check {
            IncarnationCheck::New => assert_eq!(again, IncarnationCheck::Known),
            _ => assert_eq!(again, check),
        }
        check
    }

    #[test]
    fn the_stored_form_of_earlier_starts_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let body = r#"{"members": {"2": {"boot": 3, "nonce": 30}}, "earlier": [20, 10]}"#;
        let text = format!("ferrod met 1 760070f6\n{body}");
        fs::write(FILE.path(dir.path()), text).unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        assert_eq!(seen.nonces(), [30, 20, 10]);
    }

    /// covers: D-17, P-M-02
    #[test]
    fn the_latest_start_is_stored() {
        let dir = tempfile::tempdir().unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        let first = Incarnation::at(1, 11);
        let second = first.next(12);
        let forgotten = IncarnationCheck::Rollback(Rollback {
            claimed: 1,
            seen: 2,
        });
        assert_eq!(record(&seen, B, &first), IncarnationCheck::New);
        assert_eq!(record(&seen, B, &second), IncarnationCheck::New);
        assert_eq!(record(&seen, B, &second), IncarnationCheck::Known);
        assert_eq!(record(&seen, B, &first), forgotten);
        assert_eq!(record(&seen, C, &first), IncarnationCheck::New);
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        assert_eq!(record(&seen, B, &first), forgotten);
        assert_eq!(record(&seen, B, &second), IncarnationCheck::Known);
        assert_eq!(record(&seen, C, &first), IncarnationCheck::Known);
        // Another start with the same count.
        let other = IncarnationCheck::Rollback(Rollback {
            claimed: 2,
            seen: 2,
        });
        assert_eq!(record(&seen, B, &first.next(99)), other);
        seen.forget(B);
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        assert!(seen.nonces().contains(&12));
        assert_eq!(record(&seen, B, &first), IncarnationCheck::New);
    }

    /// covers: D-17
    #[test]
    fn removed_members_are_forgotten() {
        let dir = tempfile::tempdir().unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        record(&seen, B, &Incarnation::at(5, 1));
        seen.record(C, &Incarnation::at(5, 1), |member| member == B)
            .unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        assert_eq!(seen.check(B, &Incarnation::at(1, 1)), IncarnationCheck::New);
        assert_eq!(
            seen.check(C, &Incarnation::at(5, 1)),
            IncarnationCheck::Known
        );
    }

    /// covers: D-17, S-04
    #[test]
    fn a_false_claim_does_not_use_up_all_counts() {
        let dir = tempfile::tempdir().unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        record(&seen, B, &Incarnation::at(5, 1));
        let lie = Incarnation::at(6 + BOOT_LEAP_MAX, 1);
        assert_eq!(record(&seen, B, &lie), IncarnationCheck::Impossible);
        assert_eq!(
            record(&seen, B, &Incarnation::at(6, 2)),
            IncarnationCheck::New
        );
    }

    /// covers: D-17
    #[test]
    fn a_damaged_file_counts_as_empty() {
        let dir = tempfile::tempdir().unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        record(&seen, B, &Incarnation::at(5, 1));
        fs::write(FILE.path(dir.path()), "ferrod met 1 ").unwrap();
        let seen = PeerIncarnations::read(dir.path()).unwrap();
        assert_eq!(seen.check(B, &Incarnation::at(1, 1)), IncarnationCheck::New);
    }
}
