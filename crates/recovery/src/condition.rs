//! How far the data of a member may be trusted.
//!
//! A member notes each [`Doubt`] about its data in a file. [`MemberCondition::read`] gathers them, and
//! one table says what each forbids. Only `read` touches the disk.

use std::path::Path;
use std::{fmt, fs, io};

use ferrod_datadir::{Contents, StateFile, layout};
use serde::Deserialize;

/// A reason not to trust the data of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// Its log or database is damaged or outdated, and it has not caught up with its peers yet.
    Recovering,
    /// Its state is wrong, and it is about to take that of another member.
    Replacing,
    /// Its state differs from that of the others.
    Differs,
    /// It has founded a cluster in the place of one that still runs.
    Stray,
    /// It has joined, or found others ahead, and no comparison has passed since.
    Unconfirmed,
    /// Its directory is a copy of that of a member which runs elsewhere.
    Copied,
    /// `cluster recover` has not finished with it.
    Forcing,
    /// The other members of its new cluster have not accepted it yet.
    Newcomer,
}

/// What somebody wants to do with the data of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Answer clients.
    Serve,
    /// Make a backup of its files.
    BackUp,
    /// Turn its directory into one of etcd.
    Convert,
    /// Start with `--force-new-cluster`.
    ForceNewCluster,
}

/// Whether the data of a member may be used for a purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    /// Yes.
    Granted,
    /// Yes, but the operator must hear of this doubt.
    WithWarning(Doubt),
    /// Not while this doubt lasts.
    Refused(Doubt),
}

/// All doubts about the data of a member. The default has none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MemberCondition {
    doubts: [bool; Doubt::ALL.len()],
}

impl Doubt {
    /// All doubts, the gravest first.
    pub const ALL: [Doubt; 8] = [
        Doubt::Recovering,
        Doubt::Replacing,
        Doubt::Differs,
        Doubt::Stray,
        Doubt::Unconfirmed,
        Doubt::Copied,
        Doubt::Forcing,
        Doubt::Newcomer,
    ];

    /// The file in `member` that notes this doubt.
    #[must_use]
    pub fn file_name(self) -> &'static str {
        match self {
            Doubt::Recovering => layout::RECOVERING,
            Doubt::Replacing => layout::REPLACING,
            Doubt::Differs => layout::DIFFERS,
            Doubt::Stray => layout::OTHER_CLUSTER,
            Doubt::Unconfirmed => layout::UNCONFIRMED,
            Doubt::Copied => layout::COPY,
            Doubt::Forcing => layout::FORCING,
            Doubt::Newcomer => "newcomer",
        }
    }

    /// The table.
    fn permission(self, purpose: Purpose) -> Permission {
        use {Doubt::*, Permission::*, Purpose::*};
        match (self, purpose) {
            // etcd knows none of our files, and would serve at once.
            (_, Serve | Convert) => Refused(self),
            (Recovering | Replacing | Differs, BackUp | ForceNewCluster) => Refused(self),
            (Stray | Unconfirmed, BackUp) => WithWarning(self),
            // It may lack the users, and would then let everybody in.
            (Stray | Unconfirmed, ForceNewCluster) => Refused(self),
            // It has all that it was given, such as a restored backup.
            (Copied | Forcing | Newcomer, BackUp | ForceNewCluster) => Granted,
        }
    }

    /// A damaged file counts like a whole one.
    fn is_noted(self, member_dir: &Path) -> io::Result<bool> {
        #[derive(Deserialize)]
        struct OtherCluster {
            has_data: bool,
        }
        if self != Doubt::Stray {
            return fs::exists(member_dir.join(self.file_name()));
        }
        Ok(match StateFile::named(self.file_name()).read(member_dir)? {
            // A founder that was refused in time casts no doubt on data that it gets later.
            Contents::Valid(OtherCluster { has_data }) => has_data,
            Contents::Damaged => true,
            Contents::Missing => false,
        })
    }
}

/// Continues the words "a member".
impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Doubt::Recovering => "whose data are damaged",
            Doubt::Replacing | Doubt::Differs => "whose data are wrong",
            Doubt::Stray => "that has begun a second cluster",
            Doubt::Unconfirmed => "that may lack data, and with them the users",
            Doubt::Copied => "whose directory is a copy",
            Doubt::Forcing => "that `cluster recover` has not finished with",
            Doubt::Newcomer => "that the others have not accepted yet",
        })
    }
}

