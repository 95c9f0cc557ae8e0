//! The starts of this member.

use std::io;
use std::path::{Path, PathBuf};

use ferrod_datadir::layout;
use ferrod_env::{Random, RealRandom};
use ferrod_recovery::{Contents, StateFile};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{BOOT_MAX, Incarnation, NONCES_MAX};

const FILE: StateFile = StateFile::named(layout::BOOTS);
/// After so many starts that have not served, further ones are not counted. They would push the start that
/// the others have seen out of those that are remembered.
const FRUITLESS_MAX: usize = NONCES_MAX / 2;

#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    incarnation: Incarnation,
    #[serde(default)]
    fruitless: usize,
}

/// The current start of this member, stored in its directory.
#[derive(Debug)]
pub struct LocalIncarnation {
    dir: PathBuf,
    random: RealRandom,
    current: Mutex<Incarnation>,
    fruitless: usize,
}

impl LocalIncarnation {
    /// Counts and stores a new start of the member in this directory. Call this before the member
    /// contacts another one.
    ///
    /// The count begins at 1 if the file is missing, as in a new directory, or damaged. In the
    /// latter case the other members detect the low count.
    ///
    /// # Errors
    /// If the file cannot be read or written, or the system has no random numbers.
    pub fn start(dir: &Path) -> io::Result<LocalIncarnation> {
        let random = RealRandom::new()?;
        let nonce = random.next_u64();
        let (incarnation, fruitless) = match FILE.read::<Stored>(dir)? {
            Contents::Valid(past) if past.incarnation.is_valid() => match past.fruitless {
                FRUITLESS_MAX.. => (past.incarnation, FRUITLESS_MAX),
                count => (past.incarnation.next(nonce), count + 1),
            },
            Contents::Missing => (Incarnation::at(1, nonce), 1),
            Contents::Valid(_) | Contents::Damaged => {
                let path = FILE.path(dir);
                tracing::warn!(path = %path.display(), "the count of this member's starts is damaged; it begins anew");
                (Incarnation::at(1, nonce), 1)
            }
        };
        let stored = Stored {
            incarnation,
            fruitless,
        };
        FILE.write(dir, &stored)?;
        Ok(LocalIncarnation {
            dir: dir.to_owned(),
            random,
            current: Mutex::new(stored.incarnation),
            fruitless,
        })
    }

    /// Notes that this start has come to serve. Only now and then does that wait for the disk.
    #[doc(hidden)]
    pub fn note_serving(&self) {
        if self.fruitless >= FRUITLESS_MAX / 2 {
            let _left_to_the_next = FILE.write(&self.dir, &self.current());
        }
    }

    /// Whether a start was ever counted in this directory.
    pub fn exists(dir: &Path) -> bool {
        FILE.path(dir).exists()
    }

    /// The incarnation that other members are told.
    pub(crate) fn current(&self) -> Incarnation {
        self.current.lock().clone()
    }

    /// The number of this start.
    #[doc(hidden)]
    pub fn boot(&self) -> u64 {
        self.current.lock().boot
    }

    /// Continues the count of a recovering member after a start that another member has `seen`, and
    /// stores it. Does nothing if this start is not the `claimed` one any more.
    ///
    /// Waits for the disk.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn advance(&self, claimed: u64, seen: u64) -> io::Result<()> {
        let mut current = self.current.lock();
        let boot = claimed.max(seen).saturating_add(1);
        if current.boot != claimed || boot >= BOOT_MAX {
            return Ok(());
        }
        let advanced = Incarnation::at(boot, self.random.next_u64());
        FILE.write(&self.dir, &advanced)?;
        *current = advanced;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// covers: D-17
    #[test]
    fn each_start_is_counted_and_unique() {
        let dir = tempfile::tempdir().unwrap();
        let first = LocalIncarnation::start(dir.path()).unwrap().current();
        let second = LocalIncarnation::start(dir.path()).unwrap().current();
        assert_eq!((first.boot, second.boot), (1, 2));
        assert!(!second.has_forgotten(first.start().unwrap()));
        assert!(first.has_forgotten(second.start().unwrap()));
        // The directory is restored from a copy of the first start.
        FILE.write(dir.path(), &first).unwrap();
        let other = LocalIncarnation::start(dir.path()).unwrap().current();
        assert_eq!(other.boot, 2);
        assert!(other.has_forgotten(second.start().unwrap()));
    }

    /// covers: D-17
    #[test]
    fn the_count_advances_once_beyond_a_seen_start() {
        let dir = tempfile::tempdir().unwrap();
        let own = LocalIncarnation::start(dir.path()).unwrap();
        let before = own.current();
        own.advance(1, 9).unwrap();
        assert_eq!(own.boot(), 10);
        // A late refusal of the old start.
        own.advance(1, 20).unwrap();
        assert_eq!(own.boot(), 10);
        // An impossible count.
        own.advance(10, u64::MAX).unwrap();
        assert_eq!(own.boot(), 10);
        assert!(!own.current().has_forgotten(before.start().unwrap()));
        let next = LocalIncarnation::start(dir.path()).unwrap().current();
        assert_eq!(next.boot, 11);
        assert!(!next.has_forgotten(own.current().start().unwrap()));
    }

    #[test]
    fn an_old_copy_is_found_after_any_number_of_restarts() {
        let dir = tempfile::tempdir().unwrap();
        let start = || LocalIncarnation::start(dir.path()).unwrap();
        (0..40).for_each(|_| start().note_serving());
        let copy = fs::read(FILE.path(dir.path())).unwrap();
        let seen = start().current().start().unwrap();
        assert_eq!(seen.boot, 41);
        assert!((0..40).all(|_| !start().current().has_forgotten(seen)));
        fs::write(FILE.path(dir.path()), copy).unwrap();
        assert!((0..40).all(|_| start().current().has_forgotten(seen)));
    }

    /// covers: D-17, P-M-05
    #[test]
    fn a_damaged_count_begins_again() {
        let dir = tempfile::tempdir().unwrap();
        LocalIncarnation::start(dir.path()).unwrap();
        LocalIncarnation::start(dir.path()).unwrap();
        let path = FILE.path(dir.path());
        let whole = fs::read(&path).unwrap();
        // Another digit there looks like a newer version, at which the member stops.
        let version = "ferrod boots ".len();
        for at in (0..whole.len()).filter(|at| *at != version) {
            let mut bytes = whole.clone();
            bytes[at] ^= 0x04;
            fs::write(&path, bytes).unwrap();
            assert_eq!(
                LocalIncarnation::start(dir.path()).unwrap().boot(),
                1,
                "byte {at}"
            );
        }
    }
}
