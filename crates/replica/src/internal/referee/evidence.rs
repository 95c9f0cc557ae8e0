//! What members ask each other about their states, and what they answer.

use std::collections::BTreeMap;
use std::fmt;

use ferrod_node::{LogIndex, MemberId};
use ferrod_store::Summary;

/// Whether each member is a learner, by its id.
pub type Roles = BTreeMap<u64, bool>;

/// Identifies the state that a hash belongs to. Only hashes of the same point are compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HashPoint {
    /// The last revision that the hash includes.
    pub revision: i64,
    /// The latest compaction that the hash includes; -1 for none.
    pub compacted: i64,
}

/// What the log of a member began with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Began {
    /// It got its state from another member, or cannot tell any more.
    #[default]
    Unknown,
    /// Its whole state follows from the log.
    Empty,
    /// It had data that are in no entry.
    Restored,
}

/// A number that stands for all keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyHash {
    /// A hash for which the member reads all its rows now.
    Rows(HashPoint),
    /// The hash that it has kept at a compaction.
    Compaction(HashPoint),
    /// The digest of its key index at this revision. etcd has none.
    Digest(i64),
}

impl KeyHash {
    /// The last revision that it includes.
    #[must_use]
    pub fn revision(self) -> i64 {
        match self {
            KeyHash::Rows(point) | KeyHash::Compaction(point) => point.revision,
            KeyHash::Digest(revision) => revision,
        }
    }
}

/// What a member is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Question {
    /// The summary of its whole state. etcd has none.
    Summary {
        /// The entry after which it was made.
        index: LogIndex,
        /// Whether to compare the keys of a member whose release makes no summaries.
        or_keys: bool,
    },
    /// A hash or a digest.
    Keys(KeyHash),
    /// Its list of members, at a time when it and this member have applied the same changes.
    Members,
}

/// The answer of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Evidence {
    /// Its summary.
    Summary {
        /// The numbers.
        summary: Summary,
        /// What its log began with.
        began: Began,
        /// A member that may have data which it lacks.
        ahead: Option<MemberId>,
        /// The digest of its keys then, if its summary is not that of the asker. Members with equal summaries
        /// may have different keys, and a copy of the wrong ones would make them a majority.
        digest: Option<u32>,
    },
    /// Its hash or digest.
    Hash(u32),
    /// A hash that can prove equality, but no difference: that of a fenced member, or one that depends
    /// on how far an etcd has deleted compacted rows.
    DoubtfulHash(u32),
    /// It has applied the same entries, and yet has another compaction or lacks the revision.
    OtherHistory,
    /// Its members.
    Members(Roles),
    /// Its release makes no summaries.
    OlderRelease {
        /// Whether its keys were compared, and differ.
        differs: bool,
    },
    /// It does not have what was asked for.
    Lacking,
    /// It has not answered.
    Silent,
}

impl Evidence {
    /// Whether this says anything about a state.
    pub(super) fn counts(&self) -> bool {
        matches!(
            self,
            Evidence::Summary { .. }
                | Evidence::Hash(_)
                | Evidence::OtherHistory
                | Evidence::Members(_)
        )
    }

    pub(super) fn agrees_with(&self, other: &Evidence) -> bool {
        match (self, other) {
            (
                Evidence::Summary {
                    summary, digest, ..
                },
                Evidence::Summary {
                    summary: other,
                    digest: of_other,
                    ..
                },
            ) => {
                summary == other
                    && digest
                        .zip(*of_other)
                        .is_none_or(|(one, other)| one == other)
            }
            _ => self.counts() && self == other,
        }
    }

    /// Whether keys or users are known to have changed more often.
    pub(super) fn has_more_than(&self, other: &Evidence) -> bool {
        self.summary()
            .zip(other.summary())
            .is_some_and(|(one, other)| one.has_more_than(other))
    }

    fn summary(&self) -> Option<&Summary> {
        match self {
            Evidence::Summary { summary, .. } => Some(summary),
            _ => None,
        }
    }

    pub(super) fn began(&self) -> Began {
        match self {
            Evidence::Summary { began, .. } => *began,
            _ => Began::Unknown,
        }
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Evidence::Summary { summary, began, .. } => {
                let began = match began {
                    Began::Unknown => "unknown data",
                    Began::Empty => "no data",
                    Began::Restored => "a restored backup",
                };
                write!(f, "began with {began} and has {summary}")
            }
            Evidence::Hash(hash) => write!(f, "has the hash {hash}"),
            Evidence::OtherHistory => f.write_str("has another revision or compaction"),
            Evidence::Members(roles) => {
                f.write_str("has the members")?;
                roles.iter().try_for_each(|(id, is_learner)| {
                    write!(f, " {id:x}{}", if *is_learner { " (learner)" } else { "" })
                })
            }
            Evidence::OlderRelease { .. } => f.write_str("runs an older release"),
            Evidence::DoubtfulHash(_) | Evidence::Lacking => f.write_str("has nothing to compare"),
            Evidence::Silent => f.write_str("does not answer"),
        }
    }
}