impl MemberCondition {
    /// Reads the condition of the member in this directory, which need not exist.
    ///
    /// # Errors
    /// If it cannot be told whether a file exists. That never counts as no doubt.
    pub fn read(member_dir: &Path) -> io::Result<MemberCondition> {
        let mut condition = MemberCondition::default();
        for doubt in Doubt::ALL {
            condition.doubts[doubt as usize] = doubt.is_noted(member_dir)?;
        }
        Ok(condition)
    }

    /// Adds a doubt, in memory only.
    #[must_use]
    pub fn with(mut self, doubt: Doubt) -> MemberCondition {
        self.doubts[doubt as usize] = true;
        self
    }

    /// Ends a doubt, in memory only.
    #[must_use]
    pub fn without(mut self, doubt: Doubt) -> MemberCondition {
        self.doubts[doubt as usize] = false;
        self
    }

    /// Whether there is this doubt.
    #[must_use]
    pub fn has(self, doubt: Doubt) -> bool {
        self.doubts[doubt as usize]
    }

    /// Whether the purpose is not refused.
    #[must_use]
    pub fn may(self, purpose: Purpose) -> bool {
        !matches!(self.permission(purpose), Permission::Refused(_))
    }

    /// The strictest answer that any doubt gives, with the gravest doubt that gives it.
    #[must_use]
    pub fn permission(self, purpose: Purpose) -> Permission {
        self.assert_invariants();
        self.look_up(purpose)
    }

    fn look_up(self, purpose: Purpose) -> Permission {
        let doubts = Doubt::ALL.into_iter().filter(|doubt| self.has(*doubt));
        let answers = doubts.map(|doubt| doubt.permission(purpose));
        let strictest = answers.min_by_key(|answer| match answer {
            Permission::Refused(_) => 0,
            Permission::WithWarning(_) => 1,
            Permission::Granted => 2,
        });
        strictest.unwrap_or(Permission::Granted)
    }

    /// No purpose is a way around the refusal of another one.
    fn assert_invariants(self) {
        let may = |purpose| !matches!(self.look_up(purpose), Permission::Refused(_));
        assert_eq!(
            may(Purpose::Serve),
            self == MemberCondition::default(),
            "a member serves exactly if there is no doubt: {self:?}"
        );
        assert!(
            may(Purpose::Serve) || !may(Purpose::Convert),
            "etcd would serve what ferrod does not: {self:?}"
        );
        assert!(
            self.look_up(Purpose::BackUp) == Permission::Granted || !may(Purpose::ForceNewCluster),
            "a new cluster would begin with data that are no sound backup: {self:?}"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::internal::differs;

    #[test]
    fn no_further_doubt_lifts_a_refusal() {
        use Purpose::*;
        for bits in 0..1 << Doubt::ALL.len() {
            let doubts = std::array::from_fn(|at| bits & (1 << at) != 0);
            let condition = MemberCondition { doubts };
            for purpose in [Serve, BackUp, Convert, ForceNewCluster] {
                for doubt in Doubt::ALL {
                    assert!(condition.may(purpose) || !condition.with(doubt).may(purpose));
                }
                assert!(!condition.with(Doubt::Differs).may(purpose));
            }
        }
    }

    #[test]
    fn each_file_is_a_doubt_and_the_gravest_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let answer = |purpose| MemberCondition::read(dir).unwrap().permission(purpose);
        assert_eq!(answer(Purpose::Serve), Permission::Granted);
        ferrod_raftlog::mark_newcomer(dir).unwrap();
        assert_eq!(answer(Purpose::Serve), Permission::Refused(Doubt::Newcomer));
        assert_eq!(answer(Purpose::BackUp), Permission::Granted);
        crate::unconfirmed::mark(dir).unwrap();
        let warning = Permission::WithWarning(Doubt::Unconfirmed);
        assert_eq!(answer(Purpose::BackUp), warning);
        differs::mark(dir, "a hash").unwrap();
        assert_eq!(answer(Purpose::BackUp), Permission::Refused(Doubt::Differs));
        differs::clear(dir).unwrap();
        crate::unconfirmed::clear(dir).unwrap();
        for doubt in Doubt::ALL.into_iter().rev().skip(1) {
            fs::write(dir.join(doubt.file_name()), "").unwrap();
            assert_eq!(answer(Purpose::Serve), Permission::Refused(doubt));
        }
    }
}
